// The order that removes a replica or a shard.

package datanode

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// remove carries out om's order to delete a replica or shard, unless the order is out of date.
//
// The order may come from a deposed leader, or may have waited for a long time. So remove first makes sure that om does
// not count on the replica now, and has not ordered its repair since.
func (o *orders) remove(ctx context.Context, orderID uint64, replica store.LogID) error {
	container, err := o.containerAtOM(ctx, replica.Container)
	if err != nil {
		return err
	}
	if o.s.isInReplicaSet(container, replica.Shard) {
		return ozerr.New(ozerr.InvalidRequest, "%v is not removed: this datanode is in its replica set", replica)
	}
	if !o.tryBeginRemoval(orderID, replica) {
		return ozerr.New(ozerr.InvalidRequest, "%v is not removed: a later order was to repair it", replica)
	}

	err = o.s.store.DeleteContainer(ctx, replica)
	o.endRemoval(orderID, replica, err)
	return err
}

// tryBeginRemoval marks a replica as being removed, which keeps repairs from starting until endRemoval. It returns
// false if om has ordered a repair after the removal, because om may be about to count on the repaired replica.
func (o *orders) tryBeginRemoval(removalOrderID uint64, replica store.LogID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.lastRepairOrder[replica] > removalOrderID { // later orders have higher ids, even across leaders
		return false
	}
	o.removing[replica] = true
	return true
}

// endRemoval allows repairs of a replica again. removalErr is the result of the removal.
func (o *orders) endRemoval(removalOrderID uint64, replica store.LogID, removalErr error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.removing, replica)

	// lastRepairOrder protects a repaired replica from outdated orders to remove it. Once the replica is gone, there is
	// nothing to protect, unless om has meanwhile ordered a new repair. Later orders have higher ids.
	repairWasEarlier := o.lastRepairOrder[replica] < removalOrderID
	if removalErr == nil && repairWasEarlier {
		delete(o.lastRepairOrder, replica)
	}
}

// containerAtOM asks om for the current description of a container, with its replica set. It returns nil, nil if om has
// retired the container on purpose. If om merely does not know the container, it returns an error, so that the
// container's data is not deleted.
func (o *orders) containerAtOM(ctx context.Context, container uint64) (*ompb.ContainerInfo, error) {
	if o.s.cfg.Leader == nil {
		return nil, ozerr.New(ozerr.NotSupported,
			"removing container %d needs a connection to the metadata server", container)
	}
	// The description comes with any listing of the container's blocks, so ask for the shortest one.
	const afterBlock, limit = 0, 1
	page, err := listBlocksAtOM(ctx, o.s.cfg.Leader, container, afterBlock, limit)
	e, ok := errors.AsType[*ozerr.Error](err)
	isNotFound := ok && e.Code == ozerr.ContainerNotFound
	if isNotFound && e.Detail == ozerr.Retired {
		return nil, nil
	}
	return page.GetContainer(), err
}
