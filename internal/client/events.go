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

// EventPosition says which events a listener has received.
type EventPosition struct {
	after uint64
	skip  uint32
}

// eventPageBytes is about how many bytes of records a slow listener holds.
const eventPageBytes = 32 << 10

// ListenEvents waits up to listenWait for events of a bucket. It returns their records in AWS's
// format and the position for the next call. With the zero position it returns the current one at
// once.
func (c *Client) ListenEvents(ctx context.Context, ref BucketRef, f EventFilter,
	from EventPosition) (records [][]byte, next EventPosition, err error) {
	op := &ompb.ListenEvents{
		Ref:       bucketRefTo(ref),
		Events:    f.Events,
		Prefix:    f.Prefix,
		Suffix:    f.Suffix,
		After:     from.after,
		Skip:      from.skip,
		PageBytes: eventPageBytes,
		WaitMs:    uint32(listenWait.Milliseconds()),
	}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return nil, from, err
	}
	page := resp.GetEvents()
	return page.GetRecords(), EventPosition{after: page.GetNext(), skip: page.GetSkip()}, nil
}
