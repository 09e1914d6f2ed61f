package raftnode

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// If the limit of open files is too low or the disk is full, the state is not damaged and must stay
// in its place. The errors of badger and raft have only the text of such an error.
func TestDamageTells(t *testing.T) {
	for _, c := range []struct {
		err     error
		damaged bool
	}{
		{errors.New("checksum differs"), true},
		{&fs.PathError{Op: "open", Path: "MANIFEST", Err: syscall.ENOENT}, true},
		{&fs.PathError{Op: "open", Path: "MANIFEST", Err: syscall.EIO}, false},
		{fmt.Errorf("Error while opening memtable err: %+v", &fs.PathError{Op: "open", Path: "1.mem", Err: syscall.ENOSPC}), false},
		{fmt.Errorf("while mmapping file: 1.sst err: %+v", syscall.ENOMEM), false},
		{fmt.Errorf("%w: failed to read header: %s", errors.New("WAL is corrupt"), syscall.EIO), false},
		{fmt.Errorf("open 1.sst: %v", syscall.EACCES), false},
		{fmt.Errorf("failed to get last log at index 7: %v", &fs.PathError{Op: "open", Path: "7.wal", Err: syscall.EMFILE}), false},
	} {
		if got := errors.Is(markAsDamage(c.err), ErrDamaged); got != c.damaged {
			t.Errorf("%v: damaged is %t", c.err, got)
		}
		if got := errors.Is(recoverFaults(func() error { panic(c.err) }), ErrDamaged); got != c.damaged {
			t.Errorf("panic of %v: damaged is %t", c.err, got)
		}
	}
}

// A node that starts on a full disk without ballast says so. To say that its state is damaged would make people
// delete it.
func TestStartWithAFullDisk(t *testing.T) {
	dir := t.TempDir()
	testenv.MountTmpfs(t, dir, "100m")
	cfg := oneConfig(t, dir)
	n := openOne(t, cfg)
	mustPropose(t, n, createVolume("kept"))
	closeNode(t, n)
	if err := os.Remove(filepath.Join(dir, ballast.Name)); err != nil {
		t.Fatal(err)
	}
	filler := fillUp(t, dir)
	const advice = "is full: free some space"
	switch _, err := Open(cfg); {
	case err == nil:
		t.Error("the node has opened on a full disk, want an error")
	case errors.Is(err, ErrDamaged):
		t.Errorf("got %v, want an error other than ErrDamaged", err)
	case !strings.Contains(err.Error(), advice):
		t.Errorf("got %v, want an error with %q", err, advice)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	n = openOne(t, cfg)
	defer closeNode(t, n)
	if !hasVolume(t, n, "kept") {
		t.Error("the state is gone")
	}
}

func TestLogGetsNewSegmentsOnAFullDisk(t *testing.T) {
	testenv.NeedPatch(t, table.Patched())
	dir := t.TempDir()
	testenv.MountTmpfs(t, dir, "200m")
	cfg := oneConfig(t, dir)
	cfg.SegmentBytes = 64 << 10
	n := openOne(t, cfg)
	fillUp(t, dir)
	for i := range 1500 {
		mustPropose(t, n, createVolume(fmt.Sprint("volume", i)))
	}
	closeNode(t, n)
	n = openOne(t, cfg)
	defer closeNode(t, n)
	if !hasVolume(t, n, "volume1499") {
		t.Error("the last change is gone")
	}
}

// fillUp takes all free space of the disk of dir, and returns the file that has the space.
func fillUp(t *testing.T, dir string) string {
	filler := filepath.Join(dir, "filler")
	f, err := os.Create(filler)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(f, zeros{}); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return filler
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// If two processes find the damage, only one may move the state. It then starts again in the same
// directory.
func TestSetAsideNeedsTheDirectory(t *testing.T) {
	n := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, n)
	if aside, err := QuarantineState(n.cfg.Dir, ErrDamaged, time.Now()); err == nil {
		t.Fatalf("the state of a running om was moved to %s", aside)
	}
	if _, err := os.Stat(filepath.Join(n.cfg.Dir, "log")); err != nil {
		t.Error(err)
	}
}

// A disk that damages files repeatedly must not fill up with quarantined states.
func TestSetAsideHasALimit(t *testing.T) {
	dir := t.TempDir()
	for i := range maxDamaged + 1 {
		if err := os.MkdirAll(filepath.Join(dir, "log"), 0o750); err != nil {
			t.Fatal(err)
		}
		_, err := QuarantineState(dir, ErrDamaged, time.Unix(int64(i), 0))
		if (err != nil) != (i == maxDamaged) {
			t.Errorf("number %d: %v", i+1, err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "log")); err != nil {
		t.Errorf("refused, and moved all the same: %v", err)
	}
}

func TestFailedSearchForQuarantinedStatesDoesNotBlameTheDisk(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "[") // a malformed pattern makes DamagedDirs fail
	if err := os.Mkdir(dir, 0o750); err != nil {
		t.Fatal(err)
	}
	_, err := QuarantineState(dir, ErrDamaged, time.Now())
	if strings.Contains(fmt.Sprint(err), "the disk seems to fail") {
		t.Errorf("got the error %q, want none that blames the disk", err)
	}
}
