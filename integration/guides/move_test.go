package guides

import (
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestMoveToAServer takes the data of "make run", whose buckets and objects come from several made-up keys, to a server.
func TestMoveToAServer(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "curl")
	page, err := os.ReadFile("../../docs/guides/move-to-a-server.md")
	check(t, err)
	_, afterCompose, _ := strings.Cut(string(page), "For `make run`, the last command is `bin/")
	backUp, onServer, _ := strings.Cut(afterCompose, "`")

	r := newTutorialReader(t)
	laptop := r.address()
	r.do(`in_background laptop ozone local run --om-port 0 -D ozone.s3g.http-address=` + laptop + `
		export MC_HOST_one=http://one:any-secret@` + laptop + ` MC_HOST_two=http://two:any-secret@` + laptop + `
		until grep -q 'is ready' "$ROOT/laptop.log"; do sleep 0.05; done
		curl -sf -X PUT http://` + laptop + `/assets
		ozone mc mb one/uploads one/other
		echo logo | ozone mc pipe one/assets/logo.png
		echo report | ozone mc pipe two/uploads/report.txt
		echo secret | ozone mc pipe one/other/secret.txt
		ozone mc anonymous set download one/assets
		export OZONE_BACKUP_PASSWORD=a-long-backup-password; mkdir ~/move
		` + backUp + `
		stop_service laptop`)
	r.followText(onServer)
	r.do(`rm -r ~/move
		export MC_HOST_app=http://app:app-password@127.0.0.1:9000
		ozone mc cat app/uploads/report.txt | grep -x report
		echo new | ozone mc pipe app/assets/new.png
		curl -sf http://127.0.0.1:9000/assets/logo.png | grep -x logo
		curl -sf http://127.0.0.1:9000/assets/new.png | grep -x new
		curl -s http://127.0.0.1:9000/uploads/report.txt | grep -q AccessDenied
		if ozone mc cat app/other/secret.txt; then exit 1; fi`)
	r.run("ozone server ~/ozone-data --address :9000", "in_background ozone ozone server ~/ozone-data --address $S3_ADDRESS")
}
