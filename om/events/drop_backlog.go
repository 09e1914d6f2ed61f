package events

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxDropped bounds the events that are dropped at once.
const maxDropped = 100 * state.MaxForget

// TrimBacklog drops the oldest events of each target that has more than Config.Backlog of
// them, so that a target that is down or no longer configured cannot fill om's disk.
func (d *Dispatcher) TrimBacklog(ctx context.Context, node *raftnode.Node) error {
	targets, err := node.Read(state.EventTargets)
	if err != nil {
		return err
	}
	// So far, targets has only those with waiting events. Add the other configured targets, because trim also updates
	// a target's gauge of waiting events, which must return to 0 once all are delivered.
	for name := range d.senders {
		if !slices.Contains(targets, name) {
			targets = append(targets, name)
		}
	}
	for _, target := range targets {
		if d.senders[target] == nil {
			d.Deliveries.Attempted(titleOf(target), errors.New("events wait for it, but it is not configured"))
			d.log.Error().Str("target", target).
				Msg("events are waiting for a target that is not configured (mini.om.notification.targets)")
		}
		if err := d.trim(ctx, node, target); err != nil {
			return err
		}
	}
	return nil
}

// trim drops the oldest events of one target, in batches, until at most Config.Backlog are left.
func (d *Dispatcher) trim(ctx context.Context, node *raftnode.Node, target string) error {
	for {
		var waiting int
		var oldest []*ompb.EventInfo
		err := node.View(func(tx *table.Txn) error {
			countLimit := d.cfg.Backlog + maxDropped // counting further would not enlarge this batch
			waiting = state.CountEvents(tx, target, countLimit)
			excess := min(waiting-d.cfg.Backlog, maxDropped)
			for _, e := range state.Events(tx, target, 0, 0) { // from the oldest event on
				if len(oldest) >= excess {
					break
				}
				oldest = append(oldest, &ompb.EventInfo{Target: e.Target, Index: e.Index, Ordinal: e.Ordinal})
			}
			return tx.Err()
		})
		d.metrics.waiting.WithLabelValues(target).Set(float64(waiting - len(oldest)))
		if err != nil || len(oldest) == 0 {
			return err
		}
		if err := forget(ctx, node, oldest); err != nil {
			return err
		}
		d.Deliveries.Dropped(titleOf(target), len(oldest), errors.New("too many events were waiting"))
		d.metrics.dropped.WithLabelValues(target).Add(float64(len(oldest)))
		d.log.Error().Str("target", target).Int("events", len(oldest)).Int("kept", d.cfg.Backlog).Msg(
			"EVENTS ARE LOST: the target does not accept them and too many are waiting (mini.om.notification.backlog)")
	}
}
