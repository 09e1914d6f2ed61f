package s3g_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/standalone"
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

// A thief cannot escape a release by locking with sessions or with further keys.
func TestLocksBelongToTheKeyBehindASession(t *testing.T) {
	w := newTown(t)
	api, root := &world{url: w.url, client: http.DefaultClient}, conformance.Signer{AccessKey: "root", Secret: w.signers["root"].secret}
	w.ok("root", "PUT /bucket", "", "x-amz-bucket-object-lock-enabled", "true")
	api.done(t, root, "CreateRole", "RoleName", "r", "AssumeRolePolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+identity.AccountID+`"},"Action":"sts:AssumeRole"}}`)
	api.done(t, root, "PutRolePolicy", "RoleName", "r", "PolicyName", "all", "PolicyDocument", iamPolicy("Allow", "*"))
	assume := func(as conformance.Signer) conformance.Signer {
		return api.credentials(t, as, "sts", "AssumeRole", "RoleArn", "arn:aws:iam::"+identity.AccountID+":role/r", "RoleSessionName", "any")
	}
	stolen := api.user(t, root, "app", "*")
	for _, as := range []conformance.Signer{
		root, stolen, api.credentials(t, stolen, "sts", "GetSessionToken"), assume(assume(stolen)),
		api.credentials(t, stolen, "iam", "CreateAccessKey"),
	} {
		r, _ := http.NewRequestWithContext(t.Context(), "PUT", w.url+"/bucket/key", nil)
		r.Header.Set("X-Amz-Object-Lock-Legal-Hold", "ON")
		r.Header.Set("Content-MD5", "1B2M2Y8AsgTpgAmY7PhCfg==")
		as.Header(r, conformance.SHA256(""))
		if status, _, body := api.send(t, r); status != http.StatusOK {
			t.Fatal(body)
		}
	}
	release := func(o client.ReleaseOptions, want uint64) {
		done, err := standalone.ClientOf(w.cluster).ReleaseLocks(t.Context(), client.S3Bucket("bucket"), o)
		switch {
		case err != nil:
			t.Errorf("%+v: got %v, want no error", o, err)
		case len(done.Counts) != 1:
			t.Errorf("%+v: len(done.Counts) = %v, want 1", o, len(done.Counts))
		case done.Counts[0].Versions != want:
			t.Errorf("%+v: done.Counts[0].Versions = %v, want %v", o, done.Counts[0].Versions, want)
		}
	}
	release(client.ReleaseOptions{AccessKey: stolen.AccessKey}, 3)
	release(client.ReleaseOptions{User: "app"}, 1)
}
