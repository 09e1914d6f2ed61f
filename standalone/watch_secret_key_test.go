package standalone

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func TestStatusReportsAnOverwrittenSecretKey(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{
		"one folder": {DataDir: t.TempDir()},
		"two disks":  {DataDirs: []string{t.TempDir(), t.TempDir()}, Host: testHost()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o.Conf = set(t, map[string]string{"ozone.security.enabled": "true"})
			m, other := &machine{Cluster: start(t, o), t: t, o: o}, keyfile.New()
			key, err := os.ReadFile(filepath.Join(m.DataDir(), disks.SecretKey))
			for _, dir := range m.Folders() {
				m.must(err, os.WriteFile(filepath.Join(dir, disks.SecretKey), other, 0o600))
			}
			m.follow(advice.Quotes{"secret-key-file-changed": "ozone admin check --read-data"}, func() {
				runCheck(t, m.Cluster, client.CheckOptions{ReadData: true})
				for _, dir := range m.Folders() {
					path := filepath.Join(dir, disks.SecretKey)
					m.must(os.Rename(keyfile.InUseName(path, key), path))
				}
			})
		})
	}
}
