package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A foreign om answers at a configured address but has another raftnode.Identity. Its machine may have been installed
// again or have the settings of another store, or one of the two oms was recovered. No om follows or counts it.

// foreignError is the reason why the response of a foreign om does not count.
type foreignError struct {
	id       string
	identity raftnode.Identity
}

func (e *foreignError) Error() string {
	return fmt.Sprintf("%s belongs to cluster %v", e.id, e.identity)
}

func identityOf(info *ompb.GroupInfo) raftnode.Identity {
	return raftnode.Identity{Cluster: info.GetClusterId(), Recovery: info.GetRecovery()}
}

// identity returns the identity of this om, also before its state is open.
func (m *Member) identity() raftnode.Identity {
	if m.node != nil {
		return m.node.Identity()
	}
	return raftnode.NotedIdentity(m.cfg.Dir)
}

// dismissForeign replaces the responses of oms from another cluster or another recovery with errors.
func (m *Member) dismissForeign(responses map[string]peerResponse) {
	own := m.identity()
	if own.Cluster == "" { // an empty om first chooses the cluster that it will join
		for id, a := range responses {
			// No datanode follows this recovered om yet, so it may only be a copy on which a recovery is rehearsed.
			if a.info.GetUnadopted() {
				responses[id] = peerResponse{err: errors.New("its metadata waits for " + ompb.AdoptCommand)}
			}
		}
		own = identityToJoin(responses)
	}
	for id, a := range responses {
		if theirs := identityOf(a.info); theirs.Cluster != "" && theirs != own {
			responses[id] = peerResponse{err: &foreignError{id, theirs}}
		}
	}
}

// identityToJoin returns the identity for an om that has none yet. It chooses the cluster to which most of the
// answering oms belong, and the latest recovery that any om of that cluster reports.
func identityToJoin(responses map[string]peerResponse) (i raftnode.Identity) {
	var all []*ompb.GroupInfo
	for _, a := range responses {
		all = append(all, a.info)
	}
	i.Cluster, _ = ompb.MainCluster(all)
	for _, info := range all {
		if info.GetClusterId() == i.Cluster {
			i.Recovery = max(i.Recovery, info.GetRecovery())
		}
	}
	return i
}

// OfOtherRecoveries returns the ids of the oms that answer with another history of this om's cluster.
func (m *Member) OfOtherRecoveries(ctx context.Context) (ids []string) {
	for id, a := range m.askPeers(ctx) {
		if other, ok := errors.AsType[*foreignError](a.err); ok && other.identity.Cluster == m.identity().Cluster {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Superseded marks this om's metadata as obsolete on disk, and stops the om. It is called when a datanode follows
// metadata from a later recovery. This om must then neither serve clients nor command its remaining datanodes.
func (m *Member) Superseded(datanode string, later raftnode.Identity) error {
	err := fmt.Errorf("the metadata in %s is no longer used, because datanode %s follows %v. Start this metadata "+
		"server with an empty directory. "+
		"To use this metadata all the same, stop all metadata servers and run: ozone admin om recover --dir %[1]s",
		m.cfg.Dir, datanode, later)
	m.Fail(errors.Join(err, m.node.Supersede(later.Recovery, err)))
	return ozerr.Wrap(ozerr.NotLeader, err, "%s is ending", m.cfg.ID)
}

// checkSender refuses a request of an om that belongs to another cluster. theirs is "" if it has none.
func (m *Member) checkSender(id, theirs string) error {
	own := m.identity().Cluster
	areBothKnown := theirs != "" && own != ""
	if areBothKnown && theirs != own {
		return ozerr.New(ozerr.InvalidArgument, "%s belongs to cluster %s, and %s to cluster %s",
			id, theirs, m.cfg.ID, own)
	}
	return nil
}

// meetPeers compares this om's state with the peers' before they can reach it. The error says why this om is not one
// of them.
func (m *Member) meetPeers() (led bool, err error) {
	responses := m.askPeers(m.ctx)
	for _, a := range responses {
		led = led || a.info.GetLeader() != ""
	}
	return led, m.checkNotOutnumbered(responses)
}

// checkNotOutnumbered returns an error if more of the configured oms belong to another cluster than to the one of this
// om. Oms from another recovery of the same cluster are not counted: the datanodes decide between recoveries.
func (m *Member) checkNotOutnumbered(responses map[string]peerResponse) error {
	identity := m.identity()
	own := 1                         // oms of this om's cluster, including itself
	foreign := map[string][]string{} // ids by cluster
	for _, a := range responses {
		var other *foreignError
		switch {
		case errors.As(a.err, &other) && other.identity.Cluster != identity.Cluster:
			foreign[other.identity.Cluster] = append(foreign[other.identity.Cluster], other.id)
		case a.err == nil && !a.info.Fresh:
			own++
		}
	}
	for cluster, ids := range foreign {
		if len(ids) <= own {
			continue
		}
		slices.Sort(ids)
		others := english.WordSeries(ids, "and")
		advice := "if this metadata server has the settings of another " +
			"store, correct them; if the others lost their metadata and began anew, stop them and see " +
			"docs/guides/metadata-recovery.md; only if nothing here is needed any more, " +
			"start this metadata server with an empty directory to make it a member of theirs"
		if identity.Recovery != 0 {
			advice = "if this is a backup of another store, restore the right one; if they began anew because their " +
				"metadata was lost, stop them, empty their directories and start all metadata servers: " +
				"they will join this one"
		}
		return fmt.Errorf(
			"the metadata in %s belongs to cluster %s, but %s belong to cluster %s; nothing was changed; %s",
			m.cfg.Dir, identity.Cluster, others, cluster, advice)
	}
	return nil
}

// noteForeign records which peers belong to another cluster, for ForeignCluster. It logs each of them when it is first
// seen.
func (m *Member) noteForeign(responses map[string]peerResponse) {
	clusterOf := map[string]string{}
	before := m.foreign.Load()
	for id, a := range responses {
		var foreign *foreignError
		if !errors.As(a.err, &foreign) {
			continue
		}
		clusterOf[id] = foreign.identity.String()
		if before == nil || (*before)[id] != clusterOf[id] {
			m.log.Error().Str("om", id).Str("address", m.cfg.peer(id).RPCAddress).
				Stringer("its_cluster", foreign.identity).Stringer("cluster", m.identity()).
				Msg("a metadata server of another cluster answers at the address of one of this cluster, " +
					"and is ignored: stop it, or correct its address")
		}
	}
	m.foreign.Store(&clusterOf)
}

// ForeignCluster returns the identity of another om, "" if that is also this om's.
func (m *Member) ForeignCluster(id string) string {
	if found := m.foreign.Load(); found != nil {
		return (*found)[id]
	}
	return ""
}
