package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
)

// In Compose, the settings always name the key file, and the file stays after secure mode was turned off.
func TestAdminKeyWithTheSettingsOfAnOpenOM(t *testing.T) {
	for name, row := range map[string]struct {
		files   []string
		usesKey bool
	}{
		"never secured":               {[]string{"om/version"}, false},
		"opened again":                {[]string{"admin.key", "om/version"}, false},
		"secured by a flag of the om": {[]string{"admin.key", "om/" + securemode.Marker}, true},
		"om on another machine":       {[]string{"admin.key"}, true},
	} {
		dir := t.TempDir()
		for _, file := range row.files {
			path := filepath.Join(dir, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		config, err := conf.Load(conf.Options{Defines: []string{
			"ozone.metadata.dirs=" + dir, "ozone.admin.key.file=" + filepath.Join(dir, "admin.key"),
		}})
		if err != nil {
			t.Fatal(err)
		}
		if path, err := adminKeyFile(config); err != nil || (path != "") != row.usesKey {
			t.Errorf("%s: got the file %q (%v), want a file = %v", name, path, err, row.usesKey)
		}
	}
}
