// Blocks are deleted in three steps. When a request removes the last object of a block, the state machine
// adds a row to the table of deleted blocks (om/state/block_references.go). After a grace period the collector in this
// file orders the datanodes to delete the block. They free its space (datanode/store/delete.go).

package blocks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxBatch bounds the blocks in one order, and in one entry of the log.
const maxBatch = 1000

// collector is the garbage collector of freed blocks. A freed block has a row in the metadata
// of deleted blocks. The collector orders every replica to delete the block, and removes the row
// when all have confirmed. Only the row allows the deletion; that a block looks unused does not.
// After a crash the row is still there, and the next leader starts again.
type collector struct {
	cfg     *Config
	view    *fleet.View
	nodes   *fleet.Registry
	orders  *fleet.Orders
	propose proposeFunc
	readers *readers

	contradictions contradictions

	// Only step and replicasChanged use these fields. They do not run at the same time.
	maxClockError time.Duration // how far the clock may be ahead of the true time
	isSpaceShort  bool          // see SetShort
	behind        bool          // the last step has left blocks whose grace period is over
	misdatedRows  sighting
	index         uint64 // position of the next row
	ordinal       uint32
	postponed     []*ompb.DeletedBlock        // rows before that position whose blocks are being read or in use
	unsent        map[string][]*pendingDelete // by node

	flow flow

	mu                 sync.Mutex
	pendingByContainer map[uint64]map[*pendingDelete]bool // deletions that some datanode has yet to confirm
	backlog            int                                // rows read and not yet removed
	confirmed          []*ompb.DeletedBlock               // deleted everywhere; their rows can go
}

// pendingDelete is a freed block and the nodes that have not confirmed its deletion.
type pendingDelete struct {
	row          *ompb.DeletedBlock
	awaitedNodes map[string]bool
	partOf       *deletion // nil: the deletion has been confirmed before
}

func newCollector(cfg *Config, v *fleet.View, nodes *fleet.Registry, o *fleet.Orders, propose proposeFunc) *collector {
	return &collector{
		cfg:                cfg,
		view:               v,
		nodes:              nodes,
		orders:             o,
		propose:            propose,
		readers:            newReaders(cfg.DeleteGrace),
		unsent:             map[string][]*pendingDelete{},
		pendingByContainer: map[uint64]map[*pendingDelete]bool{},
	}
}

// step runs one round of garbage collection. It removes the metadata that is no longer needed, and tells the datanodes
// to delete the next freed blocks.
//
// Clients tell the leader which blocks they are still reading, and a deposed leader would miss these reports. So the
// caller must have confirmed that this om was still the leader at the given time.
func (g *collector) step(ctx context.Context, now time.Time, view func(func(*table.Txn) error) error) error {
	// Remove the records of the deletions that all datanodes have confirmed.
	if err := g.forgetConfirmed(ctx); err != nil {
		return err
	}

	if !g.hasWaitedForReaders(now) {
		return nil // this leader is too new to know what is being read
	}
	// Remove the expired block lists (layouts) that were kept for the readers of deleted objects.
	if err := g.forgetLayouts(ctx, now, view); err != nil {
		return err
	}
	if err := g.queueNextDeletions(now, view); err != nil {
		return err
	}
	return g.sendOrders(ctx)
}

// queueNextDeletions finds the freed blocks that are due for deletion, and queues them for their datanodes. It takes
// only as many blocks as fit into the backlog of unconfirmed deletions.
func (g *collector) queueNextDeletions(now time.Time, view func(func(*table.Txn) error) error) error {
	freeSlots := g.backlogSlotsLeft()
	isBacklogFull := freeSlots <= 0
	// A collector that is behind starts its next round early. g.collect also sets the flag, if it hits its limit.
	g.behind = isBacklogFull
	if isBacklogFull {
		// Give up on the deletions that may never be confirmed, or they would block all others.
		g.skipDeadNodes()
		g.skipUnhealthyReplicas()
		return nil
	}

	return view(func(tx *table.Txn) error {
		due := g.collect(tx, now, min(freeSlots, g.cfg.DeleteLimit))
		if err := tx.Err(); err != nil {
			return err // delete nothing: after a read error, a block in use could look unused
		}
		g.beginDeletions(due)
		return nil
	})
}

// backlogSlotsLeft returns how many more deletions may begin before the limit on unfinished deletions is reached.
func (g *collector) backlogSlotsLeft() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cfg.DeleteBacklog - g.backlog
}

// hasWaitedForReaders reports whether this om has led for long enough to delete blocks. A new leader does not know
// which blocks are being read, so it gives the readers time to report. While space is short, they get only ShortGrace.
func (g *collector) hasWaitedForReaders(now time.Time) bool {
	if g.readers.allHaveReported(now) {
		return true
	}
	return g.isSpaceShort && now.Sub(g.readers.since) >= ShortGrace
}

// collect returns the next freed blocks that the datanodes can delete.
//
// Freed blocks wait in a queue (table.Deleted), oldest first. collect continues where its last call stopped, until it
// has limit blocks or reaches a block whose grace period is not over. A block that is still needed is postponed.
func (g *collector) collect(tx *table.Txn, now time.Time, limit int) []*pendingDelete {
	batch := deletionBatch{
		ofObjectsBeingRead: g.readers.blocksOfFreedLayouts(tx),
		nodesByContainer:   map[uint64][]*commonpb.Node{},
	}

	// Retry the blocks that earlier calls have postponed.
	retries := g.postponed
	g.postponed = nil
	for _, row := range retries {
		if isQueued(tx, row) { // a consistency check may have cancelled the deletion meanwhile
			g.addOrPostpone(tx, &batch, row, now)
		}
	}

	var scannedBytes uint64
	for _, row := range table.Deleted.Scan(tx, nil, g.cursor()) {
		g.behind = len(batch.blocks) >= limit // if rows are left over, the next round starts early
		if g.behind || !g.hasGraceEnded(row, tx.Index(), now) {
			break
		}
		g.moveCursorPast(row)
		scannedBytes += row.Length
		g.addOrPostpone(tx, &batch, row, now)
	}

	// Update the estimate of how much space is about to become free.
	g.flow.noteCollected(g.cursor(), scannedBytes, batch.blocks)
	return batch.blocks
}

// cursor returns the row key at which the collector continues to read the queue of freed blocks.
func (g *collector) cursor() []byte { return table.PositionKey(g.index, g.ordinal) }

// moveCursorPast makes the collector continue after the given row of the queue of freed blocks.
func (g *collector) moveCursorPast(row *ompb.DeletedBlock) {
	g.index = row.Index
	g.ordinal = row.Ordinal + 1
}

// deletionBatch is the working state of one call of collect.
type deletionBatch struct {
	blocks             []*pendingDelete            // the blocks to delete
	ofObjectsBeingRead map[blockID]bool            // the blocks of removed large objects that clients still read
	nodesByContainer   map[uint64][]*commonpb.Node // a cache
}

// addOrPostpone adds a freed block to the batch, together with the datanodes that must delete it. If the block is still
// needed, it goes to g.postponed instead.
func (g *collector) addOrPostpone(tx *table.Txn, batch *deletionBatch, row *ompb.DeletedBlock, now time.Time) {
	// Readers of a large object hold the whole object, and other readers hold single blocks.
	isBeingRead := batch.ofObjectsBeingRead[idOf(row.Id)] || g.readers.holdsBlock(row, now, g.maxClockError)
	// noteIfInUse is a safety net: after a bug or damage, an object may still reference a freed block.
	if isBeingRead || g.contradictions.noteIfInUse(tx, row) {
		g.postponed = append(g.postponed, row)
		return
	}

	container := row.GetId().GetContainer()
	nodes, isCached := batch.nodesByContainer[container]
	if !isCached {
		nodes = g.nodes.Find(state.Container(tx, container).GetNodes())
		batch.nodesByContainer[container] = nodes
	}
	block := &pendingDelete{row: row, awaitedNodes: map[string]bool{}}
	for _, node := range nodes {
		block.awaitedNodes[node.Id] = true
	}
	batch.blocks = append(batch.blocks, block)
}

// sighting records the time at which rows up to an index of the log existed.
type sighting struct {
	upToIndex uint64
	seenAt    time.Time
}

// hasGraceEnded reports whether the grace period of a freed block is over. appliedIndex is the current raft index.
func (g *collector) hasGraceEnded(row *ompb.DeletedBlock, appliedIndex uint64, now time.Time) bool {
	// The clock may be fast. Go by the earliest that the true time can be, so that no block is deleted too soon.
	earliestNowNs := now.Add(-g.maxClockError).UnixNano()

	if mayBeInFuture := row.DeletedNs > earliestNowNs; mayBeInFuture {
		// A wrong clock may have dated the row years ahead. Rather than wait that long, count from when this leader
		// first saw the row. That is also safe for a row that is merely very fresh.
		firstSeen := g.noteMisdatedRow(row, appliedIndex, now)
		return now.Sub(firstSeen) >= g.grace()
	}
	cutoffNs := earliestNowNs - int64(g.grace())
	return row.DeletedNs <= cutoffNs
}

// noteMisdatedRow returns the time from which to count the grace period of a freed block whose own date is unusable.
// The first call for a block starts the period, and repeated calls return the same time.
//
// The collector handles freed blocks one by one, so with a timer for each, ten misdated blocks would take ten periods.
// Instead, one timer covers all blocks that were freed up to the current raft index, appliedIndex.
func (g *collector) noteMisdatedRow(row *ompb.DeletedBlock, appliedIndex uint64, now time.Time) time.Time {
	if isCovered := row.Index <= g.misdatedRows.upToIndex; !isCovered {
		g.misdatedRows = sighting{upToIndex: appliedIndex, seenAt: now}
	}
	return g.misdatedRows.seenAt
}

// beginDeletions queues the deletion of each block for the datanodes that hold it, and starts to track their
// confirmations. sendOrders later sends the queued deletions.
func (g *collector) beginDeletions(blocks []*pendingDelete) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.backlog += len(blocks)
	for _, block := range blocks {
		if len(block.awaitedNodes) == 0 { // no datanode holds the block, so it counts as deleted already
			g.confirmed = append(g.confirmed, block.row)
			continue
		}
		for node := range block.awaitedNodes {
			g.unsent[node] = append(g.unsent[node], block)
		}
		g.trackPending(block)
	}
}

// replicasChanged adjusts the unfinished deletions in a container after its replica set has changed. The added
// datanodes must delete the blocks too, and the removed datanodes no longer have to confirm.
func (g *collector) replicasChanged(container uint64, added, removed []string) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if len(added) > 0 {
		// A new datanode may have copied a block just before the others deleted it. So even the deletions that all
		// others have confirmed become pending again.
		g.reopen(container)
	}
	for block := range g.pendingByContainer[container] {
		for _, node := range added {
			if !block.awaitedNodes[node] {
				block.awaitedNodes[node] = true
				g.unsent[node] = append(g.unsent[node], block)
			}
		}
		for _, node := range removed {
			g.noteDeleted(block, node) // as if the datanode had confirmed the deletion
		}
	}
}

// reopen moves the deletions in a container from confirmed back to pending, so that they can be repeated on datanodes
// that have just received a copy of the container. The caller holds mu, and must add these datanodes to awaitedNodes.
func (g *collector) reopen(container uint64) {
	isInContainer := func(row *ompb.DeletedBlock) bool { return row.GetId().GetContainer() == container }
	for _, row := range g.confirmed {
		if isInContainer(row) {
			g.trackPending(&pendingDelete{row: row, awaitedNodes: map[string]bool{}})
		}
	}
	g.confirmed = slices.DeleteFunc(g.confirmed, isInContainer)
}

// trackPending adds a block to those that wait for a node. The caller holds mu.
func (g *collector) trackPending(block *pendingDelete) {
	id := block.row.GetId().GetContainer()
	if g.pendingByContainer[id] == nil {
		g.pendingByContainer[id] = map[*pendingDelete]bool{}
	}
	g.pendingByContainer[id][block] = true
}

// noteDeleted notes that a node no longer holds a block. After the last node, the deletion is confirmed, and the
// block's row can go. The caller holds mu.
func (g *collector) noteDeleted(block *pendingDelete, node string) {
	if !block.awaitedNodes[node] {
		return
	}
	delete(block.awaitedNodes, node)
	if len(block.awaitedNodes) > 0 {
		return
	}
	g.confirmed = append(g.confirmed, block.row)
	g.flow.confirm(block)
	id := block.row.GetId().GetContainer()
	delete(g.pendingByContainer[id], block)
	if len(g.pendingByContainer[id]) == 0 {
		delete(g.pendingByContainer, id)
	}
}

// skipDeadNodes stops waiting for dead datanodes, which would block all other deletions once the
// backlog is full. If such a node returns, package repair makes it quarantine the blocks.
func (g *collector) skipDeadNodes() {
	g.mu.Lock()
	defer g.mu.Unlock()
	dead := map[string]bool{}
	for _, n := range g.nodes.All() {
		if id := n.Node.Id; g.view.Health(id) == fleet.Dead {
			dead[id] = true
			delete(g.unsent, id) // the deletions that were still to be ordered
			g.orders.WithdrawDeletions(id)
		}
	}
	if len(dead) == 0 {
		return
	}
	for _, pending := range g.pendingByContainer {
		for block := range pending {
			for node := range block.awaitedNodes {
				if dead[node] {
					g.noteDeleted(block, node) // as if the node had confirmed the deletion
				}
			}
		}
	}
}

// sendOrders sends the deletions in g.unsent to their datanodes, as commands (orders) of up to maxBatch blocks. After
// an error, the rest stays in g.unsent for the next call.
func (g *collector) sendOrders(ctx context.Context) error {
	for node, blocks := range g.unsent {
		// An unhealthy replica may refuse a deletion, which fails the whole order. So keep its blocks apart.
		healthy, unhealthy := g.splitByHealth(node, blocks)
		batches := slices.Collect(slices.Chunk(healthy, maxBatch))
		batches = slices.AppendSeq(batches, slices.Chunk(unhealthy, maxBatch))

		for i, batch := range batches {
			if err := g.orderNode(ctx, node, batch); err != nil {
				g.unsent[node] = slices.Concat(batches[i:]...)
				return err
			}
		}
		delete(g.unsent, node)
	}
	return nil
}

// orderNode gives a datanode one order to delete blocks. They count as deleted there once it has confirmed the order.
func (g *collector) orderNode(ctx context.Context, node string, pending []*pendingDelete) error {
	blocks := make([]*commonpb.BlockID, len(pending))
	for i, block := range pending {
		blocks[i] = block.row.Id
	}
	failpoint.Hit("om/gc-before-send")
	msg := &dnpb.Order{What: &dnpb.Order_DeleteBlocks{DeleteBlocks: &dnpb.DeleteBlocks{Blocks: blocks}}}
	return g.orders.Give(ctx, node, msg, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, block := range pending {
			g.noteDeleted(block, node)
		}
	})
}

// forgetConfirmed removes blocks from om's stored deletion queue once all their datanodes have confirmed the deletion.
// A batch leaves g.confirmed only after its removal is committed, so the next call retries a failed batch.
func (g *collector) forgetConfirmed(ctx context.Context) error {
	for {
		g.mu.Lock()
		n := min(len(g.confirmed), maxBatch)
		batch := g.confirmed[:n:n]
		g.mu.Unlock()
		if n == 0 {
			return nil
		}
		failpoint.Hit("om/gc-after-ack")
		// Index and Ordinal make up the row key, so the request needs no other fields.
		positions := make([]*ompb.DeletedBlock, n)
		for i, row := range batch {
			positions[i] = &ompb.DeletedBlock{Index: row.Index, Ordinal: row.Ordinal}
		}
		_, err := g.propose(ctx, ompb.New(&ompb.ForgetDeletedBlocks{Blocks: positions}))
		if err != nil {
			return err
		}
		g.mu.Lock()
		g.confirmed = g.confirmed[n:]
		g.backlog -= n
		g.mu.Unlock()
	}
}
