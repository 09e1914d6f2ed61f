// The order that removes a replica or a shard.

package datanode

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// remove carries out a DeleteContainer order, unless the order is out of date. It may come from a deposed leader, or
// may have waited for a long time. So the log stays in two cases:
//   - om says that this datanode is in the container's replica set.
//   - A later order repairs the log, which may then join that set. Later orders have higher ids, even across leaders.
func (o *orders) remove(ctx context.Context, orderID uint64, id store.LogID) error {
	c, err := o.containerAtOM(ctx, id.Container)
	if err != nil {
		return err
	}
	if o.s.isInReplicaSet(c, id.Shard) {
		return ozerr.New(ozerr.InvalidRequest, "%v is not removed: this datanode is in its replica set", id)
	}
	o.mu.Lock()
	stale := orderID < o.lastRepairOrder[id]
	o.removing[id] = !stale // no repair begins during the removal
	o.mu.Unlock()
	if stale {
		err = ozerr.New(ozerr.InvalidRequest, "%v is not removed: a later order was to repair it", id)
	} else {
		err = o.s.set.DeleteContainer(ctx, id)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.removing, id)
	if err == nil && o.lastRepairOrder[id] < orderID {
		delete(o.lastRepairOrder, id)
	}
	return err
}

// containerAtOM asks om for the current description of a container, with its replica set. The result is nil if om has
// retired the container on purpose. A container that om merely does not know is an error, so its log stays.
func (o *orders) containerAtOM(ctx context.Context, container uint64) (*ompb.ContainerInfo, error) {
	if o.s.cfg.Leader == nil {
		return nil, ozerr.New(ozerr.NotSupported,
			"removing container %d needs a connection to the metadata server", container)
	}
	page, err := listBlocksAtOM(ctx, o.s.cfg.Leader, container, 0, 1) // the smallest page: no block is needed
	e, ok := errors.AsType[*ozerr.Error](err)
	isNotFound := ok && e.Code == ozerr.ContainerNotFound
	if isNotFound && e.Detail == ozerr.Retired {
		return nil, nil
	}
	return page.GetContainer(), err
}
