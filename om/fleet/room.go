package fleet

import (
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Room is space for large objects, in bytes without their copies and parity.
type Room struct {
	Capacity uint64 // if the disks were empty
	Free     uint64
	Reserved uint64 // what the datanodes must have free before they accept a block; it is not part of Free
	Uneven   bool   // most of the free space is of no use, because it is on one machine
}

// RoomOn returns the room on some datanodes for objects with a scheme. If the scheme is zero, or if there are too few
// datanodes for it, the objects get the given number of replicas. minFree is as in LeastRoom. With acrossMachines,
// no object may depend on one machine.
//
// This is the only computation of room. The status, the console, Veeam and the eviction of history all use it.
func RoomOn(nodes []Status, scheme ompb.Scheme, replicas int, minFree uint64, acrossMachines bool) Room {
	var machines []FailureDomain
	var capacity, free, reserved []uint64
	for _, n := range nodes {
		if n.Capacity == 0 { // all its disks have failed
			continue
		}
		least, sharers := LeastRoom(n.Capacity, minFree), sharersOf(n, nodes)
		capacity = append(capacity, n.Capacity/sharers)
		free = append(free, (n.Remaining-min(n.Remaining, least))/sharers)
		reserved = append(reserved, least/sharers)
		machines = append(machines, DomainOf(n.Node))
	}
	if scheme.Data == 0 || len(capacity) <= scheme.Parity { // replicas take as much room as one data shard with parity
		scheme = ompb.Scheme{Data: 1, Parity: max(1, min(replicas, len(capacity))) - 1}
	}
	room := scheme.Room
	if acrossMachines {
		room = func(space []uint64) uint64 { return roomAcross(machines, space, scheme) }
	}
	r := Room{Capacity: room(capacity), Free: room(free), Reserved: room(reserved)}
	r.Uneven = r.Free < scheme.Room(free)/2
	return r
}

// roomAcross is like Scheme.Room for disks on the given machines. Placement spreads each object evenly over the
// machines, and goes on with fewer machines until only one has space. So the largest of unequal machines is not filled.
func roomAcross(machines []FailureDomain, space []uint64, scheme ompb.Scheme) uint64 {
	byMachine := map[FailureDomain]uint64{}
	for i, machine := range machines {
		byMachine[machine] += space[i]
	}
	sizes := slices.Sorted(maps.Values(byMachine))
	if len(sizes) < 2 || scheme.Parity == 0 { // an outage of all other machines is no shortage of space
		return scheme.Room(space)
	}
	shardsEach := min((scheme.Shards()+len(sizes)-1)/len(sizes), scheme.Parity)
	var shares []uint64
	for _, size := range sizes {
		shares = append(shares, slices.Repeat([]uint64{size / uint64(shardsEach)}, shardsEach)...)
	}
	secondLargest := sizes[len(sizes)-2]
	return min(scheme.Room(space), max(scheme.Room(shares), secondLargest))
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
