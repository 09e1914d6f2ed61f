package fleet

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// A disk is slow if it is busy for at least slowBusyPercent of the time, and the typical disk is slowFactor times as
// fast. A slow disk that is given less work soon no longer counts as slow, so it is measured again and again.
const (
	slowBusyPercent = 50
	slowFactor      = 4
)

// TypicalSpeed returns the median speed of the disks that have worked recently, in bytes per second, or 0.
func TypicalSpeed(nodes []Status) uint64 {
	var speeds []uint64
	for _, n := range nodes {
		for _, d := range n.Disks {
			if n.Health == Healthy && !d.Failed && d.Speed > 0 {
				speeds = append(speeds, d.Speed)
			}
		}
	}
	if len(speeds) == 0 {
		return 0
	}
	slices.Sort(speeds)
	return speeds[len(speeds)/2]
}

// IsSlow reports whether a disk delays requests because it is far slower than the TypicalSpeed.
func IsSlow(d *dnpb.Disk, typical uint64) bool {
	return !d.Failed && d.BusyPercent >= slowBusyPercent && d.Speed*slowFactor < typical
}

// SlowDisks returns the slow disks of n, which is one of the nodes. Datanodes that share a file system differ only in
// their work, so their disks never count as slow.
func SlowDisks(n Status, nodes []Status, typical uint64) (slow []*dnpb.Disk) {
	for _, d := range n.Disks {
		if n.Health == Healthy && IsSlow(d, typical) && sharersOf(n, nodes) == 1 {
			slow = append(slow, d)
		}
	}
	return slow
}

// SlowNodes returns the ids of the datanodes on which every working disk is slow.
func (v *View) SlowNodes() (ids []string) {
	nodes := v.Nodes()
	typical := TypicalSpeed(nodes)
	keepsUp := func(d *dnpb.Disk) bool { return !d.Failed && !IsSlow(d, typical) }
	for _, n := range nodes {
		if len(SlowDisks(n, nodes, typical)) > 0 && !slices.ContainsFunc(n.Disks, keepsUp) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}
