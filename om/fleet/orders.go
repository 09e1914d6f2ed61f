package fleet

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// resendAfter is the time after which an order is sent again if the node has not reported it done. The
// heartbeat response may have been lost, or the node may have restarted. Orders are idempotent.
const resendAfter = 10 * time.Second

// Orders are the leader's instructions to datanodes. Heartbeat responses carry them until the
// node reports them done. They are kept in memory only: a new leader derives its own from the
// tables, with ids that no earlier leader used. All methods are safe for concurrent use.
type Orders struct {
	ids *ids.Range

	mu     sync.Mutex
	byNode map[string]map[uint64]*order
}

type order struct {
	msg       *dnpb.Order
	sent      time.Time
	onDone    func()
	onFailure func(*dnpb.OrderFailure) // nil: a failed order is sent again
}

func NewOrders(ids *ids.Range) *Orders {
	return &Orders{ids: ids, byNode: map[string]map[uint64]*order{}}
}

// Give queues an order. done is called once, when the node has reported the order done.
func (o *Orders) Give(ctx context.Context, nodeID string, msg *dnpb.Order, done func()) error {
	_, err := o.GiveOrFail(ctx, nodeID, msg, done, nil)
	return err
}

// GiveOrFail queues an order for a datanode. When the datanode reports the outcome, either done or failed is called,
// once. After a call of withdraw, the order is no longer sent, and neither callback runs.
func (o *Orders) GiveOrFail(ctx context.Context, nodeID string, msg *dnpb.Order, done func(),
	failed func(*dnpb.OrderFailure)) (withdraw func(), err error) {
	id, err := o.ids.Take(ctx, 1)
	if err != nil {
		return nil, err
	}
	msg.Id = id
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byNode[nodeID] == nil {
		o.byNode[nodeID] = map[uint64]*order{}
	}
	o.byNode[nodeID][id] = &order{msg: msg, onDone: done, onFailure: failed}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.byNode[nodeID], id)
	}, nil
}

// Forget drops all orders to a node.
func (o *Orders) Forget(nodeID string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.byNode, nodeID)
}

// WithdrawDeletions cancels all deletions of blocks on a node.
func (o *Orders) WithdrawDeletions(nodeID string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.byNode[nodeID], func(_ uint64, ord *order) bool { return ord.msg.GetDeleteBlocks() != nil })
}

// Fail handles a node's report of orders that it could not carry out.
func (o *Orders) Fail(nodeID string, failures []*dnpb.OrderFailure) {
	for _, f := range failures {
		if ord := o.end(nodeID, f.GetId(), true /* hasFailed */); ord != nil {
			ord.onFailure(f)
		}
	}
}

// Done handles a node's report of finished orders. It ignores the orders of other leaders.
func (o *Orders) Done(nodeID string, ids []uint64) {
	for _, id := range ids {
		if ord := o.end(nodeID, id, false /* hasFailed */); ord != nil {
			ord.onDone()
		}
	}
}

// end removes a pending order that a datanode has reported as done or failed, and returns the order so that the caller
// can run its callback. It returns nil if the order is unknown, or has to stay pending.
func (o *Orders) end(nodeID string, orderID uint64, hasFailed bool) *order {
	o.mu.Lock()
	defer o.mu.Unlock()
	pending := o.byNode[nodeID][orderID]
	if pending == nil {
		return nil
	}
	if hasFailed && pending.onFailure == nil {
		return nil // no callback handles the failure, so the order will be sent again
	}
	delete(o.byNode[nodeID], orderID)
	return pending
}

// Pending returns up to limit orders to send now: first those that were never sent, oldest
// first, then those that were sent longest ago.
func (o *Orders) Pending(nodeID string, now time.Time, limit int) []*dnpb.Order {
	o.mu.Lock()
	defer o.mu.Unlock()
	var due []*order
	for _, ord := range o.byNode[nodeID] {
		if ord.sent.IsZero() || now.Sub(ord.sent) >= resendAfter {
			due = append(due, ord)
		}
	}
	slices.SortFunc(due, func(a, b *order) int {
		return cmp.Or(a.sent.Compare(b.sent), cmp.Compare(a.msg.Id, b.msg.Id))
	})
	due = due[:min(len(due), limit)]
	out := make([]*dnpb.Order, len(due))
	for i, ord := range due {
		ord.sent = now
		out[i] = ord.msg
	}
	return out
}

// HasUnsent reports whether a node has an order that Pending has never returned.
func (o *Orders) HasUnsent(nodeID string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, ord := range o.byNode[nodeID] {
		if ord.sent.IsZero() {
			return true
		}
	}
	return false
}

// Count returns the number of unfinished orders to all nodes.
func (o *Orders) Count() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := 0
	for _, m := range o.byNode {
		n += len(m)
	}
	return n
}
