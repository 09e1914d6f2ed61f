package chaos

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkStore runs "ozone admin check --read-data". Unless the store has settled, repairs may still be in progress, so
// missing redundancy is allowed.
func (r *run) checkStore(ctx context.Context, settled bool) error {
	req, report := &ompb.CheckStore{Id: rand.Text(), ReadData: true}, &ompb.CheckReport{}
	for report.FinishedNs == 0 {
		resp, err := r.storage.om.Submit(ctx, ompb.New(req))
		if err != nil {
			return fmt.Errorf("check the store: %w", err)
		}
		report = resp.GetCheck()
	}
	for _, f := range report.Findings {
		if f.Severity != ompb.Finding_NOTE && (settled || f.Severity != ompb.Finding_WARNING) {
			r.violate("the check of the store finds: %s %v", f.Text, sample(f.Objects))
		}
	}
	return nil
}
