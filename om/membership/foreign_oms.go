package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A foreign om belongs to another cluster, but answers at a configured address, for example because its
// machine was installed again, or has the settings of another store. No om follows or counts it.

// foreignError is the reason why the response of a foreign om does not count.
type foreignError struct{ id, cluster string }

func (e *foreignError) Error() string {
	return fmt.Sprintf("%s belongs to cluster %s", e.id, e.cluster)
}

// cluster returns the id of this om's cluster, "" if it has none yet.
func (m *Member) cluster() string {
	if m.node != nil {
		return m.node.Cluster()
	}
	return raftnode.NotedCluster(m.cfg.Dir)
}

// dismissForeign replaces the responses of foreign oms with errors. An om without a cluster belongs to the
// one that most of the others belong to.
func (m *Member) dismissForeign(responses map[string]peerResponse) {
	own := m.cluster()
	if own == "" {
		var all []*ompb.GroupInfo
		for _, a := range responses {
			all = append(all, a.info)
		}
		own, _ = ompb.MainCluster(all)
	}
	for id, a := range responses {
		if theirs := a.info.GetClusterId(); theirs != "" && theirs != own {
			responses[id] = peerResponse{err: &foreignError{id, theirs}}
		}
	}
}

// checkSender refuses a request of an om that belongs to another cluster. theirs is "" if it has none, and
// from older versions.
func (m *Member) checkSender(id, theirs string) error {
	if own := m.cluster(); theirs != "" && own != "" && theirs != own {
		return ozerr.New(ozerr.InvalidArgument, "%s belongs to cluster %s, and %s to cluster %s",
			id, theirs, m.cfg.ID, own)
	}
	return nil
}

// meetPeers compares this om's state with the peers' before they can reach it. The error says why this om is not one
// of them.
func (m *Member) meetPeers(recovery uint64) (peers raftnode.Meeting, err error) {
	responses, begun := m.askPeers(m.ctx), 0
	for _, a := range responses {
		if a.err == nil && !a.info.Fresh {
			peers.Recovery, peers.Led = max(peers.Recovery, a.info.Recovery), peers.Led || a.info.Leader != ""
			begun++
		}
	}
	peers.Majority = begun > len(m.cfg.Peers)/2
	return peers, m.outnumbered(responses, recovery)
}

// outnumbered returns an error if more of the configured oms belong to another cluster than to the one of
// this om. recovery is the last one of this om's state.
func (m *Member) outnumbered(responses map[string]peerResponse, recovery uint64) error {
	own, foreign := 1, map[string][]string{} // ids by cluster
	for _, a := range responses {
		var s *foreignError
		switch {
		case errors.As(a.err, &s):
			foreign[s.cluster] = append(foreign[s.cluster], s.id)
		case a.err == nil && !a.info.Fresh:
			own++
		}
	}
	for cluster, ids := range foreign {
		if len(ids) <= own {
			continue
		}
		slices.Sort(ids)
		others, advice := english.WordSeries(ids, "and"), "if this om has the settings of another store, "+
			"correct them; if the others lost their metadata and began anew, stop them and see docs/backup.md; only "+
			"if nothing here is needed any more, start this om with an empty directory to make it a member of theirs"
		if recovery != 0 {
			advice = "if this is a backup of another store, restore the right one; if they began anew because their " +
				"metadata was lost, stop them, empty their directories and start all oms: they will join this one"
		}
		return fmt.Errorf(
			"the metadata in %s belongs to cluster %s, but %s belong to cluster %s; nothing was changed; %s",
			m.cfg.Dir, m.cluster(), others, cluster, advice)
	}
	return nil
}

// noteForeign keeps the foreign oms for ForeignCluster, and logs new ones.
func (m *Member) noteForeign(responses map[string]peerResponse) {
	found, before := map[string]string{}, m.foreign.Load()
	for id, a := range responses {
		var s *foreignError
		if !errors.As(a.err, &s) {
			continue
		}
		found[id] = s.cluster
		if before == nil || (*before)[id] != s.cluster {
			m.log.Error().Str("om", id).Str("address", m.cfg.peer(id).RPCAddress).
				Str("its_cluster", s.cluster).Str("cluster", m.cluster()).
				Msg("an om of another cluster answers at the address of one of this cluster, and is ignored: " +
					"stop it, or correct its address")
		}
	}
	m.foreign.Store(&found)
}

// ForeignCluster returns the id of the cluster of another om, "" if that is also this om's.
func (m *Member) ForeignCluster(id string) string {
	if found := m.foreign.Load(); found != nil {
		return (*found)[id]
	}
	return ""
}
