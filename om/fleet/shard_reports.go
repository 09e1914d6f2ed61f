package fleet

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Shard is a datanode's latest report of a shard of an encoded container. During conversions and moves, a datanode
// can hold several shards and a replica of one container.
type Shard struct {
	Node     string
	Encoding *commonpb.Encoding
	Number   int
	Report   *dnpb.ContainerReport
}

// IDOf returns the id of a shard, or without an encoding that of the replica.
func IDOf(e *commonpb.Encoding, number int) dnpb.Shard { return ompb.SchemeOf(e).Shard(number) }

// ID returns the id of the shard.
func (sh Shard) ID() dnpb.Shard { return IDOf(sh.Encoding, sh.Number) }

// heldShard identifies a shard on one node.
type heldShard struct {
	container uint64
	id        dnpb.Shard
}

// shardsOf returns the shards that a datanode reports in a heartbeat. It skips reports without a valid shard id.
func shardsOf(heartbeat *dnpb.Heartbeat) (shards []Shard) {
	for _, report := range heartbeat.Shards {
		// The id packs the erasure coding scheme and the shard's number. 0 stands for a whole replica, not a shard.
		id := dnpb.Shard(report.Shard)
		if id == 0 || !id.Valid() {
			continue
		}
		shards = append(shards, Shard{
			Node:     heartbeat.Node.GetId(),
			Encoding: ompb.SchemeOfShard(id).Encoding(),
			Number:   id.Number(),
			Report:   report,
		})
	}
	return shards
}

// Shards returns all reported shards of a container, ordered by node. The caller must not change the list.
func (v *View) Shards(container uint64) []Shard {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.shards[container]
}

// Report returns a node's last report of a replica or shard, or nil. known says that the node has reported all its
// containers, so that nil means that the node does not have it.
func (v *View) Report(nodeID string, container uint64, id dnpb.Shard) (r *dnpb.ContainerReport, known bool) {
	r, known = v.Replica(nodeID, container)
	if id == 0 { // a whole replica
		return r, known
	}
	for _, sh := range v.Shards(container) {
		if sh.Node == nodeID && sh.ID() == id {
			return sh.Report, known
		}
	}
	return nil, known
}

// ShardGone removes a shard that its node has deleted.
func (v *View) ShardGone(nodeID string, container uint64, id dnpb.Shard) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.nodes[nodeID] != nil {
		v.setShard(nodeID, heldShard{container, id}, nil)
	}
}

// setShard stores a datanode's latest report of the shard that key identifies, or forgets the shard if reported is nil.
// It updates both indexes of shards: by container and by datanode. The caller holds mu.
func (v *View) setShard(nodeID string, key heldShard, reported *Shard) {
	datanode := v.nodes[nodeID]
	containerShards := slices.Clone(v.shards[key.container]) // callers of Shards read the old list without the lock

	var oldReport, newReport *dnpb.ContainerReport
	i, found := searchShard(containerShards, nodeID, key.id)
	if found {
		oldReport = containerShards[i].Report
		delete(datanode.shards, key)
		containerShards = slices.Delete(containerShards, i, i+1)
	}
	if reported != nil {
		newReport = reported.Report
		datanode.shards[key] = struct{}{}
		containerShards = slices.Insert(containerShards, i, *reported)
	}

	v.markIfChanged(key.container, oldReport, newReport) // so that the next round of repairs looks at the container
	datanode.shardBytes += spaceOf(newReport) - spaceOf(oldReport)
	if len(containerShards) == 0 {
		delete(v.shards, key.container)
	} else {
		v.shards[key.container] = containerShards
	}
}

// searchShard returns the index at which a datanode's shard is in shards, or at which it would have to be inserted.
// shards must be sorted by datanode, and then by shard id.
func searchShard(shards []Shard, nodeID string, shardID dnpb.Shard) (index int, found bool) {
	type sortKey struct {
		nodeID  string
		shardID dnpb.Shard
	}
	return slices.BinarySearchFunc(shards, sortKey{nodeID, shardID}, func(shard Shard, wanted sortKey) int {
		return cmp.Or(cmp.Compare(shard.Node, wanted.nodeID), cmp.Compare(shard.ID(), wanted.shardID))
	})
}
