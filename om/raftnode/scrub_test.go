package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestScrubFindsDamage: damage that occurs while the node runs ends it.
func TestScrubFindsDamage(t *testing.T) {
	cfg := oneConfig(t, t.TempDir())
	n := openOne(t, cfg)
	for i := range 100 {
		mustPropose(t, n, createVolume(fmt.Sprintf("vol-%03d", i)))
	}
	closeNode(t, n) // flushes to a table

	fatal := make(chan error, 1)
	cfg.ScrubPeriod, cfg.Fatal = 10*time.Millisecond, func(err error) { fatal <- err }
	n = openOne(t, cfg)
	defer closeNode(t, n)
	select {
	case err := <-fatal:
		t.Fatalf("nothing is damaged yet: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	names, err := filepath.Glob(filepath.Join(cfg.Dir, "table", "*.sst"))
	if err != nil {
		t.Fatal(err)
	}
	if len(names) == 0 {
		t.Fatal("table files: got none, want at least one")
	}
	f, err := os.OpenFile(names[0], os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	// A scrub that has just read the intact table repairs the file from its copy, so the damage is repeated.
	for deadline := time.After(patience); ; {
		if _, err := f.WriteAt([]byte("rot"), 5000); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-fatal:
			if !errors.Is(err, table.ErrCorrupt) {
				t.Error(err)
			}
			return
		case <-deadline:
			t.Fatal("the damage went unnoticed")
		case <-time.After(cfg.ScrubPeriod):
		}
	}
}

// largeOM returns the configuration of a stopped node whose table counts as large.
func largeOM(t *testing.T) Config {
	cfg := oneConfig(t, testenv.FastTempDir(t))
	n := openOne(t, cfg)
	for i := range 300 {
		mustPropose(t, n, createVolume(fmt.Sprintf("vol-%03d", i)))
	}
	mustPropose(t, n, createVolume("vol-150-needle"))
	closeNode(t, n) // flushes to a table
	cfg.VerifyLaterAbove = 1
	return cfg
}

// TestDamageOfALargeTable: damage from before the start ends the node without a read, and the next Open refuses it.
func TestDamageOfALargeTable(t *testing.T) {
	testenv.NeedPatch(t, table.Patched())
	cfg := largeOM(t)
	name := filepath.Join(cfg.Dir, "table", "000001.sst")
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, bytes.Replace(b, []byte("needle"), []byte("noodle"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	var fatal error
	cfg.TableFailed = func(err error) { fatal = err }
	n := &Node{cfg: cfg, ctx: t.Context()}
	if _, err := n.openStores(); err != nil {
		t.Fatalf("Open has read all of the table: %v", err)
	}
	n.scrubLoop()
	if !errors.Is(fatal, table.ErrCorrupt) {
		t.Errorf("the damage went unnoticed: %v", fatal)
	}
	err = n.View(func(*table.Txn) error { return ozerr.New(ozerr.KeyNotFound, "as after a failed read") })
	if !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("a read afterwards: %v", err)
	}
	if err := n.closeStores(); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(cfg); !errors.Is(err, ErrDamaged) {
		t.Errorf("the next start: %v", err)
	}
}

// The node reports the damage, and neither panics nor skips the entry.
func TestDamageFoundByAWrite(t *testing.T) {
	testenv.NeedPatch(t, table.Patched())
	cfg := largeOM(t)
	fatal := make(chan error, 2) // from the table and from the fsm
	cfg.TableFailed = func(err error) { fatal <- err }
	cfg.ScrubPeriod = 0
	n := openOne(t, cfg)
	name := filepath.Join(cfg.Dir, "table", "000001.sst")
	intact, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err == nil {
		_, err = f.Write(bytes.ReplaceAll(intact, []byte("needle"), []byte("noodle")))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	for _, req := range []*ompb.Request{createBucket("vol-150-needle", "bucket"), createVolume("later")} {
		if _, err := n.Propose(testContext(t), req); !errors.Is(err, ozerr.Unavailable) {
			t.Fatalf("a write to the damaged table: %v", err)
		}
	}
	if err := <-fatal; !errors.Is(err, table.ErrCorrupt) {
		t.Error(err)
	}
	if n.Checkpoint() == nil {
		t.Error("a checkpoint covers entries that were not applied")
	}
	closeNode(t, n)

	if err := os.WriteFile(name, intact, 0o600); err != nil {
		t.Fatal(err)
	}
	n = openOne(t, cfg)
	defer closeNode(t, n)
	if !hasVolume(t, n, "later") {
		t.Error("the next start has skipped an entry")
	}
}
