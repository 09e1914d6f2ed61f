package history

import (
	"context"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// copyFork copies a page of keys to a fork, and reports whether there are more.
func (s *Service) copyFork(ctx context.Context, b bucket) (bool, error) {
	resp, err := s.node.Change(ctx, ompb.New(&ompb.CopyFork{Ref: b.ref()}))
	return resp.GetBucket().GetFork() != nil, err
}
