// This file preserves the intact units of blocks that cannot be made whole.

package datanode

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/client/stripe"
	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keepRemains records that a block cannot be fully repaired. The remains of the block are copied from the sources if
// this datanode has none, and from the old log if a new log is being written.
//
// Invariant: a unit of a listed block that could be read here before a repair can be read after it.
func (r *reconcile) keepRemains(ctx context.Context, w wantedBlock, here bool) error {
	var err error
	if !here {
		if err = r.fetchRemains(ctx, w); err != nil && !isLost(err) {
			return err
		}
	} else if r.repair.WritesNewLog() {
		if err = r.repair.KeepDamaged(ctx, w.Local); err != nil && !isUnreadable(err) {
			return err
		}
	}
	kept := err == nil
	onlyLog := len(r.order.GetSources()) == 0 && !r.repair.Missing() // the bytes may be behind a damaged header
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost = append(r.lost, w.Local)
	r.unreadable[w.Local] = errors.Is(err, ozerr.DiskFailed) || (onlyLog && !kept)
	if kept {
		r.damaged = append(r.damaged, w.Local)
	}
	return nil
}

// fetchRemains copies the intact units of a block from other replicas, or those of a piece from other holders of the
// same shard. Zeros stand for the lost units. The backup is no source, because it serves what a restore has left out.
//
// Invariant: remains look complete in the index, so they are stored only by an order that would read them if om
// repeated that order after a crash.
func (r *reconcile) fetchRemains(ctx context.Context, w wantedBlock) error {
	if !r.order.GetVerify() && !r.wasMissing(w.Local) {
		return ozerr.New(ozerr.BlockNotFound, "om does not know yet that block %d is missing", w.Local)
	}
	var holders []*commonpb.Node
	for i, n := range r.order.GetSources() {
		if r.sourceShard(i) == r.shard && n.GetId() != ompb.BackupNode {
			holders = append(holders, n)
		}
	}
	if len(holders) == 0 {
		return ozerr.New(ozerr.BlockNotFound, "no source for block %d", w.Local)
	}
	if r.shard != 0 {
		length := stripe.PieceLength(ompb.SchemeOfShard(r.shard), w.Length)
		w = wantedBlock{Block: store.Block{Local: w.Local, Length: length}}
	}
	src := r.readReplicas(w, holders, r.shard)
	sums, err := src.Sums(ctx)
	if err != nil {
		return err
	}
	return r.repair.PutDamaged(ctx, src.w.Block, sums, func(dst []byte, off uint64) error {
		for unit := range slices.Chunk(dst, format.Unit) {
			if err := src.ReadAt(ctx, unit, off); isLost(err) {
				clear(unit)
			} else if err != nil {
				return err
			}
			off += format.Unit
		}
		return r.throttle(ctx, len(dst))
	})
}

// wasMissing reports whether an earlier repair could not make a block whole. The log may have only its remains.
func (r *reconcile) wasMissing(local uint64) bool {
	_, found := slices.BinarySearch(r.order.GetMissing(), local)
	return found
}
