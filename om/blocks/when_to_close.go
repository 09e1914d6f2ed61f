package blocks

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// containersToClose returns the sorted ids of the open containers that should take no more blocks.
func (a *allocator) containersToClose(now time.Time) []uint64 {
	// What the cluster could offer a new container right now: how many datanodes, and on which machines.
	writableCount := a.view.Usable(nil /* exclude none */, a.cfg.MinFree)
	candidates := a.view.Candidates(nil /* exclude none */, a.cfg.MinFree)
	maxLosableMachines := fleet.ReplicaTolerance(fleet.Domains(candidates)).Machines

	a.mu.Lock()
	defer a.mu.Unlock()

	var ids []uint64
	cache := parityCache{} // lets lacksParity work out the wanted parity only once per redundancy setting
	for id, container := range a.open {
		info := container.info
		factor, err := fleet.ReplicationFactor(info.Replication, a.cfg.Replication)
		if err != nil {
			continue // not expected: the replication was validated before the container was created
		}
		lacksReplicas := len(info.Nodes) < min(factor, writableCount)

		switch {
		case a.isFull(container), a.isOld(container, now), a.needsCompaction(container):
			ids = append(ids, id)
		case a.isOnTooFewMachines(info, candidates, maxLosableMachines),
			lacksReplicas,
			a.view.AnyBarred(info.Nodes), // an administrator is taking one of the datanodes out of service
			a.lacksParity(info, writableCount, cache):
			// The container has to be moved, copied or re-encoded, which is done only to closed containers.
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// parityCache holds the number of parity shards that new containers should get, for each redundancy setting.
type parityCache map[redundancySetting]int

type redundancySetting struct{ replication, scheme string }

// lacksParity reports whether a container's redundancy setting calls for more parity shards than the container has, and
// enough datanodes are usable to provide them. It considers only settings that are safer than three replicas.
func (a *allocator) lacksParity(container *ompb.ContainerInfo, usableNodes int, cache parityCache) bool {
	setting := redundancySetting{container.Replication, container.Scheme}
	wantedParity, isCached := cache[setting]
	if !isCached {
		wantedParity = a.wantedScheme(allocRequest{replication: setting.replication, scheme: setting.scheme}).Parity
		cache[setting] = wantedParity
	}

	const parityOfThreeReplicas = 2 // three replicas survive two losses, just as two parity shards do
	if wantedParity <= parityOfThreeReplicas {
		return false
	}
	currentParity := container.Stripes().Parity
	neededNodes := wantedParity + 1 // one for each parity shard, and at least one for the data
	return wantedParity > currentParity && usableNodes >= neededNodes
}

// largeContainers returns the open containers with at least this many bytes. Empty containers are left out.
func (a *allocator) largeContainers(bytes uint64) (ids []uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, c := range a.open {
		// Either source may be too low: the datanodes' reports lag, and c.used counts only this raft term's commits.
		reportedBytes, reportedBlocks := a.view.Usage(id, c.info.Nodes)
		hasData := reportedBlocks > 0 || c.used > 0
		if hasData && max(reportedBytes, c.used) >= bytes {
			ids = append(ids, id)
		}
	}
	return ids
}

// maxBlocks is the number of blocks at which a container is full, whatever their size. A datanode copies the index of a
// container whenever the index grows or is saved, and the copy of this many rows takes 3 MiB.
const maxBlocks = 1 << 17

func (a *allocator) isFull(c *openContainer) bool {
	_, blocks := a.view.Usage(c.info.Id, c.info.Nodes)
	const closeThreshold = 0.9 // as in Ozone
	return blocks >= maxBlocks || float64(a.used(c)) >= closeThreshold*float64(a.capacityOf(c))
}

// capacityOf returns how many bytes of blocks a container may hold. That is the configured container size, or less if
// one of the container's datanodes has small disks.
func (a *allocator) capacityOf(container *openContainer) uint64 {
	// With four data shards, each datanode stores only a quarter of the container. Replication counts as one shard.
	dataShards := uint64(max(container.info.Encoding.GetData(), 1))

	capacity := a.cfg.ContainerSize
	for _, id := range container.info.Nodes {
		node := a.view.Status(id)
		if isDiskSizeKnown := node.Capacity > 0; isDiskSizeKnown {
			capacity = min(capacity, maxReplicaSize(node)*dataShards)
		}
	}
	return capacity
}

// maxReplicaSize returns how large the log file of one replica or shard may grow on a datanode.
func maxReplicaSize(node fleet.Status) uint64 {
	averageDiskSize := node.Capacity / uint64(max(len(node.Disks), 1))
	return diskspace.LargestLog(averageDiskSize)
}

// Sizes of one replica or shard, in bytes.
const (
	deadPerBlock      = 4 << 10   // what a deletion leaves, because it frees only whole pages
	minDeadToClose    = 256 << 10 // for which a container is closed
	minDeadInEmptyLog = 16 << 20  // for which a container without blocks is closed on any disk
	// A log beyond diskspace.CompactableLog may find no space for its compaction on a full disk. So it closes before
	// more than maxDeadInLargeLog of its bytes can ever be dead.
	maxDeadInLargeLog = 64 << 20
)

// needsCompaction reports whether a container should close so that one of its replicas or shards can be compacted.
//
// Deleted blocks leave dead bytes in the replica's log file. Only a compaction frees these bytes, and datanodes compact
// only closed containers.
func (a *allocator) needsCompaction(container *openContainer) bool {
	info := container.info
	for i, nodeID := range info.Nodes {
		replica, _ := a.view.Report(nodeID, info.Id, info.Stripes().Shard(i)) // nil if not reported yet
		node := a.view.Status(nodeID)
		// Close as a precaution if the log is getting too large to compact on a full disk, or if compacting pays now.
		if couldTrapDeadBytes(replica) || a.isWorthCompacting(replica, node) {
			return true
		}
	}
	return false
}

// couldTrapDeadBytes reports whether deletions could leave a replica with much dead space that cannot be reclaimed.
//
// Dead space is reclaimed by a compaction, which copies the replica's log file. A full disk has space for the copy only
// if the log is small.
func couldTrapDeadBytes(replica *dnpb.ContainerReport) bool {
	maxCompactableSize := diskspace.CompactableLog()
	if replica.GetUsedBytes() < maxCompactableSize {
		return false
	}
	// In the worst case, every block is deleted. A deletion frees the block's whole disk pages at once. Only the
	// partial pages at its ends stay behind, which is about deadPerBlock for a block of any size.
	worstCaseDead := replica.GetDeadBytes() + replica.Blocks*deadPerBlock
	return worstCaseDead >= maxDeadInLargeLog
}

// isWorthCompacting reports whether deleted blocks have left enough dead bytes in a replica to justify closing its
// container early and compacting it. node is the datanode that holds the replica.
func (a *allocator) isWorthCompacting(replica *dnpb.ContainerReport, node fleet.Status) bool {
	dead := replica.GetDeadBytes()
	if dead < minDeadToClose {
		return false
	}
	if dead >= node.Remaining/4 {
		return true // the disk is so full that these bytes matter
	}
	if replica.Blocks == 0 && dead >= minDeadInEmptyLog {
		return true // this costs little: there is nothing to copy, and the whole file goes away
	}

	// There is plenty of space. A closed container never grows again, so closing too readily would litter the disk with
	// small files. Require a gain of an eighth of a full replica, and of a third of this replica.
	fullReplicaSize := min(maxReplicaSize(node), a.cfg.ContainerSize)
	return dead >= fullReplicaSize/8 && dead >= replica.DiskBytes/3
}

// used returns how many bytes a container holds. There are two figures, and either may be behind: what the datanodes
// have reported, and what clients have committed to this leader (c.used).
func (a *allocator) used(c *openContainer) uint64 {
	reported, _ := a.view.Usage(c.info.Id, c.info.Nodes)
	return max(reported, c.used)
}

// isOld reports whether a container with data has been open for Config.OpenMax. Bytes count even
// without a block: a writer that died in its first block leaves some, and they are freed only
// after the container has closed.
func (a *allocator) isOld(c *openContainer, now time.Time) bool {
	bytes, blocks := a.view.Usage(c.info.Id, c.info.Nodes)
	dataShards := uint64(max(c.info.Encoding.GetData(), 1))
	sizeIfEmpty := emptyLog * dataShards // even without data, the log file of each shard has a header
	hasData := blocks > 0 || bytes > sizeIfEmpty
	return hasData && now.Sub(time.Unix(0, c.info.CreatedNs)) >= a.cfg.OpenMax
}

// emptyLog is larger than the log of a container without data.
const emptyLog = 4096
