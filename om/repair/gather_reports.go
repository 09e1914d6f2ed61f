package repair

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// survey collects the values from which a round is planned: the datanodes and their orders at one time, and the
// containers. It reads the Manager's reports and memory, which the evaluation and the planner never do.
type survey struct {
	*Manager
	at          time.Time
	earliest    time.Time // a lower bound on the true time, in case the clock is ahead
	datanodes   map[string]evaluation.Node
	statuses    map[string]fleet.Status
	allReported bool // each node has reported, or is dead
	uncacheable bool // the container being assessed stays dirty: it is unconfirmed, or depends on om's list or on space

	unrepaired map[uint64]bool // containers whose reported damage is yet to be repaired

	cluster *planner.Cluster
	domains []fleet.FailureDomain // of the datanodes that can take a new replica
	load    *planner.Load
	schemes
}

// survey takes a snapshot of the datanodes, their running orders, and the redundancy schemes that the buckets want.
// stateOverrides replaces the operational state of some nodes, for a dry run.
func (m *Manager) survey(now time.Time, stateOverrides map[string]ompb.NodeState) *survey {
	clockMayBeAheadBy := time.Duration(m.lag.Load())
	s := &survey{
		Manager:    m,
		at:         now,
		earliest:   now.Add(-clockMayBeAheadBy), // the true time is no earlier than this
		datanodes:  map[string]evaluation.Node{},
		statuses:   map[string]fleet.Status{},
		load:       m.running.load(),
		unrepaired: m.running.unrepaired(),
	}
	replicas := m.view.Copies(3) // three, or two in a store that mirrors two disks
	datanodes := s.surveyDatanodes(stateOverrides)

	// Schemes are chosen for the datanodes that are expected to stay, even if some of them are down right now.
	permanent := s.permanentDatanodes()
	s.surveySchemes(permanent)

	// The planner reads nothing from the Manager, so it gets its own description of the cluster.
	s.cluster = planner.NewCluster(planner.Facts{
		Datanodes: datanodes,
		Permanent: permanent,
		Replicas:  replicas,
		Uploads:   s.uploadPolicy(),
		Running:   s.load,
	})
	s.domains = s.cluster.Domains()
	return s
}

// surveyNow takes a snapshot of the cluster as it is now, without overriding the state of any node.
func (m *Manager) surveyNow() *survey { return m.survey(m.now(), nil) }

// surveyDatanodes records the state of each registered datanode in the survey, and whether all living ones have
// reported their containers. It returns the same datanodes with the further details that the planner needs.
func (s *survey) surveyDatanodes(stateOverrides map[string]ompb.NodeState) map[string]planner.Datanode {
	forPlanner := map[string]planner.Datanode{}
	s.allReported = true
	for _, registered := range s.nodes.All() {
		id := registered.Node.Id
		status := s.view.Status(id)
		node := evaluation.Node{
			ID:          id,
			Domain:      fleet.DomainOf(registered.Node),
			Health:      status.Health,
			State:       registered.State(),
			Free:        status.Remaining,
			HasReported: status.HasReported,
		}
		if state, ok := stateOverrides[id]; ok {
			node.State = state
		}

		s.datanodes[id] = node
		s.statuses[id] = status
		if !node.HasReported && node.Health != fleet.Dead {
			s.allReported = false
		}
		forPlanner[id] = planner.Datanode{
			Node:    node,
			Address: registered.Node,
			Space:   status.Space(s.cfg.MinFree),
			Failed:  fleet.AllFailed(status.Disks),
		}
	}
	return forPlanner
}

// describe collects everything that is known about a container, as the input for its evaluation. hasBlocksInMetadata
// looks up whether om lists any block in the container, and is called only if the answer matters.
func (s *survey) describe(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool) evaluation.Container {
	factor, err := fleet.ReplicationFactor(info.Replication, s.cfg.Replication)
	if err != nil {
		factor = s.cfg.Replication // cannot happen: the metadata checks names
	}
	suspectSince, isSuspect := s.lastAssessment.Load().suspect[info.Id]
	// A check compares the replicas with om's list of blocks. It is urgent if a replica is known to be incomplete.
	check := s.damage.pendingCheck(info.Id)
	container := evaluation.Container{
		Info:               info,
		Factor:             s.view.Copies(factor),
		Domains:            s.domains,
		MaintenanceMinimum: s.cfg.MaintenanceMinimum,
		Checking:           check != nil,
		Incomplete:         check != nil && check.Urgent,
		SuspicionHasLasted: isSuspect && s.at.Sub(suspectSince) >= s.cfg.Settle,
		Arriving:           s.load.Arriving(info.Id),
		Unrepaired:         s.unrepaired[info.Id],
		HasLostBlocks:      s.missing.has(info.Id),
		Fruitless:          s.running.isFruitless(info.Id), // an earlier order found no readable block
	}

	s.addShards(&container) // a replicated container has shards too while it is being erasure-coded
	if info.Encoding != nil {
		s.describeEncoded(&container, hasBlocksInMetadata)
	} else {
		s.describeReplicated(&container, hasBlocksInMetadata)
	}

	container.Goal = s.goal(&container)
	cancelEmptyConversion(&container, hasBlocksInMetadata)
	return container
}

// cancelEmptyConversion lets a container keep its redundancy scheme if a conversion to the wanted scheme would have no
// block to copy. Such a conversion would produce nothing, and would hold up the cleanup of the container's leftover
// blocks.
func cancelEmptyConversion(container *evaluation.Container, hasBlocksInMetadata func() bool) {
	if container.Goal.Scheme == container.Scheme() {
		return
	}
	// Blocks that the metadata does not list are copied too, for as long as a slow writer might still commit them.
	if container.IgnoresUnlistedBlocks() && !hasBlocksInMetadata() {
		container.Goal.Scheme = container.Scheme()
	}
}

// describeReplicated completes the description of a container that is not erasure-coded. It adds the replicas, those of
// the replica set first, and notes whether om lists any block in the container.
func (s *survey) describeReplicated(container *evaluation.Container, hasBlocksInMetadata func() bool) {
	info := container.Info
	hasAllReplicas := len(info.Nodes) >= container.Factor
	for _, id := range info.Nodes {
		replica := s.replica(info.Id, id, asMember)
		container.Replicas = append(container.Replicas, replica)
		isAway := replica.Node.Health == fleet.Dead || replica.Node.State != ompb.InService
		if isAway || replica.Report.GetState() != dnpb.ContainerState_CLOSED {
			hasAllReplicas = false
		}
	}
	for _, id := range s.view.Holders(info.Id) {
		if _, registered := s.datanodes[id]; registered && !slices.Contains(info.Nodes, id) {
			container.Replicas = append(container.Replicas, s.replica(info.Id, id, asOtherHolder))
		}
	}

	// Whether om lists blocks decides if a container is worth repairing. A container that looks fine needs no repair
	// either way, so save the lookup and assume that om does.
	hasBlocks := func(r evaluation.Replica) bool { return r.Node.Health != fleet.Dead && r.Report.GetBlocks() > 0 }
	looksFine := hasAllReplicas && slices.ContainsFunc(container.Replicas, hasBlocks)
	container.HasListedBlocks = looksFine || hasBlocksInMetadata()
}

// describeEncoded completes the description of an erasure-coded container, whose shards addShards has filled in.
func (s *survey) describeEncoded(container *evaluation.Container, hasBlocksInMetadata func() bool) {
	id := container.Info.Id
	// Datanodes may also hold whole replicas, from a conversion to or from erasure coding.
	for _, node := range s.view.Holders(id) {
		if _, registered := s.datanodes[node]; registered {
			container.Replicas = append(container.Replicas, s.replica(id, node, asOtherHolder))
		}
	}
	container.Rebuilding = s.load.Rebuilding(id)
	// The evaluation compares the spread of the shards over machines and racks with the best that is possible.
	container.LeastExposure = s.cluster.LeastExposure(container.Scheme())

	// Whether om lists blocks decides if a container is worth repairing. A container that looks fine needs no repair
	// either way, so save the lookup and assume that om does.
	_, reportedBlocks := container.Size()
	mayNeedRebuild := func(shard evaluation.Shard) bool { return !shard.Sound() || shard.Node.State != ompb.InService }
	looksFine := reportedBlocks > 0 && !slices.ContainsFunc(container.Shards, mayNeedRebuild)
	container.HasListedBlocks = looksFine || hasBlocksInMetadata()
}

// addShards fills in container.Shards, the shards that the metadata names for an erasure-coded container, and
// container.Strays, all other shards of the container that registered datanodes report.
func (s *survey) addShards(container *evaluation.Container) {
	info := container.Info

	// Begin with the shards that should exist, as if none of them had been reported.
	if info.Encoding != nil {
		for number, node := range info.Nodes {
			expected := fleet.Shard{Node: node, Encoding: info.Encoding, Number: number}
			container.Shards = append(container.Shards, s.describeShard(info.Id, expected, asMember))
		}
	}

	for _, reported := range s.view.Shards(info.Id) {
		i := reported.Number
		isOnExpectedNode := i < len(container.Shards) && info.Nodes[i] == reported.Node
		if isOnExpectedNode && container.Shards[i].ID() == reported.ID() { // the ID includes the encoding
			// Number and encoding are set already. The embedded Replica has the part that depends on the report.
			container.Shards[i].Replica = s.describeShard(info.Id, reported, asMember).Replica
		} else if _, registered := s.datanodes[reported.Node]; registered {
			container.Strays = append(container.Strays, s.describeShard(info.Id, reported, asOtherHolder))
		}
	}
}

// describeShard turns om's record of a shard on a datanode into the description that the evaluation needs.
func (s *survey) describeShard(container uint64, shard fleet.Shard, isInReplicaSet bool) evaluation.Shard {
	location := replicaKey{container: container, node: shard.Node}
	key := heldKey{replicaKey: location, shard: shard.ID()}
	return evaluation.Shard{
		Replica:  s.describeCopy(key, shard.Report, isInReplicaSet),
		Encoding: shard.Encoding,
		Number:   shard.Number,
	}
}

// datanode returns the state of a datanode as of the survey's snapshot, or a stand-in if the snapshot lacks it.
func (s *survey) datanode(id string) evaluation.Node {
	if node, inSnapshot := s.datanodes[id]; inSnapshot {
		return node
	}

	// Containers are read after the snapshot, so they can name a datanode that has registered since. Ask the registry.
	newcomer := s.nodes.Get(id)
	if newcomer == nil { // om does not know the datanode at all
		return evaluation.Node{ID: id, Health: fleet.Dead}
	}
	// The survey knows nothing about the newcomer's replicas. As Stale, they are neither relied on nor replaced.
	return evaluation.Node{ID: id, Domain: fleet.DomainOf(newcomer.Node), Health: fleet.Stale, State: newcomer.State()}
}

// The values for the last parameter of replica, describeShard and describeCopy.
const (
	asMember      = true
	asOtherHolder = false
)

func (s *survey) replica(container uint64, node string, member bool) evaluation.Replica {
	report, _ := s.view.Replica(node, container)
	return s.describeCopy(heldKey{replicaKey: replicaKey{container, node}}, report, member)
}

// describeCopy describes a replica or a shard, from its datanode's report and the results of earlier orders for it.
// report is nil if the datanode does not report the copy.
func (s *survey) describeCopy(key heldKey, report *dnpb.ContainerReport, isInReplicaSet bool) evaluation.Replica {
	failedOrders, contentWhenCompared, wasCompared := s.running.history(key)

	// There are two levels of trust. Compared means that the datanode has at some point compared the copy with om's
	// list of blocks, and still has the copy. Verified means that, in addition, the content has not changed since.
	isCompared := wasCompared && report != nil
	isVerified := isCompared && contentOf(report) == contentWhenCompared
	return evaluation.Replica{
		Node:         s.datanode(key.node),
		Member:       isInReplicaSet,
		Report:       report,
		Compared:     isCompared,
		Verified:     isVerified,
		Partial:      s.running.isPartial(key),
		RepairFailed: failedOrders >= hopelessAfter,
		Busy:         s.load.IsTaken(key.container, key.node),
	}
}

// find describes one container. known is false if the metadata does not contain it.
func (s *survey) find(id uint64) (c evaluation.Container, known bool, err error) {
	err = s.loadContainer(id, func(info *ompb.ContainerInfo, listed func() bool) {
		c = s.describe(info, listed)
		known = true
	})
	return c, known, err
}
