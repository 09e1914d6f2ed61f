package client

import (
	"context"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ListSeeded calls found with each value that om has recorded from PutOptions.Seed and CreateBucketOptions.Seed.
func (c *Client) ListSeeded(ctx context.Context, found func(digest string)) error {
	var after []byte
	for {
		resp, err := c.submit(ctx, ompb.New(&ompb.ListSeeded{After: after}))
		for _, after = range resp.GetSeeded().GetDigests() {
			found(string(after))
		}
		if !resp.GetSeeded().GetTruncated() {
			return err
		}
	}
}
