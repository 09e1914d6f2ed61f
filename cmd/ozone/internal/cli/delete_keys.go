package cli

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// DeleteKeys deletes the given keys and returns the first error.
func DeleteKeys(ctx context.Context, c Cluster, ref client.BucketRef, doomed []client.DeleteKey) error {
	if len(doomed) == 0 {
		return nil
	}
	results, err := c.DeleteObjects(ctx, ref, doomed, "" /* expectedOwner */)
	if err != nil {
		return err
	}
	for _, r := range results {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}
