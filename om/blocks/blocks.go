// Package blocks allocates the blocks of objects, closes full containers, and deletes the
// blocks that no object references any more. It also signs block tokens. It runs on the leader.
package blocks

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Manager manages open containers and freed blocks during one term of the leader.
type Manager struct {
	cfg         Config
	node        *raftnode.Node
	view        *fleet.View
	nodes       *fleet.Registry
	leaderSince time.Time // start of the term
	ending      <-chan struct{}

	alloc  *allocator
	closer *closer
	gc     *collector

	estimator fleet.Estimator

	fullSince atomic.Pointer[time.Time] // since then, no allocation has found space; nil: the last one has
	lastFull  atomic.Pointer[time.Time] // when an allocation last found no space
}

// New returns a Manager without containers; Load adds them. ending is closed when om stops.
func New(cfg Config, node *raftnode.Node, view *fleet.View, nodes *fleet.Registry, orders *fleet.Orders,
	ending <-chan struct{}) *Manager {
	const idsPerReservation = 100_000 // block ids are reserved in bulk, because each reservation is a raft entry

	m := &Manager{cfg: cfg, node: node, view: view, nodes: nodes, leaderSince: time.Now(), ending: ending}
	m.alloc = newAllocator(&m.cfg, view, nodes, ids.New("block", idsPerReservation, node.Change), node.Change)
	m.closer = newCloser(view, nodes, orders, node.Change)
	m.gc = newCollector(&m.cfg, view, nodes, orders, node.Change)
	return m
}

// Load adds a container of an earlier term, as it is in the metadata.
func (m *Manager) Load(c *ompb.ContainerInfo) {
	switch c.State {
	case dnpb.ContainerState_OPEN:
		m.alloc.add(c)
	case dnpb.ContainerState_CLOSING:
		m.closer.add(c)
	}
}

// OpenContainers returns how many containers take new blocks.
func (m *Manager) OpenContainers() int { return m.alloc.count() }

// Committed counts the bytes that a logged request has committed.
func (m *Manager) Committed(req *ompb.Request) { m.alloc.addCommittedBytes(committedBlocks(req)) }

// committedBlocks returns the blocks that req assigns to an object or a part.
func committedBlocks(req *ompb.Request) []*commonpb.Block {
	switch op := req.Op.(type) {
	case *ompb.Request_CommitKey:
		return op.CommitKey.GetBlocks()
	case *ompb.Request_CommitPart:
		return op.CommitPart.GetBlocks()
	}
	return nil
}

// CloseContainer stops leasing blocks in a container, and marks the container as CLOSING in the metadata. The datanodes
// close their replicas later, in the background.
func (m *Manager) CloseContainer(ctx context.Context, id uint64) error {
	container := m.alloc.remove(id)
	if container == nil {
		return nil // the container is not open, or another call is closing it
	}

	_, err := m.node.Change(ctx, setContainerState(id, dnpb.ContainerState_CLOSING))
	isAlreadyClosing := errors.Is(err, ozerr.InvalidRequest)
	if err != nil && !isAlreadyClosing {
		// Put the container back among the open ones, so that a later call can try again.
		m.alloc.add(container)
		return err
	}
	m.closer.add(container)
	return nil
}

// CloseDueContainers closes containers that are full, old or short of replicas, and continues
// with those that are closing.
func (m *Manager) CloseDueContainers(ctx context.Context) error {
	if err := m.closeAll(ctx, m.alloc.containersToClose(time.Now())); err != nil {
		return err
	}
	return m.closer.step(ctx)
}

// CloseLarger begins to close the open containers that contain data, and at least this many bytes.
func (m *Manager) CloseLarger(ctx context.Context, bytes uint64) error {
	return m.closeAll(ctx, m.alloc.largeContainers(bytes))
}

func (m *Manager) closeAll(ctx context.Context, ids []uint64) error {
	for _, id := range ids {
		if err := m.CloseContainer(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// DeleteFreed orders datanodes to delete blocks whose grace period is over, and removes the
// rows of those that are deleted everywhere. lag is how far the earliest possible time is
// behind now. Only one call may run at a time.
func (m *Manager) DeleteFreed(ctx context.Context, now time.Time, lag time.Duration) error {
	if err := m.node.ReadIndex(ctx); err != nil { // readers may talk to a newer leader
		return err
	}
	m.gc.maxClockError = lag
	return m.gc.step(ctx, now, m.node.View)
}

// ReplicasChanged records a change of a container's replica set. It must not run at the same time as
// DeleteFreed.
func (m *Manager) ReplicasChanged(container uint64, added, removed []string) {
	m.gc.replicasChanged(container, added, removed)
}

// Keep postpones the deletion of blocks that a client is still reading.
func (m *Manager) Keep(op *ompb.KeepBlocks) error {
	if op.Layout != nil {
		return m.gc.readers.keepLayout(op.Layout, time.Now())
	}
	return m.gc.readers.keep(op.Blocks, time.Now())
}
