package root

import (
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/miniovolume"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestImportFolderInOpenMode(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	dir := miniovolume.Unpack(t, miniovolume.Older)
	to := ozonetest.Start(t).Endpoint()
	want := func(code int, text string, flags ...string) {
		t.Helper()
		r := runVariables(t, nil, append([]string{"s3", "import", "--from", dir, "-e", to}, flags...))
		if r.code != code {
			t.Errorf("want exit code %d: %v", code, r)
		}
		if !strings.Contains(r.out+r.err, text) {
			t.Errorf("want %q: %v", text, r)
		}
	}
	want(255, "missing bucket files", "--dry-run")
	users := dir + "/.minio.sys/config/iam/users/"
	for _, name := range []string{"ann lee", "READER"} {
		if err := os.CopyFS(users+name, os.DirFS(users+"reader")); err != nil {
			t.Fatal(err)
		}
	}
	want(255, "on the user ann lee: secure mode may refuse", "--dry-run")
	want(255, "on the user reader: secure mode may refuse", "--dry-run")
	want(0, "rights do not apply in open mode")
	want(0, "Copied 0 objects")
	s3raw.New(to).MustPut(t, "/later", nil)
	want(255, "1 extra (remove those yourself")
	if err := os.Symlink("/etc", dir+"/files/link"); err != nil {
		t.Fatal(err)
	}
	want(255, "files/link: it is a symbolic link", "--dry-run")
}
