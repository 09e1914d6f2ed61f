package om

import (
	"context"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// purgeHistory commits one page of a purge, and reports how many of its versions may have bytes that remain in other
// objects. The state machine looks only at the first block of each version, but a ranged copy can share any block.
func (s *Server) purgeHistory(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	candidates, err := s.node.Read(func(tx *table.Txn) []state.PurgeCandidate {
		return state.PurgeCandidates(tx, req.GetPurgeHistory())
	})
	if err != nil {
		return nil, err
	}
	resp, err := s.write(ctx, req)
	if err != nil || resp.Error != nil {
		return resp, err
	}
	dropped := resp.GetDropped()
	err = s.node.View(func(tx *table.Txn) error {
		dropped.Shared = max(dropped.Shared, state.CountMayRemain(tx, candidates, dropped))
		return tx.Err()
	})
	return resp, err
}
