// What heartbeats say about containers, shards and disks.

package store

import (
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Reports describes the containers that have changed since an earlier call, for a heartbeat. since and now are values
// of a change counter: pass 0 in the first call, and afterwards the now of the previous call.
//
// If isFull is true, the result lists every container, whether it has changed or not.
func (s *Set) Reports(since uint64) (reports []*dnpb.ContainerReport, now uint64, isFull bool) {
	now = s.clock.Load() // read first, so that the next call includes any concurrent change

	// The only way to report a removed container is to leave it out of a full list.
	s.mu.RLock()
	isFull = since == 0 || s.fullReportNeededAt > since
	s.mu.RUnlock()

	for _, c := range s.containers() {
		if isFull || c.changed.Load() > since {
			reports = append(reports, c.report())
		}
	}
	return reports, now, isFull
}

// report describes the container for a heartbeat.
func (c *container) report() *dnpb.ContainerReport {
	c.mu.RLock()
	defer c.mu.RUnlock()
	r := &dnpb.ContainerReport{
		Id: c.id, Shard: uint32(c.name.Shard), State: c.state.toProto(),
		UsedBytes: c.index.bytes, FileBytes: uint64(c.end), Blocks: c.index.blocks,
		Content: c.index.content, DiskBytes: uint64(c.allocated), Quarantined: uint64(len(c.index.quarantined)),
		DeadBytes: uint64(c.deadSize()),
	}
	isDiskOutOfUse := c.disk.isolationErr() != nil
	if isDiskOutOfUse {
		r.State = dnpb.ContainerState_UNHEALTHY
	}
	return r
}

// markForReport includes the container in the next report.
func (c *container) markForReport() { c.changed.Store(c.clock.Add(1)) }

func (c *container) reportSoon() {
	c.markForReport()
	c.opt.OnChange()
}

// measureSize updates c.allocated, the disk space of the log that we report to om.
//
// Call it promptly after freeing space. om compares the sizes of the logs with the disk's free space, and a stale size
// would make it believe that another program is using the disk. om would then not evict history when the disk fills up.
func (c *container) measureSize() {
	end := c.logEnd()
	allocated, err := c.file.Allocated()
	if err != nil {
		return // the previous value will do for reports
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.measuredEnd = end // lets usedBytes add the bytes that are appended after this measurement
	if c.allocated != allocated {
		c.allocated = allocated
		c.markForReport()
	}
}

// IndexBytes estimates the space that the checkpoints of the closed containers take.
func (s *Set) IndexBytes() (bytes uint64) {
	for _, c := range s.containers() {
		c.mu.RLock()
		if c.state.isClosed() {
			pages := c.index.length()*rowSize/vfs.PageSize + 1 // a file takes whole pages
			bytes += uint64(pages) * vfs.PageSize
		}
		c.mu.RUnlock()
	}
	return bytes
}

// Disks describes the disks.
func (s *Set) Disks() []*dnpb.Disk {
	used := map[*disk]uint64{}
	for _, c := range s.containers() {
		used[c.disk] += c.usedBytes()
	}
	out := make([]*dnpb.Disk, len(s.disks))
	for i, d := range s.disks {
		out[i] = d.report(used[d])
	}
	return out
}

// usedBytes estimates the space of the log. It includes unfinished blocks, because om takes any loss of free space that
// this figure does not explain for the work of another program.
func (c *container) usedBytes() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	unmeasured := max(c.end-c.measuredEnd, 0)
	return max(c.index.bytes, uint64(c.allocated+unmeasured))
}

// report describes the disk for a heartbeat. used is the total size of its containers. A disk that has failed, cannot
// be measured or is out of inodes reports no remaining space, along with the most serious of these reasons.
func (d *disk) report(used uint64) *dnpb.Disk {
	r := &dnpb.Disk{Path: d.Dir, Used: used}
	r.BusyPercent = d.busyPercent()
	u, free, err := d.space(askDisk)
	r.Capacity = u.Capacity
	r.Remaining = free
	r.Device = u.Device
	if u.NoInodes { // existing containers still take data, but there will be no new ones
		r.Remaining = 0
		r.Reason = dnpb.NoInodes
	}
	if err != nil && err != errStaleUsage { // with errStaleUsage, the disk is only slow and the last values count
		r.Remaining = 0 // not isolated yet, but not usable now
		r.Reason = err.Error()
	}
	if err := d.isolationErr(); err != nil {
		r.Failed = true
		r.Remaining = 0
		r.Reason = err.Error()
	}
	return r
}
