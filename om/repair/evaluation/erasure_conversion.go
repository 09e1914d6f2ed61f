// Conversions between replicas and shards, and from one scheme to another. They have no state of their own: each
// step follows from the metadata and the reports, so a new leader continues where the last one stopped.
//
// Invariant: a replica or a shard is deleted only while the members that the metadata names are sound and have been
// compared with om's list in this term.

package evaluation

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Goal says how a container should be stored, and what is possible now.
type Goal struct {
	Scheme          ompb.Scheme // zero: replicas
	Unknown         bool        // the buckets of its blocks have not been looked up yet; Scheme is the present one
	WantsRedundancy bool        // one replica is not enough

	AwaitsReports  bool // a datanode has not reported yet
	Fits           bool // enough datanodes in enough failure domains have space for it
	RecentlyClosed bool // the container was closed too recently to be converted
	Converting     bool // orders to convert it are running
}

// Wait is what a conversion waits for.
type Wait string

// The values match the names used in ompb.EncodingReport.
const (
	ForClose     Wait = "close"
	ForRepair    Wait = "repair"
	ForDatanodes Wait = "datanodes"
	ForTurn      Wait = "turn"
)

// Size returns the bytes and the number of the container's blocks, according to its members.
func (c *Container) Size() (bytes, blocks uint64) {
	add := func(r *dnpb.ContainerReport) {
		bytes = max(bytes, r.GetUsedBytes())
		blocks = max(blocks, r.GetBlocks())
	}
	for _, r := range c.Replicas {
		if r.Member {
			add(r.Report)
		}
	}
	for _, sh := range c.Shards {
		add(sh.Report)
	}
	// With 4 data shards, each shard holds a quarter of every block.
	return bytes * uint64(max(c.Scheme().Data, 1)), blocks
}

// blockOverhead is an upper bound on the size of a block's record header, trailer and index row.
const blockOverhead = 128

// ShardBytes estimates the size of one shard of the container under scheme s, or of a replica if s is zero.
func (c *Container) ShardBytes(s ompb.Scheme) uint64 {
	bytes, blocks := c.Size()
	return bytes/uint64(max(s.Data, 1)) + blocks*blockOverhead
}

// RebuildBytes estimates the size of one of the shards that the container has now.
func (c *Container) RebuildBytes() uint64 { return c.ShardBytes(c.Scheme()) }

// Begun reports whether a conversion to scheme s has begun, that is, whether a usable stray shard of s exists. If s is
// zero, it looks for a usable replica of an encoded container.
func (c *Container) Begun(s ompb.Scheme) bool {
	if s.Shards() == 0 {
		isUsable := func(r Replica) bool { return Shard{Replica: r}.usable() }
		return c.Info.Encoding != nil && slices.ContainsFunc(c.Replicas, isUsable)
	}
	return slices.ContainsFunc(c.Strays, func(sh Shard) bool { return sh.hasEncoding(s.Encoding()) && sh.usable() })
}

// needsConversion reports whether the container is to be converted. Nothing is ever deleted from a preserved one,
// so it is never converted.
func (ev *evaluator) needsConversion() bool {
	return !ev.Info.Preserved && ev.Goal.Scheme != ev.Scheme()
}

// evaluateConversion decides the next step towards the redundancy scheme that the container should have. It records
// that scheme in Verdict.Wanted, and what the conversion waits for in Verdict.Waits.
//
// A conversion takes several rounds: it writes the new replicas or shards, switches the replica set to them, and
// finally deletes the old ones.
func (ev *evaluator) evaluateConversion() {
	ev.Wanted = ev.Scheme()
	if ev.needsConversion() {
		ev.Wanted = ev.Goal.Scheme
	}

	switch {
	case ev.Info.State < dnpb.ContainerState_CLOSED: // OPEN or CLOSING
		if _, blocks := ev.Size(); blocks > 0 && ev.needsConversion() {
			ev.Waits = ForClose
		}
	case ev.Health == Empty:
		// There is nothing to convert. Old copies are deleted, unless the replica set is just being replaced.
		if !ev.hasAction(Switch) {
			ev.deleteLeftovers()
		}
	default:
		ev.Waits = ev.advanceConversion()
	}
}

// advanceConversion adds the actions that bring a closed container with blocks closer to the wanted redundancy. It
// returns what the conversion to another scheme waits for, or "" if the container needs no conversion.
func (ev *evaluator) advanceConversion() Wait {
	// A switch replaces the whole replica set, so all other steps wait for the next round. They also wait while the
	// wanted scheme is unknown, because a copy that looks like a leftover may turn out to have that scheme.
	isSwitching := ev.hasAction(Switch) || ev.orderSwitchIfDue()
	if isSwitching || ev.Goal.Unknown {
		mayNeedEncoding := ev.Goal.Unknown && ev.Info.Encoding == nil
		if ev.needsConversion() || mayNeedEncoding {
			return ForTurn
		}
		return ""
	}

	ev.deleteLeftovers()
	if ev.needsConversion() {
		return ev.beginConversion()
	}
	ev.raiseReplicationIfWanted()
	return ""
}

// raiseReplicationIfWanted raises the replication factor from one to three, if the container's goal asks for more than
// a single replica. Like a conversion, this waits until all datanodes have reported.
func (ev *evaluator) raiseReplicationIfWanted() {
	needsMoreReplicas := ev.Goal.WantsRedundancy && ev.Factor == 1
	if needsMoreReplicas && !ev.Goal.AwaitsReports {
		// A Switch to the same nodes and without an encoding only sets the factor to three. It replaces the actions
		// that were chosen for the old factor. Later rounds make the copies.
		ev.Actions = []Action{{Kind: Switch, Nodes: ev.Info.Nodes}}
	}
}

func (ev *evaluator) hasAction(k Kind) bool {
	return slices.ContainsFunc(ev.Actions, func(a Action) bool { return a.Kind == k })
}

// beginConversion orders the replicas or shards of the wanted scheme, if that is possible now. It returns what the
// conversion waits for. ForTurn means that only time is needed, which includes a conversion that has just been ordered.
func (ev *evaluator) beginConversion() Wait {
	switch {
	case ev.Goal.AwaitsReports, // some datanode has yet to report its containers
		ev.Goal.Converting,     // the orders are running already
		ev.Goal.RecentlyClosed: // the container was closed too recently
		return ForTurn
	case !ev.convertible(ev.Info.Fenced):
		// The container is in too poor a condition. The requirements are lower once om has fenced it against further
		// commits. If that would be enough, say so, because the caller can fence a container ahead of schedule.
		const asIfFenced = true
		ev.NeedsFence = ev.convertible(asIfFenced) && ev.hasTargets()
		return ForRepair
	case !ev.hasTargets():
		return ForDatanodes
	}

	if ev.Wanted.Shards() == 0 {
		ev.convertToReplicas()
		return ForTurn
	}
	encoding := ev.Wanted.Encoding()
	nodes, _ := ev.strayNodes(encoding, Shard.usable) // reuse the shards that an earlier attempt has left
	ev.addAction(Action{Kind: Encode, Encoding: encoding, Nodes: nodes})
	return ForTurn
}

// hasTargets reports whether datanodes can take the wanted scheme, or have already begun to.
func (ev *evaluator) hasTargets() bool { return ev.Goal.Fits || ev.Begun(ev.Wanted) }

// convertible reports whether the container is in good enough condition to be rewritten in another redundancy scheme.
// fenced says whether to assume that om refuses further commits of blocks in the container.
func (ev *evaluator) convertible(fenced bool) bool {
	switch {
	case ev.HasLostBlocks:
		return false
	case ev.Info.InBackup():
		return ev.canFetch()
	case ev.Info.Encoding != nil:
		return ev.hasEnoughShardsToConvert(fenced)
	default:
		return ev.isHealthyAndIdle()
	}
}

// hasEnoughShardsToConvert reports whether a conversion can read all blocks of an encoded container. fenced says
// whether to assume that om refuses further commits of blocks in the container.
//
// The container need not have all its shards. If no datanode is free to take a lost shard, a conversion to another
// scheme is the only way to restore the redundancy.
func (ev *evaluator) hasEnoughShardsToConvert(fenced bool) bool {
	dataShards := ev.Scheme().Data
	if fenced {
		// A shard that is reported as damaged can still be a source. Its disk may merely have become read-only.
		isSource := func(sh Shard) bool { return sh.readable() && sh.Node.Health == fleet.Healthy }
		return count(ev.Shards, isSource) >= dataShards
	}

	// A slow writer may still commit a block that has reached only dataShards+1 shards. To be sure of reading such a
	// block, all shards but one must be intact.
	return count(ev.Shards, Shard.Sound) >= max(dataShards, len(ev.Shards)-1)
}

// isHealthyAndIdle reports whether a replicated container shows no sign of trouble, and no work on it is under way.
func (ev *evaluator) isHealthyAndIdle() bool {
	if ev.Health != Healthy || ev.Suspect {
		return false
	}
	replicaSetChanges := ev.Arriving > 0 || ev.hasAction(Remove)
	isBusy := ev.Checking || slices.ContainsFunc(ev.members, func(r Replica) bool { return r.Busy })
	return !replicaSetChanges && !isBusy
}

// convertToReplicas orders the whole replicas that an encoded container still needs before it can give up its shards.
func (ev *evaluator) convertToReplicas() {
	needed := ev.Factor - len(ev.finishedReplicaNodes()) - ev.Arriving

	// Reuse existing replicas first. A replica that has not been verified against om's list may lack blocks. A Copy to
	// its node fills in those blocks and verifies the replica.
	for _, replica := range ev.nonMembers {
		canBeCompleted := !replica.Verified && replica.takesCopy()
		if needed > 0 && canBeCompleted {
			ev.addAction(Action{Kind: Copy, Node: replica.Node.ID})
			needed--
		}
	}

	for range needed {
		ev.addAction(Action{Kind: Copy}) // the planner chooses the node
	}
}

// finishedReplicaNodes returns the nodes in service on which a conversion from shards to replicas has finished its
// replica. A replica is finished when it is intact, and has been verified to hold every block that om lists.
func (ev *evaluator) finishedReplicaNodes() (nodes []string) {
	// Until the conversion ends, the replica set consists of the shards, and the new replicas are outside it.
	for _, replica := range ev.nonMembers {
		isFinished := replica.Verified && ev.isSound(replica)
		if isFinished && replica.Node.inService() {
			nodes = append(nodes, replica.Node.ID)
		}
	}
	return nodes
}

// Done reports whether a stray shard is ready to become a member of the replica set.
func (sh Shard) Done() bool {
	isIntact := sh.usable() && sh.Sound()
	isFinished := sh.Compared && !sh.Busy
	return isIntact && isFinished
}

// strayNodes assembles as many shards of an encoding as possible from the strays that satisfy accept. A stray is a
// shard that a datanode reports, but that is not part of the replica set.
//
// nodes[i] is the node that holds shard i, or "" if there is none. No node appears twice. found is the number of shards
// that have a node.
func (ev *evaluator) strayNodes(encoding *commonpb.Encoding, accept func(Shard) bool) (nodes []string, found int) {
	nodes = make([]string, ompb.SchemeOf(encoding).Shards())
	// The first pass takes finished shards, and the second fills the gaps with unfinished ones.
	for _, wantDone := range []bool{true, false} {
		for _, stray := range ev.Strays {
			matches := stray.hasEncoding(encoding) && accept(stray)
			if !matches || stray.Done() != wantDone {
				continue
			}
			if nodes[stray.Number] == "" && !slices.Contains(nodes, stray.Node.ID) {
				nodes[stray.Number] = stray.Node.ID
				found++
			}
		}
	}
	return nodes, found
}

// orderSwitchIfDue reports whether the container's replica set is to be replaced with other shards or replicas. If so,
// it makes that Switch the only action of the verdict. A switch is due in two cases:
//   - A conversion has written all its new shards or replicas.
//   - The replica set is unreadable but other copies are readable, as happens after om was restored from a backup.
func (ev *evaluator) orderSwitchIfDue() bool {
	if ev.Health == Empty {
		return false
	}
	action, found := ev.switchAfterConversion()
	if !found {
		action, found = ev.switchToReadable()
	}
	if found {
		ev.Actions = []Action{action} // the earlier actions were meant for the old replica set
	}
	return found
}

// switchAfterConversion returns the action that ends a conversion, by making the newly written shards or replicas the
// container's replica set. The action is valid only if ready is true: all the new copies are finished, and all
// datanodes have reported.
func (ev *evaluator) switchAfterConversion() (_ Action, ready bool) {
	if !ev.needsConversion() || ev.Goal.AwaitsReports {
		return Action{}, false
	}

	encoding := ev.Wanted.Encoding()
	if encoding == nil { // the conversion is from shards to replicas
		nodes := ev.finishedReplicaNodes()
		return Action{Kind: Switch, Nodes: nodes}, len(nodes) >= ev.Factor
	}

	// The metadata does not name the new shards yet, so they are found among the stray ones.
	nodeByShard, finished := ev.strayNodes(encoding, Shard.Done)
	return Action{Kind: Switch, Encoding: encoding, Nodes: nodeByShard}, finished == len(nodeByShard)
}

// switchToReadable tries to rescue a container whose replica set has lost data. A conversion may have left a readable
// form of the container on the datanodes: shards of another encoding, or whole replicas. If found is true, the returned
// action makes those copies the replica set.
func (ev *evaluator) switchToReadable() (_ Action, found bool) {
	isUnreadable := ev.Health == Missing || ev.Health == Unhealthy
	replicasLackBlocks := ev.Info.Encoding == nil && ev.HasLostBlocks
	if !isUnreadable && !replicasLackBlocks {
		return Action{}, false
	}

	if action, ok := ev.switchToOtherEncoding(); ok {
		return action, true
	}
	// An encoded container may still have the replicas from which it was encoded.
	nodes := ev.oldReplicas()
	return Action{Kind: Switch, Nodes: nodes}, ev.Info.Encoding != nil && len(nodes) > 0
}

// switchToOtherEncoding searches the shards outside the replica set (the strays) for another encoding that has enough
// intact shards to read the container. If there is one, it returns the action that makes those shards the replica set.
func (ev *evaluator) switchToOtherEncoding() (_ Action, found bool) {
	isPartlyReadable := ev.HasLostBlocks && ev.Health != Missing
	isIntactAndIdle := func(sh Shard) bool { return sh.Sound() && !sh.Busy }
	for _, stray := range ev.Strays {
		if stray.hasEncoding(ev.Info.Encoding) || !stray.Sound() {
			continue
		}
		if isPartlyReadable && stray.Report.Blocks <= ev.mostBlocks() {
			continue // a replica set that still serves some blocks is given up only for shards with more blocks
		}
		nodes, intactShards := ev.strayNodes(stray.Encoding, isIntactAndIdle)
		if intactShards >= int(stray.Encoding.GetData()) {
			return Action{Kind: Switch, Encoding: stray.Encoding, Nodes: nodes}, true
		}
	}
	return Action{}, false
}

func (ev *evaluator) mostBlocks() uint64 {
	_, blocks := ev.Size()
	return blocks
}

// oldReplicas returns the nodes that hold a complete replica of an encoded container, and are not busy with it.
//
// A replica counts as complete if it has at least as many blocks as the shards. But the shards can be out of date: an
// om that was restored from a backup may name old shards, which contain blocks that were deleted later. So a replica
// with fewer blocks also counts if a second replica confirms its content.
func (ev *evaluator) oldReplicas() (nodes []string) {
	// The replica set of an encoded container consists of shards, so all whole replicas are outside it.
	for _, replica := range ev.nonMembers {
		if replica.condition() != present || replica.Busy {
			continue
		}
		isConfirmed := slices.ContainsFunc(ev.nonMembers, func(other Replica) bool {
			return other.Node.ID != replica.Node.ID && other.Report.Content == replica.Report.Content
		})
		isComplete := replica.Report.Blocks >= ev.mostBlocks() || isConfirmed
		if replica.Report.Blocks > 0 && isComplete {
			nodes = append(nodes, replica.Node.ID)
		}
	}
	return nodes
}

// deleteLeftovers orders the deletion of what earlier moves and conversions have left outside the replica set: stray
// shards, and whole replicas of a container that is now encoded.
func (ev *evaluator) deleteLeftovers() {
	if ev.Info.Preserved {
		return // the leftovers may hold blocks whose metadata om has lost in a recovery
	}
	if !ev.isProvenComplete() {
		return // the replica set may still need blocks from the leftovers
	}

	isConverting := ev.needsConversion() && ev.Health != Empty
	for _, stray := range ev.Strays {
		if ev.mayDiscard(stray, isConverting) {
			ev.addAction(Action{Kind: Discard, Node: stray.Node.ID, Shard: stray.Number, Encoding: stray.Encoding})
		}
	}

	if ev.Info.Encoding == nil {
		return // deleteNonMembers handles the surplus replicas of a replicated container
	}
	if isConverting && ev.Wanted.Shards() == 0 {
		return // the container is being converted back to replicas, and needs them
	}
	for _, replica := range ev.nonMembers {
		if replica.Node.inService() {
			ev.addAction(Action{Kind: Delete, Node: replica.Node.ID})
		}
	}
}

// mayDiscard reports whether a shard outside the replica set is of no further use, and can be deleted now. isConverting
// says whether the container is being converted to the scheme ev.Wanted.
func (ev *evaluator) mayDiscard(stray Shard, isConverting bool) bool {
	if ev.Health == Empty && stray.Report.Quarantined > 0 {
		// The datanode keeps blocks that om does not know in quarantine for a while, and then removes the shard itself.
		return false
	}
	hasNewScheme := isConverting && stray.hasEncoding(ev.Wanted.Encoding())
	if hasNewScheme || ev.replacesLeavingMember(stray) {
		return false // the shard is going to join the replica set
	}
	isOnLivingNode := stray.readable() // a dead node could not carry out the order
	return stray.Node.inService() && isOnLivingNode
}

// replacesLeavingMember reports whether a stray can replace the shard on a node that is being decommissioned.
func (ev *evaluator) replacesLeavingMember(stray Shard) bool {
	isSameShard := func(member Shard) bool { return member.ID() == stray.ID() && member.Node.leaving() }
	return slices.ContainsFunc(ev.Shards, isSameShard) && !slices.Contains(ev.Info.Nodes, stray.Node.ID)
}

// hasFullRedundancy reports whether the container has all its replicas or shards, and each is sound: closed, on a
// healthy node, and with confirmed content. The container's old copies are deleted only then.
func (ev *evaluator) hasFullRedundancy() bool {
	if ev.Info.Encoding == nil {
		return ev.soundCount >= max(ev.Factor, 1)
	}
	for _, shard := range ev.Shards {
		// A node that is being decommissioned is good enough. Otherwise full disks could cause a deadlock: the old
		// copies would wait for this shard to move, and the move would wait for the space that they occupy.
		isAvailable := shard.Node.inService() || shard.Node.leaving()
		if !isAvailable || !ev.isSound(shard.Replica) {
			return false
		}
	}
	return true
}

// isProvenComplete reports whether the replica set certainly holds all blocks with full redundancy, so that the
// replicas and shards outside it may be deleted.
func (ev *evaluator) isProvenComplete() bool {
	if ev.Health == Empty {
		if ev.Info.Encoding != nil {
			// Clients may still be reading freed blocks. When those are gone, the container loses its encoding.
			return false
		}
		// A slow writer may still commit a block, unless om has fenced the container against further commits.
		return ev.Info.Fenced
	}

	if !ev.hasFullRedundancy() || ev.mayNeedSurplus() {
		return false
	}
	// Copies with equal contents could all lack the same block, so each must have been compared with om's list.
	isUncompared := func(r Replica) bool { return r.condition() == present && !r.Compared }
	return !slices.ContainsFunc(ev.members, isUncompared)
}
