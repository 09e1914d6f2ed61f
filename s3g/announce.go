package s3g

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/system/bootid"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// announce tells om regularly that this gateway takes requests, for "ozone admin ok-to-stop", until ctx ends.
func (s *Server) announce(ctx context.Context) {
	name, bootID := s.name(), bootid.Read()
	send := func() {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		_ = s.store.AnnounceGateway(ctx, name, bootID) // om does not count on a gateway that it does not hear
	}
	send()
	for range ticks.Every(ctx, probeEvery) {
		send()
	}
}
