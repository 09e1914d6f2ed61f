package s3g

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// watchRegressions looks for features that a restart with different settings has broken: HTTPS, and the access keys of
// root. It keeps them in s.regressions, from where they are reported to om as problems. It returns when none are left,
// or when ctx ends.
func (s *Server) watchRegressions(ctx context.Context) {
	for {
		// An error means that om is unreachable. Nothing could be reported then anyway, so just try again later.
		if found, err := s.findRegressions(ctx); err == nil {
			s.regressions.Store(&found)
			if len(found) == 0 {
				return
			}
		}
		if !ticks.Sleep(ctx, probeEvery) {
			return
		}
	}
}

// findRegressions looks for two things that a restart with other settings can break: HTTPS, and the access keys of
// root. It returns a problem for each that worked before and no longer does.
func (s *Server) findRegressions(ctx context.Context) (found []problems.Found, _ error) {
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

// withdrawRegressions removes the problems in s.regressions from the cluster's status when the gateway stops. The next
// start looks for them again, but cannot replace this report if HTTPS gives the gateway another port.
func (s *Server) withdrawRegressions(ctx context.Context) {
	if reported := s.regressions.Swap(nil); reported != nil && len(*reported) > 0 {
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
