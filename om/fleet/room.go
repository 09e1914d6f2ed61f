package fleet

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// Room is space for large objects, in bytes without their copies and parity.
type Room struct {
	Capacity uint64 // if the disks were empty
	Free     uint64
	Reserved uint64 // what the datanodes must have free before they accept a block; it is not part of Free
}

// RoomOn returns the room on some datanodes for objects with a scheme. If the scheme is zero, or if there are too few
// datanodes for it, the objects get the given number of replicas. minFree is as in LeastRoom.
//
// This is the only computation of room. The status, the console, Veeam and the eviction of history all use it.
func RoomOn(nodes []Status, scheme ompb.Scheme, replicas int, minFree uint64) Room {
	var capacity, free, reserved []uint64
	for _, n := range nodes {
		if n.Capacity == 0 { // all its disks have failed
			continue
		}
		least, sharers := LeastRoom(n.Capacity, minFree), sharersOf(n, nodes)
		capacity = append(capacity, n.Capacity/sharers)
		free = append(free, (n.Remaining-min(n.Remaining, least))/sharers)
		reserved = append(reserved, least/sharers)
	}
	if scheme.Data == 0 || len(capacity) <= scheme.Parity { // replicas take as much room as one data shard with parity
		scheme = ompb.Scheme{Data: 1, Parity: max(1, min(replicas, len(capacity))) - 1}
	}
	return Room{Capacity: scheme.Room(capacity), Free: scheme.Room(free), Reserved: scheme.Room(reserved)}
}

// sharersOf returns how many of the nodes have a file system in common with n, including n itself.
func sharersOf(n Status, nodes []Status) uint64 {
	sharers := uint64(1)
	for _, other := range nodes {
		if other.ID != n.ID && shareFileSystem(n, other) {
			sharers++
		}
	}
	return sharers
}

func shareFileSystem(a, b Status) bool {
	if a.Machine == "" || a.Machine != b.Machine {
		return false
	}
	for _, x := range a.Disks {
		for _, y := range b.Disks {
			if x.Device != 0 && x.Device == y.Device && !x.Failed && !y.Failed {
				return true
			}
		}
	}
	return false
}
