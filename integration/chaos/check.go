package chaos

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkStore runs "ozone admin check --read-data". Unless the store has settled, repairs may still be in progress, so
// missing redundancy is allowed.
func (r *run) checkStore(ctx context.Context, settled bool) error {
	report, err := r.storage.check(ctx)
	for end := time.Now().Add(r.cfg.Settle); err == nil && waitsForAServer(report) && time.Now().Before(end); {
		report, err = r.storage.check(ctx)
	}
	if err != nil {
		return fmt.Errorf("check the store: %w", err)
	}
	for _, f := range report.Findings {
		lacksCopies := f.Severity == ompb.Finding_WARNING || f.Kind == "repairing"
		if (lacksCopies && settled) || (!lacksCopies && f.Severity != ompb.Finding_NOTE) {
			r.violate("the check of the store finds: %s %v", f.Text, sample(f.Objects))
		}
	}
	return nil
}

// waitsForAServer reports whether a check has failed only because a server has not answered. An om may still be starting.
func waitsForAServer(report *ompb.CheckReport) bool {
	return !report.Passed && !slices.ContainsFunc(report.Findings, func(f *ompb.Finding) bool {
		return f.Severity != ompb.Finding_NOTE && f.Kind != "unchecked"
	})
}

func (s *storage) check(ctx context.Context) (*ompb.CheckReport, error) {
	for req := (&ompb.CheckStore{Id: rand.Text(), ReadData: true}); ; {
		if resp, err := s.om.Submit(ctx, ompb.New(req)); err != nil || resp.GetCheck().GetFinishedNs() != 0 {
			return resp.GetCheck(), err
		}
	}
}
