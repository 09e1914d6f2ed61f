package repair

import (
	"maps"
	"slices"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxSamples bounds the ids that a report lists for each health state.
const maxSamples = 100

// tally holds the counts of one round.
type tally struct {
	*ompb.ReplicationReport
	members   map[string]int  // containers on each node
	needed    map[string]int  // containers on each node that objects may need
	unhealthy int             // damaged replicas and shards on living datanodes
	dead      map[string]bool // by datanode
}

func newTally(s *survey) *tally {
	t := &tally{members: map[string]int{}, needed: map[string]int{}, ReplicationReport: &ompb.ReplicationReport{
		LeaderReady: s.ready, ReportedNs: s.at.UnixNano(),
		ByState: map[string]uint64{}, ByHealth: map[string]uint64{}, Samples: map[string]*ompb.SampleIDs{},
		Encoding: newEncodingReport(s),
	}}
	for _, h := range evaluation.Healths() {
		t.ByHealth[string(h)] = 0
	}
	t.dead = map[string]bool{}
	for id, n := range s.datanodes {
		t.dead[id] = n.Health == fleet.Dead
	}
	return t
}

// share is one container's contribution to a tally. It covers the counts to which a healthy container can contribute.
type share struct {
	state     dnpb.ContainerState
	health    evaluation.Health
	nodes     []string
	unhealthy int
	needed    bool // objects may need the container
	follows   bool // the container's scheme follows the wishes of its buckets
	stored
}

// count adds one container's contribution to the tally if n is 1, and subtracts it if n is -1.
func (t *tally) count(sh *share, n int) {
	state := sh.state.String()
	t.ByState[state] += uint64(n) // for -1, the sum wraps around to one less
	if t.ByState[state] == 0 {
		delete(t.ByState, state)
	}
	if sh.health != "" {
		t.ByHealth[string(sh.health)] += uint64(n)
	}
	for _, id := range sh.nodes {
		t.members[id] += n
		if sh.needed {
			t.needed[id] += n
		}
	}
	t.unhealthy += n * sh.unhealthy
	t.countStored(&sh.stored, uint64(n))
}

// merge copies the counts of an earlier tally to a new one.
func (t *tally) merge(from *tally) {
	from.ReportedNs = t.ReportedNs // so that the merge keeps the new time
	proto.Merge(t.ReplicationReport, from.ReplicationReport)
	t.members = maps.Clone(from.members)
	t.needed = maps.Clone(from.needed)
	t.unhealthy = from.unhealthy
}

// add counts a container, and returns what it has contributed, so that a later round can subtract that again.
func (t *tally) add(s *survey, c *evaluation.Container, v evaluation.Verdict) *share {
	contribution := &share{state: c.Info.State, health: v.Health, follows: !c.Info.FixedScheme,
		nodes: make([]string, 0, len(c.Info.Nodes))}
	contribution.stored = t.addStored(s, c, v)
	contribution.needed = isNeededByObjects(c, v)
	contribution.unhealthy = countUnhealthy(c)
	for i, id := range c.Info.Nodes {
		isShardOfEmpty := v.Health == evaluation.Empty && i < len(c.Shards)
		if isShardOfEmpty && c.Shards[i].MayLeave() {
			continue // the container must not hold up the decommissioning of this node
		}
		// The ID equals id. Sharing the survey's string saves memory in the cache.
		contribution.nodes = append(contribution.nodes, s.datanode(id).ID)
	}
	t.count(contribution, 1)
	// An open container normally has no health.
	if v.Health != "" && v.Health != evaluation.Healthy {
		t.addUnhealthy(c, v, s.view)
	}
	return contribution
}

// isNeededByObjects reports whether a container may have blocks that are in use.
func isNeededByObjects(c *evaluation.Container, v evaluation.Verdict) bool {
	// Repairs skip freed blocks. So a container with only those can look under-replicated instead of empty, until the
	// datanodes have deleted them.
	hasOnlyFreedBlocks := !c.Listed && v.Health == evaluation.UnderReplicated
	if v.Health == evaluation.Empty || hasOnlyFreedBlocks {
		return false
	}
	return !isAbandoned(c)
}

// countUnhealthy counts a container's damaged replicas or shards on living datanodes.
func countUnhealthy(c *evaluation.Container) (n int) {
	all := c.Replicas
	if c.Info.Encoding != nil {
		all = c.Members()
	}
	for _, held := range all {
		if held.Report.GetState() == dnpb.ContainerState_UNHEALTHY && held.Node.Health != fleet.Dead {
			n++
		}
	}
	return n
}

// isAbandoned reports whether a container without objects stays CLOSING, because all its datanodes are dead.
func isAbandoned(c *evaluation.Container) bool {
	lives := func(r evaluation.Replica) bool { return r.Node.Health != fleet.Dead }
	closesWithoutObjects := c.Info.State == dnpb.ContainerState_CLOSING && !c.Listed
	return closesWithoutObjects && !slices.ContainsFunc(c.Members(), lives)
}

// addUnhealthy counts the bytes to copy for a container that is not healthy, and keeps its id as a sample.
func (t *tally) addUnhealthy(c *evaluation.Container, v evaluation.Verdict, view *fleet.View) {
	if v.Health == evaluation.UnderReplicated {
		used, _ := view.Usage(c.Info.Id, c.Info.Nodes)
		if c.Info.Encoding != nil {
			used = c.RebuildBytes()
		}
		t.BytesToCopy += used
	}
	s := t.Samples[string(v.Health)]
	if s == nil {
		s = &ompb.SampleIDs{}
		t.Samples[string(v.Health)] = s
	}
	if len(s.Ids) < maxSamples {
		s.Ids = append(s.Ids, c.Info.Id)
	}
}

// warn logs an error if the number of lost or of unknown containers has changed since the last round and is not zero.
func (a *assessment) warn(log zerolog.Logger, last *assessment) {
	lost := a.ByHealth[string(evaluation.Missing)]
	if lost != last.ByHealth[string(evaluation.Missing)] && lost > 0 {
		log.Error().Uint64("containers", lost).Uints64("some", a.Samples[string(evaluation.Missing)].GetIds()).
			Msg("containers without a replica or enough shards on living datanodes: objects in them cannot be read")
	}
	if a.unknown != last.unknown && a.unknown > 0 {
		log.Error().Int("containers", a.unknown).
			Msg("datanodes report containers that the metadata server does not know; they are kept")
	}
}

// Status returns the last round's report, with the current number of orders.
func (m *Manager) Status() *ompb.ReplicationReport {
	return m.withOrders(proto.CloneOf(m.lastAssessment.Load().ReplicationReport))
}

// LongestShortage returns the longest time for which any container has been short of replicas or shards, as
// seen by this leader. It returns 0 if the last round found no such container.
func (m *Manager) LongestShortage() (longest time.Duration) {
	now := m.now()
	for _, since := range m.lastAssessment.Load().short {
		longest = max(longest, now.Sub(since))
	}
	return longest
}

// Replaced reports whether a datanode was dead in the last round, and no container with objects had it as a member of
// the replica set.
func (m *Manager) Replaced(node string) bool {
	last := m.lastAssessment.Load()
	isDeadAndUnneeded := last.dead[node] && last.needed[node] == 0
	return last.GetLeaderReady() && isDeadAndUnneeded
}

// CompleteStatus returns the report of the last round, like Status. But it assesses the containers again if not all
// datanodes had reported in that round, or if the wanted schemes have changed since, as when a cluster has grown.
func (m *Manager) CompleteStatus() (*ompb.ReplicationReport, error) {
	if err := m.wishes.readBuckets(m.catalog); err != nil {
		return nil, err
	}
	last := m.lastAssessment.Load()
	current := m.survey(m.now(), nil)
	isCurrent := last.LeaderReady && current.sameGoals(last.basis)
	if isCurrent || !current.ready { // until all datanodes have reported, a new assessment would be no better
		return m.Status(), nil
	}
	m.RunSoon()
	return m.Report(&ompb.GetReplication{})
}

// withOrders adds the number of running orders and the state of the manager and the balancer to a report.
func (m *Manager) withOrders(report *ompb.ReplicationReport) *ompb.ReplicationReport {
	orders, _ := m.running.size()
	report.Running = !m.stopped.Load()
	report.Orders = uint64(orders)
	report.Balancer = m.lastBalancer().status()
	return report
}

// Report assesses all containers now. It changes nothing. If the request asks for a plan, the report lists
// all necessary steps, including those that would have to wait for others.
func (m *Manager) Report(op *ompb.GetReplication) (*ompb.ReplicationReport, error) {
	states := map[string]ompb.NodeState{}
	for id, to := range op.GetPlan().GetNodeStates() {
		states[id] = ompb.NodeState(to)
	}
	var bal *balancer
	if o := op.GetPlan().GetBalancer(); o != nil {
		var err error
		if bal, err = newBalancer(m.cfg, o); err != nil {
			return nil, err
		}
	}
	if err := m.wishes.readBuckets(m.catalog); err != nil {
		return nil, err
	}
	s := m.survey(m.now(), states)
	withOffers := bal != nil
	a, err := s.assess(withOffers)
	if err != nil {
		return m.withOrders(a.ReplicationReport), err // covers the containers that were assessed before the error
	}
	if op.GetPlan() == nil {
		return m.withOrders(a.ReplicationReport), nil
	}
	const unlimited = true
	p, err := s.plan(a, bal, unlimited)
	if err != nil {
		return nil, err
	}
	for _, step := range p.Steps {
		a.Steps = append(a.Steps, describeStep(step))
	}
	return m.withOrders(a.ReplicationReport), nil
}

func describeStep(s *planner.Step) *ompb.PlannedStep {
	out := &ompb.PlannedStep{
		What:      s.Kind.String(),
		Container: s.Container,
		Node:      s.Node,
		Source:    s.FirstSource(),
		Replaces:  s.Replaces,
		Bytes:     s.Bytes,
		Nodes:     s.Nodes,
	}
	switch s.Kind {
	case evaluation.Switch:
		out.Scheme = ompb.SchemeOf(s.Encoding).String()
	case evaluation.Rebuild, evaluation.Discard:
		out.Scheme = ompb.SchemeOf(s.Encoding).String()
		out.Shard = proto.Uint32(uint32(s.Shard))
	}
	return out
}

// Running returns the number of running orders and their estimated bytes.
func (m *Manager) Running() (tasks int, bytes uint64) { return m.running.size() }

// UnhealthyReplicas returns the number of damaged replicas on living datanodes.
func (m *Manager) UnhealthyReplicas() int { return m.lastAssessment.Load().unhealthy }

// UnknownContainers returns the number of reported containers that the metadata does not have.
func (m *Manager) UnknownContainers() int { return m.lastAssessment.Load().unknown }

// AddHealth adds the health of containers to a response, and their replicas and shards if wanted.
func (m *Manager) AddHealth(tx *table.Txn, list []*ompb.ContainerInfo, replicas bool) {
	s := m.survey(m.now(), nil)
	for _, info := range list {
		c := s.describe(info, func() bool { return hasBlocks(tx, info.Id) })
		v := evaluation.Evaluate(c)
		info.Health = string(v.Health)
		info.WaitsFor = string(v.Waits)
		if !c.Goal.Unknown {
			info.WantedScheme = v.Wanted.String()
		}
		if info.Encoding != nil {
			info.UsedBytes, info.Blocks = c.Size()
		}
		if !replicas {
			continue
		}
		for _, sh := range slices.Concat(c.Shards, c.Strays) {
			r := describeReplica(sh.Replica)
			r.Shard = proto.Uint32(uint32(sh.Number))
			info.Replicas = append(info.Replicas, r)
		}
		for _, x := range c.Replicas {
			info.Replicas = append(info.Replicas, describeReplica(x))
		}
	}
}

func describeReplica(x evaluation.Replica) *ompb.ReplicaInfo {
	return &ompb.ReplicaInfo{
		Node: x.Node.ID, Member: x.Member, State: x.Report.GetState(), UsedBytes: x.Report.GetUsedBytes(),
		Blocks: x.Report.GetBlocks(), Content: x.Report.GetContent(),
		NodeHealth: string(x.Node.Health), NodeState: string(x.Node.State),
	}
}

// MissingObjectCount returns how many objects, past versions and parts were missing when they were last counted.
func (m *Manager) MissingObjectCount() int {
	return int(m.missing.objects.Load() + m.missing.past.Load())
}

// HasMissing reports whether the last count has found missing objects, or with past set, past versions or parts.
func (m *Manager) HasMissing(past bool) bool {
	if past {
		return m.missing.past.Load() > 0
	}
	return m.missing.objects.Load() > 0
}
