package s3g_test

import (
	"fmt"
	"testing"
)

func TestWildcardOnBucketsGrantsNoAdministration(t *testing.T) {
	w := newTown(t)
	w.ok("root", "PUT /bucket", "")
	const bucket = `"Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]`
	user := func(name, rights string) string {
		return w.userWith(name, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",`+rights+`}]}`)
	}
	for i, rights := range []string{
		`"Action":"*",` + bucket, `"NotAction":"iam:*",` + bucket, `"NotAction":"admin:ServerTrace",` + bucket,
		`"Action":"*","Resource":"arn:aws:s3:::*"`, `"Action":"*","NotResource":"arn:aws:s3:::other"`,
	} {
		app := user(fmt.Sprint("app", i), rights)
		w.ok(app, "PUT /bucket/key", "")
		for _, request := range []string{
			"PUT /bucket?ozone-quota", "POST /bucket?ozone-targets", "PUT /bucket?ozone-history",
			"PUT /bucket?ozone-replication", "PUT /bucket?ozone-snapshot=s", "POST /?ozone-disks",
		} {
			w.denied(app, request, "{}")
		}
	}
	for i, rights := range []string{`"Action":"*","Resource":"*"`, `"Action":"admin:*",` + bucket} {
		w.ok(user(fmt.Sprint("admin", i), rights), "PUT /bucket?ozone-quota", "{}")
	}
}
