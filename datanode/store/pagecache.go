package store

import "github.com/mini-ozone/mini-ozone/datanode/store/format"

// maxCachedBytes is how many bytes of the latest large writes to a log stay in the page cache,
// for readers of new objects.
const maxCachedBytes = 128 << 20

// cachedWrites lists the large writes that are still in the page cache, oldest first.
type cachedWrites struct {
	writes []format.Piece
	size   int64
}

func (k *cachedWrites) add(p format.Piece) {
	k.writes = append(k.writes, p)
	k.size += int64(p.Length)
}

// evict removes the oldest writes from the list until at most maxCachedBytes remain, and returns the removed writes.
// durableEnd is the offset up to which the log is synced. Writes beyond that offset are never evicted.
func (k *cachedWrites) evict(durableEnd int64) []format.Piece {
	count := 0
	for _, write := range k.writes {
		isDurable := write.Off+int64(write.Length) <= durableEnd
		if k.size <= maxCachedBytes || !isDurable {
			break
		}
		k.size -= int64(write.Length)
		count++
	}

	evicted := k.writes[:count:count]
	k.writes = k.writes[count:]
	return evicted
}

// dropCached frees the page cache of older large writes, so that the next ones can reuse
// it. Otherwise a stream always takes new memory, which is the largest cost of a write on
// virtual machines that return unused memory to their host. Small blocks are left to the
// kernel.
func (c *container) dropCached(old []format.Piece) {
	for _, p := range old {
		_ = c.file.DropCache(p.Off, int64(p.Length)) // a hint
	}
}
