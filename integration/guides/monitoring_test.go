package guides

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestPrometheusScrapesAsTheGuideSays(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "openssl", "prometheus")
	r := newTutorialReader(t)
	r.do("cp -r CERTIFICATES certs; web=" + r.address())
	r.do(`cp certs/public.crt $PACKAGE/../../compose/monitoring/alerts.yaml .
		export MINIO_ROOT_USER=minioadmin MINIO_ROOT_PASSWORD=minioadmin
		in_background ozone ozone server ~/data --address $S3_ADDRESS --certs-dir certs
		export SSL_CERT_FILE=~/public.crt MC_HOST_store=https://minioadmin:minioadmin@localhost:9000`)
	r.followText(section(t, "guides/monitoring.md", "Prometheus"))
	r.save("prometheus.yml", "guides/monitoring.md", "yaml")
	r.do(`in_background prometheus env -u SSL_CERT_FILE prometheus --config.file=prometheus.yml \
			--storage.tsdb.path=series --web.listen-address=$web
		until promtool query instant http://$web up | grep ozone; do kill -0 $!; sleep 0.5; done
		promtool query instant http://$web ozone_om_leader | grep '=> 1'`)
	r.run("s3.example.com", "localhost", "CERTIFICATES", selfSigned(t))
}
