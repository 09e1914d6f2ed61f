package om

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// handOver is the progress of a store's first secure start, at which its objects pass to the owners of their buckets.
type handOver struct {
	next   state.HandOver // guarded by Server.building; it lets a large store go on after a timeout
	isOver atomic.Bool
}

// finishHandOver is a step of a new leader. It does nothing unless the store is secure for the first time. After a
// crash it begins anew, and finds what is left.
func (s *Server) finishHandOver(ctx context.Context) error {
	if isPending, err := s.isHandOverPending(); err != nil || !isPending {
		return err
	}
	if s.node.FeatureLevel() < ompb.HandOverLevel {
		s.log.Warn().Msg("objects keep the owners that open mode has recorded, because the upgrade is not finalized: " +
			`see "Public files answer 403" in docs/guides/troubleshooting.md`)
		return nil
	}
	for !s.handOver.next.Done() {
		var request *ompb.HandOverObjects
		var next state.HandOver
		err := s.node.View(func(tx *table.Txn) error {
			request, next = s.handOver.next.Step(tx)
			return tx.Err()
		})
		// An empty request is logged too, because om's start times out unless the log advances.
		if err == nil && (len(request.Rows) > 0 || !next.Done()) {
			_, err = s.node.Change(ctx, ompb.New(request))
		}
		if err != nil {
			return fmt.Errorf("give the objects to the owners of their buckets: %w", err)
		}
		s.handOver.next = next
	}
	return nil
}

func (s *Server) isHandOverPending() (bool, error) {
	if !s.cfg.Secure || s.handOver.isOver.Load() {
		return false, nil
	}
	isOver, err := s.node.Read(state.HasRunSecurely)
	if isOver {
		s.handOver.isOver.Store(true)
	}
	return !isOver && err == nil, err
}
