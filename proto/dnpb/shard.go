package dnpb

import "fmt"

// Shard says which of the shards of a container is meant: its scheme and its number. The zero value is the replica.
// A shard's piece of a block depends only on the block and on this value, so shards need no versions.
type Shard uint32

// NewShard returns the shard with a number, from 0, of a scheme.
func NewShard(data, parity, number int) Shard { return Shard(data<<16 | parity<<8 | number) }

// Data returns the number of data shards of the scheme.
func (s Shard) Data() int { return int(s >> 16) }

// Parity returns the number of parity shards of the scheme.
func (s Shard) Parity() int { return int(s >> 8 & 0xff) }

// Number returns the number of the shard. Those below Data are data shards.
func (s Shard) Number() int { return int(s & 0xff) }

// Valid reports whether s is well-formed. It must either be zero, which stands for a full replica, or name one of the
// shards of a possible erasure coding scheme.
func (s Shard) Valid() bool {
	const (
		fullReplica = 0
		maxShards   = 64
	)
	if s == fullReplica {
		return true
	}
	if s.Data() == 0 || s.Parity() == 0 {
		return false
	}
	shards := s.Data() + s.Parity()
	return shards <= maxShards && s.Number() < shards
}

func (s Shard) String() string {
	if s == 0 {
		return "replica"
	}
	return fmt.Sprintf("shard %d of %d+%d", s.Number(), s.Data(), s.Parity())
}
