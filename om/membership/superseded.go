package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// After a recovery (ozone admin om recover, restore), oms with the old state may return. Two of them
// would be a majority of their old group. So a starting om asks its peers for the latest recovery,
// and datanodes report it to every leader. An om that was alone at its start finds out later.

// Recovery returns the id of the last recovery of this om's state, 0 if there was none.
func (m *Member) Recovery() (uint64, error) { return raftnode.Read(m.node, state.Recovery) }

// Superseded ends this om because it leads with a state that is older than the recovery which a datanode
// reports in hb.
func (m *Member) Superseded(hb *dnpb.Heartbeat, own uint64) error {
	return ozerr.Wrap(ozerr.Unavailable, m.abandoned("datanode "+hb.Node.Id, hb.Recovery, own), "heartbeat")
}

// ErrOutdated is the reason why an om ends if it leads without some acknowledged changes.
var ErrOutdated = errors.New("the metadata of this om is older than what it has acknowledged")

// Outdated ends this om because it leads without changes that a datanode reports in hb, for example because the only
// om was started with an older copy of its directory. It would use the ids of blocks again, and delete blocks that
// only the newer metadata lists. last is the index at which its log ended when it became the leader.
func (m *Member) Outdated(hb *dnpb.Heartbeat, last uint64) error {
	err := fmt.Errorf("%w: the log in %s ends at entry %d, but datanode %s reports changes up to entry %d; "+
		"start om with the newest copy of its directory, or accept the loss with: ozone admin om recover --dir %s",
		ErrOutdated, m.cfg.Dir, last, hb.Node.Id, hb.Acknowledged, m.cfg.Dir)
	if m.Voters() == 1 { // it would lead again at each start, until its log is long enough to hide the loss
		err = errors.Join(err, m.node.Refuse(err))
	}
	m.Fail(err)
	return ozerr.Wrap(ozerr.Unavailable, err, "heartbeat")
}

// checkLeader ends this om if the other oms have a leader of a later recovery, which does not count it
// as a member. responses are those of the other oms.
func (m *Member) checkLeader(responses map[string]peerResponse) {
	own, err := m.Recovery()
	if err != nil || m.node.Leader() != "" {
		return
	}
	for id, a := range responses {
		if a.err != nil || a.info.Leader != id || a.info.Recovery <= own {
			continue
		}
		if !slices.ContainsFunc(a.info.Members, func(r *ompb.Role) bool { return r.Id == m.cfg.ID }) {
			_ = m.abandoned(id, a.info.Recovery, own) // reported by Failed
		}
	}
}

// abandoned ends this om because another server reports a later recovery.
func (m *Member) abandoned(reporter string, latest, own uint64) error {
	err := fmt.Errorf("%w: %s reports recovery %d, and the state here is of recovery %d",
		raftnode.ErrAbandoned, reporter, latest, own)
	if m.peers == nil { // with peers, om joins them at its next start
		err = fmt.Errorf("%w; to use it all the same: ozone admin om recover --dir %s", err, m.cfg.Dir)
	}
	m.Fail(err)
	return err
}
