package datanode

import (
	"cmp"
	"errors"
	"sync"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Rebuilt returns nil if the datanode is ready, and the cluster has rebuilt what was lost or missed before this
// datanode started. Then the next datanode may be stopped or replaced. Later failures of other datanodes do not change
// the answer. Nothing in the cluster waits for it: the datanode serves clients and takes copies meanwhile.
func (s *Server) Rebuilt() error { return cmp.Or(s.Ready(), s.rebuild.pending()) }

// rebuildProgress is what leaders have said about the rebuild that follows the start of this datanode.
type rebuildProgress struct {
	mu       sync.Mutex
	done     bool
	waitsFor string
}

func (p *rebuildProgress) updateFromLeader(leader *dnpb.HeartbeatResponse) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done = p.done || leader.GetRebuilt()
	p.waitsFor = leader.GetRebuildWaitsFor()
}

// pending returns what the rebuild waits for, nil if it is done.
func (p *rebuildProgress) pending() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done {
		return nil
	}
	return errors.New(cmp.Or(p.waitsFor, "the leader of the metadata servers has not answered yet"))
}
