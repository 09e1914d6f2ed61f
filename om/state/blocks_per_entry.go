package state

import "github.com/mini-ozone/mini-ozone/internal/ozerr"

// MaxBlockUpdates limits how many blocks the requests of one raft entry may update: deletions, copies,
// renames and completed uploads change the references to existing blocks. The limit bounds memory
// and time of the transaction. Requests beyond it get UNAVAILABLE and can be repeated. Shared
// blocks count too, because their rows change.
const MaxBlockUpdates = 200_000

// To account for the size of its row, an event counts as eventCost blocks, plus one block for every metaPerBlock bytes
// of metadata.
const (
	eventCost    = 10
	metaPerBlock = 100
)

// referenceCost returns how much one block of a version counts towards MaxBlockUpdates. Its reference row contains the
// key, so a long key costs more.
func (c *call) referenceCost(key string) int {
	if !c.countsMetadata() {
		return 1
	}
	return 1 + len(key)/metaPerBlock
}

// reserveBlockUpdates claims a share of the raft entry's budget, before a request changes the references to a number of
// blocks. All requests of an entry share one transaction, which must fit into memory, so together they may update only
// MaxBlockUpdates blocks. Beyond that, the error is UNAVAILABLE, and the client retries in a later entry.
func (c *call) reserveBlockUpdates(blocks int) error {
	usedByEntry := c.blockUpdatesOfEntry()
	usedByEarlierRequests := usedByEntry - c.blockUpdates

	// The first request to use the budget may exceed it. Otherwise a very large object could never be changed.
	if usedByEarlierRequests > 0 && usedByEntry+blocks > MaxBlockUpdates {
		return ozerr.New(ozerr.Unavailable, "too many references to blocks change at once, try again")
	}
	c.chargeBlockUpdates(blocks)
	return nil
}

// blockUpdatesOfEntry returns how many block updates all requests of the current raft entry have been charged so far.
func (c *call) blockUpdatesOfEntry() int {
	return c.tx.Charge(c.index, 0) // Charge returns the new total, so adding nothing just reads it
}

// beginNextItem makes reserveBlockUpdates treat the next key or version like a request of its own. Without it, the
// first request of a raft entry could exceed MaxBlockUpdates with all its items, and not only with the first one.
func (c *call) beginNextItem() {
	c.blockUpdates = 0
}

// chargeBlockUpdates adds n block updates to the totals of both the request and its raft entry. It checks no limit.
func (c *call) chargeBlockUpdates(n int) {
	c.blockUpdates += n
	c.tx.Charge(c.index, n)
}
