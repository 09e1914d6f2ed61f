package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestRecoverFromTheSurvivor: two of three nodes are gone for good. Without Recover the third
// never leads. With it, it leads alone with all that it had, and the replacements join empty.
func TestRecoverFromTheSurvivor(t *testing.T) {
	testenv.Medium(t)
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.propose(initCluster("CID-A"))
		for i := range 50 {
			c.propose(createVolume(fmt.Sprint("before-", i)))
		}
		c.caughtUp("om1", c.leader())
		old := map[string]uint64{}
		for _, id := range []string{"om1", "om2", "om3"} {
			old[id] = c.nodes[id].raft.CurrentTerm()
		}
		if err := Recover(c.dirs["om1"], time.Now()); !errors.Is(err, dirlock.ErrInUse) {
			t.Errorf("recovery of a running node: %v", err)
		}
		for _, id := range []string{"om2", "om3", "om1"} {
			c.stop(id)
		}
		c.dirs["om2"], c.dirs["om3"] = filepath.Join(t.TempDir(), "om2"), filepath.Join(t.TempDir(), "om3")

		at, err := Inspect(c.dirs["om1"])
		if err != nil {
			t.Fatal(err)
		}
		if at.ID != "om1" {
			t.Fatalf("the id is %q, want om1", at.ID)
		}
		if at.Removed {
			t.Fatal("the survivor counts as removed from its group")
		}
		if at.Index < 50 {
			t.Fatalf("the log ends at entry %d, want at least 50", at.Index)
		}
		if age := time.Since(at.Time); age.Abs() > time.Minute {
			t.Fatalf("the last entry is %v old, want at most a minute", age)
		}
		if err := Recover(c.dirs["om1"], time.Now()); err != nil {
			t.Fatal(err)
		}
		c.start("om1", false)
		leader := c.leader()
		for i := range 50 {
			if !hasVolume(t, leader, fmt.Sprint("before-", i)) {
				t.Errorf("volume before-%d is gone", i)
			}
		}
		for _, p := range c.peers[1:] {
			c.change = func(cfg *Config) {
				cfg.Begin = func() (bool, error) {
					return false, errors.Join(leader.Admit(testContext(t), p), WriteIdentity(cfg.Dir, leader.Identity()))
				}
			}
			c.start(p.ID, false)
			c.caughtUp(p.ID, leader)
			if err := leader.Promote(testContext(t), p.ID, c.nodes[p.ID].fsm.applied.get()); err != nil {
				t.Fatal(err)
			}
		}
		c.propose(createVolume("after"))
		for _, p := range c.peers {
			c.sameState(p.ID)
		}
	})
}

// The directory of a node that the group has removed says so, because its state is older than that of the members.
// raft tells a node of its removal only if no other message to it is under way, so the test has several attempts.
func TestInspectRemovedNode(t *testing.T) {
	for range 10 {
		told := false
		simnet.Run(t, func(t *testing.T) {
			c := newCluster(t, nil)
			leader := c.propose(createVolume("before"))
			id := c.followers(leader)[0]
			time.Sleep(time.Second) // simulated; the group becomes idle
			if err := leader.Remove(testContext(t), id); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			told = !slices.ContainsFunc(c.nodes[id].Roles(), func(r Role) bool { return r.ID == id })
			c.stop(id)
			if at, err := Inspect(c.dirs[id]); err != nil {
				t.Error(err)
			} else if at.Removed != told {
				t.Errorf("marked as removed: got %v, want %v", at.Removed, told)
			}
		})
		if told {
			return
		}
	}
	t.Error("the node does not learn that it was removed")
}

// TestRestore restores a node twice from the same export. The second one must not use ids and terms
// of the first one again.
func TestRestore(t *testing.T) {
	testenv.Medium(t)
	n := openOne(t, oneConfig(t, t.TempDir()))
	mustPropose(t, n, initCluster("CID-A")) // om makes no backup before that
	mustPropose(t, n, createVolume("saved"))
	var stream bytes.Buffer
	if err := n.View(func(tx *table.Txn) error { return tx.Export(&stream) }); err != nil {
		t.Fatal(err)
	}
	mustPropose(t, n, createVolume("later"))
	closeNode(t, n)

	if err := Restore(t.TempDir(), "om1", bytes.NewReader(stream.Bytes()[:stream.Len()-1]), time.Now()); err == nil {
		t.Error("a truncated stream was restored")
	}
	last, term := uint64(0), uint64(0)
	for range 2 {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "secret.key"), nil, 0o600); err != nil { // put back before
			t.Fatal(err)
		}
		if err := Restore(dir, "om1", bytes.NewReader(stream.Bytes()), time.Now()); err != nil {
			t.Fatal(err)
		}
		if err := Restore(dir, "om1", bytes.NewReader(stream.Bytes()), time.Now()); err == nil {
			t.Error("a second restore replaced the first")
		}
		n := openOne(t, oneConfig(t, dir))
		if !hasVolume(t, n, "saved") {
			t.Error("the restored state lacks the volume from before the export")
		} else if hasVolume(t, n, "later") {
			t.Error("the restored state has the volume from after the export")
		}
		ids := mustPropose(t, n, &ompb.Request{Op: &ompb.Request_ReserveIds{ReserveIds: &ompb.ReserveIDs{Kind: "block", Count: 10}}}).GetIds()
		if ids.First <= last {
			t.Errorf("after the restore: first block id: got %v, want more than %v", ids.First, last)
		} else if got := n.raft.CurrentTerm(); got < term {
			t.Errorf("after the restore: term: got %v, want at least %v", got, term)
		}
		last, term = ids.End, n.raft.CurrentTerm()
		if err := n.View(func(tx *table.Txn) error {
			if state.Recovery(tx) == 0 {
				t.Error("the recovery is not noted")
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		closeNode(t, n)
	}
}
