// This file determines which replicas and shards are known to hold every acknowledged block.
//
// Invariant: a block is acknowledged only when all members of the replica set have it, or after its container has begun
// to close because of a failed write (client.ensureRepair). So the members of a container are complete unless it is
// unconfirmed: this leader has heard of a failed write, or the container was no longer open when the term began. That
// ends when the container is closed and its members agree. Blocks that a datanode lost while it was down are detected
// when it compares its containers with om's lists. A member that has lost blocks says nothing about the other members.

package repair

import (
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
	counter := m.surveyNow().newCopyCounter(fresh, leastAcks)
	var groups []safety.Group
	addFromMetadata := func(info *ompb.ContainerInfo, hasBlocksInUse func() bool) {
		if hasBlocksInUse() {
			groups = append(groups, counter.copiesOfUsedContainer(info))
		}
	}

	// Most containers are healthy and unchanged, so try the results that the repair loop has cached.
	cached, err := counter.cachedCopies()
	if err != nil {
		return nil, err
	}
	if cached.isUsable {
		groups = cached.groups
		err = m.loadEachContainer(cached.misses, addFromMetadata)
	} else {
		err = m.loadContainers(addFromMetadata)
	}
	return groups, err
}

// copiesOfUsedContainer lists and rates the replicas and shards of a container that is known to have blocks in use.
func (n *copyCounter) copiesOfUsedContainer(info *ompb.ContainerInfo) safety.Group {
	hasBlocksInUse := func() bool { return true }
	container := n.describe(info, hasBlocksInUse)
	return n.copiesOf(&container)
}

// newCopyCounter prepares for judging which replicas and shards are good, by taking a snapshot of all known damage.
// fresh is the set of datanodes whose reports are up to date. leastAcks is how many replicas must acknowledge a write.
//
// No lock covers the whole snapshot, so the sequence of the reads matters.
func (s *survey) newCopyCounter(fresh map[string]bool, leastAcks int) *copyCounter {
	counter := &copyCounter{survey: s, fresh: fresh, leastAcks: leastAcks}

	// After a start, a datanode compares its containers with the metadata, reports the incomplete ones, and then says
	// that it is done. Reading who is done first ensures that all their reports are included.
	counter.compared = s.datanodesDoneComparing()
	counter.incomplete = s.incompleteContainers()

	counter.badBlocks = s.running.badBlocks()

	// s.damage forgets a failed write only after a newer assessment has been published. Read the assessment second, so
	// that it covers every failed write that s.damage no longer has.
	counter.failedWrites = s.damage.failedWrites()
	counter.lastRound = s.lastAssessment.Load()
	return counter
}

// datanodesDoneComparing returns the datanodes that have compared their containers with om's lists of blocks, and have
// reported what they found.
func (m *Manager) datanodesDoneComparing() map[string]bool {
	done := map[string]bool{}
	for id := range m.comparisonEndTimes.Range {
		done[id.(string)] = true
	}
	return done
}

// incompleteContainers returns the containers in which a replica is known to lack blocks. Such a container can be
// recognized by its urgent check, which is the value in the map.
func (m *Manager) incompleteContainers() map[uint64]*planner.Check {
	checks := m.outstandingChecks()
	maps.DeleteFunc(checks, func(_ uint64, check *planner.Check) bool { return !check.Urgent })
	return checks
}

// outstandingChecks returns, by container, all checks that are pending and the urgent checks that are running.
func (m *Manager) outstandingChecks() map[uint64]*planner.Check {
	// Read the pending checks first, so that a check that starts to run between the two reads is not missed.
	checks := m.damage.pendingChecks()
	m.running.addUrgentChecksTo(checks)
	return checks
}

// cachedGroups is the part of the result of Copies that the cache can supply.
type cachedGroups struct {
	isUsable bool // if false, all containers have to be read from the metadata
	groups   []safety.Group
	misses   map[uint64]bool // the containers that groups does not cover
}

// cachedCopies lists the copies of the containers that the repair loop has found complete, and that have not changed
// since. All other containers are returned as cache misses, which the caller must look up in the metadata. If there is
// no telling which containers have changed, the whole result is marked as unusable.
func (n *copyCounter) cachedCopies() (cachedGroups, error) {
	n.assessing.Lock()
	defer n.assessing.Unlock()
	misses, areChangesKnown, err := n.changedOrDamagedContainers()
	if err != nil || !areChangesKnown {
		return cachedGroups{isUsable: false}, err
	}

	var groups []safety.Group
	isSilent := func(node string) bool { return !n.fresh[node] }
	for id, cached := range n.resultCache.results {
		if misses[id] || !cached.allCopiesComplete {
			misses[id] = true
			continue
		}
		// A copy on a silent datanode matters only if its container is still in use, which takes a slow lookup to find
		// out. Beyond maxLookups, assume that it is in use.
		if slices.ContainsFunc(cached.nodes, isSilent) && len(misses) < maxLookups {
			misses[id] = true
			continue
		}
		// "Good" describes only the content of a copy. Whether its datanode is reachable is judged separately.
		groups = append(groups, safety.Group{
			Copies: safety.GoodCopies(cached.nodes), Need: cached.copiesToRead, Wanted: cached.copiesWanted,
		})
	}
	return cachedGroups{isUsable: true, groups: groups, misses: misses}, nil
}

// changedOrDamagedContainers returns the containers whose cached results cannot be trusted. isKnown is false if there
// is no cache, or no way to tell what has changed. The caller must have locked n.assessing.
func (n *copyCounter) changedOrDamagedContainers() (containers map[uint64]bool, isKnown bool, err error) {
	changedReports := n.view.Touched()
	// The second result, a raft index, matters only to callers that update the cache.
	containers, _, err = n.outdatedResults(n.resultCache, changedReports)
	if err != nil || containers == nil { // a nil set means that any container may have changed
		return nil, false, err
	}
	for replica := range n.badBlocks {
		containers[replica.container] = true
	}
	for id := range n.incomplete { // a datanode has found that its copy lacks blocks
		containers[id] = true
	}
	return containers, true, nil
}

// maxLookups limits how many clean containers Copies looks up in the metadata. The rest are assumed to be in use.
const maxLookups = 10_000

// neededAndWanted returns how many members of a container are enough to read it, and how many it should have.
func neededAndWanted(c *evaluation.Container) (need, wanted int) {
	switch {
	case c.Info.Encoding != nil:
		return c.Scheme().Data, c.Scheme().Shards()
	case c.Info.InBackup(): // until the container is restored, the backup is its only copy
		return 1, 1
	}
	return 1, c.Factor
}

// copiesOf lists all replicas and shards of a container, each with how far it can be relied on.
func (n *copyCounter) copiesOf(c *evaluation.Container) (g safety.Group) {
	g.Need, g.Wanted = neededAndWanted(c)
	members := c.Members()
	complete := n.completeContents(c, members) // the fingerprints by which a complete copy is recognized
	for _, r := range members {
		g.Copies = append(g.Copies, safety.Copy{Server: r.Node.ID, Condition: n.condition(c, r, complete)})
	}
	// Clients never read from copies outside the replica set: surplus replicas, and surplus shards (strays). Such
	// copies add no redundancy, so they are rated as if they were gone. They are still listed, because they may be the
	// last source for a repair.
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
	if container.HasLostBlocks { // all copies lack those blocks, so all get the same rating
		return n.conditionWithLostBlocks()
	}
	if replica.Report == nil {
		shouldBeReported := replica.Node.HasReported && container.Info.State == dnpb.ContainerState_CLOSED
		if shouldBeReported {
			return safety.Gone
		}
		return safety.Unconfirmed // the first block may have been written after the datanode's last report
	}

	switch {
	case replica.Report.State == dnpb.ContainerState_UNHEALTHY:
		return safety.Damaged
	case n.badBlocks[replicaKey{container.Info.Id, replica.Node.ID}] != nil:
		return safety.Unconfirmed // a complaint about a block may be mistaken; the datanode has yet to verify it
	case slices.Contains(complete, contentOf(replica.Report)):
		return safety.Good
	default:
		return safety.Unconfirmed
	}
}

// conditionWithLostBlocks rates the copies of a container of which some blocks are lost on all datanodes. They count as
// Gone if an object needs those blocks.
func (n *copyCounter) conditionWithLostBlocks() safety.Condition {
	// om counts the unreadable objects of the whole store, not of each container. If there are any, assume the worst.
	if n.MissingObjectCount() > 0 {
		return safety.Gone
	}
	return safety.Unconfirmed // the affected objects were deleted, or have merely not been counted yet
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

// contentsProvenByAgreement finds complete copies of a container by comparing the copies with each other. Each copy
// reports its content as a fingerprint of its blocks. If enough copies agree on a content, that content must include
// every acknowledged block, and is returned.
func (n *copyCounter) contentsProvenByAgreement(container *evaluation.Container,
	replicaSet []evaluation.Replica) (proven []contentID) {
	// The second count leaves out copies with known damage, which may have lost a block that they once received.
	copiesWith, intactCopiesWith := n.countCopiesByContent(container, replicaSet)
	for content, copies := range copiesWith {
		isUnanimous := copies == len(replicaSet)
		switch {
		case isUnanimous && !container.AllMayLackBlocks():
			// Each block was written to at least one copy, so copies that are all equal have every block. The second
			// condition excludes the case that they have all lost the same block since.
			proven = append(proven, content)
		case intactCopiesWith[content] > n.maxCopiesMissedByWrite(container):
			// No write can have missed all these copies. For example, if a write misses at most one copy, then one of
			// any two copies has the block. If the two are equal, both have it.
			proven = append(proven, content)
		}
	}
	return proven
}

// countCopiesByContent counts how many of a container's replicas or shards report each fingerprint of their blocks.
// intact counts only the copies that still have every block that they ever received.
func (n *copyCounter) countCopiesByContent(container *evaluation.Container,
	replicaSet []evaluation.Replica) (all, intact map[contentID]int) {
	all = map[contentID]int{}
	intact = map[contentID]int{}
	for _, replica := range replicaSet {
		// A report counts if its datanode has just answered, or if the replica is closed and gets no more blocks.
		isUpToDate := n.fresh[replica.Node.ID] || replica.Report.GetState() == dnpb.ContainerState_CLOSED
		if replica.Report == nil || !isUpToDate {
			continue
		}
		content := contentOf(replica.Report)
		all[content]++
		if n.hasLostNothing(container, replica) {
			intact[content]++
		}
	}
	return all, intact
}

// hasLostNothing reports whether a replica or shard is known to still have every block that it has acknowledged.
func (n *copyCounter) hasLostNothing(container *evaluation.Container, replica evaluation.Replica) bool {
	if !n.compared[replica.Node.ID] {
		return false // the datanode has yet to find out whether it lost blocks while it was down
	}
	if replica.Partial || replica.Report.State == dnpb.ContainerState_UNHEALTHY {
		return false
	}
	return n.badBlocks[replicaKey{container.Info.Id, replica.Node.ID}] == nil
}

// maxCopiesMissedByWrite returns how many of a container's replicas or shards an acknowledged write may have failed to
// reach.
func (n *copyCounter) maxCopiesMissedByWrite(container *evaluation.Container) int {
	// Without a sign of trouble, assume that every write has reached all copies.
	writeMayHaveFailed := n.lastRound.isUnconfirmed(container.Info) || n.failedWrites[container.Info.Id]
	hasLastingProblem := container.SuspicionHasLasted // for example, its copies have differed for a while
	if !writeMayHaveFailed && !hasLastingProblem {
		return 0
	}

	const fullReplication = 3 // a write succeeds once leastAcks of this many replicas have acknowledged it
	optionalCopies := fullReplication - n.leastAcks
	if isErasureCoded := container.Info.Encoding != nil; isErasureCoded {
		optionalCopies = container.Scheme().Parity - 1 // a write requires Data+1 of the Data+Parity shards
	}
	// Given the signs of trouble, assume that one copy is affected even if writes are supposed to reach them all.
	return max(optionalCopies, 1)
}

// isUnconfirmed reports whether, as of this assessment, a failed write may have left some of a container's copies
// incomplete. A failed write closes its container. So before its first assessment, a new leader has to suspect every
// container that is no longer open.
func (a *assessment) isUnconfirmed(info *ompb.ContainerInfo) bool {
	isFromEarlierTerm := a.assessedAt.IsZero() && info.State != dnpb.ContainerState_OPEN
	return a.unconfirmed[info.Id] || isFromEarlierTerm
}

// membersAreComplete reports whether a container and all copies in its replica set are closed and known to be complete.
// There are two proofs: all copies have the same content, or each was verified against om's list of blocks.
func membersAreComplete(container *evaluation.Container) bool {
	if container.Info.State != dnpb.ContainerState_CLOSED {
		return false
	}
	replicaSet := container.Members()
	allEqual := true
	allVerified := true
	for _, replica := range replicaSet {
		if replica.Report.GetState() != dnpb.ContainerState_CLOSED {
			return false
		}
		allEqual = allEqual && contentOf(replica.Report) == contentOf(replicaSet[0].Report)
		allVerified = allVerified && replica.Verified
	}
	isProvenByEquality := allEqual && !container.AllMayLackBlocks() // equal copies can be equally incomplete
	return isProvenByEquality || allVerified
}
