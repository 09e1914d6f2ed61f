package standalone

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// With one folder, the server's memory has the last good copy of a damaged key.
func TestCheckSavesTheKeyOfADamagedFile(t *testing.T) {
	testenv.Medium(t)
	dir := testenv.FastTempDir(t)
	c, path := start(t, Options{DataDir: dir}), filepath.Join(dir, disks.SSEKey)
	key, err := os.ReadFile(path)
	if err == nil {
		err = flipBit(path, int64(len(key)-5))
	}
	if err != nil {
		t.Fatal(err)
	}
	r := runCheck(t, c, client.CheckOptions{ReadData: true})
	if r.Passed {
		t.Fatalf("the check has passed, want it to fail: %v", r)
	}
	if len(r.Findings) != 1 {
		t.Fatalf("got the findings %v, want 1", r.Findings)
	}
	_, saved, _ := strings.Cut(r.Findings[0].Text, "replace the file with ")
	if content, err := os.ReadFile(saved); !bytes.Equal(content, key) {
		t.Fatalf("%s does not have the key: %v", saved, err)
	}
	if err := os.Rename(saved, path); err != nil {
		t.Fatal(err)
	}
	mustPassCheck(t, c)
}
