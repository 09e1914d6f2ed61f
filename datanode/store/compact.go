package store

import (
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Compaction defines when a closed container is rewritten without its dead bytes.
type Compaction struct {
	// MinDead is the least number of dead bytes on the disk.
	MinDead int64 `conf:"mini.datanode.compact.min.dead"`
	// Ratio is the least fraction of the log that is dead.
	Ratio float64 `conf:"mini.datanode.compact.dead.ratio"`
}

// worthCompacting reports whether the container is closed, healthy, and holds enough dead
// bytes.
func (c *container) worthCompacting(rule Compaction) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.state != dnpb.ContainerState_CLOSED || c.writeErr != nil || c.building {
		return false
	}
	if c.allocated-int64(c.index.bytes) < rule.MinDead {
		return false // saves a pass over all blocks
	}
	dead := c.allocated - c.liveSize()
	return dead >= rule.MinDead && float64(dead) >= rule.Ratio*float64(c.allocated)
}

// liveSize estimates the size of the log without dead bytes. c.mu is held.
func (c *container) liveSize() int64 {
	n := int64(format.NewLogSize)
	for _, r := range c.index.rows {
		if r.deleted() {
			n += 8 // in the table of a delete record
			continue
		}
		units := (int64(r.length) + format.Unit - 1) / format.Unit
		n += format.RecordHeaderSize + int64(r.length) + 8*units + 8
	}
	return n
}

// Compact rewrites the containers of a disk that hold enough dead bytes, one at a time. It
// returns how many bytes of the disk it freed. throttle is called before bytes are copied. A
// container with a bad block is left unchanged, and the block is reported.
func (s *Set) Compact(ctx context.Context, dir string, rule Compaction,
	throttle func(context.Context, int) error) (freed int64, err error) {
	var errs []error
	for _, c := range s.containers() {
		if c.disk.Dir != dir || c.disk.usable() != nil || !c.worthCompacting(rule) {
			continue
		}
		start := time.Now()
		var n int64
		err := c.disk.do(ctx, func() (err error) {
			n, err = s.compact(ctx, c, throttle)
			return err
		})
		if err != nil && ctx.Err() != nil {
			break
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		freed += n
		s.opt.Log.Info().Uint64("container", c.id).Int64("freed", n).Dur("took", time.Since(start)).
			Msg("container compacted")
	}
	return freed, errors.Join(errs...)
}

func (s *Set) compact(ctx context.Context, c *container,
	throttle func(context.Context, int) error) (freed int64, err error) {
	if err := c.startRepair(); err != nil {
		return 0, nil // it is being repaired
	}
	defer c.endRepair()
	c.mu.RLock()
	need, before := c.liveSize(), c.allocated
	c.mu.RUnlock()
	if _, room, err := c.disk.space(true); err != nil || room < uint64(need) {
		return 0, errors.Join(err, ozerr.New(ozerr.DiskFull, "no room to compact container %d", c.id))
	}
	to, err := s.startRewrite(ctx, c.name, s.nextBorn(c), c.disk)
	if err != nil {
		return 0, err
	}
	if err = s.copyLive(ctx, to, c, throttle); err == nil {
		if err = to.setQuarantine(ctx, c.quarantine()); err == nil {
			err = s.install(ctx, to, c)
		}
	}
	if to.isBuilding() {
		err = errors.Join(err, s.discardRewrite(to))
	}
	if err != nil {
		return 0, err
	}
	to.mu.RLock()
	defer to.mu.RUnlock()
	return before - to.allocated, nil
}

// copyLive copies every live block.
func (s *Set) copyLive(ctx context.Context, to, c *container, throttle func(context.Context, int) error) error {
	for r := range c.blocks(0) {
		failpoint.Hit("dn/compact-mid")
		err := to.copyBlock(ctx, c, r, c.readVerified, throttle)
		if err == nil {
			continue
		}
		if _, ok := c.lookup(r.local); !ok {
			continue // deleted in the meantime
		}
		if errors.Is(err, ozerr.ChecksumMismatch) {
			c.opt.reportBadBlock(c.id, r.local, err)
		}
		return err
	}
	return to.syncTo(ctx, to.logEnd())
}
