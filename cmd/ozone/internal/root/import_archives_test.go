package root

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// Each command imports an archive, or fails with the cause and creates nothing.
func TestImportOfRepackedArchives(t *testing.T) {
	t.Parallel()
	to := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "admin"),
		ozonetest.Set("mini.s3g.root.secret.key", "admin-password"))
	vars := []string{"AWS_ACCESS_KEY_ID=admin", "AWS_SECRET_ACCESS_KEY=admin-password",
		"MC_HOST_s=" + strings.Replace(to.Endpoint(), "://", "://admin:admin-password@", 1)}
	const (
		users   = "mc admin cluster iam import s"
		buckets = "mc admin cluster bucket import s"
		alice   = "\uFEFF" + `{"alice":{"secretKey":"alice-password","status":"enabled"}}`
		quota   = `{"size":1048576,"quotatype":"hard"}`
	)
	either := "s3 import -e " + to.Endpoint() + " --from"
	for _, row := range []struct{ command, name, content, refusal string }{
		{users, "export/users.json", alice, "not a file of an export"},
		{buckets, "export/users.json", alice, "not a file of an export"},
		{either, "export/users.json", alice, "not a file of an export"},
		{users, "iam-assets/users.json", "{}", "has no users"},
		{buckets, "export/.DS_Store", "", "has no users"},
		{either, "iam-assets/users.json", "{}", "has no users"},
		{users, "export/wrong/quota.json", quota, "bucket import"},
		{buckets, "export/iam-assets/users.json", alice, "iam import"},
		{users, "export/iam-assets/users.json", alice, ""},
		{either, `export\iam-assets\users.json`, strings.Replace(alice, "alice", "bob", 1), ""},
		{buckets, "export/first/quota.json", quota, ""},
		{either, "export/second/quota.json", quota, ""},
	} {
		zipped, err := api.Zip([]api.Document{{Name: row.name, Content: []byte(row.content)}})
		path := filepath.Join(t.TempDir(), "again.zip")
		if err := errors.Join(err, os.WriteFile(path, zipped, 0o600)); err != nil {
			t.Fatal(err)
		}
		r := runVariables(t, vars, append(strings.Fields(row.command), path))
		if row.refusal != "" && (r.code == 0 || !strings.Contains(r.err, row.refusal)) {
			t.Errorf("%s with %s: got %v, want a failure with %q", row.command, row.name, r, row.refusal)
		}
	}
	listed, err := s3Client(t, to.Endpoint(), "admin", "admin-password").ListBuckets(t.Context())
	if err != nil || len(listed) != 2 || listed[0].Name != "first" || listed[1].Name != "second" {
		t.Errorf("got the buckets %v and the error %v, want first and second", listed, err)
	}
	got := runVariables(t, vars, strings.Fields("mc admin user ls s")).out
	if !strings.Contains(got, "alice") || !strings.Contains(got, "bob") {
		t.Errorf("got the users %q, want alice and bob", got)
	}
}
