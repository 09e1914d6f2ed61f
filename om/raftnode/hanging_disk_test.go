package raftnode

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

// badDisk is a log that hangs or fails on request.
type badDisk struct {
	recordWriter
	mu   sync.Mutex
	hang chan struct{} // writes wait until it is closed; nil: they do not wait
	fail error
}

func (d *badDisk) StoreLogs(l []*raft.Log) error {
	d.mu.Lock()
	hang, fail := d.hang, d.fail
	d.mu.Unlock()
	if hang != nil {
		<-hang
	}
	if fail != nil {
		return fail
	}
	return d.recordWriter.StoreLogs(l)
}

func (d *badDisk) set(hang chan struct{}, fail error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hang, d.fail = hang, fail
}

// disks has a badDisk for each node of a cluster.
type disks struct {
	mu   sync.Mutex
	byID map[string]*badDisk
}

func (ds *disks) change(cfg *Config) {
	id := cfg.ID
	cfg.wrapLog = func(w recordWriter) recordWriter {
		ds.mu.Lock()
		defer ds.mu.Unlock()
		ds.byID[id] = &badDisk{recordWriter: w}
		return ds.byID[id]
	}
}

func (ds *disks) of(id string) *badDisk {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return ds.byID[id]
}

// The peers replace a leader whose log disk hangs. When the disk works again, entries that only
// this node has are gone, and acknowledged ones are still there.
func TestStalledDiskMovesLeadership(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		ds := &disks{byID: map[string]*badDisk{}}
		c := newCluster(t, ds.change)
		old := c.propose(createVolume("one"))
		release := make(chan struct{})
		ds.of(old.cfg.ID).set(release, nil)
		freed := sync.OnceFunc(func() {
			ds.of(old.cfg.ID).set(nil, nil)
			close(release)
		})
		t.Cleanup(freed) // runs before the cleanup of the cluster, which could not stop otherwise
		stuck := make(chan error, 1)
		go func() {
			_, err := old.Propose(testContext(t), createVolume("stuck"))
			stuck <- err
		}()
		next := old
		began := time.Now()
		for next == old {
			next = c.otherLeader(old)
		}
		t.Logf("replaced after %v", time.Since(began))
		mustPropose(t, next, createVolume("two"))
		if _, err := old.awaitTerm(testContext(t)); err == nil {
			t.Error("the silent leader still serves")
		}
		freed()
		if err := <-stuck; err == nil {
			t.Error("a write was acknowledged that no majority has")
		}
		c.sameState(old.cfg.ID)
		if !hasVolumeNow(t, old, "two") {
			t.Error("the old leader lacks the volume of the new leader")
		}
		if hasVolumeNow(t, old, "stuck") {
			t.Error("the old leader has applied the write that no majority has")
		}
	})
}

// otherLeader waits for another node than n to serve as leader.
func (c *cluster) otherLeader(n *Node) *Node {
	c.t.Helper()
	var other *Node
	testenv.Eventually(c.t, "another node leads", func() bool {
		for _, other = range c.nodes {
			if _, leads := other.Leading(); other != n && leads {
				return true
			}
		}
		return false
	})
	return other
}

// A write that hangs for too long ends the process. A write that fails ends it at once.
func TestBadDiskIsFatal(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		for _, failing := range []bool{false, true} {
			ds := &disks{byID: map[string]*badDisk{}}
			fatal := make(chan error, 10)
			c := newCluster(t, func(cfg *Config) {
				ds.change(cfg)
				cfg.Fatal = func(err error) { fatal <- err }
			})
			old := c.propose(createVolume("one"))
			release := make(chan struct{})
			broken := errors.New("input/output error")
			if failing {
				ds.of(old.cfg.ID).set(nil, broken)
			} else {
				ds.of(old.cfg.ID).set(release, nil)
			}
			stuck := make(chan error, 1)
			go func() {
				_, err := old.Propose(testContext(t), createVolume("stuck"))
				stuck <- err
			}()
			select {
			case err := <-fatal:
				if failing != errors.Is(err, broken) {
					t.Errorf("failing=%t: %v", failing, err)
				}
			case <-time.After(patience):
				t.Errorf("failing=%t: nothing happened", failing)
			}
			ds.of(old.cfg.ID).set(nil, nil)
			close(release)
			<-stuck
		}
	})
}

// Slow disks cause no error and no election, whether the leader has one or not, and the nodes report the progress.
func TestSlowDisksKeepTheLeader(t *testing.T) {
	for _, slowLeader := range []bool{false, true} {
		simnet.Run(t, func(t *testing.T) {
			ds := &disks{byID: map[string]*badDisk{}}
			c := newCluster(t, func(cfg *Config) {
				ds.change(cfg)
				cfg.diskProgress = time.Now
				cfg.Fatal = func(err error) { t.Error(err) }
			})
			leader := c.propose(createVolume("one"))
			term := leader.raft.CurrentTerm()
			var slow []*Node
			for _, n := range c.nodes {
				takes := 40 * time.Second
				if n == leader {
					takes /= 2 // the followers write after the leader
				}
				if n != leader || slowLeader {
					done := make(chan struct{})
					time.AfterFunc(takes, func() { close(done) })
					ds.of(n.cfg.ID).set(done, nil)
					slow = append(slow, n)
				}
			}
			began := time.Now()
			mustPropose(t, leader, createVolume("two"))
			if now := leader.raft.CurrentTerm(); now != term {
				t.Errorf("the term has changed from %d to %d", term, now)
			}
			for _, n := range slow {
				if last := n.SlowProgress().Sub(began); last < 19*time.Second {
					t.Errorf("%s reports its last progress after %v", n.cfg.ID, last)
				}
			}
		})
	}
}
