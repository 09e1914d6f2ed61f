// Which datanodes and disks can take new blocks.

package fleet

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// EvenIfFull is the margin with which Usable, AllUsable and Candidates accept every working node, with or without free
// space. Any other margin is diskspace.Settings.UploadMargin.
const EvenIfFull = 0

// AllUsable reports whether all nodes are healthy and not barred, and have space for uploads.
func (v *View) AllUsable(nodeIDs []string, margin uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return !slices.ContainsFunc(nodeIDs, func(id string) bool { return !v.usable(id, margin) })
}

// Usable returns how many nodes are healthy, in service and not excluded, and have space for uploads. margin is the
// space that uploads must leave free.
func (v *View) Usable(exclude []string, margin uint64) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := 0
	for id := range v.nodes {
		if v.usable(id, margin) && !slices.Contains(exclude, id) {
			n++
		}
	}
	return n
}

func (v *View) usable(id string, margin uint64) bool {
	return v.works(id) && v.nodes[id].takesUploads(margin)
}

// works reports whether a node would take blocks if it had space.
func (v *View) works(id string) bool {
	isAvailable := v.healthOf(id) == Healthy && !v.barred[id]
	return isAvailable && !AllFailed(v.nodes[id].heartbeat.Disks)
}

// LacksDisk reports whether a datanode in the given state has a disk that is out of use, but may return.
func (s Status) LacksDisk(state ompb.NodeState) bool {
	if state != ompb.InService {
		return state != ompb.Decommissioned
	}
	return s.Health != Healthy || slices.ContainsFunc(s.Disks, func(d *dnpb.Disk) bool {
		return d.Capacity == 0 || AllFailed([]*dnpb.Disk{d})
	})
}

// AllFailed reports whether all disks of a datanode have failed or do not respond. Such a datanode still sends
// heartbeats, without free space, but must not pass for full.
func AllFailed(disks []*dnpb.Disk) bool {
	return len(disks) > 0 && !slices.ContainsFunc(disks, func(d *dnpb.Disk) bool {
		responds := d.Reason == "" || d.Reason == dnpb.NoInodes // a disk without inodes is only full
		return !d.Failed && responds
	})
}

// takesUploads reports whether the node has not reached the level Full. margin is diskspace.Settings.UploadMargin.
func (n *node) takesUploads(margin uint64) bool {
	return hasSpaceForUploads(n.heartbeat.Capacity, n.heartbeat.Remaining, margin)
}

// hasSpaceForUploads reports whether a disk still has the free space that uploads must leave untouched.
func hasSpaceForUploads(capacity, remaining, margin uint64) bool {
	space := diskspace.Datanode{Capacity: capacity, Remaining: remaining, UploadMargin: margin}
	return space.Available(diskspace.Upload) >= 0
}

// UsableDisks returns how many disks in the cluster can take new blocks. margin is the number of bytes that uploads
// must leave free on each disk.
func (v *View) UsableDisks(margin uint64) (disks int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for id, datanode := range v.nodes {
		if !v.usable(id, margin) {
			continue
		}
		devices := map[uint64]bool{} // directories on one file system count as one disk
		for _, disk := range datanode.heartbeat.Disks {
			if !disk.Failed && hasSpaceForUploads(disk.Capacity, disk.Remaining, margin) {
				devices[disk.Device] = true
			}
		}
		// The datanode as a whole is usable, so count one disk even if its heartbeat lists none that qualifies.
		disks += max(len(devices), 1)
	}
	return disks
}
