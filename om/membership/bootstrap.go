package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	askTimeout  = 2 * time.Second        // for the response of one peer
	askPause    = 200 * time.Millisecond // between two rounds of asking
	joinTimeout = 20 * time.Second       // for the leader to change the group twice
	waitNotice  = 10 * time.Second       // between two log lines about waiting
)

// decideBootstrap decides how an om with an empty directory becomes a raft member. It can belong to a new
// group, or to a running group in which it lost its state or replaces another om. Only the peers know
// which. A wrong guess loses data: an om that lost its state and starts a new group votes against
// entries that it once acknowledged. So it waits until the peers' responses are conclusive. DESIGN.md
// describes the races.
//
// It returns true to start a new group, false after the leader has added this om to its group.
func (m *Member) decideBootstrap() (bootstrap bool, err error) {
	m.asking.Store(true)
	defer m.asking.Store(false) // the node answers once it is open
	defer m.setStatus("starting")
	var lastWarning time.Time
	for m.ctx.Err() == nil {
		responses := m.askPeers(m.ctx)
		leader, whyWait := m.chooseGroup(responses)
		switch {
		case whyWait == "" && leader == "":
			m.log.Info().Msg("all peers are empty too: starting a new group")
			return true, nil
		case whyWait == "":
			err := m.askToJoin(leader)
			if err == nil {
				return false, nil
			}
			whyWait = fmt.Sprintf("the leader %s did not add this metadata server to the group: %v", leader, err)
		case isSeenAsLeader(responses, m.cfg.ID): // an empty om cannot lead, so another process may have its id
			if err := m.checkUnique(); err != nil {
				return false, err
			}
		}
		m.setStatus(whyWait)
		if time.Since(lastWarning) >= waitNotice {
			lastWarning = time.Now()
			m.log.Warn().Str("dir", m.cfg.Dir).
				Msg("the directory of this metadata server is empty, waiting: " + whyWait)
		}
		ticks.Sleep(m.ctx, askPause)
	}
	return false, context.Cause(m.ctx)
}

// chooseGroup decides from the peers' responses what an empty om does. If whyWait is set, the om must wait. Otherwise
// it joins leader. If both results are "", it starts a new group.
func (m *Member) chooseGroup(responses map[string]peerResponse) (leader, whyWait string) {
	var silent, withState, foreign []string
	for _, p := range m.cfg.Peers {
		a, asked := responses[p.ID]
		switch {
		case !asked:
			continue // this om
		case a.err == nil && m.hasOtherSecretKey(a.info):
			return "", keyMismatch(p.ID)
		case errors.As(a.err, new(*foreignError)):
			foreign = append(foreign, a.err.Error())
		case a.err != nil:
			silent = append(silent, fmt.Sprintf("%s (%v)", p.ID, a.err))
		case !a.info.Fresh:
			withState = append(withState, p.ID)
			if l := a.info.Leader; l != "" && l != m.cfg.ID {
				leader = l
			}
		case names(a.info.Members) != names(m.members()):
			return "", fmt.Sprintf("%s is configured for other metadata servers: %s, not %s",
				p.ID, names(a.info.Members), names(m.members()))
		}
	}
	switch {
	case leader != "":
		return leader, ""
	case len(foreign) > 0:
		return "", m.describeForeign(foreign)
	case len(withState) > 0:
		return "", fmt.Sprintf("%s %s part of a group that has no leader at the moment", strings.Join(withState, ", "),
			english.PluralWord(len(withState), "is", "are"))
	case len(silent) > 0 && m.cfg.JoinOnly:
		return "", "no answer from " + strings.Join(silent, ", ")
	case m.cfg.JoinOnly:
		return "", "no metadata server has the metadata of this cluster: mount their disks, " +
			"and name any --metadata-dir as before; if those are lost, see docs/guides/metadata-recovery.md"
	case len(silent) > 0:
		return "", "no answer from " + strings.Join(silent, ", ") +
			"; a new group starts only when all its metadata servers answer, because a silent one may have data"
	}
	return "", ""
}

// describeForeign says why an om with an empty directory does not join oms of other clusters.
func (m *Member) describeForeign(foreign []string) string {
	all := strings.Join(foreign, ", ")
	if own := m.identity(); own.Cluster != "" {
		return fmt.Sprintf("%s, but the directory of this metadata server belonged to cluster %v", all, own)
	}
	return all + ": stop those that do not belong to this store"
}

// isSeenAsLeader reports whether a peer regards the om with this id as its leader.
func isSeenAsLeader(responses map[string]peerResponse, id string) bool {
	for _, a := range responses {
		if a.info.GetLeader() == id {
			return true
		}
	}
	return false
}

// members returns the configured oms.
func (m *Member) members() (list []*ompb.Role) {
	for _, p := range m.cfg.Peers {
		list = append(list, &ompb.Role{Id: p.ID, Address: p.RPCAddress, RaftAddress: p.RaftAddress})
	}
	return list
}

// names returns the ids and raft addresses of oms, sorted.
func names(members []*ompb.Role) string {
	var list []string
	for _, r := range members {
		list = append(list, r.Id+"="+r.RaftAddress)
	}
	slices.Sort(list)
	return strings.Join(list, ",")
}

// askToJoin asks the leader to add this om to the group.
func (m *Member) askToJoin(leader string) error {
	ctx, cancel := context.WithTimeout(m.ctx, joinTimeout)
	defer cancel()
	own := m.self()
	resp, err := m.ask(ctx, leader, ompb.New(&ompb.JoinGroup{
		Id: own.ID, RaftAddress: own.RaftAddress, RpcAddress: own.RPCAddress,
		FeatureLevel: m.supportedLevel(), ClusterId: m.identity().Cluster}))
	if err != nil {
		return err
	}
	if err := raftnode.NoteIdentity(m.cfg.Dir, identityOf(resp.GetGroup())); err != nil {
		return err
	}
	m.log.Warn().Str("leader", leader).
		Msg("this empty metadata server joined the group as a learner; it becomes a voter when it has caught up")
	return nil
}

func (m *Member) self() raftnode.Peer { return m.cfg.peer(m.cfg.ID) }

// peerResponse is a peer's response to GetGroup.
type peerResponse struct {
	info *ompb.GroupInfo
	err  error
}

// hasState reports whether the peer has answered, and is not empty.
func (r peerResponse) hasState() bool { return r.err == nil && !r.info.Fresh }

// askPeers sends GetGroup to all other oms at once. The response of an om of another cluster is a
// foreignError.
func (m *Member) askPeers(ctx context.Context) map[string]peerResponse {
	var mu sync.Mutex
	var wg sync.WaitGroup
	responses := map[string]peerResponse{}
	for id := range m.peers {
		wg.Go(func() {
			info, err := m.askGroup(ctx, id)
			switch {
			case err != nil: // recorded below
			case info == nil:
				err = errors.New("it answers without a group")
			case info.Id != id:
				err = fmt.Errorf("%s answers at its address", info.Id)
			default:
				m.Clocks.peer(info) // notes the time that the peer reports
			}
			mu.Lock()
			defer mu.Unlock()
			responses[id] = peerResponse{info, err}
		})
	}
	wg.Wait()
	m.dismissForeign(responses)
	return responses
}

// EarlyResponse answers a request before the state is open. The only question it answers is GetGroup, if
// the directory is empty.
func (m *Member) EarlyResponse(req *ompb.Request) (*ompb.Response, error) {
	if req.GetGetGroup() == nil || !m.asking.Load() {
		return nil, ozerr.New(ozerr.Unavailable, "%s is not ready: %s", m.cfg.ID, m.Status())
	}
	info := &ompb.GroupInfo{Process: m.process, Id: m.cfg.ID, SecretKey: m.cfg.SecretKey, Fresh: true,
		FurtherSecretKeys: m.cfg.FurtherSecretKeys,
		Members:           m.members(), WaitsFor: m.Status()}
	m.Clocks.report(info)
	return &ompb.Response{Result: &ompb.Response_Group{Group: info}}, nil
}
