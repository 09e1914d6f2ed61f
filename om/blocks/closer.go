package blocks

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// proposeFunc logs an internal request of om.
type proposeFunc = func(context.Context, *ompb.Request) (*ompb.Response, error)

// closer moves containers from CLOSING to CLOSED. It orders every datanode to close its replica,
// and waits until each replica is reported closed or the order is reported done. This takes longer
// while blocks are being written, because the datanode waits for them.
type closer struct {
	view     *fleet.View
	registry *fleet.Registry
	orders   *fleet.Orders
	propose  proposeFunc

	mu      sync.Mutex
	closing map[uint64]*closingContainer
}

type closingContainer struct {
	info    *ompb.ContainerInfo
	ordered map[string]bool // nodes with an order under way
	closed  map[string]bool // nodes that carried it out
}

func newCloser(view *fleet.View, r *fleet.Registry, o *fleet.Orders, propose proposeFunc) *closer {
	return &closer{view: view, registry: r, orders: o, propose: propose, closing: map[uint64]*closingContainer{}}
}

func (c *closer) add(info *ompb.ContainerInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closing[info.Id] = &closingContainer{info: info, ordered: map[string]bool{}, closed: map[string]bool{}}
}

// step advances every container that is CLOSING. While a container has open replicas, step tells their datanodes to
// close them. Once none is left, step marks the container as CLOSED. An error in one container does not stop the rest.
func (c *closer) step(ctx context.Context) error {
	var errs []error
	for _, container := range c.list() {
		if nodes := c.stillOpen(container); len(nodes) > 0 {
			errs = append(errs, c.sendCloseOrders(ctx, container, nodes))
		} else {
			errs = append(errs, c.markClosed(ctx, container.info.Id))
		}
	}
	return errors.Join(errs...)
}

// markClosed records in the metadata that a container is CLOSED, and stops tracking the container.
func (c *closer) markClosed(ctx context.Context, id uint64) error {
	failpoint.Hit("om/before-closed")
	_, err := c.propose(ctx, setContainerState(id, dnpb.ContainerState_CLOSED))
	if err != nil && !errors.Is(err, ozerr.ContainerNotFound) { // a container that is gone needs no closing
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.closing, id)
	return nil
}

func (c *closer) list() []*closingContainer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.closing))
}

// stillOpen returns the datanodes that must still close their replicas before a container counts as CLOSED.
//
// Dead datanodes are normally not waited for; they are told to close their replicas when they return. The exception is
// a container whose datanodes have all died with their replicas open.
func (c *closer) stillOpen(container *closingContainer) []string {
	c.mu.Lock()
	defer c.mu.Unlock()

	var openOnLiving, openOnDead []string
	for _, node := range container.info.Nodes {
		if !c.hasReplicaToClose(node, container) {
			continue
		}
		if c.countsAsDead(node) {
			openOnDead = append(openOnDead, node)
		} else {
			openOnLiving = append(openOnLiving, node)
		}
	}
	if allDiedWhileOpen := len(openOnDead) == len(container.info.Nodes); !allDiedWhileOpen {
		return openOnLiving
	}

	// A datanode can come back under a new id. Its replica is then available, and waiting for the old id is pointless.
	if c.hasLivingHolder(container.info.Id) {
		return nil
	}
	// No replica is known to be closed. The container stays CLOSING until a datanode returns or is removed, or until a
	// repair fetches the container from the backup.
	return openOnDead
}

// hasReplicaToClose reports whether a datanode has yet to close its replica of a container. The caller holds c.mu.
func (c *closer) hasReplicaToClose(node string, container *closingContainer) bool {
	if container.closed[node] { // the datanode has confirmed the order to close
		return false
	}
	if !c.registry.Has(node) { // the datanode has been removed from the cluster
		return false
	}
	return !c.reportedClosed(node, container.info.Id)
}

// countsAsDead reports whether a node is dead, or counts as dead here because all its disks have failed. Such a node
// takes no blocks, and cannot record the closing of a container that it has never written.
func (c *closer) countsAsDead(id string) bool {
	node := c.view.Status(id)
	works := func(d *dnpb.Disk) bool { return !d.Failed }
	allDisksFailed := len(node.Disks) > 0 && !slices.ContainsFunc(node.Disks, works)
	return node.Health == fleet.Dead || allDisksFailed
}

// hasLivingHolder reports whether a node that is not dead holds the container.
func (c *closer) hasLivingHolder(container uint64) bool {
	return slices.ContainsFunc(c.view.Holders(container), func(id string) bool {
		return c.view.Health(id) != fleet.Dead
	})
}

// reportedClosed reports whether a node's replica takes no more blocks, which is also true of a damaged one.
func (c *closer) reportedClosed(nodeID string, container uint64) bool {
	r, _ := c.view.Replica(nodeID, container)
	switch r.GetState() {
	case dnpb.ContainerState_CLOSED, dnpb.ContainerState_QUASI_CLOSED, dnpb.ContainerState_UNHEALTHY:
		return true
	}
	return false
}

// sendCloseOrders tells each of the nodes to close its replica, unless the node has got that order before.
func (c *closer) sendCloseOrders(ctx context.Context, cc *closingContainer, nodes []string) error {
	for _, id := range nodes {
		c.mu.Lock()
		ordered := cc.ordered[id]
		cc.ordered[id] = true
		c.mu.Unlock()
		if ordered {
			continue
		}
		msg := &dnpb.Order{
			What: &dnpb.Order_CloseContainer{CloseContainer: &dnpb.CloseContainer{Container: cc.info.Id}},
		}
		onDone := func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			cc.closed[id] = true
		}
		if err := c.orders.Give(ctx, id, msg, onDone); err != nil {
			c.mu.Lock()
			delete(cc.ordered, id) // so that the next call tries again
			c.mu.Unlock()
			return err
		}
	}
	return nil
}

func setContainerState(id uint64, st dnpb.ContainerState) *ompb.Request {
	return ompb.New(&ompb.SetContainerState{Container: id, State: st})
}
