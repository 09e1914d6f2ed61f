package standalone

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func TestForgottenSettingDoesNotOpenAStore(t *testing.T) {
	testenv.Medium(t)
	for name, open := range map[string]func(t *testing.T, dir string, c *conf.Config) (io.Closer, error){
		"one folder": func(t *testing.T, dir string, c *conf.Config) (io.Closer, error) {
			return Start(t.Context(), Options{DataDir: dir, Conf: c})
		},
		"several disks": func(t *testing.T, dir string, c *conf.Config) (io.Closer, error) {
			return Start(t.Context(), Options{DataDirs: []string{dir + "/1", dir + "/2"}, Conf: c, Host: testHost()})
		},
		"separate om": func(t *testing.T, dir string, c *conf.Config) (io.Closer, error) {
			cfg, err := om.FromConf(c)
			if err != nil {
				t.Fatal(err)
			}
			cfg.Address = ""
			cfg.HTTPAddress = ""
			return om.Open(cfg, zerolog.Nop())
		},
		"separate datanode": func(t *testing.T, dir string, c *conf.Config) (io.Closer, error) {
			key := filepath.Join(t.TempDir(), adminkey.FileName)
			if err := os.WriteFile(key, []byte(strings.Repeat("ab", 32)), 0o600); err != nil {
				t.Fatal(err)
			}
			err := c.SetDefaults(map[string]string{
				"hdds.datanode.dir": dir + "/1," + dir + "/2", "hdds.container.ipc.port": "0",
				"hdds.datanode.http-address": "", "ozone.om.address": "127.0.0.1:1", "ozone.admin.key.file": key,
				"mini.published.ip": "127.0.0.1", // as in Compose, where open mode needs no setting
			})
			if err != nil {
				t.Fatal(err)
			}
			return datanode.Program().Open(t.Context(), c, nil, zerolog.Nop())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := testenv.FastTempDir(t)
			for i, step := range []struct {
				setting string // "": not given
				want    error
			}{
				{"", nil}, {"true", nil}, {"", securemode.ErrWasSecure}, {"true", nil}, {"", securemode.ErrWasSecure},
				{"false", nil}, {"", nil}, // although the store has an admin key
			} {
				settings := map[string]string{"ozone.om.db.dirs": dir}
				if step.setting != "" {
					settings["ozone.security.enabled"] = step.setting
				}
				if step.want != nil { // a store in one folder would bring this file back before om opens
					_ = os.Remove(filepath.Join(dir, disks.SecretKey))
				}
				before := filesIn(t, dir)
				store, err := open(t, dir, set(t, settings))
				if !errors.Is(err, step.want) {
					t.Fatalf("start %d, with %q: got %v, want %v", i+1, step.setting, err, step.want)
				}
				if err == nil {
					err = store.Close()
				} else if !maps.Equal(before, filesIn(t, dir)) {
					t.Errorf("start %d was refused, but has changed files", i+1)
				}
				if err != nil && step.want == nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestStartThatCannotListenDoesNotSecureAStore(t *testing.T) {
	t.Parallel()
	dir := testenv.FastTempDir(t)
	if err := start(t, Options{DataDir: dir}).Close(); err != nil {
		t.Fatal(err)
	}
	other := httptest.NewServer(nil)
	defer other.Close()
	taken := other.Listener.Addr().String()
	for _, c := range []struct {
		settings map[string]string
		want     error
	}{
		{map[string]string{"ozone.s3g.http-address": taken}, syscall.EADDRINUSE},
		{map[string]string{"mini.s3g.console.address": taken}, syscall.EADDRINUSE},
		{map[string]string{"mini.s3g.tls.cert.file": dir + "/typo", "mini.s3g.tls.key.file": dir + "/typo"}, fs.ErrNotExist},
	} {
		c.settings["ozone.security.enabled"] = "true"
		if _, err := Start(t.Context(), Options{DataDir: dir, Conf: set(t, c.settings)}); !errors.Is(err, c.want) {
			t.Fatalf("%v: got %v, want %v", c.settings, err, c.want)
		}
	}
	start(t, Options{DataDir: dir}) // a store that has been secure would refuse this
}

// filesIn returns the time of the last change of each file below a folder, except for the locks.
func filesIn(t *testing.T, dir string) map[string]int64 {
	files := map[string]int64{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "in_use.lock" {
			return err
		}
		info, err := os.Stat(path)
		if err == nil {
			files[path] = info.ModTime().UnixNano()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestDisksWithRecoveredMetadataStaySecure(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	dir := testenv.FastTempDir(t)
	o := Options{DataDir: dir + "/1", Conf: set(t, map[string]string{"ozone.security.enabled": "true"})}
	metadata := dir + "/metadata"
	err := errors.Join(start(t, o).Close(), os.CopyFS(metadata, os.DirFS(dir+"/1/om")),
		raftnode.Recover(metadata, time.Now()))

	o.DataDir = ""
	o.DataDirs = []string{dir + "/1", dir + "/2"}
	o.Host = testHost()
	err = errors.Join(err, start(t, o).Close(), os.RemoveAll(dir+"/2"), os.RemoveAll(dir+"/1/datanode-1/om-backup"),
		os.RemoveAll(dir+"/1/om"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := disks.Recover(t.Context(), disks.Options{Paths: o.DataDirs[:1]}, metadata); err != nil {
		t.Fatal(err)
	}

	store, err := Start(t.Context(), Options{DataDirs: o.DataDirs, Host: o.Host})
	if err == nil {
		_ = store.Close()
	}
	if !errors.Is(err, securemode.ErrWasSecure) {
		t.Errorf("a start without the setting: got %v, want the refusal", err)
	}
	if err := os.Rename(metadata+"/secret.key", dir+"/1/om/secret.key"); err != nil {
		t.Fatal(err)
	}
	start(t, o)
}

// The guides export the root password, and the variable is still set when the user starts an open store.
func TestPasswordWithoutItsKeyStopsOnlyASecureStore(t *testing.T) {
	for mode, starts := range map[string]bool{"false": true, "true": false} {
		settings := set(t, map[string]string{"ozone.security.enabled": mode, "mini.s3g.root.secret.key": "password"})
		store, err := Start(t.Context(), Options{DataDir: testenv.FastTempDir(t), Conf: settings})
		if err == nil {
			err = store.Close()
		}
		if (err == nil) != starts {
			t.Errorf("secure = %s: got %v, want a start = %v", mode, err, starts)
		}
	}
}
