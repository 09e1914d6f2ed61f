// Which past versions of a bucket are dropped before the end of its window, and in which order.
//
// The originals of a bucket are the versions that it had before its first removal of the last day. They are at most one
// copy of its content, however often that is rewritten.
//
// Invariant: an original that is older than a day, and whatever a snapshot shows, is never dropped here.

package history

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// demand is an amount of history that has to go.
type demand struct {
	where string // space is short there; "": a budget is exceeded
	rows  bool   // it counts past versions, and not bytes
	left  uint64
}

func (d *demand) measure(objects, bytes uint64) uint64 {
	if d.rows {
		return objects
	}
	return bytes
}

// pass is a way through the removals of a bucket that drops some of them.
type pass struct {
	maxLife time.Duration // only versions that lived less; 0: all
	undone  bool          // also what an administrator's undo has replaced
	young   bool          // also originals, if they are younger than a day
}

// ledger is what the leader remembers of a bucket's history. A new leader begins again.
type ledger struct {
	pins   uint64          // their sum; when it changes, the ledger begins again
	resume map[pass][]byte // the removal at which a pass goes on; what it has passed stays protected
	survey survey
}

func (s *Service) ledgerOf(b bucket) *ledger {
	var pins uint64
	for _, index := range b.Pins {
		pins += index
	}
	if l := s.ledgers[b.id]; l == nil || l.pins != pins {
		s.ledgers[b.id] = &ledger{pins: pins, resume: map[pass][]byte{}}
	}
	return s.ledgers[b.id]
}

// giveWay drops past versions that are not originals, the short-lived ones first. It keeps those that are needed to
// take an administrator's undo back. Like the functions below, it stops after a full page, or when the demand is met.
// It reports false if it has not stopped, because nothing is left.
func (s *Service) giveWay(ctx context.Context, a agenda, b bucket, d *demand) (stop bool, err error) {
	for _, life := range []time.Duration{time.Minute, time.Hour} {
		if stop, err = s.thin(ctx, a, b, pass{maxLife: life}, d); stop || err != nil {
			return stop, err
		}
	}
	if old := max(a.dayAgo, b.due); b.next != 0 && b.next <= old {
		if _, stop, err = s.drop(ctx, b, &ompb.ExpireHistory{ToIndex: old}, d); stop || err != nil {
			return stop, err
		}
	}
	if !s.clock.Good() { // b.first may be long ago
		return false, nil
	}
	return s.thin(ctx, a, b, pass{}, d)
}

// thin continues a pass.
func (s *Service) thin(ctx context.Context, a agenda, b bucket, p pass, d *demand) (stop bool, err error) {
	if b.first == 0 {
		return false, nil
	}
	resume := s.ledgerOf(b).resume
	op := &ompb.ExpireHistory{
		From:    []byte(max(string(resume[p]), string(table.RemovalKey(b.id, b.first, 0)))),
		ToIndex: a.applied, WrittenFrom: max(b.first, a.old+1), MaxLifeNs: int64(p.maxLife),
		KeepUndone: !p.undone,
	}
	if b.disposable { // its objects have the dates of the source, but are copies of today
		op.WrittenFrom = 1
	} else if p.young {
		op.WrittenFrom = a.old + 1
	}
	var next uint64
	err = s.node.View(func(tx *table.Txn) error { next = state.NextRemoval(tx, b.id, op.From); return tx.Err() })
	if err != nil || next == 0 || next > a.applied {
		return false, err
	}
	dropped, stop, err := s.drop(ctx, b, op, d)
	if err != nil {
		return false, err
	}
	if resume[p] = dropped.Next; len(dropped.Next) == 0 {
		resume[p] = table.RemovalKey(b.id, a.applied+1, 0)
	}
	return stop, nil
}

// drop completes op, carries it out, and subtracts the result from the demand.
func (s *Service) drop(ctx context.Context, b bucket, op *ompb.ExpireHistory,
	d *demand) (dropped *ompb.Dropped, stop bool, err error) {
	if op.BucketId = b.id; d.rows {
		op.MaxObjects = d.left
	} else {
		op.MaxBytes = d.left
	}
	if d.where == "" {
		dropped, err = s.expire(ctx, "budget", op)
		d.left -= min(d.left, dropped.GetBytes())
	} else {
		dropped, err = s.expire(ctx, "space", op)
		d.left -= min(d.left, d.measure(dropped.GetObjects(), dropped.GetFreedBytes()))
	}
	if d.where != "" && dropped.GetFreedBytes() >= considerable {
		s.gaveWay.Store(new(time.Now()))
	}
	if d.where != "" && dropped.GetObjects() > 0 && op.ToIndex > b.due {
		s.noteShortage(d.where)
	}
	return dropped, d.left == 0 || len(dropped.GetNext()) > 0, err
}
