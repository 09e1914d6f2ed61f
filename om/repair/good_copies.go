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

// copyCounter holds what one call of Copies knows besides the reports.
type copyCounter struct {
	*survey
	fresh        map[string]bool // see Copies
	leastAcks    int             // likewise
	compared     map[string]bool // by datanode, see ReportCompared
	incomplete   map[uint64]*planner.Check
	badBlocks    map[replicaKey][]uint64
	failedWrites map[uint64]bool // containers with a failed write
	lastRound    *assessment
}

// Copies lists the replicas or shards of each container that has blocks in use, and how far each can be relied on. It
// includes those on datanodes that are down. fresh is the set of datanodes that have just sent an up-to-date report.
// leastAcks is how many of three replicas must acknowledge a write.
func (m *Manager) Copies(fresh map[string]bool, leastAcks int) ([]safety.Group, error) {
	counter := m.newCopyCounter(m.surveyNow(), fresh, leastAcks)

	// Most containers are healthy and unchanged, and are answered from the cache of the repair rounds.
	cached, err := counter.cachedCopies()
	if err != nil {
		return nil, err
	}
	groups := cached.groups

	// The others have to be read from the metadata.
	add := func(info *ompb.ContainerInfo, hasBlocksInUse func() bool) {
		if !hasBlocksInUse() {
			return
		}
		knownToHaveBlocks := func() bool { return true } // saves describe from repeating the lookup
		container := counter.describe(info, knownToHaveBlocks)
		groups = append(groups, counter.copiesOf(&container))
	}
	if !cached.isUsable {
		err := m.loadContainers(add)
		return groups, err
	}
	var firstErr error
	for _, id := range slices.Sorted(maps.Keys(cached.remaining)) {
		err := m.loadContainer(id, add)
		firstErr = cmp.Or(firstErr, err)
	}
	return groups, firstErr
}

// newCopyCounter prepares for judging which replicas and shards are good, by taking a snapshot of all known damage.
// fresh is the set of datanodes whose reports are up to date. leastAcks is how many replicas must acknowledge a write.
func (m *Manager) newCopyCounter(survey *survey, fresh map[string]bool, leastAcks int) *copyCounter {
	counter := &copyCounter{survey: survey, fresh: fresh, leastAcks: leastAcks, compared: map[string]bool{}}

	// The news of an incomplete replica passes through three stages. Read them in the same sequence, so that news that
	// moves on meanwhile is not missed. First, a datanode compares its containers with om's lists of blocks.
	for id := range m.compared.Range {
		counter.compared[id.(string)] = true // this datanode is done, and has reported what it found
	}
	// Second, a check of the container is pending. Third, the orders for the check are running.
	checks := m.damage.pending()
	m.running.addChecks(checks)
	// Only an urgent check means that a replica is known to be incomplete. The others are routine.
	maps.DeleteFunc(checks, func(_ uint64, check *planner.Check) bool { return !check.Urgent })
	counter.incomplete = checks

	counter.badBlocks = m.running.badBlocks()

	// In the same way, a failed write is noted first, and passes into the assessment of a round later.
	counter.failedWrites = m.damage.failedWrites()
	counter.lastRound = m.lastAssessment.Load()
	return counter
}

// cachedGroups is the part of the result of Copies that the cache can supply.
type cachedGroups struct {
	isUsable  bool // if false, all containers have to be read from the metadata
	groups    []safety.Group
	remaining map[uint64]bool // the containers that groups does not cover
}

// cachedCopies lists the copies of those containers for which the cache of the repair rounds is enough: all their
// replicas or shards were complete, and nothing has changed since. The caller must read the remaining containers from
// the metadata.
func (n *copyCounter) cachedCopies() (cachedGroups, error) {
	n.assessing.Lock()
	defer n.assessing.Unlock()
	cache := n.resultCache
	remaining, _, err := n.outdatedResults(cache, n.view.Touched())
	if err != nil {
		return cachedGroups{}, err
	}
	if remaining == nil { // it is unknown which containers have changed
		return cachedGroups{isUsable: false}, nil
	}
	for replica := range n.badBlocks {
		remaining[replica.container] = true
	}
	for id := range n.incomplete {
		remaining[id] = true
	}

	var groups []safety.Group
	isSilent := func(node string) bool { return !n.fresh[node] }
	for id, cached := range cache.clean {
		switch {
		case remaining[id] || !cached.allCopiesComplete:
			remaining[id] = true
		case slices.ContainsFunc(cached.nodes, isSilent) && len(remaining) < maxLookups:
			// With a silent datanode, the container would count as short of copies. The metadata may show that this is
			// a false alarm, because none of its blocks is in use any more.
			remaining[id] = true
		default:
			groups = append(groups, safety.Group{
				Copies: safety.GoodCopies(cached.nodes), Need: cached.copiesToRead, Wanted: cached.copiesWanted,
			})
		}
	}
	return cachedGroups{isUsable: true, groups: groups, remaining: remaining}, nil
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
func (n *copyCounter) copiesOf(c *evaluation.Container) (g safety.Group) {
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

// condition returns how far a replica or shard can be relied on. A datanode reports a fingerprint of the blocks in each
// copy, and complete lists the fingerprints that are known to cover every acknowledged block.
func (n *copyCounter) condition(container *evaluation.Container, replica evaluation.Replica,
	complete []contentID) safety.Condition {
	if container.HasLostBlocks {
		// Every copy lacks the lost blocks, which matters if objects need them. Missing objects are counted only for
		// the store as a whole, so assume that any of them may belong to this container.
		if n.MissingObjectCount() > 0 {
			return safety.Gone
		}
		return safety.Unconfirmed // the objects have not been counted yet, or have just been purged
	}

	if replica.Report == nil {
		shouldBeReported := replica.Node.HasReported && container.Info.State == dnpb.ContainerState_CLOSED
		if shouldBeReported {
			return safety.Gone
		}
		return safety.Unconfirmed // the first block may have been written after the datanode's last report
	}

	if replica.Report.State == dnpb.ContainerState_UNHEALTHY {
		return safety.Damaged
	}
	hasBadBlocks := n.badBlocks[replicaKey{container.Info.Id, replica.Node.ID}] != nil
	if hasBadBlocks || !slices.Contains(complete, contentOf(replica.Report)) {
		return safety.Unconfirmed
	}
	return safety.Good
}

// completeContents returns the contents that are known to include every acknowledged block of a container. A contentID
// is a fingerprint of a set of blocks, so any replica or shard that reports one of the results is complete.
func (n *copyCounter) completeContents(container *evaluation.Container,
	replicaSet []evaluation.Replica) (complete []contentID) {
	for _, replica := range replicaSet {
		if replica.Verified { // compared with om's list of blocks, and unchanged since
			complete = append(complete, contentOf(replica.Report))
		}
	}
	if n.incomplete[container.Info.Id] != nil {
		return complete // blocks are known to be lacking, so agreement among the replicas proves nothing
	}
	return append(complete, n.contentsProvenByAgreement(container, replicaSet)...)
}

// contentsProvenByAgreement returns the contents (fingerprints of sets of blocks) that so many of a container's
// replicas or shards report that they must include every acknowledged block.
func (n *copyCounter) contentsProvenByAgreement(container *evaluation.Container,
	replicaSet []evaluation.Replica) (proven []contentID) {
	reporters := map[contentID]int{}       // how many replicas report each content
	intactReporters := map[contentID]int{} // how many of those still have every block that they ever received
	for _, replica := range replicaSet {
		// A report counts if its datanode has just answered, or if the replica is closed and gets no more blocks.
		isUpToDate := n.fresh[replica.Node.ID] || replica.Report.GetState() == dnpb.ContainerState_CLOSED
		if replica.Report == nil || !isUpToDate {
			continue
		}
		content := contentOf(replica.Report)
		reporters[content]++
		if n.hasLostNothing(container, replica) {
			intactReporters[content]++
		}
	}

	for content, count := range reporters {
		switch {
		case count == len(replicaSet) && !container.AllMayLackBlocks():
			// Each block was written to at least one replica, and all replicas have the same blocks.
			proven = append(proven, content)
		case intactReporters[content] > n.mayHaveMissed(container):
			// More replicas agree than a write can have missed. For example, if a write misses at most one replica,
			// then one of any two replicas has the block. If the two are equal, both have it.
			proven = append(proven, content)
		}
	}
	return proven
}

// hasLostNothing reports whether a replica or shard still has every block that it has acknowledged.
func (n *copyCounter) hasLostNothing(c *evaluation.Container, r evaluation.Replica) bool {
	if !n.compared[r.Node.ID] || r.Partial {
		return false
	}
	return r.Report.State != dnpb.ContainerState_UNHEALTHY && n.badBlocks[replicaKey{c.Info.Id, r.Node.ID}] == nil
}

// mayHaveMissed returns how many of a container's replicas or shards an acknowledged write may have failed to reach.
func (n *copyCounter) mayHaveMissed(container *evaluation.Container) int {
	// A write reaches all replicas unless something goes wrong. There are two signs of that: a failed write, and a
	// container that keeps looking suspect. A brief difference between replicas is normal while they write or delete.
	writeMayHaveFailed := n.lastRound.isUnconfirmed(container.Info) || n.failedWrites[container.Info.Id]
	if !writeMayHaveFailed && !container.SuspicionHasLasted {
		return 0
	}

	const replicas = 3
	notRequired := replicas - n.leastAcks // a write is acknowledged without these copies
	if container.Info.Encoding != nil {
		notRequired = container.Scheme().Parity - 1 // a write requires Data+1 of the Data+Parity shards
	}
	// Zero would let a single copy vouch for itself, despite the signs that something has gone wrong.
	return max(notRequired, 1)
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
