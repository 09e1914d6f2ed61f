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
	mu       sync.Mutex
	byID     map[string]foreignNode
	invited  []*dnpb.Heartbeat // of the datanodes that an operator is adopting now
	hasNodes atomic.Bool       // byID has entries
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

// add records the heartbeat of a datanode that follows other metadata. isNew says that the datanode has just been added
// to the list. isInvited says that an operator has invited the datanode to switch to this om.
func (f *foreignNodes) add(hb *dnpb.Heartbeat) (isNew, isInvited bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	id := hb.Node.Id
	_, isKnown := f.byID[id]
	if !isKnown && len(f.byID) >= maxForeign {
		return false, false // the list is full
	}
	if f.byID == nil {
		f.byID = map[string]foreignNode{}
	}

	// The reports of containers can be large, and are of no use here. Keep only what describes the sender.
	withoutReports := &dnpb.Heartbeat{
		Node: hb.Node, ClusterId: hb.ClusterId, Recovery: hb.Recovery, LedNs: hb.LedNs, Backup: hb.Backup,
	}
	f.byID[id] = foreignNode{Heartbeat: withoutReports, at: time.Now()}
	f.hasNodes.Store(true)

	isInvited = slices.ContainsFunc(f.invited, func(invited *dnpb.Heartbeat) bool { return invited.Node.Id == id })
	return !isKnown, isInvited
}

// remove forgets a datanode that follows this om now.
func (f *foreignNodes) remove(id string) {
	if f.hasNodes.Load() {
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

// list returns the foreign datanodes, sorted by host. It first forgets those that have been silent for foreignAge.
func (f *foreignNodes) list() []foreignNode {
	if !f.hasNodes.Load() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byID, func(_ string, n foreignNode) bool { return time.Since(n.at) > foreignAge })
	f.hasNodes.Store(len(f.byID) > 0)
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

	if sameCluster {
		// An operator may have declared all datanodes of the cluster lost. This heartbeat proves otherwise.
		s.servesWithoutDatanodes.Store(false)
	}
	isNew, isInvitedByOperator := s.foreign.add(hb)
	if isNew {
		s.warnOfForeignDatanode(hb, sameCluster)
	}
	s.hasHeardDatanode.Store(true) // a starting om waits for the first heartbeat, and this one counts too

	adopt := isInvitedByOperator || s.mayAdoptAutomatically(hb)
	return &dnpb.HeartbeatResponse{ClusterId: own.Cluster, Recovery: own.Recovery, Adopt: adopt}, nil
}

// warnOfForeignDatanode logs that a datanode follows other metadata than this om's. sameCluster says that the other
// metadata is merely another version of this cluster's, left by a disaster recovery. Both cases get the same message.
func (s *Server) warnOfForeignDatanode(hb *dnpb.Heartbeat, sameCluster bool) {
	if sameCluster && s.cfg.AdoptAutomatically {
		return // this om takes such datanodes over by itself, so the operator has nothing to do
	}
	s.log.Warn().Str("node", hb.Node.Id).Str("address", hb.Node.Address).Stringer("cluster", identityOf(hb)).
		Msg("a datanode of another cluster")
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
