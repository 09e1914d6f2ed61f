package fleet

import "github.com/mini-ozone/mini-ozone/proto/dnpb"

// Contents is what the living datanodes report to have on their disks, in bytes.
type Contents struct {
	LiveBytes, DeadBytes uint64 // of the logs of containers
	MetadataBytes        uint64
	BlockBytes           uint64 // the length of the stored blocks, without replicas and parity
}

// Contents adds up the reports of the living datanodes.
func (v *View) Contents() (sum Contents) {
	v.mu.Lock()
	defer v.mu.Unlock()
	blocks := map[uint64]uint64{} // bytes by container, counted once however many copies there are
	living := map[string]bool{}
	add := func(r *dnpb.ContainerReport, dataShards uint32) {
		sum.LiveBytes += spaceOf(r) - r.DeadBytes
		sum.DeadBytes += r.DeadBytes
		blocks[r.Id] = max(blocks[r.Id], r.UsedBytes*uint64(dataShards))
	}
	for id, n := range v.nodes {
		if v.healthOf(id) != Dead {
			living[id] = true
			sum.MetadataBytes += n.heartbeat.MetadataBytes
			for _, r := range n.containers {
				add(r, 1)
			}
		}
	}
	for _, shards := range v.shards {
		for _, sh := range shards {
			if living[sh.Node] {
				add(sh.Report, sh.Encoding.GetData())
			}
		}
	}
	for _, bytes := range blocks {
		sum.BlockBytes += bytes
	}
	return sum
}
