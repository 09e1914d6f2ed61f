package om

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// foreignNodes are the datanodes of other clusters that send heartbeats to this om.
type foreignNodes struct {
	mu   sync.Mutex
	last map[string]*dnpb.Heartbeat // by id; the time is this om's
	some atomic.Bool                // last is not empty
}

const (
	foreignAge = time.Minute // older heartbeats are forgotten
	maxForeign = 1000
)

// add records a heartbeat. It reports whether the datanode is a new one.
func (f *foreignNodes) add(hb *dnpb.Heartbeat, now time.Time) (isNew bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forget(now)
	if isNew = f.last[hb.Node.Id] == nil; isNew && len(f.last) >= maxForeign {
		return false
	}
	if f.last == nil {
		f.last = map[string]*dnpb.Heartbeat{}
	}
	f.last[hb.Node.Id] = &dnpb.Heartbeat{Node: hb.Node, ClusterId: hb.ClusterId, TimeNs: now.UnixNano()}
	f.some.Store(true)
	return isNew
}

func (f *foreignNodes) forget(now time.Time) {
	oldest := now.Add(-foreignAge).UnixNano()
	maps.DeleteFunc(f.last, func(_ string, hb *dnpb.Heartbeat) bool { return hb.TimeNs < oldest })
	f.some.Store(len(f.last) > 0)
}

// count returns the number of the datanodes. It takes no lock if there are none.
func (f *foreignNodes) count() int {
	if !f.some.Load() {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forget(time.Now())
	return len(f.last)
}

// list describes the datanodes in one line each.
func (f *foreignNodes) list(now time.Time) (lines []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forget(now)
	for _, hb := range f.last {
		lines = append(lines, fmt.Sprintf("%s (%s): %s", hb.Node.Host, hb.Node.Id, hb.ClusterId))
	}
	slices.Sort(lines)
	return lines
}

// rejectForeignNode answers a datanode of another cluster with the id of this one.
func (s *Server) rejectForeignNode(hb *dnpb.Heartbeat, ours string) (*dnpb.HeartbeatResponse, error) {
	if s.foreign.add(hb, time.Now()) {
		s.log.Warn().Str("node", hb.Node.Id).Str("address", hb.Node.Address).Str("cluster", hb.ClusterId).
			Msg("a datanode of another cluster")
	}
	s.reported.Store(true)
	return &dnpb.HeartbeatResponse{ClusterId: ours}, nil
}

// isFromCopy reports whether this leader does not believe a datanode that reports newer metadata. It may come from a
// copy of the cluster, which has the same id. If the metadata here is outdated, the registered datanodes report that
// too. So another one counts only if none of them is left.
func (s *Server) isFromCopy(t *leaderState, node string) bool {
	if t.nodes.Has(node) || t.nodes.Empty() {
		return false
	}
	return t.presence.begun() || time.Since(s.node.TermStart().At) < maxSilence
}

// rejectFromCopy answers a datanode of a copy of this cluster, and keeps it for the status.
func (s *Server) rejectFromCopy(hb *dnpb.Heartbeat) error {
	const origin = "a copy of this cluster"
	if s.foreign.add(&dnpb.Heartbeat{Node: hb.Node, ClusterId: origin}, time.Now()) {
		s.log.Warn().Str("node", hb.Node.Id).Str("address", hb.Node.Address).Msg("a datanode of " + origin)
	}
	return ozerr.New(ozerr.Unavailable, "this datanode has worked for %s, with other metadata: "+
		"correct the addresses of om, or empty its directories to use it here", origin)
}

// foreign reports whether the datanode belongs to another cluster than ours.
func foreign(hb *dnpb.Heartbeat, ours string) bool {
	return hb.ClusterId != "" && ours != "" && hb.ClusterId != ours
}
