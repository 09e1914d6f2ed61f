package om

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// foreignNodes are the datanodes that send heartbeats to this om but follow other metadata: that of another cluster, or
// of another recovery of this one. The methods take no lock while there are none.
type foreignNodes struct {
	mu         sync.Mutex
	byID       map[string]foreignNode
	invited    []*dnpb.Heartbeat // of the datanodes that an operator is adopting now
	isNotEmpty atomic.Bool       // byID has entries
}

type foreignNode struct {
	*dnpb.Heartbeat // without its reports
	at              time.Time
}

const (
	foreignAge = time.Minute // older heartbeats are forgotten
	maxForeign = 1000
)

func identityOf(hb *dnpb.Heartbeat) raftnode.Identity {
	return raftnode.Identity{Cluster: hb.ClusterId, Recovery: hb.Recovery}
}

// add records a heartbeat. It reports whether the datanode is a new one, and whether it is being adopted.
func (f *foreignNodes) add(hb *dnpb.Heartbeat) (isNew, invited bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, known := f.byID[hb.Node.Id]
	if !known && len(f.byID) >= maxForeign {
		return false, false
	}
	if f.byID == nil {
		f.byID = map[string]foreignNode{}
	}
	kept := &dnpb.Heartbeat{Node: hb.Node, ClusterId: hb.ClusterId, Recovery: hb.Recovery, LedNs: hb.LedNs,
		Backup: hb.Backup}
	f.byID[hb.Node.Id] = foreignNode{Heartbeat: kept, at: time.Now()}
	f.isNotEmpty.Store(true)
	invited = slices.ContainsFunc(f.invited, func(i *dnpb.Heartbeat) bool { return i.Node.Id == hb.Node.Id })
	return !known, invited
}

// remove forgets a datanode that follows this om now.
func (f *foreignNodes) remove(id string) {
	if f.isNotEmpty.Load() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.byID, id)
	}
}

// invite sets the datanodes that are being adopted.
func (f *foreignNodes) invite(nodes []*dnpb.Heartbeat) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.invited = nodes
}

// list returns the datanodes that have reported recently, sorted by host.
func (f *foreignNodes) list() []foreignNode {
	if !f.isNotEmpty.Load() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byID, func(_ string, n foreignNode) bool { return time.Since(n.at) > foreignAge })
	f.isNotEmpty.Store(len(f.byID) > 0)
	return slices.SortedFunc(maps.Values(f.byID), func(a, b foreignNode) int {
		return cmp.Or(cmp.Compare(a.Node.Host, b.Node.Host), cmp.Compare(a.Node.Id, b.Node.Id))
	})
}

// ofCluster returns the last heartbeats of the datanodes that belong to this cluster.
func (f *foreignNodes) ofCluster(cluster string) (found []*dnpb.Heartbeat) {
	for _, n := range f.list() {
		if n.ClusterId == cluster {
			found = append(found, n.Heartbeat)
		}
	}
	return found
}

// isForeign reports whether a datanode follows other metadata than that with the identity own.
func isForeign(hb *dnpb.Heartbeat, own raftnode.Identity) bool {
	bothHaveIdentity := hb.ClusterId != "" && own.Cluster != ""
	return bothHaveIdentity && identityOf(hb) != own
}

// answerForeign handles the heartbeat of a foreign datanode: one that belongs to another cluster, or to another
// recovery of this cluster's metadata. Such a datanode gets no orders. The response only names this om's identity, and
// says whether the datanode is adopted, which means that it should switch to this om.
func (s *Server) answerForeign(hb *dnpb.Heartbeat, own raftnode.Identity) (*dnpb.HeartbeatResponse, error) {
	registered, err := s.isRegistered(hb.Node.Id)
	if err != nil {
		return nil, err
	}
	sameCluster := hb.ClusterId == own.Cluster
	followsLaterRecovery := sameCluster && hb.Recovery > own.Recovery
	if registered && followsLaterRecovery { // one of our own datanodes has moved on, so our metadata is obsolete
		return nil, s.exitAsSuperseded(hb)
	}

	adoptedByOperator := s.recordForeign(hb, sameCluster)
	adopt := adoptedByOperator || s.mayAdoptAutomatically(hb)
	return &dnpb.HeartbeatResponse{ClusterId: own.Cluster, Recovery: own.Recovery, Adopt: adopt}, nil
}

// recordForeign remembers the heartbeat of a datanode that obeys an om with other metadata. It reports whether an
// operator is adopting that datanode right now, in order to switch it to this om.
func (s *Server) recordForeign(hb *dnpb.Heartbeat, sameCluster bool) (isBeingAdopted bool) {
	if sameCluster {
		// An operator may have allowed this om to serve without datanodes. That ends, because there are some after all.
		s.servesWithoutDatanodes.Store(false)
	}

	isNew, isBeingAdopted := s.foreign.add(hb)
	resolvesItself := sameCluster && s.cfg.AdoptAutomatically
	if isNew && !resolvesItself {
		s.log.Warn().Str("node", hb.Node.Id).Str("address", hb.Node.Address).Stringer("cluster", identityOf(hb)).
			Msg("a datanode of another cluster")
	}
	s.hasHeardDatanode.Store(true) // a starting om waits for the first heartbeat, and this one counts too
	return isBeingAdopted
}

// mayAdoptAutomatically reports whether this om may take over the sender of hb without an operator's command. The
// cluster id needs no check here, because a datanode ignores an adoption by another cluster.
func (s *Server) mayAdoptAutomatically(hb *dnpb.Heartbeat) bool {
	if !s.cfg.AdoptAutomatically {
		return false
	}
	// A store that was restored from a backup must never take over a datanode of the original store. It does not know
	// the blocks that were written there after the backup, and would delete them.
	return !s.lookUpRestore().belongsToOriginal(hb)
}
