package backup

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

func TestDamagedKeysAreNotBackedUp(t *testing.T) {
	file, intact := filepath.Join(t.TempDir(), "sse.key"), sse.NewKeyFile()
	settings, err := conf.Load(conf.Options{Defines: []string{"ozone.s3g.sse.key.file=" + file}})
	if err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(intact)
	flipped[20] ^= 1
	for name, content := range map[string][]byte{"intact": intact, "flipped": flipped, "short": intact[:20], "empty": {}} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := encryptionKeys(&cli.Session{}, settings, ""); (err == nil) != (name == "intact") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
