package standalone

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func TestStatusReportsAnOverwrittenSecretKey(t *testing.T) {
	testenv.Medium(t)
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

func TestSecretKeyWatchOutlastsFailingReads(t *testing.T) {
	t.Parallel()
	m, folders := &machine{t: t}, []string{t.TempDir(), t.TempDir()}
	hanging, path := filepath.Join(folders[0], disks.SecretKey), filepath.Join(folders[1], disks.SecretKey)
	m.must(os.Mkdir(filepath.Dir(hanging), 0o700), os.Mkdir(filepath.Dir(path), 0o700), syscall.Mkfifo(hanging, 0o600))
	writer, err := os.OpenFile(hanging, os.O_RDWR, 0) // reads hang until it is closed
	m.must(err)
	defer writer.Close()
	w := secretKeyWatch{patience: 50 * time.Millisecond, files: map[string]*secretKeyFile{}}
	warns := func() bool { return w.problems(t.Context(), folders) != nil }
	testenv.Eventually(t, "the unreadable file is reported", warns)
	m.must(os.WriteFile(path, keyfile.New(), 0o600))
	testenv.Eventually(t, "the key is found", func() bool { return !warns() })
	m.must(os.WriteFile(path+".new", keyfile.New(), 0o600), os.Rename(path+".new", path))
	testenv.Eventually(t, "the other key is reported", warns)
}
