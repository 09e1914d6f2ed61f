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

// Info answers a GetGroup request. It describes this om, its health, and its view of the raft group.
func (m *Member) Info() (*ompb.Response, error) {
	group, err := m.node.Group()
	if err != nil {
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "read the members of the group")
	}
	clusterID, err := m.ClusterID()
	if err != nil {
		return nil, err
	}

	info := m.describeIdentity(clusterID)
	// Add the index and checksums from which the other oms can tell whether their metadata is outdated or differs.
	if err := m.addCrossChecks(info); err != nil {
		return nil, err
	}
	m.addHealth(info)
	info.Joined = m.knownDirectories() // lets a peer notice that it has started from an old metadata directory

	info.Fresh = group.Fresh && clusterID == "" // this om has no state yet
	info.Leader = group.Leader
	info.Term = group.Term
	info.Applied = group.Applied
	if hasPeersAndLeader := m.peers != nil && group.Leader != ""; hasPeersAndLeader {
		// The om must be close to the leader, and have all changes that peers and datanodes know to be acknowledged.
		info.CaughtUp = m.node.CheckCaughtUp() == nil && m.CheckUpToDate() == nil
	}
	for _, role := range group.Members {
		info.Members = append(info.Members, RoleOf(role))
	}
	return &ompb.Response{Result: &ompb.Response_Group{Group: info}}, nil
}

// describeIdentity returns the part of a GetGroup response that says who this om is and where it runs.
func (m *Member) describeIdentity(clusterID string) *ompb.GroupInfo {
	return &ompb.GroupInfo{
		Id:           m.cfg.ID,
		Process:      m.process,
		ClusterId:    clusterID,
		Recovery:     m.node.Identity().Recovery,
		FeatureLevel: m.supportedLevel(),
		Machine:      m.cfg.Machine,
		Place:        m.location,

		// These are only hashes, with which the oms check that they all use the same keys for S3 secrets.
		SecretKey:         m.cfg.SecretKey,
		FurtherSecretKeys: m.cfg.FurtherSecretKeys,
	}
}

// addHealth adds this om's own problems to a GetGroup response: those of its clock, its disk and its metadata.
func (m *Member) addHealth(info *ompb.GroupInfo) {
	m.Clocks.report(info)
	info.Disk = m.diskTrouble()
	info.Replaced = raftnode.DescribeDamaged(m.cfg.Dir) // damaged metadata that was replaced with the leader's copy
}

// addCrossChecks adds the values to a GetGroup response against which the other oms check their own metadata.
func (m *Member) addCrossChecks(info *ompb.GroupInfo) (err error) {
	// Datanodes remember the highest raft index that a leader has acknowledged. An om with a shorter log lacks changes.
	info.Acknowledged = m.progress.fromDatanodes()

	// An om whose table has another checksum at the same raft index has diverged.
	info.Sums, err = m.node.RowSums()
	return err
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
	// The sender is empty. If an om with state answers under the sender's id, it must be a second process. Only the
	// leader needs to check this, because Admit fails on all other oms.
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

// Change answers a ChangeGroup request, and returns the state of the group afterwards. Learners request their own
// promotion. The other changes come from an administrator.
func (m *Member) Change(ctx context.Context, op *ompb.ChangeGroup) (*ompb.Response, error) {
	if err := m.changeGroup(ctx, op); err != nil {
		return nil, err
	}
	m.log.Warn().Stringer("change", op.Action).Str("om", op.Id).Msg("changed the group of metadata servers")
	return m.Info()
}

// changeGroup checks and carries out the action of a ChangeGroup request.
func (m *Member) changeGroup(ctx context.Context, op *ompb.ChangeGroup) error {
	switch op.Action {
	case ompb.ChangeGroup_TRANSFER:
		return m.transferLeadership(ctx, op.Id)
	case ompb.ChangeGroup_REMOVE:
		if err := m.checkRemovable(ctx, op.Id); err != nil {
			return err
		}
		return m.node.Remove(ctx, op.Id)
	case ompb.ChangeGroup_FINALIZE: // completes an upgrade
		return m.finalize(ctx)
	case ompb.ChangeGroup_PROMOTE:
		if err := m.checkSender(op.Id, op.ClusterId); err != nil {
			return err
		}
		return m.node.Promote(ctx, op.Id, op.Applied)
	}
	return ozerr.New(ozerr.InvalidRequest, "unknown change of the group: %d", op.Action)
}

// transferLeadership hands leadership to the om successorID, or to the most suitable voter if successorID is "".
func (m *Member) transferLeadership(ctx context.Context, successorID string) error {
	if successorID != "" {
		return m.node.Transfer(ctx, successorID)
	}
	if m.peers == nil || !m.Leads() {
		// This om has no followers to choose from. Leave it to the raft node to return the fitting error.
		return m.node.Transfer(ctx, "")
	}
	return m.transferToBestVoter(ctx, anyVoter)
}

// handOverLimit bounds the time in which a stopping leader looks for a successor.
const handOverLimit = 4 * time.Second

// HandOver tries to pass leadership to another voter before this om stops. A failure is only logged:
// the om stops anyway, and the others then elect a leader after the usual timeout.
func (m *Member) HandOver() {
	isOnlyOM := m.peers == nil
	if isOnlyOM || !m.Leads() {
		return
	}
	ctx, cancel := context.WithTimeout(m.ctx, handOverLimit)
	defer cancel()
	if err := m.transferToBestVoter(ctx, anyVoter); err != nil {
		// This is no warning, because it is normal when the whole cluster stops.
		m.log.Info().Err(err).Msg("could not hand leadership over before stopping")
		return
	}
	m.log.Info().Msg("handed leadership over before stopping")
}

// transferToBestVoter offers leadership to the eligible voters, best first, until a transfer succeeds. If none does, it
// returns the last error.
func (m *Member) transferToBestVoter(ctx context.Context, isEligible func(*ompb.GroupInfo) bool) error {
	responses := m.askPeers(ctx)
	var successors []string
	for _, peer := range m.node.Roles() {
		response, wasAsked := responses[peer.ID]
		hasAnswered := wasAsked && response.err == nil
		if !hasAnswered || !peer.Voter {
			continue
		}
		followsThisOM := response.info.Leader == m.cfg.ID
		if followsThisOM && isEligible(response.info) {
			successors = append(successors, peer.ID)
		}
	}
	if len(successors) == 0 {
		return ozerr.New(ozerr.Unavailable, "no other voter answers")
	}
	slices.SortStableFunc(successors, func(a, b string) int {
		return compareSuccessors(responses[a].info, responses[b].info)
	})

	var err error
	for _, id := range successors {
		if err = m.node.Transfer(ctx, id); err == nil {
			return nil
		}
	}
	return err
}

// compareSuccessors orders possible leaders: those with a good clock come first, and among equals the most up to date.
func compareSuccessors(a, b *ompb.GroupInfo) int {
	if a.ClockWrong == b.ClockWrong {
		return cmp.Compare(b.Applied, a.Applied)
	}
	if a.ClockWrong {
		return 1
	}
	return -1
}

// anyVoter is a filter for transferToBestVoter that rules nobody out.
func anyVoter(*ompb.GroupInfo) bool { return true }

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

// watchMembership does this om's periodic chores as a raft member, until the server stops.
func (m *Member) watchMembership() {
	// All oms must encrypt S3 secrets with the same key. Compare this om's key with the leader's as soon as a leader
	// answers, and stop the server if they differ.
	isKeyChecked := m.cfg.SecretKey == nil // without authentication, there is no key
	for range ticks.Every(m.ctx, memberTick) {
		if !isKeyChecked {
			var err error
			if isKeyChecked, err = m.compareKeyWithLeader(); err != nil {
				m.Fail(err)
				return
			}
		}

		if m.Leads() {
			m.recordAddresses() // in case the address of an om has changed
		}
		m.advanceLearnerPromotion()
	}
}

// advanceLearnerPromotion does this om's part in turning a raft learner into a voter, whether the learner is this om or
// another one.
func (m *Member) advanceLearnerPromotion() {
	if m.isLearner() {
		if err := m.askForPromotion(); err != nil && m.ctx.Err() == nil {
			m.log.Info().Err(err).Msg("still a learner")
		}
		return
	}

	// Where oms can switch between metadata directories, a learner is not promoted until every voter has recorded which
	// directory the learner uses (see checkRecorded). Make this voter's record now, so that the learner can go ahead.
	if m.cfg.maySwitchDirectories() && m.groupHasLearner() {
		m.noteDirectories(m.askPeers(m.ctx))
	}
}

// groupHasLearner reports whether any raft member has no vote yet.
func (m *Member) groupHasLearner() bool { return m.Voters() < len(m.node.Roles()) }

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

// askForPromotion asks the leader to turn this om from a learner into a voter. The leader refuses until this om has
// caught up with the raft log. The caller keeps trying for as long as this om is a learner.
func (m *Member) askForPromotion() error {
	ctx, cancel := context.WithTimeout(m.ctx, promoteTimeout)
	defer cancel()
	group, err := m.node.Group()
	if err != nil {
		return err
	}
	if group.Leader == "" {
		return nil // there is nobody to ask yet, which is not worth reporting
	}

	// The voters must first have recorded which metadata directory this om uses. Otherwise it could later restart from
	// an older directory, and vote with an outdated log without anybody noticing.
	if err := m.checkRecorded(ctx); err != nil {
		return err
	}

	request := &ompb.ChangeGroup{
		Action:    ompb.ChangeGroup_PROMOTE,
		Id:        m.cfg.ID,
		Applied:   group.Applied,
		ClusterId: m.identity().Cluster,
	}
	if _, err := m.ask(ctx, group.Leader, ompb.New(request)); err != nil {
		return err
	}
	m.log.Info().Uint64("applied", group.Applied).Msg("caught up: this metadata server is a voter")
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
