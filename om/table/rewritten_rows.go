// badger keeps every version of a row since the checkpoint, and a compaction holds all versions of one row in memory at
// once. This file limits their bytes.

package table

import "hash/maphash"

// rewrites adds up the bytes that each row has received since a checkpoint. Rows share the counters, which can only
// make a checkpoint come earlier.
type rewrites struct {
	limit int64
	seed  maphash.Seed
	since position
	bytes [256]int64
}

// add counts the rows of a commit, and reports whether one of them now needs a checkpoint. durable is the last one.
func (r *rewrites) add(rows map[string][]byte, durable position) (isOverLimit bool) {
	if r.since != durable {
		r.since = durable
		clear(r.bytes[:])
	}
	for key, value := range rows {
		counter := &r.bytes[maphash.String(r.seed, key)%uint64(len(r.bytes))]
		*counter += int64(len(key) + len(value))
		isOverLimit = isOverLimit || *counter > r.limit
	}
	return isOverLimit
}
