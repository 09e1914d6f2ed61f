package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

// withTestCopy returns a stopped group that has the volume "real", and the folders of an earlier copy of the group.
// The copy has done so much since then that its logs no longer reach back to the end of the real logs.
// If om3IsLate, om3 of the copy gets that work in a snapshot.
func withTestCopy(t *testing.T, om3IsLate bool, diverged func(error)) (c *cluster, copied map[string]string) {
	c = newCluster(t, func(cfg *Config) {
		cfg.TrailingLogs, cfg.Diverged = 5, diverged
		cfg.MeetPeers = func() (led bool, _ error) { return false, nil }
	})
	work := func(volume string, buckets int) {
		leader := c.propose(createVolume(volume))
		for i := range buckets {
			leader = c.propose(createBucket(volume, fmt.Sprint("bucket-", i)))
		}
		for id, n := range c.nodes {
			c.caughtUp(id, leader)
			if err := n.Checkpoint(); err != nil {
				t.Fatal(err)
			}
		}
		if c.nodes["om3"] == nil {
			c.start("om3", false)
			time.Sleep(30 * time.Second) // simulated
			c.caughtUp("om3", c.propose(createVolume("more")))
		}
		for id := range c.nodes {
			c.stop(id)
		}
	}
	work("common", 1)
	real, copied := maps.Clone(c.dirs), map[string]string{}
	for id, dir := range real {
		copied[id] = filepath.Join(filepath.Dir(dir), "copy")
		copyDir(t, dir, copied[id])
	}
	c.startAll()
	work("real", 1)
	c.dirs = copied
	c.startAll()
	if om3IsLate {
		c.stop("om3")
	}
	work("test", 60)
	c.dirs = real
	return c, copied
}

func TestSnapshotOfATestCopyIsRefused(t *testing.T) {
	testenv.Medium(t)
	refusesTestCopy(t, false)
}

func TestTestCopyThatHasInstalledASnapshotIsRefused(t *testing.T) {
	testenv.Medium(t)
	refusesTestCopy(t, true)
}

func refusesTestCopy(t *testing.T, om3IsLate bool) {
	simnet.Run(t, func(t *testing.T) {
		c, copied := withTestCopy(t, om3IsLate, func(err error) { t.Errorf("a node gives its state up: %v", err) })
		wantRealMetadata(t, c, copied["om3"])
	})
}

// A node that diverges keeps its state in another folder, whereas a snapshot would delete the state.
func TestSnapshotOfAnotherMajorityMakesANodeDiverge(t *testing.T) {
	testenv.Medium(t)
	simnet.Run(t, func(t *testing.T) {
		c, copied := withTestCopy(t, false, func(error) {})
		c.dirs["om2"], c.dirs["om3"] = copied["om2"], copied["om3"]
		c.start("om2", false)
		c.start("om3", false)
		c.propose(createVolume("later"))
		c.start("om1", false)
		testenv.Eventually(t, "om1 diverges", func() bool { return errors.Is(c.nodes["om1"].checkNotMarkedUnusable(), ErrDiverged) })
		if !hasVolumeNow(t, c.nodes["om1"], "real") {
			t.Error("the snapshot was installed")
		}
	})
}

// forgetTerms makes a stopped node look as if its log had been trimmed without a record of the terms.
func forgetTerms(t *testing.T, dir string) {
	removed := false
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != trimmedTermsFile {
			return err
		}
		removed = true
		return os.Remove(path)
	})
	if err != nil {
		t.Fatalf("removing the terms: %v", err)
	}
	if !removed {
		t.Fatal("found no file of terms to remove, want one")
	}
}

func TestTestCopyWithoutItsTermsIsRefused(t *testing.T) {
	testenv.Medium(t)
	simnet.Run(t, func(t *testing.T) {
		c, copied := withTestCopy(t, false, func(err error) { t.Errorf("a node gives its state up: %v", err) })
		forgetTerms(t, copied["om3"])
		wantRealMetadata(t, c, copied["om3"])
	})
}

func TestHonestLeaderWithoutItsTermsIsFollowedOnceItHasAMajority(t *testing.T) {
	testenv.Medium(t)
	simnet.Run(t, func(t *testing.T) {
		c, _ := withTestCopy(t, false, func(err error) { t.Errorf("a node gives its state up: %v", err) })
		c.start("om1", false)
		c.start("om2", false)
		var leader *Node
		for i := range 60 {
			leader = c.propose(createBucket("real", fmt.Sprint("later-", i)))
		}
		for id, n := range c.nodes {
			c.caughtUp(id, leader)
			if err := n.Checkpoint(); err != nil {
				t.Fatal(err)
			}
		}
		for id := range c.nodes {
			c.stop(id)
			forgetTerms(t, c.dirs[id])
		}
		for _, id := range []string{"om1", "om3", "om2"} {
			c.start(id, false)
			time.Sleep(30 * time.Second) // simulated
		}
		c.caughtUp("om3", c.propose(createVolume("last")))
	})
}

// wantRealMetadata starts the group with a copied folder for om3, which wins the election.
func wantRealMetadata(t *testing.T, c *cluster, copied string) {
	c.dirs["om3"] = copied
	for _, id := range []string{"om3", "om1", "om2"} {
		c.start(id, false)
		time.Sleep(30 * time.Second) // simulated
	}
	c.stop("om3")
	if !hasVolume(t, c.leader(), "real") {
		t.Error("the copy has replaced the real metadata")
	}
}
