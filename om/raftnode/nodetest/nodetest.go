// Package nodetest opens raft nodes for the tests of om's packages.
package nodetest

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Open returns a node that leads alone, with the feature level of a new store and no other state. It is closed when
// the test ends.
func Open(t testing.TB) *raftnode.Node {
	t.Helper()
	return OpenWithClock(t, nil)
}

// OpenWithClock is Open with a clock that dates the logged requests.
func OpenWithClock(t testing.TB, clock func() truetime.Reading) *raftnode.Node {
	t.Helper()
	c := raftnode.DefaultConfig()
	c.Clock = clock
	c.ID = "om1"
	c.Dir = t.TempDir()
	c.Bootstrap = true
	c.Peers = []raftnode.Peer{{ID: c.ID}}
	c.SegmentBytes = 4 << 20
	c.MemTableSize = 4 << 20
	c.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
	node, err := raftnode.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := node.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := node.Change(t.Context(), ompb.New(&ompb.SetFeatureLevel{Level: ompb.FeatureLevel})); err != nil {
		t.Fatal(err)
	}
	return node
}
