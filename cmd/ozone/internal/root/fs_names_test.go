package root

import (
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// S3 has keys that a file system would confuse, or cannot name.
func TestFSActsOnWhatWasNamed(t *testing.T) {
	c, dir := standalone.ClientOf(ozonetest.Start(t)), t.TempDir()+"/source"
	ozone := func(line string, code int, want string) {
		t.Helper()
		r := runWith(c, "", strings.Fields(line)...)
		if r.code != code {
			t.Errorf("%v: exit code: got %v, want %v\n%v", line, r.code, code, r)
		}
		if !strings.Contains(r.out+r.err, want) {
			t.Errorf("%v: output: got %q, want it to contain %q", line, r.out+r.err, want)
		}
	}
	ozone("fs -mkdir -p /vol/bkt", 0, "")
	for _, key := range []string{"logs", "logs/a", "in/x", "in//x", "in/y", "/rooted"} {
		ref := client.KeyRef{Volume: "vol", Bucket: "bkt", Key: key}
		if _, err := c.PutObject(t.Context(), ref, strings.NewReader(key), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	ozone("fs -cp -f /vol/bkt/in/y /vol/bkt/in", 1, "onto itself")
	ozone("fs -rm -r /vol/bkt/logs/", 0, "Deleted")
	ozone("fs -rm -r /vol/bkt/logs/", 1, "No such file")
	ozone("fs -cat /vol/bkt/logs", 0, "logs")
	ozone("fs -cat /vol/bkt/logs/a", 1, "No such file")

	ozone("fs -get -f /vol/bkt/in "+t.TempDir(), 1, "File exists")
	ozone("fs -rm /vol/bkt/in//x", 0, "Deleted")
	for _, again := range []string{"/vol/bkt/in//x", "-f /vol/bkt/in//x", "/vol/bkt/in//*"} {
		ozone("fs -rm "+again, 1, "No key is spelled")
	}
	ozone("fs -cat /vol/bkt/lo*", 0, "logs")
	ozone("fs -ls /vol/bkt/*", 1, "Skipped")
	ozone("fs -get -f /vol/bkt/in/* "+dir, 1, "No such file")
	// Each expansion of this pattern reports the key that it skips.
	for _, verb := range []string{"-cp", "-get"} {
		if r := runWith(c, "", "fs", verb, "-f", "/vol/bkt/*", "/vol/bkt/one"); strings.Count(r.err, "Skipped") != 1 {
			t.Errorf("%s does not expand its pattern exactly once: %v", verb, r)
		}
	}
	ozone("fs -mv /vol/bkt/in/* /vol/bkt/archive", 1, "No such file")
	ozone("fs -rm -f /vol/bkt/*/x", 1, "last part")
	ozone("fs -cat /vol/bkt/in/x", 0, "in/x")

	ozone("fs -get /vol/bkt "+dir, 1, "Skipped")
	if _, err := os.Stat(dir + "/in/y"); err != nil {
		t.Error(err)
	}
	ozone("fs -put "+dir+"/. /vol/bkt", 0, "")
	ozone("fs -cat /vol/bkt/source/in/y", 0, "in/y")
	ozone("sh key put vol/bkt/in/ "+dir+"/logs", 2, "names a folder")
}
