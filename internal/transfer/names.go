package transfer

import (
	"cmp"
	"hash/maphash"
	"slices"
)

// Names has a value for each of many names. It keeps 74 bits of a hash instead of the name, so a million names with
// values of 16 bytes take 30 MB, whatever their length. The hash has a random seed: that two of a million names are
// confused is as likely as 1 in 40 billion, and does not happen again in the next run.
//
// The zero value is empty. It is not safe for concurrent use.
type Names[V any] struct {
	// Sorted slices need less than half the memory of a map. With many of them, an insertion moves only a few items.
	shards                [1024][]named[V]
	shardSeed, digestSeed maphash.Seed
}

type named[V any] struct {
	value  V
	digest uint64
}

// Find returns the value of a name, or nil. The pointer is valid until the next Add.
func (n *Names[V]) Find(name string) *V {
	shard, i, _, found := n.search(name)
	if !found {
		return nil
	}
	return &(*shard)[i].value
}

// Add gives a name a value, unless it has one. It returns the name's value, and whether the name is new.
func (n *Names[V]) Add(name string, value V) (_ V, isNew bool) {
	shard, i, digest, found := n.search(name)
	if !found {
		*shard = slices.Insert(*shard, i, named[V]{value, digest})
	}
	return (*shard)[i].value, !found
}

// search returns where a name is, or where it belongs.
func (n *Names[V]) search(name string) (shard *[]named[V], i int, digest uint64, found bool) {
	if n.shardSeed == (maphash.Seed{}) {
		n.shardSeed = maphash.MakeSeed()
		n.digestSeed = maphash.MakeSeed()
	}
	shard = &n.shards[maphash.String(n.shardSeed, name)%uint64(len(n.shards))]
	digest = maphash.String(n.digestSeed, name)
	i, found = slices.BinarySearchFunc(*shard, digest,
		func(item named[V], digest uint64) int { return cmp.Compare(item.digest, digest) })
	return shard, i, digest, found
}
