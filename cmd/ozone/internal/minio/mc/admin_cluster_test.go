package mc

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// Users and buckets of one store are exported and imported into another, where their keys work.
func TestCluster(t *testing.T) {
	testenv.Long(t)
	t.Chdir(t.TempDir())
	c := newClient(t)
	for _, name := range []string{"from", "to"} {
		c.vars["MC_HOST_"+name] = strings.Replace(ozonetest.Start(t, rootOptions()...).Endpoint(), "://", "://minioadmin:secret-password@", 1)
	}
	c.must("mb from/bucket")
	c.must("quota set from/bucket --size 1MiB")
	c.must("admin user add from app password1")
	c.must("admin policy attach from readwrite --user app")
	c.must("admin cluster iam export from")
	c.must("admin cluster bucket export from")
	c.fails("admin cluster iam export from", "exists") // does not replace the file
	c.must("admin cluster iam import to from-iam-info.zip")
	c.must("admin cluster bucket import to from-bucket-metadata.zip")
	c.contains("quota info to/bucket", "1.0 MiB")
	c.vars["MC_HOST_app"] = strings.Replace(c.vars["MC_HOST_to"], "minioadmin:secret-password", "app:password1", 1)
	c.must("mb app/other")
	c.fails("admin cluster iam export app", "AccessDenied")

	export := api.NewIAM()
	export.Policies["of-ldap"] = []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],` +
		`"Resource":["arn:aws:s3:::*"],"Condition":{"StringEquals":{"ldap:user":["a"]}}}]}`)
	zipped, err := export.Zip()
	if err := errors.Join(err, os.WriteFile("partial.zip", zipped, 0o600)); err != nil {
		t.Fatal(err)
	}
	c.fails("admin cluster iam import to partial.zip", "only in part")
}
