package ompb

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Names of schemes, beside those of Scheme.String. "" is the default of the cluster.
const (
	SchemeNone = "none" // replicas
	SchemeAuto = "auto" // follows the number of datanodes, machines and racks
)

// SmallBlock is the size in bytes up to which an object gets copies in place of stripes. Its pieces would take
// more time to write and read than the space is worth.
const SmallBlock = 32 << 10

// Limits of a Scheme.
const (
	maxData   = 16
	maxParity = 4
)

// Scheme is a Reed-Solomon code: any Data of its Data+Parity shards are enough to read everything. The zero
// value stands for replicas.
type Scheme struct{ Data, Parity int }

// SchemeOf returns the scheme of an encoding, which may be nil.
func SchemeOf(e *commonpb.Encoding) Scheme { return Scheme{int(e.GetData()), int(e.GetParity())} }

// Shards returns the number of shards, 0 for replicas.
func (s Scheme) Shards() int { return s.Data + s.Parity }

// SchemeOfShard returns the scheme to which a shard belongs.
func SchemeOfShard(shard dnpb.Shard) Scheme { return Scheme{shard.Data(), shard.Parity()} }

// Shard returns the shard with a number, or the replica for the zero Scheme.
func (s Scheme) Shard(number int) dnpb.Shard {
	if s.Shards() == 0 {
		return 0
	}
	return dnpb.NewShard(s.Data, s.Parity, number)
}

// Encoding returns the scheme as an encoding, nil for replicas.
func (s Scheme) Encoding() *commonpb.Encoding {
	if s.Shards() == 0 {
		return nil
	}
	return &commonpb.Encoding{Data: uint32(s.Data), Parity: uint32(s.Parity)}
}

// Copies returns how whole copies are stored that survive as many losses as the scheme: as three replicas, or if
// these are too few, as one data shard whose parity shards are equal to it.
func (s Scheme) Copies() Scheme {
	if s.Parity <= 2 {
		return Scheme{}
	}
	return Scheme{1, s.Parity}
}

// UsableSpace returns how many bytes of large objects the scheme can store on disks with the given free space.
//
// Each shard of an object needs a disk of its own, so a disk that is much larger than the others cannot be filled.
// Narrower stripes may use such disks better, so the result is the best for any number of data shards up to s.Data.
func (s Scheme) UsableSpace(free []uint64) (usable uint64) {
	ascending := slices.Sorted(slices.Values(free))
	for data := 1; data <= s.Data && data+s.Parity <= len(ascending); data++ {
		// Think of stripes with one byte in each shard. Each such stripe stores one byte per data shard.
		stripes := maxStripes(ascending, data+s.Parity)
		usable = max(usable, stripes*uint64(data))
	}
	return usable
}

// maxStripes returns how many stripes fit on a set of disks, if a stripe takes one byte on each of width different
// disks. free is the free space of the disks, in ascending order.
//
// However large a disk is, it takes only one byte of each stripe, so the small disks can run out first. Each group of
// smallest disks therefore sets a limit, and the lowest limit is the result. For width 3 and free = [10, 20, 40, 100]:
//
//	smallest disks   other disks   bytes per stripe left for the group   limit
//	10               3             0                                     none
//	10+20            2             1                                     30/1 = 30 (the result)
//	10+20+40         1             2                                     70/2 = 35
//	10+20+40+100     0             3                                     170/3 = 56
func maxStripes(free []uint64, width int) uint64 {
	stripes := uint64(math.MaxUint64)
	var freeInGroup uint64
	for i, bytes := range free {
		freeInGroup += bytes
		otherDisks := len(free) - 1 - i
		if leftForGroup := width - otherDisks; leftForGroup > 0 {
			stripes = min(stripes, freeInGroup/uint64(leftForGroup))
		}
	}
	return stripes
}

// ResolveScheme returns the erasure coding scheme for a bucket. The zero Scheme means that the bucket uses replicas.
//
// replication and name are the bucket's settings, and defaultName is the cluster's default scheme. chooseAuto picks
// the scheme for the name SchemeAuto.
func ResolveScheme(replication, name, defaultName string, chooseAuto func() Scheme) Scheme {
	// A bucket that asks for a single replica does not inherit the default.
	if name == "" && replication != ReplicationOne {
		name = defaultName
	}
	if !strings.EqualFold(name, SchemeAuto) {
		scheme, _ := ParseScheme(name) // "" and SchemeNone give the zero Scheme
		return scheme
	}

	// The automatic choice must not be less safe than the cluster's default. A scheme survives one failure for each
	// parity shard. chooseAuto returns either a scheme with at least two parity shards, or the zero Scheme, which
	// stands for three replicas.
	const failuresSurvivedByReplicas = 2
	chosen := chooseAuto()
	failuresSurvived := max(chosen.Parity, failuresSurvivedByReplicas)
	if clusterDefault, ok := ParseScheme(defaultName); ok && clusterDefault.Parity > failuresSurvived {
		return clusterDefault
	}
	return chosen
}

// String returns Ozone's name, such as rs-4-2-1024k, or SchemeNone.
func (s Scheme) String() string {
	if s.Shards() == 0 {
		return SchemeNone
	}
	return fmt.Sprintf("rs-%d-%d-1024k", s.Data, s.Parity)
}

// ParseScheme parses a name such as rs-4-2-1024k or RS-4-2. ok is false for all other names, including
// SchemeNone and SchemeAuto.
func ParseScheme(name string) (s Scheme, ok bool) {
	name = strings.ToLower(name)
	if !strings.HasSuffix(name, "-1024k") {
		name += "-1024k"
	}
	_, err := fmt.Sscanf(name, "rs-%d-%d-", &s.Data, &s.Parity)
	if err != nil || s.String() != name { // Sscanf ignores what follows the numbers
		return Scheme{}, false
	}
	validData := 2 <= s.Data && s.Data <= maxData
	validParity := 1 <= s.Parity && s.Parity <= maxParity
	if !validData || !validParity {
		return Scheme{}, false
	}
	return s, true
}

// SchemeName returns the standard form of a name: "", SchemeNone, SchemeAuto or that of Scheme.String.
func SchemeName(name string) (string, error) {
	if s, ok := ParseScheme(name); ok {
		return s.String(), nil
	}
	switch lower := strings.ToLower(name); lower {
	case "", SchemeNone, SchemeAuto:
		return lower, nil
	}
	return "", fmt.Errorf("invalid scheme %.40q: use none, auto, or rs-DATA-PARITY-1024k with 2 to %d data shards "+
		"and 1 to %d parity shards, such as rs-4-2-1024k", name, maxData, maxParity)
}

// Stripes returns the scheme in which blocks are read from the container's datanodes. It is zero for replicas.
func (c *ContainerInfo) Stripes() Scheme { return SchemeOf(c.GetEncoding()) }
