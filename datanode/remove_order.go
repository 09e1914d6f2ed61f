// The orders that remove a replica or a shard.

package datanode

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// remove carries out a DeleteContainer order, unless the replica is needed. The order may
// come from a deposed leader, or have waited for a long time, and this replica may have
// joined the replica set since. So om is asked first.
func (o *orders) remove(ctx context.Context, order, id uint64) error {
	if o.s.cfg.Leader == nil {
		return ozerr.New(ozerr.NotSupported, "removing container %d needs a connection to om", id)
	}
	page, err := listBlocksAtOM(ctx, o.s.cfg.Leader, id, 0, 1)
	if err != nil {
		return err
	}
	if o.s.inReplicaSet(page.GetContainer()) {
		return ozerr.New(ozerr.InvalidRequest, "container %d is not removed: this datanode is in its replica set", id)
	}
	return o.unlessStale(order, subject{container: id}, func() error { return o.s.set.DeleteContainer(ctx, id) })
}

// removeShard carries out a DeleteShard order, unless the shard is needed. It takes the same care as remove. Of
// several shards of the epoch, it removes those that are not needed.
func (o *orders) removeShard(ctx context.Context, order uint64, what *dnpb.DeleteShard) error {
	id, epoch := what.GetContainer(), what.GetEpoch()
	shards := slices.DeleteFunc(slices.Clone(o.s.set.Shards(id)),
		func(sh *store.Shard) bool { return sh.Epoch() != epoch })
	if len(shards) == 0 {
		return nil
	}
	if order < epoch {
		return ozerr.New(ozerr.InvalidRequest, "the shard of container %d is not removed: it is newer than the order",
			id)
	}
	if o.s.cfg.Leader == nil {
		return ozerr.New(ozerr.NotSupported, "removing a shard of container %d needs a connection to om", id)
	}
	page, err := listBlocksAtOM(ctx, o.s.cfg.Leader, id, 0, 1)
	if err != nil {
		return err
	}
	if c := page.GetContainer(); len(page.GetBlocks()) > 0 || c.GetPreserved() {
		shards = slices.DeleteFunc(shards, func(sh *store.Shard) bool { return o.s.isMember(c, sh) })
	}
	if len(shards) == 0 {
		return ozerr.New(ozerr.InvalidRequest, "the shard of container %d is not removed: it is in use", id)
	}
	return o.unlessStale(order, subject{id, epoch}, func() (err error) {
		for _, sh := range shards {
			err = errors.Join(err, sh.Remove(ctx))
		}
		return err
	})
}

// unlessStale calls remove, unless the order is older than one to repair the same, which may be about to
// join the container. Order ids increase, also from leader to leader.
func (o *orders) unlessStale(order uint64, what subject, remove func() error) error {
	release, err := o.claim(what)
	if err != nil {
		return err
	}
	defer release()
	o.mu.Lock()
	stale := order < o.repairs[what]
	o.mu.Unlock()
	if stale {
		return ozerr.New(ozerr.InvalidRequest, "container %d is not removed: a later order was to repair it",
			what.container)
	}
	err = remove()
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil && o.repairs[what] < order {
		delete(o.repairs, what)
	}
	return err
}
