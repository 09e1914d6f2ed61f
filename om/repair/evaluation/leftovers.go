// The deletion of the replicas and shards that moves and conversions leave outside the replica set.

package evaluation

import "slices"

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

	if isReplicated := ev.Info.Encoding == nil; isReplicated {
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
		// om lists no block in the container, but the datanode keeps unlisted blocks for a while, in case om is wrong.
		// These shards are the last copy of such blocks. The datanode removes the shard when the quarantine ends.
		return false
	}
	hasNewScheme := isConverting && stray.hasEncoding(ev.Wanted.Encoding())
	if hasNewScheme || ev.replacesLeavingMember(stray) {
		return false // the shard is going to join the replica set
	}
	if isOnLivingNode := stray.readable(); !isOnLivingNode {
		return false // a dead node could not carry out the order
	}
	return stray.Node.inService() // nothing is deleted from a node that is out of service
}

// replacesLeavingMember reports whether a stray can replace the shard on a node that is being decommissioned.
func (ev *evaluator) replacesLeavingMember(stray Shard) bool {
	isSameShard := func(member Shard) bool { return member.ID() == stray.ID() && member.Node.leaving() }
	return slices.ContainsFunc(ev.Shards, isSameShard) && !slices.Contains(ev.Info.Nodes, stray.Node.ID)
}

// hasFullRedundancy reports whether the container has all its replicas or shards, and each is sound: closed, on a
// healthy node, and with confirmed content. The container's old copies are deleted only then.
func (ev *evaluator) hasFullRedundancy() bool {
	if isReplicated := ev.Info.Encoding == nil; isReplicated {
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
		return ev.isEmptyForGood() // then there is no block to hold
	}
	if !ev.hasFullRedundancy() {
		return false
	}
	if ev.hasKnownDamage() {
		return false // damage has been reported, so the last good copy of a block may be outside the replica set
	}
	// Copies with equal contents could all lack the same block, so each must have been compared with om's list.
	isUncompared := func(r Replica) bool { return r.condition() == present && !r.Compared }
	return !slices.ContainsFunc(ev.members, isUncompared)
}

// isEmptyForGood reports whether no client will ever again need a block of a container that has none in use now.
func (ev *evaluator) isEmptyForGood() bool {
	// Clients may go on reading the shards of deleted objects for a while. The container keeps its erasure coding
	// layout (Encoding) until that time is over. Only shards matter here: the surplus replicas of a container without
	// that layout are left to deleteNonMembers.
	mayHaveReaders := ev.Info.Encoding != nil
	// A slow writer may commit a new block until om has fenced the container against further commits.
	mayHaveWriters := !ev.Info.Fenced
	return !mayHaveReaders && !mayHaveWriters
}
