package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

func TestThreeNodesElectAnotherLeader(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		leader := c.propose(createVolume("one"))
		for id, n := range c.nodes {
			if n == leader {
				continue
			}
			c.sameState(id)
			_, err := n.Propose(testContext(t), createVolume("two"))
			var e *ozerr.Error
			if !errors.As(err, &e) {
				t.Fatalf("follower %s answered %v, want an *ozerr.Error", id, err)
			}
			if e.Code != ozerr.NotLeader {
				t.Fatalf("follower %s answered %v, want NOT_LEADER", id, err)
			}
			if want := leader.cfg.self().RPCAddress; e.Detail != want {
				t.Errorf("follower %s names the leader %q, want %q", id, e.Detail, want)
			}
			if err := n.ReadIndex(testContext(t)); !errors.Is(err, ozerr.NotLeader) {
				t.Errorf("follower %s let a read pass: %v", id, err)
			}
		}
		old := leader.cfg.ID
		c.stop(old)
		leader = c.propose(createVolume("two"))
		if !hasVolumeNow(t, leader, "one") {
			t.Error("the new leader lacks an acknowledged volume")
		}
		c.start(old, true)
		c.sameState(old)
		if roles := leader.Roles(); len(roles) != 3 {
			t.Errorf("roles %v", roles)
		}
	})
}

func TestMinorityAnswersNothing(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		leader := c.propose(createVolume("one"))
		for id := range c.nodes {
			if id != leader.cfg.ID {
				c.stop(id)
			}
		}
		_, err := leader.Propose(testContext(t), createVolume("two"))
		if !errors.Is(err, ozerr.Unavailable) && !errors.Is(err, ozerr.NotLeader) {
			t.Errorf("a write without a quorum: %v", err)
		}
		if err := leader.ReadIndex(testContext(t)); err == nil {
			t.Error("a read without a quorum succeeded, want an error")
		}
	})
}

// A follower that is far behind, or was wiped, gets the table instead of the log.
func TestSnapshotIsInstalled(t *testing.T) {
	testenv.Medium(t)
	for _, wiped := range []bool{false, true} {
		t.Run(fmt.Sprintf("wiped=%t", wiped), func(t *testing.T) {
			simnet.Run(t, func(t *testing.T) {
				c := newCluster(t, func(cfg *Config) { cfg.TrailingLogs = 5 })
				c.propose(createVolume("vol"))
				leader := c.propose(createBucket("vol", "bucket"))
				away := ""
				for id, n := range c.nodes {
					if n != leader {
						away = id
					}
				}
				c.stop(away)
				for i := range 60 {
					leader = c.propose(commitKey("vol", "bucket", fmt.Sprint("key-", i)))
				}
				for id, n := range c.nodes { // so that every later leader has truncated its log
					c.caughtUp(id, leader)
					if err := n.Checkpoint(); err != nil {
						t.Fatal(err)
					}
					first, err := n.logs.FirstIndex()
					if err != nil {
						t.Fatalf("FirstIndex of %s: got %v, want no error", id, err)
					}
					if first < 50 {
						t.Fatalf("the log of %s begins at %d, want at least 50: it was not cut", id, first)
					}
				}
				for i := range 10 { // after the checkpoint, because the current table is exported
					c.propose(commitKey("vol", "bucket", fmt.Sprint("later-", i)))
				}
				if wiped {
					if err := os.RemoveAll(c.dirs[away]); err != nil {
						t.Fatal(err)
					}
				}
				c.start(away, !wiped)
				c.sameState(away)
				if c.nodes[away].snaps.index() == 0 {
					t.Error("the snapshot index is 0, want an installed snapshot")
				}
				if replayed := c.nodes[away].Stats().Requests; replayed > 12 {
					t.Errorf("it replayed %d requests instead of installing a snapshot, want at most 12", replayed)
				}
				// The node receives new entries, and still has the installed state after a restart.
				c.propose(createVolume("more"))
				c.sameState(away)
				c.stop(away)
				c.start(away, false)
				c.sameState(away)
			})
		})
	}
}

// A record before the checkpoint can be damaged unnoticed until a wiped follower needs it. The
// follower gets the table instead, and the leader continues to lead.
func TestRottenRecordIsNotMissed(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		leader := c.propose(createVolume("needle"))
		wiped := c.followers(leader)[0]
		c.stop(wiped)
		for i := range 150 { // raft keeps the last 128 in memory
			leader = c.propose(createVolume(fmt.Sprint("vol-", i)))
		}
		for id, n := range c.nodes {
			c.caughtUp(id, leader)
			if err := n.Checkpoint(); err != nil {
				t.Fatal(err)
			}
			spoil(t, filepath.Join(c.dirs[id], "log"), "needle", 0, func(b []byte) { b[0] ^= 1 })
		}
		if err := os.RemoveAll(c.dirs[wiped]); err != nil {
			t.Fatal(err)
		}
		c.start(wiped, false)
		c.sameState(wiped)
		if first, err := c.leader().logs.FirstIndex(); err != nil {
			t.Errorf("FirstIndex of the leader: got %v, want no error", err)
		} else if first < 2 {
			t.Errorf("the leader's log begins at %d, want at least 2: who comes next meets the bad record again", first)
		}
	})
}
