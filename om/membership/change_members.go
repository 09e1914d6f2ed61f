package membership

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ask sends a request to another om. It does not retry.
func (m *Member) ask(ctx context.Context, id string, req *ompb.Request) (*ompb.Response, error) {
	c := m.peers[id]
	if c == nil {
		return nil, ozerr.New(ozerr.InvalidArgument, "%s is not among the configured metadata servers", id)
	}
	var resp ompb.Response
	if err := c.Call(ctx, "om.Submit", req, &resp); err != nil {
		return nil, err
	}
	return &resp, ozerr.FromProto(resp.Error)
}

// askGroup sends GetGroup to another om.
func (m *Member) askGroup(ctx context.Context, id string) (*ompb.GroupInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	resp, err := m.ask(ctx, id, ompb.New(&ompb.GetGroup{}))
	return resp.GetGroup(), err
}

// Scrub has another om verify its files, and returns the damage.
func (m *Member) Scrub(ctx context.Context, id string) ([]*ompb.Finding, error) {
	resp, err := m.ask(ctx, id, ompb.New(&ompb.GetGroup{Scrub: true}))
	return resp.GetGroup().GetDamage(), err
}

// hasState reports whether the om with this id answers and is not empty.
func (m *Member) hasState(ctx context.Context, id string) bool {
	info, err := m.askGroup(ctx, id)
	answers := err == nil && info.GetId() == id
	return answers && !info.GetFresh()
}

// Info answers GetGroup.
func (m *Member) Info() (*ompb.Response, error) {
	g, err := m.node.Group()
	if err != nil {
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "read the members of the group")
	}
	cluster, err := m.ClusterID()
	if err != nil {
		return nil, err
	}
	recovery := m.node.Identity().Recovery
	info := &ompb.GroupInfo{Process: m.process, Recovery: recovery, FeatureLevel: m.supportedLevel(), Id: m.cfg.ID,
		ClusterId: cluster, Fresh: g.Fresh && cluster == "", Leader: g.Leader, Term: g.Term, Applied: g.Applied,
		SecretKey: m.cfg.SecretKey, FurtherSecretKeys: m.cfg.FurtherSecretKeys, Machine: m.cfg.Machine,
		Acknowledged: m.progress.fromDatanodes()}
	if info.Sums, err = m.node.RowSums(); err != nil {
		return nil, err
	}
	m.Clocks.report(info)
	info.Disk = m.diskTrouble()
	info.Replaced = raftnode.DescribeDamaged(m.cfg.Dir) // the states that were quarantined
	info.Place = m.location
	info.Joined = m.joined() // which directory each om has used last
	if m.peers != nil && g.Leader != "" {
		info.CaughtUp = m.node.CaughtUp() == nil && m.Incomplete() == nil
	}
	for _, r := range g.Members {
		info.Members = append(info.Members, RoleOf(r))
	}
	return &ompb.Response{Result: &ompb.Response_Group{Group: info}}, nil
}

// RoleOf returns a raft member as the responses of om describe it.
func RoleOf(r raftnode.Role) *ompb.Role {
	return &ompb.Role{Id: r.ID, Address: r.RPCAddress, Role: RoleName(r), RaftAddress: r.RaftAddress}
}

// Join adds an om with an empty directory to the group.
func (m *Member) Join(ctx context.Context, op *ompb.JoinGroup) (*ompb.Response, error) {
	p := raftnode.Peer{ID: op.Id, RaftAddress: op.RaftAddress, RPCAddress: op.RpcAddress}
	if m.peers == nil {
		return nil, ozerr.New(ozerr.InvalidArgument,
			"%s is configured to be the only metadata server: ozone.om.service.ids is not set there", m.cfg.ID)
	}
	if err := m.checkSender(op.Id, op.ClusterId); err != nil {
		return nil, err
	}
	if m.Leads() && m.hasState(ctx, op.Id) {
		return nil, ozerr.New(ozerr.InvalidArgument,
			"the metadata server at the address of %s is not empty: "+
				"do two metadata servers have this ozone.om.node.id?", op.Id)
	}
	if level := m.node.FeatureLevel(); op.FeatureLevel < level {
		return nil, ozerr.New(ozerr.InvalidArgument,
			"%s runs an older version: it supports feature level %d, but the group has %d",
			op.Id, op.FeatureLevel, level)
	}
	if err := m.node.Admit(ctx, p); err != nil {
		return nil, err
	}
	m.log.Warn().Str("om", op.Id).Str("raft", op.RaftAddress).Msg("an empty metadata server joined as a learner")
	return m.Info()
}

// Change carries out an administrator's change of the group, and promotes learners.
func (m *Member) Change(ctx context.Context, op *ompb.ChangeGroup) (*ompb.Response, error) {
	var err error
	switch op.Action {
	case ompb.ChangeGroup_TRANSFER:
		mayChooseSuccessor := op.Id == "" && m.peers != nil
		if mayChooseSuccessor && m.Leads() {
			err = m.transfer(ctx, anyClock)
		} else {
			err = m.node.Transfer(ctx, op.Id)
		}
	case ompb.ChangeGroup_REMOVE:
		if err = m.checkRemovable(ctx, op.Id); err == nil {
			err = m.node.Remove(ctx, op.Id)
		}
	case ompb.ChangeGroup_FINALIZE:
		err = m.finalize(ctx)
	case ompb.ChangeGroup_PROMOTE:
		if err = m.checkSender(op.Id, op.ClusterId); err == nil {
			err = m.node.Promote(ctx, op.Id, op.Applied)
		}
	default:
		err = ozerr.New(ozerr.InvalidRequest, "unknown change of the group: %d", op.Action)
	}
	if err != nil {
		return nil, err
	}
	m.log.Warn().Stringer("change", op.Action).Str("om", op.Id).Msg("changed the group of metadata servers")
	return m.Info()
}

// handOverLimit bounds the time in which a stopping leader looks for a successor.
const handOverLimit = 4 * time.Second

// HandOver gives leadership to the follower that is most up to date, before this om stops. Without a
// successor the others have to wait for an election.
func (m *Member) HandOver() {
	if m.peers == nil || !m.Leads() {
		return
	}
	ctx, cancel := context.WithTimeout(m.ctx, handOverLimit)
	defer cancel()
	err := m.transfer(ctx, anyClock)
	m.log.Info().Err(err).Msg("handed leadership over before stopping")
}

// transfer gives leadership to a voter that answers and is fit. It tries those with a good clock
// first, and of these the most up to date.
func (m *Member) transfer(ctx context.Context, isFit func(*ompb.GroupInfo) bool) error {
	responses := m.askPeers(ctx)
	var fit []string
	for _, r := range m.node.Roles() {
		response, asked := responses[r.ID]
		if !asked || response.err != nil {
			continue
		}
		isOwnFollower := r.Voter && response.info.Leader == m.cfg.ID
		if isOwnFollower && isFit(response.info) {
			fit = append(fit, r.ID)
		}
	}
	slices.SortStableFunc(fit, func(a, b string) int {
		x := responses[a].info
		y := responses[b].info
		switch {
		case y.ClockWrong && !x.ClockWrong:
			return -1
		case x.ClockWrong && !y.ClockWrong:
			return 1
		}
		return cmp.Compare(y.Applied, x.Applied)
	})
	err := error(ozerr.New(ozerr.Unavailable, "no other voter answers"))
	for _, id := range fit {
		if err = m.node.Transfer(ctx, id); err == nil {
			return nil
		}
	}
	return err
}

const (
	memberTick     = 500 * time.Millisecond
	promoteTimeout = 10 * time.Second
)

// checkRemovable returns an error if the group would stop without the om id. A majority of the remaining voters must
// answer. Otherwise they could not even commit the removal.
func (m *Member) checkRemovable(ctx context.Context, id string) error {
	if !m.Leads() {
		return nil // the removal itself then fails with NotLeader and the leader's address
	}
	voters := 0
	silent := []string{}
	for _, s := range m.Standings(ctx) {
		if !s.Voter || s.ID == id {
			continue
		}
		voters++
		if !s.Answers {
			silent = append(silent, s.ID)
		}
	}
	if alive := voters - len(silent); alive <= voters/2 {
		return ozerr.New(ozerr.InvalidArgument,
			"without %s only %d of %d metadata servers would be left: %s %s not answer",
			id, alive, voters, strings.Join(silent, ", "), english.PluralWord(len(silent), "does", "do"))
	}
	return nil
}

// watchMembership does the regular duties of a raft member. Each om compares its key of S3 secrets with the leader's
// once. The leader records changed addresses. A learner asks to become a voter, and the voters record its directory,
// without which it is not promoted.
func (m *Member) watchMembership() {
	compared := m.cfg.SecretKey == nil // in open mode, there is no key to compare
	for range ticks.Every(m.ctx, memberTick) {
		if !compared {
			var err error
			if compared, err = m.compareKeys(); err != nil {
				m.Fail(err)
				return
			}
		}
		if m.Leads() {
			m.recordAddresses()
		}
		switch {
		case m.isLearner():
			if err := m.askForPromotion(); err != nil && m.ctx.Err() == nil {
				m.log.Info().Err(err).Msg("still a learner")
			}
		case m.cfg.JoinOnly && m.Voters() < len(m.node.Roles()): // another om is a learner
			m.noteDirectories(m.askPeers(m.ctx))
		}
	}
}

// recordAddresses keeps the addresses of the raft members in the log up to date.
func (m *Member) recordAddresses() {
	ctx, cancel := context.WithTimeout(m.ctx, promoteTimeout)
	defer cancel()
	if err := m.node.RecordAddresses(ctx); err != nil && m.ctx.Err() == nil {
		m.log.Debug().Err(err).Msg("could not record the changed address of a metadata server, will retry")
	}
}

// isLearner reports whether this om is a raft member without a vote.
func (m *Member) isLearner() bool {
	for _, r := range m.node.Roles() {
		if r.ID == m.cfg.ID {
			return !r.Voter
		}
	}
	return false
}

// askForPromotion asks the leader to make this om a voter. The leader refuses while changes are missing.
func (m *Member) askForPromotion() error {
	ctx, cancel := context.WithTimeout(m.ctx, promoteTimeout)
	defer cancel()
	g, err := m.node.Group()
	if err != nil || g.Leader == "" {
		return err
	}
	if err := m.checkRecorded(ctx); err != nil {
		return err
	}
	_, err = m.ask(ctx, g.Leader, ompb.New(&ompb.ChangeGroup{
		Action: ompb.ChangeGroup_PROMOTE, Id: m.cfg.ID, Applied: g.Applied, ClusterId: m.identity().Cluster}))
	if err != nil {
		return err
	}
	m.log.Info().Uint64("applied", g.Applied).Msg("caught up: this metadata server is a voter")
	return nil
}

// RoleName returns the name of a raft member's role.
func RoleName(r raftnode.Role) string {
	switch {
	case r.Leader:
		return "LEADER"
	case r.Voter:
		return "FOLLOWER"
	}
	return "LEARNER"
}

// LeaderStatus asks the leader for the status of the cluster.
func (m *Member) LeaderStatus(ctx context.Context) (*ompb.ClusterStatus, error) {
	resp, err := m.AskLeader(ctx, ompb.New(&ompb.GetStatus{}))
	return resp.GetStatus(), err
}

// AskLeader sends a request to the om that leads. The error is NotLeader if there is none.
func (m *Member) AskLeader(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	g, err := m.node.Group()
	if err != nil {
		return nil, err
	}
	if m.peers == nil || g.Leader == "" {
		return nil, ozerr.New(ozerr.NotLeader, "there is no leader now")
	}
	return m.ask(ctx, g.Leader, req)
}
