package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// In Compose, the settings always name the key file, and the file stays after secure mode was turned off.
func TestAdminKeyWithTheSettingsOfAnOM(t *testing.T) {
	dir := t.TempDir()
	key := filepath.Join(dir, "admin.key")
	if err := os.WriteFile(key, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for setting, want := range map[string]string{"true": key, "false": "", "": key} { // "": perhaps a flag of the om
		defines := []string{"ozone.metadata.dirs=" + dir, "ozone.admin.key.file=" + key}
		if setting != "" {
			defines = append(defines, "ozone.security.enabled="+setting)
		}
		config, err := conf.Load(conf.Options{Defines: defines})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := adminKeyFile(config); err != nil || got != want {
			t.Errorf("with %q: got the file %q (%v), want %q", setting, got, err, want)
		}
	}
}
