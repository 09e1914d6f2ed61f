// The decision to replace a whole replica set: at the end of a conversion, or to rescue an unreadable container.

package evaluation

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// orderSwitchIfDue orders a Switch, which makes other shards or replicas the container's replica set, in two cases:
//   - A conversion has written all its new shards or replicas.
//   - The replica set is unreadable but other copies are readable, as happens after om was restored from a backup.
func (ev *evaluator) orderSwitchIfDue() {
	if ev.hasAction(Switch) || ev.Health == Empty {
		return // a Switch is ordered already, or there are no data to convert or rescue
	}
	action, found := ev.switchAfterConversion()
	if !found {
		action, found = ev.switchToReadable()
	}
	if found {
		ev.Actions = []Action{action} // drops the earlier actions, which were meant for the old replica set
	}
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
	nodes := ev.completeReplicaNodes()
	return Action{Kind: Switch, Nodes: nodes}, ev.Info.Encoding != nil && len(nodes) > 0
}

// switchToOtherEncoding tries to rescue a container with the shards of another encoding, which a conversion has left
// outside the replica set (strays). If enough of them are intact to read the container, it returns the action that
// makes them the replica set.
func (ev *evaluator) switchToOtherEncoding() (_ Action, found bool) {
	isIntactAndIdle := func(shard Shard) bool { return shard.Sound() && !shard.Busy }
	for _, encoding := range ev.alternativeEncodings() {
		nodes, intactShards := ev.strayNodes(encoding, isIntactAndIdle)
		neededForRead := int(encoding.GetData())
		if intactShards >= neededForRead {
			return Action{Kind: Switch, Encoding: encoding, Nodes: nodes}, true
		}
	}
	return Action{}, false
}

// alternativeEncodings returns the encodings that might rescue a damaged container. An encoding may appear more than
// once.
//
// A conversion, say from 2+2 to 4+2, can leave shards of the other encoding on the datanodes. If those shards are
// intact, the container may be better off with them than with its present replica set.
func (ev *evaluator) alternativeEncodings() (encodings []*commonpb.Encoding) {
	hasLostOnlySomeBlocks := ev.HasLostBlocks && ev.Health != Missing // Missing: the whole container is lost
	for _, stray := range ev.Strays {                                 // the shards outside the replica set
		if stray.hasEncoding(ev.Info.Encoding) || !stray.Sound() {
			continue
		}
		if hasLostOnlySomeBlocks && stray.Report.Blocks <= ev.blocksInReplicaSet() {
			continue // the replica set still serves at least as many blocks as this shard could
		}
		encodings = append(encodings, stray.Encoding)
	}
	return encodings
}

// blocksInReplicaSet returns the number of blocks in the fullest replica or shard of the replica set.
func (ev *evaluator) blocksInReplicaSet() uint64 {
	_, blocks := ev.Size()
	return blocks
}

// completeReplicaNodes returns the nodes that hold a complete replica of an encoded container, and are not busy with
// it.
func (ev *evaluator) completeReplicaNodes() (nodes []string) {
	// The replica set of an encoded container consists of shards, so all whole replicas are outside it.
	for _, replica := range ev.nonMembers {
		isAvailable := replica.is(present) && !replica.Busy
		if isAvailable && ev.seemsComplete(replica) {
			nodes = append(nodes, replica.Node.ID)
		}
	}
	return nodes
}

// seemsComplete reports whether a replica appears to hold all the blocks of its container.
//
// The container has been converted to erasure coding, so its replica set now consists of shards. The replicas from
// before the conversion, including this one, are in ev.nonMembers.
func (ev *evaluator) seemsComplete(replica Replica) bool {
	if replica.Report.Blocks == 0 {
		return false
	}
	blocksInShards := ev.blocksInReplicaSet()
	if replica.Report.Blocks >= blocksInShards {
		return true
	}

	// Fewer blocks need not mean a loss. The shards may be outdated and still contain deleted blocks, as after om was
	// restored from a backup. So trust the replica if a second replica has the same content.
	return slices.ContainsFunc(ev.nonMembers, func(other Replica) bool {
		return other.Node.ID != replica.Node.ID && other.Report.Content == replica.Report.Content
	})
}
