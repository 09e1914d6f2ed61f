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
	return raftnode.ReadIdentity(m.cfg.Dir)
}

// dismissForeign replaces the response of each foreign om with an error, so that callers neither follow nor count that
// om. An om is foreign if its identity differs from this om's: it belongs to another cluster, or the two have parted
// because one of them was recovered or restored from a backup.
func (m *Member) dismissForeign(responses map[string]peerResponse) {
	own := m.identity()
	if own.Cluster == "" {
		// This om is empty and has no identity yet, so it uses the identity of the oms that it is going to join. First
		// rule out restored oms that no datanode follows yet ("unadopted"): they may be part of a recovery drill.
		dismissUnadopted(responses)
		own = identityToJoin(responses)
	}
	for id, response := range responses {
		theirs := identityOf(response.info)
		hasIdentity := theirs.Cluster != "" // an empty or silent peer has none
		if hasIdentity && theirs != own {
			responses[id] = peerResponse{err: &foreignError{id, theirs}}
		}
	}
}

// dismissUnadopted replaces the response of each unadopted om with an error. An om is unadopted if its metadata was
// recovered or restored, and no datanode follows it yet. An empty om must not join such an om, because the operator may
// only be practising a recovery on a copy.
func dismissUnadopted(responses map[string]peerResponse) {
	for id, response := range responses {
		if response.info.GetUnadopted() {
			responses[id] = peerResponse{err: errors.New("its metadata waits for " + ompb.AdoptCommand)}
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

// PeersOfOtherRecoveries returns the sorted ids of the running peers that have this om's cluster id, but another
// recovery id. Metadata gets a new recovery id whenever it is recovered or restored from a backup. So these are, for
// example, the oms that still run on the old metadata after this om was restored.
func (m *Member) PeersOfOtherRecoveries(ctx context.Context) (ids []string) {
	for id, response := range m.askPeers(ctx) {
		// A peer is foreign if either of the two ids differs.
		foreign, isForeign := errors.AsType[*foreignError](response.err)
		if isForeign && foreign.identity.Cluster == m.identity().Cluster {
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
		"server with an empty directory, and keep the old one, which may have the only record of some changes. "+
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

// meetPeers asks the other oms about themselves while this om restarts, and reports whether any of them knows a leader.
// It returns an error if the oms of another cluster outnumber those of this om's cluster, because this om is then
// probably the one with the wrong metadata.
func (m *Member) meetPeers() (groupHasLeader bool, err error) {
	responses := m.askPeers(m.ctx)
	for _, response := range responses {
		if response.info.GetLeader() != "" {
			groupHasLeader = true
		}
	}
	return groupHasLeader, m.checkNotOutnumbered(responses)
}

// checkNotOutnumbered returns an error if, among the oms that have answered, some other cluster has more oms than this
// om's cluster. In that case, this om is probably the one that does not belong here.
func (m *Member) checkNotOutnumbered(responses map[string]peerResponse) error {
	identity := m.identity()
	inOwnCluster := 1 // this om
	idsByOtherCluster := map[string][]string{}
	for _, response := range responses {
		foreign, isForeign := errors.AsType[*foreignError](response.err)
		switch {
		case isForeign && foreign.identity.Cluster == identity.Cluster:
			// The peer is foreign only because its metadata or ours was recovered. It counts for neither side, because
			// the datanodes decide which version of a cluster's metadata is used.
		case isForeign:
			cluster := foreign.identity.Cluster
			idsByOtherCluster[cluster] = append(idsByOtherCluster[cluster], foreign.id)
		case response.hasState():
			inOwnCluster++
		}
	}

	for cluster, ids := range idsByOtherCluster {
		if len(ids) > inOwnCluster {
			slices.Sort(ids)
			return m.errOutnumbered(identity, cluster, ids)
		}
	}
	return nil
}

// errOutnumbered tells the operator that the oms in otherIDs belong to another cluster than this om, and what to do.
func (m *Member) errOutnumbered(own raftnode.Identity, otherCluster string, otherIDs []string) error {
	advice := "if this metadata server has the settings of another " +
		"store, correct them; if the others lost their metadata and began anew, stop them and see " +
		"docs/guides/metadata-recovery.md; only if nothing here is needed any more, " +
		"start this metadata server with an empty directory to make it a member of theirs; " +
		"without the old directory, its objects are lost"
	if own.Recovery != 0 { // this om's metadata was recovered, or restored from a backup
		advice = "if this is a backup of another store, restore the right one; if they began anew because their " +
			"metadata was lost, stop them, empty their directories and start all metadata servers: " +
			"they will join this one, and all that was written to them since is lost"
	}
	return fmt.Errorf("the metadata in %s belongs to cluster %s, but %s belong to cluster %s; nothing was changed; %s",
		m.cfg.Dir, own.Cluster, english.WordSeries(otherIDs, "and"), otherCluster, advice)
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
