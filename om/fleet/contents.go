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
	bytesByContainer := map[uint64]uint64{} // counted once however many copies there are
	living := map[string]bool{}
	add := func(report *dnpb.ContainerReport, dataShards uint32) {
		// The space on the disks, to which every replica and shard contributes.
		sum.LiveBytes += spaceOf(report) - report.DeadBytes
		sum.DeadBytes += report.DeadBytes
		// The size of the blocks without redundancy. With four data shards, each shard holds a quarter of that.
		bytesByContainer[report.Id] = max(bytesByContainer[report.Id], report.UsedBytes*uint64(dataShards))
	}
	for id, node := range v.nodes {
		if v.healthOf(id) != Dead {
			living[id] = true
			sum.MetadataBytes += node.heartbeat.MetadataBytes
			for _, report := range node.containers {
				add(report, 1 /* dataShards */)
			}
		}
	}
	for _, shards := range v.shards {
		for _, shard := range shards {
			if living[shard.Node] {
				add(shard.Report, shard.Encoding.GetData())
			}
		}
	}
	for _, bytes := range bytesByContainer {
		sum.BlockBytes += bytes
	}
	return sum
}
