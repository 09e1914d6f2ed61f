package client

import (
	"context"
	"crypto/rand"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// CheckOptions configure Check.
type CheckOptions struct {
	ReadData        bool               // read every byte of every copy
	ResumeDeletions bool               // let the store delete bytes, whatever the check finds
	Progress        func(done float64) // gets a number from 0 to 1, several times a second; may be nil
}

// Check asks om's leader to check the whole store, and returns the report. Findings are part of the report,
// not errors. If ctx is cancelled, the check continues, and "ozone admin status" reports its result.
func (c *Client) Check(ctx context.Context, o CheckOptions) (*ompb.CheckReport, error) {
	req := &ompb.CheckStore{Id: rand.Text(), ReadData: o.ReadData, ResumeDeletions: o.ResumeDeletions}
	for { // requests with the same id ask for the progress of the same check
		resp, err := c.submit(ctx, ompb.New(req))
		if err != nil {
			return nil, err
		}
		if report := resp.GetCheck(); report.GetFinishedNs() != 0 {
			return report, nil
		} else if o.Progress != nil {
			o.Progress(report.GetProgress())
		}
	}
}
