package formerfolders

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// setMounts writes a table with the system's root, and with mounts in the form "DEVICE ROOT POINT".
func setMounts(t *testing.T, r *Record, mounts ...string) {
	t.Helper()
	text := "1 0 8:1 / / rw\n"
	for _, m := range mounts {
		if m != "" {
			text += "2 1 " + m + " rw\n"
		}
	}
	r.MountTable = filepath.Join(t.TempDir(), "mountinfo")
	if err := os.WriteFile(r.MountTable, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func remember(t *testing.T, r Record, folders ...string) {
	t.Helper()
	if err := r.Remember(folders, folders); err != nil {
		t.Error(err)
	}
}

func TestMissingMount(t *testing.T) {
	const folder, disk = "/m/my disk/data", `8:16 / /m/my\040disk`
	for name, test := range map[string]struct {
		before, after string
		wantRefusal   bool
	}{
		"unmounted":                 {disk, "", true},
		"unmounted on the host":     {"8:16 /data /m", "8:1 /mnt/disk/data /m", true},
		"only the parent mounted":   {disk, "8:32 / /m", true},
		"emptied":                   {disk, disk, false},
		"another device":            {disk, `8:32 / /m/my\040disk`, false},
		"first on the system disk":  {"", disk, false},
		"a mount of a similar name": {"8:16 / /m/my", "", false},
	} {
		r := InHome(t.TempDir())
		setMounts(t, &r, test.before)
		remember(t, r, folder)
		setMounts(t, &r, test.after)
		if err := r.Check([]string{folder}, "new"); (err != nil) != test.wantRefusal {
			t.Errorf("%s: got the error %v, want a refusal: %t", name, err, test.wantRefusal)
		}
		if err := r.Check([]string{"/other"}, "new"); err != nil {
			t.Errorf("%s: got %v for another folder, want no error", name, err)
		}
		remember(t, r, folder)
		if err := r.Check([]string{folder}, "new"); err != nil {
			t.Errorf("%s: got %v after a start without the mount, want no error", name, err)
		}
	}
}

func TestLostDiskKeepsItsMount(t *testing.T) {
	r, folders := InHome(t.TempDir()), []string{"/m/1", "/m/2"}
	setMounts(t, &r, "8:16 / /m/1")
	remember(t, r, folders...)
	setMounts(t, &r)
	if err := r.Remember(folders, folders[1:]); err != nil {
		t.Fatal(err)
	}
	if err := r.Check(folders, "new"); !strings.Contains(fmt.Sprint(err), "mounted at /m/1") {
		t.Errorf("got %v, want an error that names the mount", err)
	}
}

func TestStoresStartAtOnce(t *testing.T) {
	r := InHome(t.TempDir())
	setMounts(t, &r, "8:16 / /m")
	var starts sync.WaitGroup
	for i := range 8 {
		starts.Go(func() { remember(t, r, fmt.Sprint("/m/", i)) })
	}
	starts.Wait()
	if entries, _ := r.read(); len(entries) != 8 {
		t.Errorf("got %v, want 8 folders", entries)
	}
}

func TestUnusableHomeStopsNobody(t *testing.T) {
	for _, home := range []string{"", os.DevNull} {
		r := InHome(home)
		setMounts(t, &r, "8:16 / /m")
		remember(t, r, "/m/data")
		if err := r.Check([]string{"/m/data"}, "new"); err != nil {
			t.Errorf("home %q: got %v, want no error", home, err)
		}
	}
}

func TestFileWithoutMounts(t *testing.T) {
	r := Record{File: filepath.Join(t.TempDir(), "folders"), IsOfService: true}
	if err := os.WriteFile(r.File, []byte("/m/1\n/m/2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for folder, wantRefusal := range map[string]bool{"/m/2": false, "/m/3": true} {
		if err := r.Check([]string{folder}, "new"); (err != nil) != wantRefusal {
			t.Errorf("%s: got the error %v, want a refusal: %t", folder, err, wantRefusal)
		}
	}
}
