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
	uncacheable bool // the result for the container being assessed must not be cached; see preventCaching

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
	const usualReplicas = 3
	replicas := m.view.Copies(usualReplicas) // lowered to two in a store that mirrors two disks

	// Besides listing the datanodes for the planner, this fills s.datanodes and s.statuses for the steps below.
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

// surveyAt takes a snapshot of the cluster as it is, without overriding the state of any node.
func (m *Manager) surveyAt(now time.Time) *survey { return m.survey(now, nil) }

// surveyNow is surveyAt with the time of the Manager's clock.
func (m *Manager) surveyNow() *survey { return m.surveyAt(m.now()) }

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
// looks up whether any block of the container is in use, and is called only if the answer matters.
func (s *survey) describe(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool) evaluation.Container {
	factor, err := fleet.ReplicationFactor(info.Replication, s.cfg.Replication)
	if err != nil {
		factor = s.cfg.Replication // cannot happen: the metadata accepts only valid names
	}
	container := evaluation.Container{
		Info:               info,
		Factor:             s.view.Copies(factor),
		Domains:            s.domains,
		MaintenanceMinimum: s.cfg.MaintenanceMinimum,
	}
	s.addRepairState(&container)

	// Add the copies that the datanodes hold. A replicated container has shards too while it is being erasure-coded.
	s.addShards(&container)
	if isErasureCoded := info.Encoding != nil; isErasureCoded {
		s.describeEncoded(&container, hasBlocksInMetadata)
	} else {
		s.describeReplicated(&container, hasBlocksInMetadata)
	}

	// Decide which redundancy scheme the container should have. The choice depends on the size of those copies.
	container.Goal = s.goal(&container)
	cancelEmptyConversion(&container, hasBlocksInMetadata)
	return container
}

// addRepairState fills in what the Manager remembers about a container's problems and about the work on them.
func (s *survey) addRepairState(container *evaluation.Container) {
	id := container.Info.Id

	// A container can look wrong merely because a report is late. So a suspicion counts only once it has lasted a
	// while.
	suspectSince, isSuspect := s.lastAssessment.Load().suspectSince[id]
	container.SuspicionHasLasted = isSuspect && s.at.Sub(suspectSince) >= s.cfg.Settle

	// A check compares the replicas with om's list of blocks. It is urgent if a replica is known to be incomplete.
	check := s.damage.pendingCheck(id)
	container.Checking = check != nil
	container.Incomplete = check != nil && check.Urgent

	container.Arriving = s.load.Arriving(id)             // how many new replicas are being written
	container.Unrepaired = s.unrepaired[id]              // reported damage has yet to be repaired
	container.HasLostBlocks = s.missing.has(id)          // no datanode could supply some of the blocks
	container.Fruitless = s.running.hasFoundNoBlocks(id) // an earlier attempt to copy it found no readable block
}

// cancelEmptyConversion lets a container keep its redundancy scheme if a conversion would have no block to copy. Such a
// conversion would produce nothing, and would only hold up the cleanup of the container.
func cancelEmptyConversion(container *evaluation.Container, hasBlocksInMetadata func() bool) {
	if container.Goal.Scheme == container.Scheme() {
		return // no conversion is wanted
	}

	// A conversion normally also copies blocks that the metadata does not list, because a slow writer may yet commit
	// them. Only if those can be ignored does the metadata tell whether there is anything to copy.
	if container.IgnoresUnlistedBlocks() && !hasBlocksInMetadata() {
		container.Goal.Scheme = container.Scheme()
	}
}

// describeReplicated completes the description of a container that is not erasure-coded. It adds the replicas, those of
// the replica set first, and sets HasListedBlocks.
func (s *survey) describeReplicated(container *evaluation.Container, hasBlocksInMetadata func() bool) {
	info := container.Info
	for _, node := range info.Nodes {
		container.Replicas = append(container.Replicas, s.replica(info.Id, node, inReplicaSet))
	}
	for _, node := range s.view.Holders(info.Id) {
		if _, registered := s.datanodes[node]; registered && !slices.Contains(info.Nodes, node) {
			container.Replicas = append(container.Replicas, s.replica(info.Id, node, outsideReplicaSet))
		}
	}

	// A container is presumed to have blocks in use. The metadata lookup is worthwhile only if something looks wrong,
	// because an empty container then need not be repaired.
	container.HasListedBlocks = true
	if !replicasLookFine(container) {
		container.HasListedBlocks = hasBlocksInMetadata()
	}
}

// replicasLookFine reports whether a replicated container has a full set of closed replicas on datanodes in service,
// and does not appear to be empty.
func replicasLookFine(container *evaluation.Container) bool {
	if len(container.Info.Nodes) < container.Factor {
		return false
	}
	for _, replica := range container.Replicas {
		if !replica.Member {
			continue // a surplus replica need not be closed or in service
		}
		isAway := replica.Node.Health == fleet.Dead || replica.Node.State != ompb.InService
		if isAway || replica.Report.GetState() != dnpb.ContainerState_CLOSED {
			return false
		}
	}
	// A block on any living datanode, inside the replica set or not, shows that the container is not empty.
	return slices.ContainsFunc(container.Replicas, func(replica evaluation.Replica) bool {
		return replica.Node.Health != fleet.Dead && replica.Report.GetBlocks() > 0
	})
}

// describeEncoded completes the description of an erasure-coded container, whose shards addShards has filled in.
func (s *survey) describeEncoded(container *evaluation.Container, hasBlocksInMetadata func() bool) {
	id := container.Info.Id
	// Datanodes may also hold whole replicas, from a conversion to or from erasure coding.
	for _, node := range s.view.Holders(id) {
		if _, registered := s.datanodes[node]; registered {
			container.Replicas = append(container.Replicas, s.replica(id, node, outsideReplicaSet))
		}
	}
	container.Rebuilding = s.load.Rebuilding(id)

	// Exposure scores how much shards are crowded into the same machines and racks. The evaluation moves a shard if the
	// container scores worse than the cluster would allow.
	container.LeastExposure = s.cluster.LeastExposure(container.Scheme())

	// A container is presumed to have blocks in use. The metadata lookup is worthwhile only if something looks wrong,
	// because an empty container then need not be repaired.
	container.HasListedBlocks = true
	if !shardsLookFine(container) {
		container.HasListedBlocks = hasBlocksInMetadata()
	}
}

// shardsLookFine reports whether an encoded container evidently needs neither a rebuild nor a cleanup: all its shards
// are intact on datanodes in service, and it is not empty.
func shardsLookFine(container *evaluation.Container) bool {
	for _, shard := range container.Shards {
		if !shard.Sound() || shard.Node.State != ompb.InService {
			return false
		}
	}
	_, reportedBlocks := container.Size()
	return reportedBlocks > 0
}

// addShards fills in container.Shards, the shards that the metadata names for an erasure-coded container, and
// container.Strays, all other shards of the container that registered datanodes report.
func (s *survey) addShards(container *evaluation.Container) {
	info := container.Info

	// Begin with the shards that should exist, as if none of them had been reported.
	if isErasureCoded := info.Encoding != nil; isErasureCoded {
		for number, node := range info.Nodes {
			expected := fleet.Shard{Node: node, Encoding: info.Encoding, Number: number}
			container.Shards = append(container.Shards, s.describeShard(info.Id, expected, inReplicaSet))
		}
	}

	for _, reported := range s.view.Shards(info.Id) {
		i := reported.Number
		isOnExpectedNode := i < len(container.Shards) && info.Nodes[i] == reported.Node
		if isOnExpectedNode && container.Shards[i].ID() == reported.ID() { // the ID includes the encoding
			// Fill in the expected shard's report and condition, which it keeps in its embedded Replica.
			container.Shards[i].Replica = s.describeShard(info.Id, reported, inReplicaSet).Replica
		} else if _, registered := s.datanodes[reported.Node]; registered {
			container.Strays = append(container.Strays, s.describeShard(info.Id, reported, outsideReplicaSet))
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
	inReplicaSet      = true
	outsideReplicaSet = false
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

// find reads one container from the metadata and describes it. exists is false if there is no such container.
func (s *survey) find(id uint64) (container evaluation.Container, exists bool, err error) {
	err = s.loadContainer(id, func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool) {
		container = s.describe(info, hasBlocksInMetadata)
		exists = true
	})
	return container, exists, err
}
