package standalone

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/formerfolders"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func TestNoEmptyStoreWithoutItsMount(t *testing.T) {
	for name, folders := range map[string]struct{ first, later []string }{
		"one folder":    {[]string{"data"}, []string{"data"}},
		"converted":     {[]string{"data/.mini-ozone"}, []string{"data"}},
		"several disks": {[]string{"data", "more"}, []string{"data", "more"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk, former := testenv.FastTempDir(t), formerfolders.InHome(t.TempDir())
			former.MountTable = filepath.Join(t.TempDir(), "mountinfo")
			startEmpty := func(mountPoint string, folders []string, marker ...string) error {
				err := errors.Join(os.RemoveAll(disk), os.Mkdir(disk, 0o700),
					os.WriteFile(former.MountTable, []byte("1 0 8:1 / "+mountPoint), 0o600))
				for _, file := range marker {
					err = errors.Join(err, os.Mkdir(disk+"/data", 0o700), os.WriteFile(disk+"/data/"+file, nil, 0o600))
				}
				if err != nil {
					t.Fatal(err)
				}
				o := Options{DataDir: filepath.Join(disk, folders[0]), FormerFolders: former}
				if len(folders) > 1 {
					o.DataDirs, o.Host = []string{o.DataDir, filepath.Join(disk, folders[1])}, testHost()
				}
				c, err := Start(t.Context(), o)
				if err != nil {
					return err
				}
				return c.Close()
			}
			for range 2 {
				if err := startEmpty(disk, folders.first); err != nil {
					t.Fatalf("with the mount: got %v, want a new store", err)
				}
			}
			if err := startEmpty("/", folders.later); !strings.Contains(fmt.Sprint(err), "mounted at "+disk) {
				t.Errorf("without the mount: got %v, want a refusal", err)
			}
			if files, _ := os.ReadDir(disk); len(files) > 0 {
				t.Errorf("the refusal has left %v, want nothing", files)
			}
			if err := startEmpty("/", folders.later, disks.NewFile); err != nil {
				t.Errorf("with the marker: got %v, want a new store", err)
			}
		})
	}
}

func TestNoEmptySeparateOMWithoutItsMount(t *testing.T) {
	home, dir := t.TempDir(), t.TempDir()
	c, err := conf.Load(conf.Options{Environ: []string{"HOME=" + home},
		Defines: []string{"ozone.om.db.dirs=" + dir, "ozone.om.address=127.0.0.1:0", "ozone.om.http-address="}})
	err = errors.Join(err, os.Mkdir(home+"/.ozone", 0o700),
		os.WriteFile(formerfolders.InHome(home).File, []byte(dir+"\t/no/such/mount\t/\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat("/proc/self/mountinfo"); err != nil {
		t.Skip(err)
	}
	open := func() (io.Closer, error) { return om.Program().Open(t.Context(), c, nil, zerolog.Nop()) }
	if _, err := open(); !strings.Contains(fmt.Sprint(err), "mounted at /no/such/mount") {
		t.Fatalf("without the mount: got %v, want a refusal", err)
	}
	if err := os.WriteFile(filepath.Join(dir, disks.NewFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	server, err := open()
	if err != nil {
		t.Fatalf("with the marker: got %v, want a start", err)
	}
	if err := server.Close(); err != nil {
		t.Error(err)
	}
}
