package om

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// damageTables changes the tables of an om that is not running, as a bug in the next entry of the log would.
// That entry is the empty one with which a new term begins.
func damageTables(t *testing.T, cfg Config, change func(*table.Txn)) {
	t.Helper()
	var dir string
	err := filepath.WalkDir(cfg.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == "MARKER" {
			dir = filepath.Dir(path)
		}
		return err
	})
	before := t.TempDir()
	if err := errors.Join(err, os.CopyFS(before, os.DirFS(dir))); err != nil {
		t.Fatal(err)
	}
	s := openServer(t, cfg)
	contradictedInStatus(t, s) // waits until the new term has begun
	closeServer(t, s)
	if err := errors.Join(os.RemoveAll(dir), os.Rename(before, dir)); err != nil {
		t.Fatal(err)
	}
	db, err := table.Open(dir, table.Options{})
	if err != nil {
		t.Fatal(err)
	}
	index, term := db.Applied()
	tx := db.Update()
	change(tx)
	committed := tx.Commit(index+1, term+1)
	_, _, err = db.Barrier()
	if err := errors.Join(committed, err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

// loseCount sets the count of a block of ten bytes to zero, and queues the block for deletion.
func loseCount(t *testing.T, cfg Config, victim *commonpb.BlockID) {
	damageTables(t, cfg, func(tx *table.Txn) {
		key := table.BlockKey(victim.Container, victim.Local)
		row, _ := table.Blocks.Get(tx, key)
		table.Blocks.Put(tx, key, append(make([]byte, 4), row[4:]...))
		table.Deleted.Put(tx, table.PositionKey(1, 0),
			&ompb.DeletedBlock{Index: 1, Id: victim, Length: 10, DeletedNs: time.Now().Add(-time.Hour).UnixNano()})
	})
}

// contradictedInStatus returns the items of the status's error about contradictions.
func contradictedInStatus(t *testing.T, s *Server) []string {
	t.Helper()
	status, err := s.Status(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range status.Problems {
		if p.Severity == ompb.Problem_ERROR && p.Kind == "metadata-contradiction" {
			return p.Items
		}
	}
	return nil
}

// A block whose count has wrongly reached zero is at the head of the queue of deleted blocks.
func TestBlockWithAReferenceRowIsNotDeleted(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Blocks.DeleteBacklog, cfg.Blocks.DeleteLimit = 1, 1
	s := openServer(t, cfg)
	nodes, ref := startNodes(t, s, 1), makeBucket(t, s)
	ls := leaseBlocks(t, s, 3, "ONE")
	for i, l := range ls {
		commit(t, s, ref, fmt.Sprint(i), l, 10)
	}
	if found := contradictedInStatus(t, s); found != nil {
		t.Errorf("before the damage: %q", found)
	}
	closeServer(t, s)
	victim := ls[0].Id
	loseCount(t, cfg, victim)
	ordered := func(id *commonpb.BlockID) bool {
		for _, o := range nodes[0].taken {
			if slices.ContainsFunc(o.GetDeleteBlocks().GetBlocks(), func(b *commonpb.BlockID) bool {
				return b.Local == id.Local
			}) {
				return true
			}
		}
		return false
	}
	want := fmt.Sprintf("block %d/%d: count 0, reference rows 1", victim.Container, victim.Local)
	for restart := 1; restart <= 2; restart++ {
		s = openServer(t, cfg)
		nodes[0].s = s
		deleteKey(t, s, ref, fmt.Sprint(restart))
		until(t, nodes, "the next block in the queue is deleted", func() bool { return ordered(ls[restart].Id) })
		if found := contradictedInStatus(t, s); len(found) != 1 {
			t.Errorf("the status after restart %d has %q, want one entry", restart, found)
		} else if !strings.HasPrefix(found[0], want) {
			t.Errorf("the status after restart %d has %q, want the prefix %q", restart, found[0], want)
		}
		if ordered(victim) {
			t.Fatal("om has ordered the deletion of a block that an object uses")
		}
		closeServer(t, s)
	}

	s = openServer(t, cfg)
	defer closeServer(t, s)
	nodes[0].s = s
	deleteKey(t, s, ref, "0")
	until(t, nodes, "both facts agree, and the block is deleted", func() bool { return ordered(victim) })
	if found := contradictedInStatus(t, s); found != nil {
		t.Errorf("after the object is gone: %q", found)
	}
}

func TestAdviceForAContradiction(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	nodes, ref := startNodes(t, s, 1), makeBucket(t, s)
	lease := leaseBlocks(t, s, 1, "ONE")[0]
	commit(t, s, ref, "key", lease, 10)
	closeServer(t, s)
	loseCount(t, cfg, lease.Id)
	s = openServer(t, cfg)
	defer closeServer(t, s)
	nodes[0].s = s
	until(t, nodes, "om meets the block", func() bool { return contradictedInStatus(t, s) != nil })
	statusOf(t, s).Follow(t, advice.Quotes{"metadata-contradiction": `run "ozone admin check"`}, func() {
		until(t, nodes, "the check ends", func() bool {
			return submit(t, s, ompb.New(&ompb.CheckStore{Id: "advised"})).GetCheck().GetFinishedNs() != 0
		})
	})
}
