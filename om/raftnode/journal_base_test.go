package raftnode

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/table/tabletest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// memoryJournal is a Journal that keeps everything. Each of its bases has one part.
type memoryJournal struct {
	mu         sync.Mutex
	records    [][]byte
	bases      [][]byte
	base, last uint64
}

func (j *memoryJournal) Bounds() (base, last uint64, err error) { return j.base, j.last, nil }
func (j *memoryJournal) Scrub() ([]*ompb.Finding, error)        { return nil, nil }
func (j *memoryJournal) Records(uint64) ([][]byte, error)       { return j.records, nil }

func (j *memoryJournal) Append(last uint64, record []byte) (bool, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.records, j.last = append(j.records, record), last
	return false, nil
}

func (j *memoryJournal) BasePart(previous bool, n int) ([]byte, error) {
	switch {
	case n > 0:
		return nil, nil
	case previous:
		return j.bases[len(j.bases)-2], nil
	}
	return j.bases[len(j.bases)-1], nil
}

func (j *memoryJournal) AddBasePart(index uint64, _ int, part []byte, _ bool) error {
	j.bases, j.base = append(j.bases, slices.Clone(part)), index
	return nil
}

// withTwoBases returns a stopped node that has written a base after each of the volumes "first" and "second".
func withTwoBases(t *testing.T) (Config, *memoryJournal) {
	c, j := oneConfig(t, t.TempDir()), &memoryJournal{}
	c.Journal = j
	n := openOne(t, c)
	defer closeNode(t, n)
	for _, volume := range []string{"first", "second"} {
		mustPropose(t, n, createVolume(volume))
		if err := n.fsm.writeBase(t.Context(), j); err != nil {
			t.Fatal(err)
		}
	}
	return c, j
}

func TestTablesWithoutARowBecomeNoBase(t *testing.T) {
	testenv.NeedPatch(t, table.Patched())
	c, j := withTwoBases(t)
	if err := tabletest.LoseRow(filepath.Join(c.Dir, "table"), "vfirst"); err != nil {
		t.Fatal(err)
	}
	c.VerifyLaterAbove = 1 // as with large tables, whose rows Open does not add up
	var failure error
	c.TableFailed = func(err error) { failure = err }
	n := openOne(t, c)
	if n.fsm.writeBase(t.Context(), j) == nil {
		t.Error("a base was written from corrupt tables, want an error")
	}
	if len(j.bases) != 2 {
		t.Errorf("the journal has %d bases, want 2", len(j.bases))
	}
	if !errors.Is(failure, table.ErrCorrupt) {
		t.Errorf("the node ends with %v, want %v", failure, table.ErrCorrupt)
	}
	closeNode(t, n)
	if _, err := Open(c); !errors.Is(err, table.ErrCorrupt) {
		t.Errorf("the next start with these tables: %v", err)
	}
}

func TestPreviousBaseReplacesADamagedOne(t *testing.T) {
	c, j := withTwoBases(t)
	j.bases[1][100] ^= 1
	if err := os.RemoveAll(filepath.Join(c.Dir, "table")); err != nil {
		t.Fatal(err)
	}
	n := openOne(t, c)
	defer closeNode(t, n)
	for _, name := range []string{"first", "second"} {
		if !hasVolume(t, n, name) {
			t.Errorf("volume %s is missing after the start", name)
		}
	}
}

// A store on one disk is killed, and is started again with several disks.
func TestMoveToJournalTakesTheWholeLog(t *testing.T) {
	c, killed := oneConfig(t, t.TempDir()), t.TempDir()
	closeNode(t, openOne(t, c))
	copyDir(t, c.Dir, killed)
	n := openOne(t, c)
	mustPropose(t, n, createVolume("first"))
	mustPropose(t, n, createVolume("last"))
	if err := os.RemoveAll(filepath.Join(killed, "log")); err != nil {
		t.Fatal(err)
	}
	copyDir(t, filepath.Join(c.Dir, "log"), filepath.Join(killed, "log"))
	closeNode(t, n)

	c = oneConfig(t, t.TempDir())
	j := &memoryJournal{}
	if err := MoveToJournal(t.Context(), killed, j); err != nil {
		t.Fatal(err)
	}
	c.Journal, j.last = j, j.base
	n = openOne(t, c)
	defer closeNode(t, n)
	if !hasVolume(t, n, "first") {
		t.Error("the acknowledged volume \"first\" is missing")
	}
	if !hasVolume(t, n, "last") {
		t.Error("the acknowledged volume \"last\" is missing")
	}
}
