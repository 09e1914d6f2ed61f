package datanode_test

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// TestComparesWhenOMStartsAnew: om restarts between two heartbeats, perhaps with a restored
// state, and lists a block that the datanode does not have. The datanode reports the incomplete
// replica, and reports it again to the leader of the next term.
func TestComparesWhenOMStartsAnew(t *testing.T) {
	om := newLeader()
	cfg := config(t)
	cfg.Leader = om
	s := start(t, cfg, om.fakeOM)
	om.until(t, "anything", anyBeat)
	data := []byte("data")
	put(t, s, &commonpb.BlockID{Container: 1, Local: 1}, data)
	om.until(t, "the container", func(hb *dnpb.Heartbeat) bool { return len(hb.Containers) > 0 })

	om.mu.Lock()
	om.nodes = []string{s.ID()}
	om.mu.Unlock()
	om.know(1, data)
	om.know(2, data)
	incomplete := func(hb *dnpb.Heartbeat) bool {
		return slices.ContainsFunc(hb.BadBlocks, func(b *dnpb.BadBlock) bool { return b.Block.Container == 1 && b.Block.Local == 0 })
	}
	for term := uint64(2); term < 4; term++ {
		om.answering(func(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
			return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: true, Term: term, WantFullReport: term == 2 && !hb.FullReport}, nil
		})
		put(t, s, &commonpb.BlockID{Container: term, Local: 1}, data) // a new container causes a heartbeat
		om.until(t, "the incomplete replica", incomplete)
	}
}

// The log of an open container was lost while the datanode was down, and a write creates it again.
func TestComparesALogThatAWriteCreates(t *testing.T) {
	om, cfg, data := newLeader(), config(t), []byte("data")
	cfg.Leader, cfg.Heartbeat = om, 10*time.Millisecond
	s := start(t, cfg, om.fakeOM)
	om.until(t, "the end of the first comparison", func(hb *dnpb.Heartbeat) bool { return !hb.Comparing })
	om.mu.Lock()
	om.nodes = []string{s.ID()}
	om.mu.Unlock()
	om.know(1, data)
	put(t, s, &commonpb.BlockID{Container: 1, Local: 2}, data)
	om.until(t, "the incomplete replica", func(hb *dnpb.Heartbeat) bool { return len(hb.BadBlocks) > 0 })
}
