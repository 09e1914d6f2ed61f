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
	containersByNode map[string]int  // containers on each node
	neededByNode     map[string]int  // containers on each node that objects may need
	damagedCopies    int             // damaged replicas and shards on living datanodes
	dead             map[string]bool // by datanode
}

// newTally returns a tally for a snapshot of the cluster, in which no container has been counted yet.
func newTally(survey *survey) *tally {
	report := &ompb.ReplicationReport{
		LeaderReady: survey.allReported, // a leader can judge containers only once all living datanodes have reported
		ReportedNs:  survey.at.UnixNano(),
		ByState:     map[string]uint64{},
		ByHealth:    map[string]uint64{},
		Samples:     map[string]*ompb.SampleIDs{},
		Encoding:    newEncodingReport(survey),
	}
	for _, health := range evaluation.Healths() {
		report.ByHealth[string(health)] = 0 // the report lists every health, even if no container has it
	}

	dead := map[string]bool{}
	for id, node := range survey.datanodes {
		dead[id] = node.Health == fleet.Dead
	}
	return &tally{
		ReplicationReport: report,
		containersByNode:  map[string]int{},
		neededByNode:      map[string]int{},
		dead:              dead,
	}
}

// contribution is one container's contribution to a tally. It covers the counts to which a healthy container can
// contribute.
type contribution struct {
	state             dnpb.ContainerState
	health            evaluation.Health
	nodes             []string
	damagedCopies     int
	isNeededByObjects bool // objects may need the container
	followsBuckets    bool // the container's scheme follows the settings of its buckets
	stored
}

// count adds one container's contribution to the tally if sign is +1, and subtracts it if sign is -1.
func (t *tally) count(container *contribution, sign int) {
	delta := uint64(sign) // unsigned arithmetic wraps around, so -1 still subtracts

	// The report lists only the states that occur, whereas it always lists every health.
	state := container.state.String()
	t.ByState[state] += delta
	if t.ByState[state] == 0 {
		delete(t.ByState, state)
	}
	if container.health != "" { // an open container normally has none
		t.ByHealth[string(container.health)] += delta
	}

	for _, node := range container.nodes {
		t.containersByNode[node] += sign
		if container.isNeededByObjects {
			t.neededByNode[node] += sign
		}
	}
	t.damagedCopies += sign * container.damagedCopies
	t.countStored(&container.stored, sign)
}

// merge copies the counts of an earlier tally to a new one.
func (t *tally) merge(from *tally) {
	from.ReportedNs = t.ReportedNs // so that the merge keeps the new time
	proto.Merge(t.ReplicationReport, from.ReplicationReport)
	t.containersByNode = maps.Clone(from.containersByNode)
	t.neededByNode = maps.Clone(from.neededByNode)
	t.damagedCopies = from.damagedCopies
}

// add counts a container in the tally. It returns the container's contribution, which the caller may cache for later
// rounds if the container is healthy and needs no work.
func (t *tally) add(survey *survey, container *evaluation.Container, verdict evaluation.Verdict) *contribution {
	counts := &contribution{
		state:             container.Info.State,
		health:            verdict.Health,
		followsBuckets:    !container.Info.FixedScheme,
		stored:            survey.describeStorage(container, verdict),
		isNeededByObjects: isNeededByObjects(container, verdict),
		damagedCopies:     countDamagedCopies(container),
		nodes:             survey.nodesOccupiedBy(container, verdict),
	}
	t.count(counts, +1) // +1 adds to the totals, -1 would subtract

	// Pending work and poor health go straight into the tally. They need not be part of the contribution, because a
	// container that has either is never cached.
	t.addEncodingWork(survey, container, verdict)
	hasHealth := verdict.Health != "" // an open container normally has none
	if hasHealth && verdict.Health != evaluation.Healthy {
		t.addUnhealthy(container, verdict, survey.view)
	}
	return counts
}

// nodesOccupiedBy returns the datanodes that count as holding a container. A datanode cannot finish its decommissioning
// while any container occupies it.
func (s *survey) nodesOccupiedBy(container *evaluation.Container, verdict evaluation.Verdict) []string {
	isErasureCoded := container.Info.Encoding != nil
	hasUnusedShards := isErasureCoded && verdict.Health == evaluation.Empty
	nodes := make([]string, 0, len(container.Info.Nodes))
	for i, id := range container.Info.Nodes {
		// Shards can stay assigned to their datanodes long after the last block was freed. That should not hold up a
		// decommissioning, provided that the shard has no uncommitted block either.
		if hasUnusedShards && container.Shards[i].MayLeave() {
			continue
		}
		nodes = append(nodes, s.internNodeID(id))
	}
	return nodes
}

// internNodeID returns the survey's own copy of a datanode's id. Ids are cached for every container, so sharing one
// string among them saves memory.
func (s *survey) internNodeID(id string) string { return s.datanode(id).ID }

// isNeededByObjects reports whether a container may have blocks that objects use. It returns false for an empty
// container, and for two kinds of container that are as good as empty.
func isNeededByObjects(container *evaluation.Container, verdict evaluation.Verdict) bool {
	hasBlocksInMetadata := container.HasListedBlocks
	switch {
	case verdict.Health == evaluation.Empty:
		return false
	case !hasBlocksInMetadata && verdict.Health == evaluation.UnderReplicated:
		// The datanodes hold only blocks that no object uses: freed ones that await deletion, or uncommitted ones.
		// Such a container can stay under-replicated for a while, because repairs do not copy freed blocks.
		return false
	case isAbandoned(container):
		// The container has no objects, but cannot finish closing, because all its datanodes are dead.
		return false
	default:
		return true
	}
}

// countDamagedCopies counts a container's damaged replicas or shards on living datanodes.
func countDamagedCopies(container *evaluation.Container) (count int) {
	copies := container.Replicas
	if isErasureCoded := container.Info.Encoding != nil; isErasureCoded {
		// Clients read an erasure-coded container only from its shards, so damage to a leftover replica does not count.
		copies = container.Members() // the shards
	}
	for _, held := range copies {
		if held.Report.GetState() == dnpb.ContainerState_UNHEALTHY && held.Node.Health != fleet.Dead {
			count++
		}
	}
	return count
}

// isAbandoned reports whether a container without objects stays CLOSING, because all its datanodes are dead.
func isAbandoned(c *evaluation.Container) bool {
	lives := func(r evaluation.Replica) bool { return r.Node.Health != fleet.Dead }
	closesWithoutObjects := c.Info.State == dnpb.ContainerState_CLOSING && !c.HasListedBlocks
	return closesWithoutObjects && !slices.ContainsFunc(c.Members(), lives)
}

// addUnhealthy counts the bytes to copy for a container that is not healthy, and keeps its id as a sample.
func (t *tally) addUnhealthy(container *evaluation.Container, verdict evaluation.Verdict, view *fleet.View) {
	info := container.Info
	if verdict.Health == evaluation.UnderReplicated { // the estimate assumes one new replica or shard
		bytesPerCopy, _ := view.Usage(info.Id, info.Nodes)
		if isErasureCoded := info.Encoding != nil; isErasureCoded {
			bytesPerCopy = container.RebuildBytes()
		}
		t.BytesToCopy += bytesPerCopy
	}

	samples := t.Samples[string(verdict.Health)]
	if samples == nil {
		samples = &ompb.SampleIDs{}
		t.Samples[string(verdict.Health)] = samples
	}
	if len(samples.Ids) < maxSamples {
		samples.Ids = append(samples.Ids, info.Id)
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
	return m.withCurrentActivity(proto.CloneOf(m.lastAssessment.Load().ReplicationReport))
}

// LongestShortage returns the longest time for which any container has been short of replicas or shards, as
// seen by this leader. It returns 0 if the last round found no such container.
func (m *Manager) LongestShortage() (longest time.Duration) {
	now := m.now()
	for _, since := range m.lastAssessment.Load().shortSince {
		longest = max(longest, now.Sub(since))
	}
	return longest
}

// Replaced reports whether a datanode was dead in the last round, and no container with objects had it as a member of
// the replica set.
func (m *Manager) Replaced(node string) bool {
	last := m.lastAssessment.Load()
	isDeadAndUnneeded := last.dead[node] && last.neededByNode[node] == 0
	return last.GetLeaderReady() && isDeadAndUnneeded
}

// CompleteStatus returns the replication report. Normally that is the report that the last round of the repair loop has
// stored, as with Status. But the containers are assessed afresh if that round ran before all datanodes had reported,
// or if the wanted redundancy has changed since.
func (m *Manager) CompleteStatus() (*ompb.ReplicationReport, error) {
	// Reload the redundancy settings of the buckets, so that the comparison below sees any change.
	if err := m.bucketCache.readBuckets(m.catalog); err != nil {
		return nil, err
	}
	lastRound := m.lastAssessment.Load()
	clusterThen := lastRound.basis
	clusterNow := m.surveyNow()

	hadAllReports := lastRound.LeaderReady // a leader is ready once all living datanodes have reported to it
	if hadAllReports && clusterNow.sameGoals(clusterThen) {
		return m.Status(), nil
	}
	if !clusterNow.allReported {
		return m.Status(), nil // until all datanodes have reported, a new assessment would be no better
	}

	// Report makes a fresh assessment, but does not store it. Request a round too, for the benefit of later calls.
	m.RunSoon()
	return m.Report(&ompb.GetReplication{})
}

// withCurrentActivity adds the number of running orders and the state of the manager and the balancer to a report.
func (m *Manager) withCurrentActivity(report *ompb.ReplicationReport) *ompb.ReplicationReport {
	orders, _ := m.running.size()
	report.Running = !m.stopped.Load()
	report.Orders = uint64(orders)
	report.Balancer = m.lastBalancer().status()
	return report
}

// Report returns an up-to-date report on the health of all containers. It changes nothing.
//
// The request can also ask for a dry run. The report then lists all the steps that the repair loop would take, even
// those that would have to wait for others.
func (m *Manager) Report(op *ompb.GetReplication) (*ompb.ReplicationReport, error) {
	assumedStates, assumedBalancer, err := m.dryRunAssumptions(op)
	if err != nil {
		return nil, err
	}

	// Judge each container against the current settings of the buckets and a snapshot of the datanodes.
	if err := m.bucketCache.readBuckets(m.catalog); err != nil {
		return nil, err
	}
	survey := m.survey(m.now(), assumedStates)
	collectMovable := assumedBalancer != nil // only the balancer needs to know which containers can move
	assessed, err := survey.assess(collectMovable)
	if err != nil {
		// assess still returns the counts of the containers that it has seen, so pass on that partial report.
		return m.withCurrentActivity(assessed.ReplicationReport), err
	}
	report := assessed.ReplicationReport

	if wantsDryRun := op.GetPlan() != nil; wantsDryRun {
		plan, err := survey.makePlan(assessed, assumedBalancer, ignoreOrderLimits)
		if err != nil {
			return nil, err
		}
		for _, step := range plan.Steps {
			report.Steps = append(report.Steps, describeStep(step))
		}
	}
	return m.withCurrentActivity(report), nil
}

// dryRunAssumptions returns what a request wants its dry run to pretend: that some datanodes are in other states, and
// that a balancer is running. The balancer is nil if the request asks for none.
func (m *Manager) dryRunAssumptions(op *ompb.GetReplication) (map[string]ompb.NodeState, *balancer, error) {
	nodeStates := map[string]ompb.NodeState{}
	for id, state := range op.GetPlan().GetNodeStates() {
		nodeStates[id] = ompb.NodeState(state)
	}

	balancerOptions := op.GetPlan().GetBalancer()
	if balancerOptions == nil {
		return nodeStates, nil, nil
	}
	balancer, err := newBalancer(m.cfg, balancerOptions)
	return nodeStates, balancer, err
}

// describeStep converts a step to the form in which a dry run shows it. Only the kinds of step that concern a scheme or
// a single shard show those.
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
		out.Shard = new(uint32(s.Shard))
	}
	return out
}

// Running returns the number of running orders and their estimated bytes.
func (m *Manager) Running() (tasks int, bytes uint64) { return m.running.size() }

// UnhealthyReplicas returns the number of damaged replicas on living datanodes.
func (m *Manager) UnhealthyReplicas() int { return m.lastAssessment.Load().damagedCopies }

// UnknownContainers returns the number of reported containers that the metadata does not have.
func (m *Manager) UnknownContainers() int { return m.lastAssessment.Load().unknown }

// AddHealth evaluates the containers of a response, and fills in their health and the state of their conversion to
// another redundancy scheme. If withReplicas is set, it also lists their replicas and shards.
func (m *Manager) AddHealth(tx *table.Txn, list []*ompb.ContainerInfo, withReplicas bool) {
	survey := m.surveyNow()
	for _, info := range list {
		container := survey.describe(info, func() bool { return hasBlocks(tx, info.Id) })
		verdict := evaluation.Evaluate(container)

		info.Health = string(verdict.Health)
		info.WaitsFor = string(verdict.Waits)
		// The wanted scheme is unknown until a round has looked up which buckets use the container.
		if !container.Goal.Unknown {
			info.WantedScheme = verdict.Wanted.String()
		}
		if isErasureCoded := info.Encoding != nil; isErasureCoded {
			// So far, the size may include replicas that are left from before the encoding. Count only the shards.
			info.UsedBytes, info.Blocks = container.Size()
		}
		if withReplicas {
			addReplicaInfos(info, &container)
		}
	}
}

// addReplicaInfos lists all shards and replicas of a container in info.Replicas, including the stray ones that are not
// part of its replica set.
func addReplicaInfos(info *ompb.ContainerInfo, container *evaluation.Container) {
	for _, shard := range slices.Concat(container.Shards, container.Strays) {
		described := describeReplica(shard.Replica)
		described.Shard = new(uint32(shard.Number))
		info.Replicas = append(info.Replicas, described)
	}
	for _, replica := range container.Replicas {
		info.Replicas = append(info.Replicas, describeReplica(replica))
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
