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
	ready       bool // each node has reported, or is dead
	uncacheable bool // the container being assessed stays dirty: it is unconfirmed, or depends on om's list or on space

	cluster *planner.Cluster
	domains []fleet.FailureDomain // of the datanodes that can take a new replica
	load    *planner.Load
	schemes
}

// survey takes a snapshot of the datanodes. states overrides the operational state of some nodes, for a dry run.
func (m *Manager) survey(at time.Time, states map[string]ompb.NodeState) *survey {
	s := &survey{
		Manager:   m,
		at:        at,
		earliest:  at.Add(-time.Duration(m.lag.Load())),
		datanodes: map[string]evaluation.Node{},
		statuses:  map[string]fleet.Status{},
		ready:     true,
		load:      m.running.load(),
	}
	// Copies(3) is three, or two in a store that mirrors two disks.
	facts := planner.Facts{Datanodes: map[string]planner.Datanode{}, Replicas: m.view.Copies(3), Running: s.load}
	for _, n := range m.nodes.All() {
		st := m.view.Status(n.Node.Id)
		node := evaluation.Node{
			ID:          n.Node.Id,
			Domain:      fleet.DomainOf(n.Node),
			Health:      st.Health,
			State:       n.State(),
			Free:        st.Remaining,
			HasReported: st.HasReported,
		}
		if to, changed := states[node.ID]; changed {
			node.State = to
		}
		s.datanodes[node.ID] = node
		s.statuses[node.ID] = st
		if !node.HasReported && node.Health != fleet.Dead {
			s.ready = false // its full report is still to come
		}
		facts.Datanodes[node.ID] = planner.Datanode{
			Node: node, Address: n.Node, Space: st.Space(m.cfg.MinFree), Failed: fleet.AllFailed(st.Disks),
		}
	}
	facts.Permanent = s.permanentDatanodes()
	s.surveySchemes(facts.Permanent)
	facts.Uploads = s.uploadPolicy()
	s.cluster = planner.NewCluster(facts)
	s.domains = s.cluster.Domains()
	return s
}

// describe collects what is known of a container. listed reports whether the metadata contains blocks of it.
func (s *survey) describe(info *ompb.ContainerInfo, listed func() bool) evaluation.Container {
	factor, err := fleet.ReplicationFactor(info.Replication, s.cfg.Replication)
	if err != nil {
		factor = s.cfg.Replication // cannot happen: the metadata checks names
	}
	since, isSuspect := s.lastAssessment.Load().suspect[info.Id]
	check := s.damage.pendingCheck(info.Id)
	c := evaluation.Container{
		Info:               info,
		Factor:             s.view.Copies(factor),
		Domains:            s.domains,
		MaintenanceMinimum: s.cfg.MaintenanceMinimum,
		Incomplete:         check != nil && check.Urgent,
		Settled:            isSuspect && s.at.Sub(since) >= s.cfg.Settle,
		Arriving:           s.load.Arriving(info.Id),
		Checking:           check != nil,
		HasLostBlocks:      s.missing.has(info.Id),
		Fruitless:          s.running.isFruitless(info.Id),
	}
	s.addShards(&c)
	if info.Encoding != nil {
		s.describeEncoded(&c, listed)
	} else {
		s.describeReplicated(&c, listed)
	}
	c.Goal = s.goal(&c)
	// After the fence, for example, a conversion copies only the blocks that om lists.
	convertsOnlyListed := c.OnlyListedBlocksCount() && c.Goal.Scheme != c.Scheme()
	// If om lists none, the conversion is dropped. It would produce nothing, and would keep the check from removing the
	// unlisted blocks.
	if convertsOnlyListed && !listed() {
		c.Goal.Scheme = c.Scheme()
	}
	return c
}

// describeReplicated adds the replicas of a container that is not encoded: its replica set, and then all other holders.
// listed looks up whether the metadata has blocks of the container.
func (s *survey) describeReplicated(c *evaluation.Container, listed func() bool) {
	info := c.Info
	isComplete := len(info.Nodes) >= c.Factor
	for _, id := range info.Nodes {
		r := s.replica(info.Id, id, asMember)
		c.Replicas = append(c.Replicas, r)
		isAway := r.Node.Health == fleet.Dead || r.Node.State != ompb.InService
		if isAway || r.Report.GetState() != dnpb.ContainerState_CLOSED {
			isComplete = false
		}
	}
	for _, id := range s.view.Holders(info.Id) {
		if _, registered := s.datanodes[id]; registered && !slices.Contains(info.Nodes, id) {
			c.Replicas = append(c.Replicas, s.replica(info.Id, id, asOtherHolder))
		}
	}
	hasBlocks := func(r evaluation.Replica) bool { return r.Node.Health != fleet.Dead && r.Report.GetBlocks() > 0 }
	looksFine := isComplete && slices.ContainsFunc(c.Replicas, hasBlocks)
	// The lookup matters only if something is wrong. For a container that looks fine, the answer is assumed.
	c.Listed = looksFine || listed()
}

// describeEncoded completes the description of an encoded container after addShards. Any whole replica of such a
// container belongs to a conversion, and is not a member of the replica set. listed looks up whether the metadata has
// blocks of the container.
func (s *survey) describeEncoded(c *evaluation.Container, listed func() bool) {
	for _, id := range s.view.Holders(c.Info.Id) {
		if _, registered := s.datanodes[id]; registered {
			c.Replicas = append(c.Replicas, s.replica(c.Info.Id, id, asOtherHolder))
		}
	}
	c.Rebuilding = s.load.Rebuilding(c.Info.Id)
	c.LeastExposure = s.cluster.LeastExposure(c.Scheme())
	_, blocks := c.Size()
	anyShardAway := slices.ContainsFunc(c.Shards, func(sh evaluation.Shard) bool {
		return !sh.Sound() || sh.Node.State != ompb.InService
	})
	looksFine := blocks > 0 && !anyShardAway
	// The lookup matters only if something is wrong. For a container that looks fine, the answer is assumed.
	c.Listed = looksFine || listed()
}

// addShards fills in c.Shards, the shards that the metadata names for an encoded container, and c.Strays, all other
// shards of the container that registered datanodes report.
func (s *survey) addShards(c *evaluation.Container) {
	shard := func(sh fleet.Shard, member bool) evaluation.Shard {
		r := s.describeCopy(heldKey{replicaKey{c.Info.Id, sh.Node}, sh.ID()}, sh.Report, member)
		return evaluation.Shard{Replica: r, Encoding: sh.Encoding, Number: sh.Number}
	}
	// The metadata names the members. Their reports, if there are any, are filled in below.
	if c.Info.Encoding != nil {
		for i, id := range c.Info.Nodes {
			c.Shards = append(c.Shards, shard(fleet.Shard{Node: id, Encoding: c.Info.Encoding, Number: i}, asMember))
		}
	}
	for _, sh := range s.view.Shards(c.Info.Id) {
		i := sh.Number
		isOnNamedNode := i < len(c.Shards) && c.Info.Nodes[i] == sh.Node
		if isOnNamedNode && c.Shards[i].ID() == sh.ID() { // the ID also tells shards of different encodings apart
			c.Shards[i].Replica = shard(sh, asMember).Replica
		} else if _, registered := s.datanodes[sh.Node]; registered {
			c.Strays = append(c.Strays, shard(sh, asOtherHolder))
		}
	}
}

// datanode returns the datanode with an id. An unregistered datanode counts as dead. Containers are read after the
// snapshot of the datanodes, so a member of the replica set may have registered since; the survey knows nothing about
// its replicas.
func (s *survey) datanode(id string) evaluation.Node {
	if n, registered := s.datanodes[id]; registered {
		return n
	}
	if n := s.nodes.Get(id); n != nil {
		return evaluation.Node{ID: id, Domain: fleet.DomainOf(n.Node), Health: fleet.Stale, State: n.State()}
	}
	return evaluation.Node{ID: id, Health: fleet.Dead}
}

// The values for the parameter member of replica and describeCopy.
const (
	asMember      = true
	asOtherHolder = false
)

func (s *survey) replica(container uint64, node string, member bool) evaluation.Replica {
	report, _ := s.view.Replica(node, container)
	return s.describeCopy(heldKey{replicaKey: replicaKey{container, node}}, report, member)
}

// describeCopy describes a replica or a shard, from its report and the results of its earlier orders. member says
// whether the container's row names the node.
func (s *survey) describeCopy(at heldKey, report *dnpb.ContainerReport, member bool) evaluation.Replica {
	// A copy counts as compared if an order has reconciled it with om's list of blocks, and its node still reports it.
	failures, comparedContent, compared := s.running.history(at)
	compared = compared && report != nil
	return evaluation.Replica{
		Node:         s.datanode(at.node),
		Member:       member,
		Report:       report,
		Compared:     compared,
		Verified:     compared && comparedContent == contentOf(report), // unchanged since the comparison
		Partial:      s.running.isPartial(at),
		RepairFailed: failures >= hopelessAfter,
		Busy:         s.load.IsTaken(at.container, at.node),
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
