package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

// followers returns the ids of all nodes but the leader.
func (c *cluster) followers(leader *Node) (ids []string) {
	for id, n := range c.nodes {
		if n != leader {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *cluster) role(leader *Node, id string) (Role, bool) {
	for _, r := range leader.Roles() {
		if r.ID == id {
			return r, true
		}
	}
	return Role{}, false
}

// promote makes a learner a voter once it has caught up.
func (c *cluster) promote(leader *Node, id string) {
	c.t.Helper()
	c.caughtUp(id, leader)
	if err := leader.Promote(testContext(c.t), id, c.nodes[id].fsm.applied.get()); err != nil {
		c.t.Fatalf("promote %s: %v", id, err)
	}
}

// A node that lost its directory returns with its id. The leader removes it, and adds it as a
// learner. Then it becomes a voter. It may get a snapshot in the meantime.
func TestLostNodeIsTakenInAgain(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, func(cfg *Config) { cfg.TrailingLogs = 2 })
		leader := c.propose(createVolume("before"))
		lost := c.followers(leader)[0]
		c.stop(lost)
		for i := range 20 {
			leader = c.propose(createVolume(fmt.Sprint("vol-", i)))
		}
		if err := leader.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(c.dirs[lost]); err != nil {
			t.Fatal(err)
		}
		asked := false
		c.change = func(cfg *Config) {
			cfg.TrailingLogs = 2
			cfg.Begin = func() (bool, error) {
				asked = true
				leader = c.leader()
				return false, leader.Admit(testContext(t), cfg.self())
			}
		}
		c.start(lost, false)
		if !asked {
			t.Error("the empty node has started without asking to be admitted")
		}
		if r, ok := c.role(leader, lost); !ok {
			t.Errorf("%s is not in the group, want a learner", lost)
		} else if r.Voter {
			t.Errorf("the role is %+v, want a learner", r)
		}
		if err := leader.Promote(testContext(t), lost, 0); !errors.Is(err, ozerr.Unavailable) && leader.raft.CommitIndex() > promoteLag {
			t.Errorf("a learner far behind was promoted: %v", err)
		}
		c.promote(leader, lost)
		if r, _ := c.role(leader, lost); !r.Voter {
			t.Error("the promoted learner has no vote")
		}
		// The node votes: with it, there is a majority without one of the others.
		for _, id := range c.followers(leader) {
			if id != lost {
				c.stop(id)
			}
		}
		c.propose(createVolume("after"))
		c.sameState(lost)
		// After a restart, it does not ask to join again.
		asked = false
		c.stop(lost)
		c.start(lost, false)
		c.propose(createVolume("again"))
		if asked {
			t.Error("a node with state asked to be taken in")
		}
	})
}

// An om that started alone, and so without an address, adds two empty ones. Then it is an ordinary
// member: it can be down, return and lead.
func TestOneBecomesThree(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := unstarted(t, nil)
		alone := oneConfig(t, c.dirs["om1"])
		n := openOne(t, alone)
		mustPropose(t, n, createVolume("alone"))
		closeNode(t, n)
		c.start("om1", false)
		first := c.leader()
		c.change = func(cfg *Config) {
			cfg.Begin = func() (bool, error) { return false, first.Admit(testContext(t), cfg.self()) }
		}
		for _, id := range []string{"om2", "om3"} {
			c.start(id, false)
			c.promote(first, id)
		}
		if r, _ := c.role(first, "om1"); r.RaftAddress != first.cfg.self().RaftAddress {
			t.Errorf("the first om is known as %q", r.RaftAddress)
		}
		// om2 votes for om3 only when it knows that om3 is a voter.
		c.propose(createVolume("together"))
		c.caughtUp("om2", first)
		c.caughtUp("om3", first)
		c.stop("om1")
		next := c.propose(createVolume("without-first"))
		if !hasVolume(t, next, "alone") {
			t.Error("what was written alone is not there")
		}
		c.start("om1", false)
		c.sameState("om1")
		c.stop(c.followers(c.leader())[0]) // now every majority needs om1
		c.propose(createVolume("all"))
	})
}

func TestAdmitRefuses(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		leader := c.propose(createVolume("one"))
		other := c.followers(leader)[0]
		for name, p := range map[string]Peer{
			"itself":        leader.cfg.self(),
			"no id":         {RaftAddress: "x:1"},
			"no address":    {ID: "om9"},
			"taken address": {ID: "om9", RaftAddress: c.nodes[other].cfg.self().RaftAddress},
		} {
			if err := leader.Admit(testContext(t), p); !errors.Is(err, ozerr.InvalidArgument) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if err := c.nodes[other].Admit(testContext(t), Peer{ID: "om9", RaftAddress: "x:1"}); !errors.Is(err, ozerr.NotLeader) {
			t.Errorf("a follower takes in: %v", err)
		}
	})
}

func TestTransferAndRemove(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		leader := c.propose(createVolume("one"))
		next := c.followers(leader)[0]
		if err := leader.Transfer(testContext(t), next); err != nil {
			t.Fatal(err)
		}
		if n := c.otherLeader(leader); n.cfg.ID != next {
			t.Errorf("%s leads, not %s", n.cfg.ID, next)
		}
		now := c.propose(createVolume("two"))
		for id, n := range c.nodes {
			// Even if it has just transferred leadership and should remove itself, it must return
			// NotLeader.
			if err := n.Remove(testContext(t), id); n != now && !errors.Is(err, ozerr.NotLeader) {
				t.Errorf("%s, a follower, removes: %v", id, err)
			}
		}
		if err := now.Transfer(testContext(t), "om9"); !errors.Is(err, ozerr.InvalidArgument) {
			t.Errorf("to an om that is not in the group: %v", err)
		}
		if err := now.Remove(testContext(t), now.cfg.ID); !errors.Is(err, ozerr.InvalidArgument) {
			t.Errorf("remove itself: %v", err)
		}
		gone := c.followers(now)[0]
		if err := now.Remove(testContext(t), gone); err != nil {
			t.Fatal(err)
		}
		if _, ok := c.role(now, gone); ok {
			t.Errorf("%s is still there", gone)
		}
		c.propose(createVolume("three"))
	})
}

// Open refuses damaged state with ErrDamaged. QuarantineState moves all of it, and leaves an empty
// node.
func TestDamagedStateIsSetAside(t *testing.T) {
	testenv.Medium(t)
	for name, harm := range map[string]func(dir string) error{
		"log gone":   func(dir string) error { return os.RemoveAll(filepath.Join(dir, "log")) },
		"table gone": func(dir string) error { return os.RemoveAll(filepath.Join(dir, "table")) },
		"checkpoint damage": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "snapshot", checkpointFile), []byte("{"), 0o600)
		},
		"votes damaged": func(dir string) error { return scribble(filepath.Join(dir, "log", "*.db")) },
		"rows damaged":  func(dir string) error { return scribble(filepath.Join(dir, "table", "*.sst")) },
		"term went back": func(dir string) error {
			logs, err := openLogStore(filepath.Join(dir, "log"), 1<<20, func(error) {})
			if err != nil {
				return err
			}
			return errors.Join(logs.votes.SetUint64([]byte("CurrentTerm"), 1), logs.close())
		},
		"table is half": func(dir string) error { return os.Remove(filepath.Join(dir, "table", "MANIFEST")) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := oneConfig(t, t.TempDir())
			n := openOne(t, cfg)
			for i := range 20 {
				mustPropose(t, n, createVolume(fmt.Sprint("vol-", i)))
			}
			if err := n.Checkpoint(); err != nil {
				t.Fatal(err)
			}
			closeNode(t, n)
			if err := harm(cfg.Dir); err != nil {
				t.Fatal(err)
			}
			if _, err := Open(cfg); !errors.Is(err, ErrDamaged) {
				t.Fatalf("opened with damage: %v", err)
			}
			aside, err := QuarantineState(cfg.Dir, ErrDamaged, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			list, err := DamagedDirs(cfg.Dir)
			if err != nil {
				t.Fatal(err)
			}
			if len(list) != 1 {
				t.Errorf("the damaged directories are %v, want only %s", list, aside)
			} else if list[0] != aside {
				t.Errorf("the damaged directory: got %v, want %v", list[0], aside)
			}
			asked := false
			cfg.Begin = func() (bool, error) { asked = true; return true, nil }
			closeNode(t, openOne(t, cfg))
			if !asked {
				t.Error("after the quarantine, the node has not started as an empty one")
			}
		})
	}
}

// A missing page of a mapped file is damage and must not end the process. Otherwise this would
// happen at each start, and the om would never join again. Found by chaos.TestDamageIsRepaired.
func TestCutFileOfVotesIsDamage(t *testing.T) {
	testenv.Long(t)
	cfg := oneConfig(t, t.TempDir())
	n := openOne(t, cfg)
	mustPropose(t, n, createVolume("vol"))
	closeNode(t, n)
	path := filepath.Join(cfg.Dir, "log", "wal-meta.db")
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	for size := int64(1000); size < info.Size(); size += 1000 {
		own := cfg
		own.Dir = filepath.Join(t.TempDir(), "cut")
		copyDir(t, cfg.Dir, own.Dir)
		if err := os.Truncate(filepath.Join(own.Dir, "log", "wal-meta.db"), size); err != nil {
			t.Fatal(err)
		}
		n, err := Open(own)
		switch {
		case errors.Is(err, ErrDamaged):
			refused++
		case err != nil:
			t.Errorf("cut at %d of %d: %v", size, info.Size(), err)
		default:
			if err := n.WaitLeader(testContext(t)); err != nil {
				t.Fatalf("cut at %d: no leader: %v", size, err)
			}
			if !hasVolume(t, n, "vol") {
				t.Errorf("cut at %d of %d: another state", size, info.Size())
			}
			closeNode(t, n)
		}
	}
	if refused == 0 {
		t.Error("no cut did any damage")
	}
}

// scribble overwrites the middle of every matching file.
func scribble(pattern string) error {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		return fmt.Errorf("no %s: %w", pattern, err)
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			return err
		}
		for i := 0; i < len(b); i += 64 {
			b[i] ^= 0xff
		}
		if err := os.WriteFile(f, b, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// Problems of the machine are not damage, so the state must stay in its place.
func TestWrongMachineIsNoDamage(t *testing.T) {
	cfg := oneConfig(t, t.TempDir())
	n := openOne(t, cfg)
	defer closeNode(t, n)
	if _, err := Open(cfg); err == nil {
		t.Error("a directory in use was opened, want an error")
	} else if errors.Is(err, ErrDamaged) {
		t.Errorf("a directory in use: got %v, want another error than ErrDamaged", err)
	}
}

// A snapshot with entries that a node already has must not delete later entries of its log. Found
// by TestLostNodeIsTakenInAgain: raft's goroutine for the removed member sent a late snapshot to
// the node that had joined at the same address.
func TestStaleSnapshotIsRefused(t *testing.T) {
	n := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, n)
	for i := range 5 {
		mustPropose(t, n, createVolume(fmt.Sprint("vol-", i)))
	}
	applied := n.fsm.applied.get()
	for index, wanted := range map[uint64]bool{1: false, applied: false, applied + 1: true} {
		term := n.raft.CurrentTerm()
		sink, err := n.snaps.Create(1, index, term, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = sink.Write([]byte("snapshot")); (err == nil) != wanted {
			t.Errorf("snapshot of %d at %d: %v", index, applied, err)
		}
		if err := sink.Cancel(); err != nil {
			t.Error(err)
		}
	}
}

// A learner that starts while its group has no leader raises its term to the time. No candidate asks for its vote, so
// the others must learn that term from its response to the leader.
func TestLearnerWithANewerTerm(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		leader := c.propose(createVolume("before"))
		learner := c.followers(leader)[0]
		c.stop(learner)
		c.change = func(cfg *Config) {
			cfg.MeetPeers = func() (bool, error) {
				return false, c.leader().Admit(testContext(t), cfg.self())
			}
		}
		c.start(learner, false)
		r, ok := c.role(c.leader(), learner)
		if !ok {
			t.Fatalf("%s is not in the group, want a learner", learner)
		}
		if r.Voter {
			t.Fatalf("the role is %+v, want a learner", r)
		}
		if term := c.nodes[learner].raft.CurrentTerm(); term < FirstTimedTerm {
			t.Fatalf("the learner is in term %d, want at least %d", term, uint64(FirstTimedTerm))
		}
		c.propose(createVolume("after"))
		c.sameState(learner)
	})
}
