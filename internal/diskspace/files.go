// The sizes of files that depend on the size of their disk.

package diskspace

// LargestLog returns the size at which the replica or shard of a container is full on a disk. It is so small that disks
// fill evenly, and that a compaction finds space on a full disk.
func LargestLog(capacity uint64) uint64 {
	const smallest = 8 << 20
	return max(capacity/50, smallest)
}

// CompactableLog returns the size of the largest log that a large, full disk can still compact, with default settings.
func CompactableLog() uint64 {
	large := Disk{Settings: Defaults(), Capacity: 1 << 40}
	return large.Threshold(Reserve) - large.KeptFrom(Compaction)
}

// Ballast returns the size of the file that om gives up when another program has filled its disk: between 8 and 64 MiB,
// but only a small part of a tiny disk.
func Ballast(capacity uint64) uint64 {
	return min(max(capacity/16_000, 8<<20), 64<<20, capacity/200)
}

// FreeWhenEmpty returns how much of a small disk is certainly free without any object. The reserve and om's files take
// the rest.
func FreeWhenEmpty(capacity uint64) uint64 { return capacity / 5 * 4 }
