package root

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// No command creates a key that S3 could neither read nor delete. Those that exist can be read, renamed and deleted.
func TestKeysThatS3CannotName(t *testing.T) {
	t.Parallel()
	store := ozonetest.Start(t)
	c, dir := standalone.ClientOf(store), t.TempDir()
	ozone := func(line string, succeeds bool, want string) {
		t.Helper()
		r := runWith(c, "content", strings.Split(line, " ")...)
		if (r.code == 0) != succeeds || !strings.Contains(r.out+r.err, want) {
			t.Errorf("%q: got %v, want success: %t, and %q", line, r, succeeds, want)
		}
	}
	ozone("fs -mkdir -p /vol/bkt", true, "")
	ozone("fs -put - /vol/bkt/tab\tand\nline", true, "")
	ozone("fs -put - /vol/bkt/good", true, "")
	for _, line := range []string{
		"fs -put - /vol/bkt/#", "fs -touch /vol/bkt/#", "fs -mkdir /vol/bkt/#", "fs -cp /vol/bkt/good /vol/bkt/#",
		"fs -mv /vol/bkt/good /vol/bkt/#", "sh key put vol/bkt/# -", "sh key rename vol/bkt good #",
		"sh key cp vol/bkt good #",
	} {
		ozone(strings.Replace(line, "#", "bad\x01", 1), false, "control characters")
	}
	ref := client.KeyRef{Volume: "vol", Bucket: "bkt", Key: "bad\uFFFF"}
	if _, err := c.CreateUpload(t.Context(), ref, client.UploadOptions{}); !errors.Is(err, ozerr.InvalidKeyName) {
		t.Errorf("CreateUpload: got the error %v, want %v", err, ozerr.InvalidKeyName)
	}
	ozone("fs -ls /vol/bkt/bad*", false, "No such file")

	om, err := omclient.New([]string{store.OMAddress()}, omclient.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer om.Close()
	for line, want := range map[string]string{
		"fs -rm /vol/bkt/old\x01": "Deleted", "sh key delete vol/bkt/old\x01": "", "fs -mv /vol/bkt/old\x01 /vol/bkt/new": "",
	} {
		ozone("fs -put -f - /vol/bkt/good", true, "")
		rename := &ompb.RenameKey{Ref: &ompb.BucketRef{Volume: "vol", Bucket: "bkt"}, Key: "good", To: "old\x01"}
		if _, err := om.Submit(t.Context(), ompb.New(rename)); err != nil {
			t.Fatalf("om must go on accepting what its log may hold: %v", err)
		}
		ozone("fs -cat /vol/bkt/old\x01", true, "content")
		ozone(line, true, want)
		ozone("fs -cat /vol/bkt/old\x01", false, "No such file")
	}

	if err := errors.Join(syscall.Mkfifo(dir+"/pipe", 0o600), os.WriteFile(dir+"/z", []byte("last"), 0o600)); err != nil {
		t.Fatal(err)
	}
	ozone("fs -put "+dir+" /vol/bkt/folder", false, "Skipped a pipe")
	ozone("fs -cat /vol/bkt/folder/z", true, "last")
}
