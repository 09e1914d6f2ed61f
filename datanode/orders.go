package datanode

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	maxOrders    = 256           // waiting in each queue; om repeats dropped ones
	orderTimeout = time.Minute   // for an order that copies nothing
	copyTimeout  = 6 * time.Hour // for a repair, whose calls have their own timeouts
)

// orders carries out the orders of om: small ones one at a time, and several repairs in
// parallel. om repeats an order until it is reported as done. So an order that is queued or
// running is not added again. A failed order is reported, and om may repeat it.
type orders struct {
	s           *Server
	quickQueue  chan *dnpb.Order
	repairQueue chan *dnpb.Order
	rate        *rate.Limiter // of all copies together

	mu              sync.Mutex
	queued          map[uint64]bool        // waiting or running
	lastRepairOrder map[store.LogID]uint64 // the latest order to repair
	removing        map[store.LogID]bool   // being removed
	copied          map[uint64]uint64      // bytes of the running repairs, by container
	lastCopy        time.Time
}

func newOrders(s *Server) *orders {
	return &orders{
		copied:          map[uint64]uint64{},
		s:               s,
		quickQueue:      make(chan *dnpb.Order, maxOrders),
		repairQueue:     make(chan *dnpb.Order, maxOrders),
		rate:            limiter(s.cfg.CopyRate),
		queued:          map[uint64]bool{},
		lastRepairOrder: map[store.LogID]uint64{},
		removing:        map[store.LogID]bool{},
	}
}

// add queues the orders that om has sent in a heartbeat response.
//
// om repeats an order until it hears the result. So add skips the orders that are already queued or running, and those
// whose result is still on its way to om.
func (o *orders) add(received []*dnpb.Order, om *link) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, order := range received {
		orderID := order.GetId()
		if o.queued[orderID] || om.hasUnreportedResult(orderID) {
			continue
		}

		queue := o.quickQueue
		if repair := order.GetReconcileContainer(); repair != nil {
			queue = o.repairQueue // repairs can take hours, and must not hold up the other orders
			// Remember the repair, so that remove can refuse an older order to delete the same replica.
			replica := logOf(repair)
			o.lastRepairOrder[replica] = max(o.lastRepairOrder[replica], orderID)
		}

		select {
		case queue <- order:
			o.queued[orderID] = true
		default: // the queue is full, and om will repeat the order
		}
	}
}

// run carries out orders until ctx ends.
func (o *orders) run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { o.work(ctx, o.quickQueue, orderTimeout) })
	const maxCopies = 10 // at a time, as in Ozone
	for range min(maxCopies, o.s.cfg.Memory.Repairs()) {
		wg.Go(func() { o.work(ctx, o.repairQueue, copyTimeout) })
	}
	wg.Wait()
}

// work carries out the orders of a queue one at a time, each within timeout, until ctx ends.
func (o *orders) work(ctx context.Context, queue <-chan *dnpb.Order, timeout time.Duration) {
	for {
		select {
		case <-ctx.Done():
			return
		case order := <-queue:
			o.execute(ctx, order, timeout)
		}
	}
}

// execute carries out an order, and queues its result for the next heartbeat to every om.
func (o *orders) execute(ctx context.Context, order *dnpb.Order, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	start := time.Now()
	err := o.do(ctx, order)

	isStillClosing := errors.Is(err, store.ErrClosing) // a container cannot close until its writers have finished
	isShuttingDown := err != nil && errors.Is(ctx.Err(), context.Canceled)
	switch {
	case isStillClosing, isShuttingDown:
		// Report nothing, so that om repeats the order.
		o.s.log.Debug().Err(err).Uint64("order", order.GetId()).Msg("order not done yet")
	case err != nil:
		o.s.metrics.ordered(err)
		o.s.log.Warn().Err(err).Uint64("order", order.GetId()).Msg("order failed")
		for _, om := range o.s.links {
			om.reportFailure(order.GetId(), err)
		}
	default:
		o.s.metrics.ordered(nil)
		o.s.log.Debug().Uint64("order", order.GetId()).Dur("took", time.Since(start)).Msg("order carried out")
		for _, om := range o.s.links {
			om.acknowledge(order.GetId())
		}
	}

	// Forget the order only now that its result is recorded. Otherwise a repetition from om could run it twice.
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.queued, order.GetId())
}

// do carries out an order according to its kind.
func (o *orders) do(ctx context.Context, order *dnpb.Order) error {
	switch what := order.GetWhat().(type) {
	case *dnpb.Order_DeleteBlocks:
		return o.s.store.Delete(ctx, what.DeleteBlocks.GetBlocks())
	case *dnpb.Order_CloseContainer:
		return o.s.store.CloseContainer(ctx, what.CloseContainer.GetContainer())
	case *dnpb.Order_DeleteContainer:
		return o.remove(ctx, order.GetId(), logOf(what.DeleteContainer))
	case *dnpb.Order_ReconcileContainer:
		return o.reconcile(ctx, what.ReconcileContainer)
	default:
		return ozerr.New(ozerr.NotSupported, "order %d of a kind that this version doesn't know", order.GetId())
	}
}

// logOf returns the replica or the shard that an order is about.
func logOf(order interface {
	GetContainer() uint64
	GetShard() uint32
}) store.LogID {
	return store.LogID{Container: order.GetContainer(), Shard: dnpb.Shard(order.GetShard())}
}
