package containers

import (
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// undoAfterGoofys copies a source tree through the real goofys, overwrites and removes parts of it, and undoes that.
// In open mode goofys signs no requests, and it stores an empty object before the content of a file.
func undoAfterGoofys(t *testing.T, c *containers) {
	if _, err := exec.LookPath("goofys"); err != nil {
		t.Skip("goofys is not in the PATH")
	}
	s3raw.New(c.endpoint).MustPut(t, "/source", nil)
	onMount := func(commands string) { // each mount begins with an empty cache
		t.Helper()
		shell := exec.CommandContext(t.Context(), "sh", "-ec",
			`goofys --endpoint "$1" source "$0"; trap 'fusermount3 -uz "$0"' EXIT; `+commands, t.TempDir(), c.endpoint)
		shell.Env = append(os.Environ(), "AWS_ACCESS_KEY_ID=any", "AWS_SECRET_ACCESS_KEY=any")
		if out, err := shell.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", commands, err, out)
		}
	}
	onMount(`cp -r --sparse=never ../../datanode "$0"`) // goofys crashes if cp makes holes
	before := harness.NextSecond()
	onMount(`for file in "$0"/datanode/*.go; do echo wrong >"$file"; done; rm -r "$0/datanode/store"`)
	code, output, err := c.om.Exec(t.Context(), []string{"ozone", "undo", "source", "--at", before, "--by", "anonymous", "-y"})
	check(t, err)
	if text, _ := io.ReadAll(output); code != 0 {
		t.Fatalf("the undo has ended with %d: %s", code, text)
	}
	onMount(`diff -r ../../datanode "$0/datanode"`)
}
