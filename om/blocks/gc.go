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

// maxOrder bounds the blocks in one order, and in one entry of the log.
const maxOrder = 1000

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
	lag       time.Duration // grace periods are judged at the time lag before now
	short     bool          // see SetShort
	behind    bool          // the last step has left blocks whose grace period is over
	met       misdated
	index     uint64 // position of the next row
	ordinal   uint32
	kept      []*ompb.DeletedBlock        // rows before that position whose blocks are being read or in use
	unordered map[string][]*pendingDelete // by node

	flow flow

	mu        sync.Mutex
	waiting   map[uint64]map[*pendingDelete]bool // for a node, by container
	backlog   int                                // rows read and not yet removed
	confirmed []*ompb.DeletedBlock               // deleted everywhere; their rows can go
}

// pendingDelete is a freed block and the nodes that have not confirmed its deletion.
type pendingDelete struct {
	row     *ompb.DeletedBlock
	waiting map[string]bool
	partOf  *deletion // nil: the deletion has been confirmed before
}

func newCollector(cfg *Config, v *fleet.View, nodes *fleet.Registry, o *fleet.Orders, propose proposeFunc) *collector {
	return &collector{
		cfg:       cfg,
		view:      v,
		nodes:     nodes,
		orders:    o,
		propose:   propose,
		readers:   newReaders(cfg.DeleteGrace),
		unordered: map[string][]*pendingDelete{},
		waiting:   map[uint64]map[*pendingDelete]bool{},
	}
}

// step removes the rows of blocks that are deleted everywhere, and orders further deletions. The caller must first read
// the time now, and then confirm that this om still leads.
func (g *collector) step(ctx context.Context, now time.Time, view func(func(*table.Txn) error) error) error {
	if err := g.forgetConfirmed(ctx); err != nil {
		return err
	}
	g.mu.Lock()
	freeSlots := g.cfg.DeleteBacklog - g.backlog
	g.mu.Unlock()
	// A new leader does not know which blocks are being read, so it waits one grace period for the readers to tell it.
	// While space is short (g.short), a shorter period applies.
	isShortGraceOver := g.short && now.Sub(g.readers.since) >= ShortGrace
	if !g.readers.allHaveReported(now) && !isShortGraceOver {
		return nil
	}
	if err := g.forgetLayouts(ctx, now, view); err != nil {
		return err
	}
	g.behind = freeSlots <= 0
	if g.behind { // deletions that may never be confirmed must not block all others
		g.skipDeadNodes()
		g.skipUnhealthyLogs()
		return g.sendOrders(ctx)
	}
	err := view(func(tx *table.Txn) error {
		pending := g.collect(tx, now, min(freeSlots, g.cfg.DeleteLimit))
		// After a read error, a block in use could look unused, so nothing is deleted.
		if tx.Err() == nil {
			g.beginDeletions(pending)
		}
		return tx.Err()
	})
	if err != nil {
		return err
	}
	return g.sendOrders(ctx)
}

// collect returns the freed blocks whose grace period is over, each with the nodes that must delete it. It continues in
// the queue of deleted blocks where the last call has stopped, up to limit blocks or the first row that is too young.
// Blocks that are being read, or are in use although they are queued, go to g.kept for the next call.
func (g *collector) collect(tx *table.Txn, now time.Time, limit int) []*pendingDelete {
	nodes := map[uint64][]*commonpb.Node{} // by container
	var out []*pendingDelete
	inLayouts := g.readers.blocksOfFreedLayouts(tx) // the blocks of removed versions that are still being read
	add := func(row *ompb.DeletedBlock) {
		isBeingRead := inLayouts[idOf(row.Id)] || g.readers.has(row, now, g.lag)
		if isBeingRead || g.contradictions.noteIfInUse(tx, row) {
			g.kept = append(g.kept, row)
			return
		}
		id := row.GetId().GetContainer()
		if _, ok := nodes[id]; !ok {
			nodes[id] = g.nodes.Find(state.Container(tx, id).GetNodes())
		}
		block := &pendingDelete{row: row, waiting: map[string]bool{}}
		for _, n := range nodes[id] {
			block.waiting[n.Id] = true
		}
		out = append(out, block)
	}
	// First the rows that earlier steps have kept, then the new ones.
	kept := g.kept
	g.kept = nil
	for _, row := range kept {
		if isQueued(tx, row) { // a check may have removed the row meanwhile
			add(row)
		}
	}
	var bytesPassed uint64
	for _, row := range table.Deleted.Scan(tx, nil, table.PositionKey(g.index, g.ordinal)) {
		g.behind = len(out) >= limit
		if g.behind || !g.expired(row, tx.Index(), now) {
			break
		}
		g.index = row.Index
		g.ordinal = row.Ordinal + 1
		bytesPassed += row.Length
		add(row)
	}
	g.flow.noteCollected(table.PositionKey(g.index, g.ordinal), bytesPassed, out)
	return out
}

// misdated records the time at which rows up to an index of the log existed.
type misdated struct {
	index uint64
	at    time.Time
}

// expired reports whether the grace period of a row is over. A wrong clock may have dated the row
// in the future. Then the period starts when this leader first sees the row.
func (g *collector) expired(row *ompb.DeletedBlock, applied uint64, now time.Time) bool {
	dated := now.Add(-g.lag).UnixNano() // the earliest that the true time can be
	if row.DeletedNs <= dated {
		return row.DeletedNs <= dated-int64(g.grace())
	}
	// g.met says that all rows up to a log index existed at a certain time. It is set to the applied index, so that all
	// rows that exist now share one grace period, instead of waiting one after the other.
	if row.Index > g.met.index {
		g.met = misdated{index: applied, at: now}
	}
	return now.Sub(g.met.at) >= g.grace()
}

// beginDeletions begins the deletion of freed blocks. Each block is queued for an order to every node that has to
// delete it (block.waiting). A block without such a node counts as deleted at once.
func (g *collector) beginDeletions(pending []*pendingDelete) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.backlog += len(pending)
	for _, block := range pending {
		if len(block.waiting) == 0 {
			g.confirmed = append(g.confirmed, block.row)
			continue
		}
		for n := range block.waiting {
			g.unordered[n] = append(g.unordered[n], block)
		}
		g.await(block)
	}
}

// replicasChanged notes a new replica set: nodes that left it need not confirm deletions any more,
// and new ones have to delete too.
func (g *collector) replicasChanged(container uint64, added, removed []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(added) > 0 {
		// A new member may have copied blocks whose deletion the old members have confirmed, so those are pending
		// again.
		g.reopen(container)
	}
	for block := range g.waiting[container] {
		for _, n := range added {
			if !block.waiting[n] {
				block.waiting[n] = true
				g.unordered[n] = append(g.unordered[n], block)
			}
		}
		for _, n := range removed {
			g.noteDeleted(block, n)
		}
	}
}

// reopen makes the confirmed deletions of a container pending again. A new member of the replica set keeps blocks that
// still have a row. The caller holds mu, and adds nodes to wait for.
func (g *collector) reopen(container uint64) {
	g.confirmed = slices.DeleteFunc(g.confirmed, func(row *ompb.DeletedBlock) bool {
		if row.GetId().GetContainer() != container {
			return false
		}
		g.await(&pendingDelete{row: row, waiting: map[string]bool{}})
		return true
	})
}

// await adds a block to those that wait for a node. The caller holds mu.
func (g *collector) await(block *pendingDelete) {
	id := block.row.GetId().GetContainer()
	if g.waiting[id] == nil {
		g.waiting[id] = map[*pendingDelete]bool{}
	}
	g.waiting[id][block] = true
}

// noteDeleted notes that a node no longer holds a block. After the last node, the deletion is confirmed, and the
// block's row can go. The caller holds mu.
func (g *collector) noteDeleted(block *pendingDelete, node string) {
	if !block.waiting[node] {
		return
	}
	delete(block.waiting, node)
	if len(block.waiting) > 0 {
		return
	}
	g.confirmed = append(g.confirmed, block.row)
	g.flow.confirm(block)
	id := block.row.GetId().GetContainer()
	delete(g.waiting[id], block)
	if len(g.waiting[id]) == 0 {
		delete(g.waiting, id)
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
			delete(g.unordered, id) // the deletions that were still to be ordered
			g.orders.WithdrawDeletions(id)
		}
	}
	if len(dead) == 0 {
		return
	}
	for _, pending := range g.waiting {
		for block := range pending {
			for node := range block.waiting {
				if dead[node] {
					g.noteDeleted(block, node) // as if the node had confirmed the deletion
				}
			}
		}
	}
}

// sendOrders turns the deletions that have not been ordered yet (g.unordered) into orders for their datanodes. After an
// error, the rest stays in g.unordered for the next call.
func (g *collector) sendOrders(ctx context.Context) error {
	for node := range g.unordered {
		// An order fails as a whole, so blocks in unhealthy replicas get separate orders. The node's list is rearranged
		// to match the loop below, so that each chunk that was sent can be cut off its front.
		healthy, unhealthy := g.splitByHealth(node, g.unordered[node])
		g.unordered[node] = slices.Concat(healthy, unhealthy)
		for _, group := range [][]*pendingDelete{healthy, unhealthy} {
			for blocks := range slices.Chunk(group, maxOrder) {
				if err := g.orderNode(ctx, node, blocks); err != nil {
					return err
				}
				g.unordered[node] = g.unordered[node][len(blocks):]
			}
		}
		delete(g.unordered, node)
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

// forgetConfirmed removes the rows of blocks that are deleted everywhere.
func (g *collector) forgetConfirmed(ctx context.Context) error {
	for {
		g.mu.Lock()
		n := min(len(g.confirmed), maxOrder)
		batch := g.confirmed[:n:n]
		g.mu.Unlock()
		if n == 0 {
			return nil
		}
		failpoint.Hit("om/gc-after-ack")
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
