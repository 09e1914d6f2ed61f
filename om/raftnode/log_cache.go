package raftnode

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// cachedEntries is how many entries a logCache keeps at most. Followers seldom need older ones.
const cachedEntries = 128

// logCache keeps the newest entries of the log in memory, up to a number of bytes. raft.LogCache only counts entries,
// whose size clients choose.
type logCache struct {
	*logStore
	capacity int64 // bytes

	mu     sync.RWMutex
	newest []*raft.Log // the oldest first
	bytes  int64       // of newest
}

// GetLog returns an entry from memory, or else reads it from the store.
func (c *logCache) GetLog(index uint64, entry *raft.Log) error {
	if cached := c.find(index); cached != nil {
		*entry = *cached
		return nil
	}
	return c.logStore.GetLog(index, entry)
}

func (c *logCache) find(index uint64) *raft.Log {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, entry := range slices.Backward(c.newest) {
		if entry.Index == index {
			return entry
		}
	}
	return nil
}

// StoreLogs stores entries, and then keeps them in memory in place of the oldest ones.
func (c *logCache) StoreLogs(logs []*raft.Log) error {
	if err := c.logStore.StoreLogs(logs); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, entry := range logs {
		c.newest = append(c.newest, entry)
		c.bytes += int64(cap(entry.Data))
	}
	for len(c.newest) > cachedEntries || c.bytes > c.capacity {
		c.bytes -= int64(cap(c.newest[0].Data))
		c.newest[0] = nil // or the array would keep the entry
		c.newest = c.newest[1:]
	}
	return nil
}

// StoreLog stores one entry, see StoreLogs.
func (c *logCache) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// DeleteRange drops a prefix or a suffix of the log.
func (c *logCache) DeleteRange(first, last uint64) error {
	c.mu.Lock()
	c.newest = nil
	c.bytes = 0
	c.mu.Unlock()
	return c.logStore.DeleteRange(first, last)
}
