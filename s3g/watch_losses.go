package s3g

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// watchLosses keeps s.losses up to date: what worked before this start and no longer does with the present settings,
// namely HTTPS or access keys of root. It returns when the operator has dealt with all losses.
func (s *Server) watchLosses(ctx context.Context) {
	for {
		if found, err := s.findLosses(ctx); err == nil { // otherwise om does not respond, and takes no report either
			s.losses.Store(&found)
			if len(found) == 0 {
				return
			}
		}
		if !ticks.Sleep(ctx, probeEvery) {
			return
		}
	}
}

// findLosses looks for two things that a restart with other settings can break: HTTPS, and the access keys of root.
// It returns a problem for each that worked before and no longer does.
func (s *Server) findLosses(ctx context.Context) (found []problems.Found, _ error) {
	if err := s.ready(); err != nil {
		return nil, err
	}
	directory := s.gateway.access.IAM.Directory()
	if s.HTTPSAddr() != "" { // recorded, so that a later start without HTTPS is noticed
		if err := directory.ExpectHTTPS(ctx, true); err != nil {
			return nil, err
		}
	}
	state, err := directory.Peek(ctx)
	if err != nil {
		return nil, err
	}
	if s.HTTPSAddr() == "" && state.ExpectsHTTPS() {
		found = append(found, problems.Found{Kind: problems.HTTPSLost, Items: []string{"S3 at " + s.name()}})
	}
	if keys := endedRootKeys(state); s.cfg.Secure && len(keys) > 0 {
		found = append(found, problems.Found{Kind: problems.RootKeysEnded, Items: keys})
	}
	return found, nil
}

// withdrawLosses takes the losses out of the status when the gateway stops. The next start looks again, but cannot
// replace this report if HTTPS gives the gateway another port.
func (s *Server) withdrawLosses(ctx context.Context) {
	if losses := s.losses.Swap(nil); losses != nil && len(*losses) > 0 {
		s.reportProblems(ctx)
	}
}

func endedRootKeys(state *iam.State) (items []string) {
	for _, k := range state.RootKeys() {
		if k.Ended {
			items = append(items, k.ID+" of "+k.User)
		}
	}
	return items
}
