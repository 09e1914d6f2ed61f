package s3g

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/system/bootid"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// announce tells om regularly that this gateway takes requests, for "ozone admin ok-to-stop", until ctx ends.
func (s *Server) announce(ctx context.Context) {
	name, bootID, keys := s.name(), bootid.Read(), s.cfg.ClusterKeys.Fingerprints()
	send := func() {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		// An error needs no handling, because om does not count on a gateway that it does not hear.
		_ = s.store.AnnounceGateway(ctx, name, s.cfg.Machine, bootID, keys, s.cfg.KMS != nil)
	}
	send()
	for range ticks.Every(ctx, probeEvery) {
		send()
	}
}
