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

// decideBootstrap decides how an om with an empty directory becomes a raft member. It returns true if the om is to
// start a new group, and false once the leader of an existing group has added it.
//
// The om may be part of a new cluster, or it may have lost its state. Only its peers can tell, and starting a new group
// by mistake could lose acknowledged changes. So the om keeps asking until their responses are conclusive. DESIGN.md
// describes the races.
func (m *Member) decideBootstrap() (bootstrap bool, err error) {
	// The peers may be making the same decision. While this flag is set, they are told that this om is empty.
	m.isEmptyAndAsking.Store(true)
	defer m.isEmptyAndAsking.Store(false)
	defer m.setStatus("starting") // replaces the last reason for waiting

	var lastWarning time.Time
	for m.ctx.Err() == nil {
		responses := m.askPeers(m.ctx)
		leader, whyWait := m.chooseGroup(responses)
		hasFoundLeader := leader != ""
		mustWait := whyWait != ""
		switch {
		case hasFoundLeader:
			err := m.askToJoin(leader)
			if err == nil {
				return false, nil
			}
			whyWait = fmt.Sprintf("the leader %s did not add this metadata server to the group: %v", leader, err)
		case mustWait:
			// Waiting is futile if the peers' leader is another process with this om's id.
			if err := m.checkNoDuplicateLeads(responses); err != nil {
				return false, err
			}
		default:
			m.log.Info().Msg("all peers are empty too: starting a new group")
			return true, nil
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

// checkNoDuplicateLeads returns an error if the peers of this empty om follow another process that has the same id.
func (m *Member) checkNoDuplicateLeads(responses map[string]peerResponse) error {
	if !isSeenAsLeader(responses, m.cfg.ID) {
		return nil
	}
	// An empty om cannot lead. Either it led just before it lost its state, or a second process is using its id.
	return m.checkNoDuplicateOM()
}

// chooseGroup decides from the peers' responses what an om with an empty directory does. There are three outcomes:
//   - leader is set: join the raft group of that om.
//   - whyWait is set: ask again later. The text is for the operator.
//   - Both are "": start a new group. That is safe only if all peers have answered, and all are empty too.
func (m *Member) chooseGroup(responses map[string]peerResponse) (leader, whyWait string) {
	peers, misconfiguration := m.classifyPeers(responses)
	if misconfiguration != "" {
		return "", misconfiguration
	}
	if peers.leader != "" {
		return peers.leader, ""
	}
	return "", m.whyNoNewGroup(peers)
}

// peerSummary is what an om with an empty directory has learned about its peers. Empty peers are in none of the lists.
type peerSummary struct {
	leader         string   // the id of the leader that a peer follows, or ""
	withState      []string // the ids of the peers that belong to a group already
	ofOtherCluster []string // a description of each
	silent         []string // the id of each, with its error
}

// classifyPeers sorts the other oms by their responses. If the configuration of one of them conflicts with this om's,
// it returns only a description of that conflict.
func (m *Member) classifyPeers(responses map[string]peerResponse) (peers peerSummary, misconfiguration string) {
	for _, peer := range m.cfg.Peers {
		response, wasAsked := responses[peer.ID]
		if !wasAsked {
			continue // this om itself
		}
		if errors.As(response.err, new(*foreignError)) {
			peers.ofOtherCluster = append(peers.ofOtherCluster, response.err.Error())
			continue
		}
		if response.err != nil {
			peers.silent = append(peers.silent, fmt.Sprintf("%s (%v)", peer.ID, response.err))
			continue
		}

		info := response.info
		if m.hasOtherSecretKey(info) {
			return peerSummary{}, keyMismatch(peer.ID)
		}
		if response.hasState() {
			peers.withState = append(peers.withState, peer.ID)
			if info.Leader != "" && info.Leader != m.cfg.ID { // this om may have led before it lost its state
				peers.leader = info.Leader
			}
			continue
		}

		// The peer is empty too. Oms that start a group together must agree on who is in it.
		if names(info.Members) != names(m.members()) {
			return peerSummary{}, fmt.Sprintf("%s is configured for other metadata servers: %s, not %s",
				peer.ID, names(info.Members), names(m.members()))
		}
	}
	return peers, ""
}

// whyNoNewGroup tells the operator why an empty om that has found no leader must not start a new raft group. It returns
// the first reason that applies, or "" if there is none.
func (m *Member) whyNoNewGroup(peers peerSummary) string {
	if len(peers.ofOtherCluster) > 0 {
		return m.describeForeign(peers.ofOtherCluster)
	}
	if len(peers.withState) > 0 {
		return fmt.Sprintf("%s %s part of a group that has no leader at the moment",
			strings.Join(peers.withState, ", "), english.PluralWord(len(peers.withState), "is", "are"))
	}

	if m.cfg.JoinOnly { // the cluster is known to exist, so a new group is never right
		if len(peers.silent) > 0 {
			return "no answer from " + strings.Join(peers.silent, ", ")
		}
		return "no metadata server has the metadata of this cluster: mount their disks, " +
			"and name any --metadata-dir as before; if those are lost, see docs/guides/metadata-recovery.md"
	}

	if len(peers.silent) > 0 {
		return "no answer from " + strings.Join(peers.silent, ", ") +
			"; a new group starts only when all its metadata servers answer, because a silent one may have data"
	}
	return ""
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
	if err := raftnode.WriteIdentity(m.cfg.Dir, identityOf(resp.GetGroup())); err != nil {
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

// askPeers sends GetGroup to all other oms in parallel, and returns their responses by id. For an om that belongs to
// another cluster, dismissForeign replaces the response with a foreignError.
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

// AnswerWhileStarting answers a request that arrives before this om has opened its state. The answer is Unavailable,
// with one exception. The oms of a new cluster start a raft group only after each has heard that all others are empty
// too. So an empty om that is asking its peers also answers their GetGroup requests.
func (m *Member) AnswerWhileStarting(req *ompb.Request) (*ompb.Response, error) {
	if req.GetGetGroup() == nil || !m.isEmptyAndAsking.Load() {
		return nil, ozerr.New(ozerr.Unavailable, "%s is not ready: %s", m.cfg.ID, m.Status())
	}

	info := &ompb.GroupInfo{
		Id:       m.cfg.ID,
		Process:  m.process,
		Fresh:    true, // this om has no state
		Members:  m.members(),
		WaitsFor: m.Status(),

		// These are only hashes, with which the oms check that they all use the same keys for S3 secrets.
		SecretKey:         m.cfg.SecretKey,
		FurtherSecretKeys: m.cfg.FurtherSecretKeys,
	}
	m.Clocks.report(info)
	return &ompb.Response{Result: &ompb.Response_Group{Group: info}}, nil
}
