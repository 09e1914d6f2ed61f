package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// listenWait is how long one request waits for events. It is shorter than the time after which a
// client looks for another leader.
const listenWait = 400 * time.Millisecond

// EventFilter selects events of a bucket, as a rule of a notification configuration does.
type EventFilter struct {
	Events         []string // such as s3:ObjectCreated:*
	Prefix, Suffix string   // of the key
}

// ListenEvents waits up to listenWait for events of a bucket. It returns their records in AWS's
// format and the position for the next call. With the position 0 it returns the current one at
// once.
func (c *Client) ListenEvents(ctx context.Context, ref BucketRef, f EventFilter,
	after uint64) (records [][]byte, next uint64, err error) {
	op := &ompb.ListenEvents{
		Ref:    bucketRefTo(ref),
		Events: f.Events,
		Prefix: f.Prefix,
		Suffix: f.Suffix,
		After:  after,
		WaitMs: uint32(listenWait.Milliseconds()),
	}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return nil, after, err
	}
	return resp.GetEvents().GetRecords(), resp.GetEvents().GetNext(), nil
}
