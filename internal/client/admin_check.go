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

// Check asks om's leader to check the whole store, waits for the check to end, and returns the report. Findings are
// part of the report, not errors. If ctx is cancelled, the check continues, and "ozone admin status" reports its
// result.
func (c *Client) Check(ctx context.Context, opts CheckOptions) (*ompb.CheckReport, error) {
	req := &ompb.CheckStore{Id: rand.Text(), ReadData: opts.ReadData, ResumeDeletions: opts.ResumeDeletions}

	// The first request starts the check, and repeating it with the same id polls for progress. The loop needs no
	// pause, because om holds each request for a short time while the check is running.
	for {
		resp, err := c.submit(ctx, ompb.New(req))
		if err != nil {
			return nil, err
		}
		report := resp.GetCheck()
		if report.GetFinishedNs() != 0 {
			return report, nil
		}
		if opts.Progress != nil {
			opts.Progress(report.GetProgress())
		}
	}
}
