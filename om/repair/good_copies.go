// This file determines which replicas and shards are known to hold every acknowledged block.
//
// Invariant: a block is acknowledged only when all members of the replica set have it, or after its container has begun
// to close because of a failed write (client.ensureRepair). So the members of a container are complete unless it is
// unconfirmed: this leader has heard of a failed write, or the container was no longer open when the term began. That
// ends when the container is closed and its members agree. Blocks that a datanode lost while it was down are detected
// when it compares its containers with om's lists. A member that has lost blocks says nothing about the other members.

package repair

import (
	"cmp"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// copyCount holds what one call of Copies knows besides the reports.
type copyCount struct {
	*survey
	fresh      map[string]bool // see Copies
	leastAcks  int             // likewise
	compared   map[string]bool // by datanode, see ReportCompared
	incomplete map[uint64]*planner.Check
	badBlocks  map[replicaKey][]uint64
	failed     map[uint64]bool // containers with a failed write
	lastRound  *assessment
}

// Copies returns the copies of each container that has blocks in use, including copies on datanodes
// that are down. fresh holds the datanodes that have reported since the caller began its census.
// leastAcks is how many of three replicas must acknowledge a write.
func (m *Manager) Copies(fresh map[string]bool, leastAcks int) ([]safety.Group, error) {
	n := m.newCopyCount(m.survey(m.now(), nil), fresh, leastAcks)
	groups, toLookUp, err := n.cachedCopies() // from the cache of the last round
	if err != nil {
		return nil, err
	}
	add := func(info *ompb.ContainerInfo, listed func() bool) {
		if listed() { // the container has blocks in use
			c := n.describe(info, func() bool { return true })
			groups = append(groups, n.copiesOf(&c))
		}
	}
	if toLookUp == nil { // no cached result could be used
		err = m.loadContainers(add)
		return groups, err
	}
	for _, id := range slices.Sorted(maps.Keys(toLookUp)) {
		loadErr := m.loadContainer(id, add)
		err = cmp.Or(err, loadErr)
	}
	return groups, err
}

// newCopyCount collects the known damage. A report of damage passes through several stages, such as a pending check and
// a running order. The stages are read in that same order, so that a report that moves on meanwhile is not missed.
// fresh has the datanodes whose reports are up to date. leastAcks is how many replicas have acknowledged each block at
// least.
func (m *Manager) newCopyCount(s *survey, fresh map[string]bool, leastAcks int) *copyCount {
	n := &copyCount{survey: s, fresh: fresh, leastAcks: leastAcks, compared: map[string]bool{}}
	for id := range m.compared.Range {
		n.compared[id.(string)] = true
	}
	n.incomplete = m.damage.pending()
	m.running.addChecks(n.incomplete)
	// Only an urgent check means that a replica is known to be incomplete. The others are routine.
	maps.DeleteFunc(n.incomplete, func(_ uint64, check *planner.Check) bool { return !check.Urgent })
	n.badBlocks = m.running.badBlocks()
	n.failed = m.damage.failedWrites()
	n.lastRound = m.lastAssessment.Load()
	return n
}

// cachedCopies returns the copies of the containers that need no lookup. Their replicas or shards agreed in the last
// round, and nothing has changed since. toLookUp has the other containers. It is nil if the cache cannot be used, and
// the caller must then look up all containers.
func (n *copyCount) cachedCopies() (groups []safety.Group, toLookUp map[uint64]bool, err error) {
	n.assessing.Lock()
	defer n.assessing.Unlock()
	cache := n.resultCache
	toLookUp, _, err = n.outdatedResults(cache, n.view.Touched())
	if toLookUp == nil || err != nil {
		return nil, nil, err
	}
	for at := range n.badBlocks {
		toLookUp[at.container] = true
	}
	for id := range n.incomplete {
		toLookUp[id] = true
	}
	for id, r := range cache.clean {
		// If a member of the replica set has not answered, the container would count as short of copies. A lookup may
		// show that none of its blocks is in use any more, so that it does not count at all.
		hasSilentMember := slices.ContainsFunc(r.nodes, func(node string) bool { return !n.fresh[node] })
		isWorthLookup := hasSilentMember && len(toLookUp) < maxLookups
		if !r.agreed || isWorthLookup {
			toLookUp[id] = true
		} else if !toLookUp[id] {
			groups = append(groups, safety.Group{Copies: safety.GoodCopies(r.nodes), Need: r.need, Wanted: r.wanted})
		}
	}
	return groups, toLookUp, nil
}

// maxLookups limits how many clean containers Copies looks up in the metadata. The rest are assumed to be in use.
const maxLookups = 10_000

// neededAndWanted returns how many members of a container are enough to read it, and how many it should have.
func neededAndWanted(c *evaluation.Container) (need, wanted int) {
	switch {
	case c.Info.Encoding != nil:
		return c.Scheme().Data, c.Scheme().Shards()
	case c.Info.InBackup():
		return 1, 1
	}
	return 1, c.Factor
}

// copiesOf lists all replicas and shards of a container, each with how far it can be relied on.
func (n *copyCount) copiesOf(c *evaluation.Container) (g safety.Group) {
	g.Need, g.Wanted = neededAndWanted(c)
	members := c.Members()
	complete := n.completeContents(c, members)
	for _, r := range members {
		g.Copies = append(g.Copies, safety.Copy{Server: r.Node.ID, Condition: n.condition(c, r, complete)})
	}
	// Clients read only from members of the replica set, so other holders count as Gone. They are listed
	// all the same, because they may be the last source for a repair.
	for _, r := range c.Replicas {
		if !r.Member {
			g.Copies = append(g.Copies, safety.Copy{Server: r.Node.ID, Condition: safety.Gone})
		}
	}
	for _, stray := range c.Strays {
		g.Copies = append(g.Copies, safety.Copy{Server: stray.Node.ID, Condition: safety.Gone})
	}
	return g
}

// condition returns how far a replica or shard can be relied on. complete has the content ids that are known to include
// every acknowledged block.
func (n *copyCount) condition(c *evaluation.Container, r evaluation.Replica, complete []contentID) safety.Condition {
	shouldBeReported := r.Node.HasReported && c.Info.State == dnpb.ContainerState_CLOSED
	switch {
	case c.HasLostBlocks && n.MissingObjectCount() > 0: // objects may need the lost blocks, which every copy lacks
		return safety.Gone
	case c.HasLostBlocks: // the objects have not been counted yet, or have just been purged
		return safety.Unconfirmed
	case r.Report == nil && shouldBeReported:
		return safety.Gone
	case r.Report == nil: // the first block may have been written after the report
		return safety.Unconfirmed
	case r.Report.State == dnpb.ContainerState_UNHEALTHY:
		return safety.Damaged
	case n.badBlocks[replicaKey{c.Info.Id, r.Node.ID}] != nil || !slices.Contains(complete, contentOf(r.Report)):
		return safety.Unconfirmed
	}
	return safety.Good
}

// completeContents returns the content ids of the members of the replica set that are known to hold every acknowledged
// block. A content id stands for a set of blocks, so any replica or shard with such an id is complete.
func (n *copyCount) completeContents(c *evaluation.Container, members []evaluation.Replica) (complete []contentID) {
	all := map[contentID]int{}       // how many replicas or shards report each content
	witnesses := map[contentID]int{} // how many of those have lost no block
	for _, r := range members {
		if r.Verified { // compared with om's list of blocks, and unchanged since
			complete = append(complete, contentOf(r.Report))
		}
		// A report counts if its datanode has just answered, or if the replica is closed and gets no more blocks.
		isUpToDate := n.fresh[r.Node.ID] || r.Report.GetState() == dnpb.ContainerState_CLOSED
		if r.Report != nil && isUpToDate {
			all[contentOf(r.Report)]++
			if n.hasLostNothing(c, r) {
				witnesses[contentOf(r.Report)]++
			}
		}
	}
	if n.incomplete[c.Info.Id] != nil {
		return complete // blocks are known to be lacking, so agreement proves nothing
	}
	// At most mayHaveMissed members can lack the same block, so any larger group has each block on at least one member.
	// If the members of such a group report the same content, each member therefore has all blocks.
	for content, agreeing := range all {
		isUnanimous := agreeing == len(members) && !c.AllMayLackBlocks()
		if isUnanimous || witnesses[content] > n.mayHaveMissed(c) {
			complete = append(complete, content)
		}
	}
	return complete
}

// hasLostNothing reports whether a replica or shard still has every block that it has acknowledged.
func (n *copyCount) hasLostNothing(c *evaluation.Container, r evaluation.Replica) bool {
	if !n.compared[r.Node.ID] || r.Partial {
		return false
	}
	return r.Report.State != dnpb.ContainerState_UNHEALTHY && n.badBlocks[replicaKey{c.Info.Id, r.Node.ID}] == nil
}

// mayHaveMissed returns how many replicas or shards of a container can lack the same acknowledged block.
func (n *copyCount) mayHaveMissed(c *evaluation.Container) int {
	writeMayHaveFailed := n.lastRound.isUnconfirmed(c.Info) || n.failed[c.Info.Id]
	differenceHasLasted := c.Settled
	switch {
	case !writeMayHaveFailed && !differenceHasLasted:
		// Replicas differ briefly whenever they write or delete blocks, which is no sign that one has missed a block.
		return 0
	case c.Info.Encoding != nil: // a write needs Data+1 shards, which leaves out Parity-1
		return max(c.Scheme().Parity-1, 1)
	}
	return max(3-n.leastAcks, 1) // those of three replicas that need not acknowledge a write
}

// isUnconfirmed reports whether a container was unconfirmed in a round. Before the first round, every container that
// is not open is unconfirmed.
func (a *assessment) isUnconfirmed(info *ompb.ContainerInfo) bool {
	isFromEarlierTerm := a.made.IsZero() && info.State != dnpb.ContainerState_OPEN
	return a.unconfirmed[info.Id] || isFromEarlierTerm
}

// membersAreComplete reports whether all replicas or shards of a container are closed and known to be complete.
// There are two proofs: all have the same content, or each was verified against om's list of blocks.
func membersAreComplete(c *evaluation.Container) bool {
	members := c.Members()
	same := !c.AllMayLackBlocks()
	verified := true
	for _, r := range members {
		if r.Report.GetState() != dnpb.ContainerState_CLOSED {
			return false
		}
		same = same && contentOf(r.Report) == contentOf(members[0].Report)
		verified = verified && r.Verified
	}
	isComplete := same || verified
	return isComplete && c.Info.State == dnpb.ContainerState_CLOSED
}
