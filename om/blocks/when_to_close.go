package blocks

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// containersToClose returns the open containers that should close. Some are used up: they are full, old or largely
// dead. Others are less safe than a new container would be, or are on a node that gets no new blocks.
func (a *allocator) containersToClose(now time.Time) []uint64 {
	usableNodes := a.view.Usable(nil, a.cfg.MinFree)
	isConcentrated := a.concentrationTest()
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []uint64
	wantedParity := map[[2]string]int{} // caches the parity of new containers, by replication and scheme
	lacksParity := func(c *ompb.ContainerInfo) bool {
		choice := [2]string{c.Replication, c.Scheme}
		if _, known := wantedParity[choice]; !known {
			wantedParity[choice] = a.wantedScheme(allocRequest{replication: c.Replication, scheme: c.Scheme}).Parity
		}
		has := max(c.Stripes().Parity, 2) // three replicas are as safe as two parity shards
		// More parity is possible only with a datanode for each parity shard, and one more for the data.
		return wantedParity[choice] > has && wantedParity[choice] < usableNodes
	}
	for id, c := range a.open {
		factor, err := fleet.ReplicationFactor(c.info.Replication, a.cfg.Replication)
		if err != nil {
			continue
		}
		lacksReplicas := len(c.info.Nodes) < min(factor, usableNodes)
		switch {
		case a.isFull(c), a.isOld(c, now), a.needsCompaction(c):
			out = append(out, id)
		case isConcentrated(c.info), lacksReplicas, a.view.AnyBarred(c.info.Nodes), lacksParity(c.info):
			// Only closed containers are moved, copied or converted.
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// largeOrUnreplicated returns the open containers with at least this many bytes, and those with only one replica
// whatever their size. Empty containers are left out.
func (a *allocator) largeOrUnreplicated(bytes uint64) (ids []uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, c := range a.open {
		// There are two figures, and either may be behind: the datanodes' reports, and the commits of this term
		// (c.used).
		used, blocks := a.view.Usage(id, c.info.Nodes)
		hasData := blocks > 0 || c.used > 0
		isLargeOrSingle := max(used, c.used) >= bytes || c.info.Replication == ompb.ReplicationOne
		if hasData && isLargeOrSingle {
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
	return blocks >= maxBlocks || float64(a.used(c)) >= a.cfg.CloseThreshold*float64(a.size(c))
}

// size returns how many bytes of blocks a container is to hold.
func (a *allocator) size(c *openContainer) uint64 {
	size := a.cfg.ContainerSize
	for _, id := range c.info.Nodes {
		if st := a.view.Status(id); st.Capacity > 0 {
			// A small disk limits its replica or shard, and the container holds that much for each data shard.
			dataShards := uint64(max(c.info.Encoding.GetData(), 1))
			size = min(size, largestLog(st)*dataShards)
		}
	}
	return size
}

func largestLog(n fleet.Status) uint64 {
	return diskspace.LargestLog(n.Capacity / uint64(max(len(n.Disks), 1)))
}

// Sizes of one replica or shard, in bytes.
const (
	deadPerBlock = 4 << 10   // what a deletion leaves, because it frees only whole pages
	leastDead    = 256 << 10 // for which a container is closed
	emptiedDead  = 16 << 20  // for which a container without blocks is closed on any disk
	// A log beyond diskspace.CompactableLog may find no space for its compaction on a full disk. So it closes before
	// more than trappedDead of its bytes can ever be dead.
	trappedDead = 64 << 20
)

// needsCompaction reports whether a container should close because of its dead bytes, which deleted blocks have left in
// its log. Datanodes compact only closed containers. While there is much space, the threshold is high, because each
// closing may leave a small file for good.
func (a *allocator) needsCompaction(c *openContainer) bool {
	for i, id := range c.info.Nodes {
		r, _ := a.view.Report(id, c.info.Id, c.info.Stripes().Shard(i))
		node := a.view.Status(id)
		dead := r.GetDeadBytes()
		switch {
		case r.GetUsedBytes() >= diskspace.CompactableLog() && dead+r.Blocks*deadPerBlock >= trappedDead:
			// A full disk could not compact so large a log, so its dead bytes must stay few. The sum is what would be
			// dead after the deletion of all its blocks.
			return true
		case dead < leastDead:
			continue
		case dead >= node.Remaining/4:
			return true // the disk is so full that these bytes matter
		case dead >= emptiedDead && r.Blocks == 0:
			return true // nothing has to be copied, and no file is left
		case dead >= min(largestLog(node), a.cfg.ContainerSize)/8 && dead >= r.DiskBytes/3:
			// The compaction is worth its cost: it frees an eighth of a full log, and a third of this one.
			return true
		}
	}
	return false
}

func (a *allocator) used(c *openContainer) uint64 {
	reported, _ := a.view.Usage(c.info.Id, c.info.Nodes)
	return max(reported, c.used)
}

// isOld reports whether a container with data has been open for Config.OpenMax. Bytes count even
// without a block: a writer that died in its first block leaves some, and they are freed only
// after the container has closed.
func (a *allocator) isOld(c *openContainer, now time.Time) bool {
	bytes, blocks := a.view.Usage(c.info.Id, c.info.Nodes)
	empty := emptyLog * uint64(max(c.info.Encoding.GetData(), 1))
	hasData := blocks > 0 || bytes > empty
	return hasData && now.Sub(time.Unix(0, c.info.CreatedNs)) >= a.cfg.OpenMax
}

// emptyLog is larger than the log of a container without data.
const emptyLog = 4096
