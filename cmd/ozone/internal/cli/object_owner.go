package cli

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// handOver gives an object that a command writes in secure mode to the owner of its bucket. Neither that owner nor the
// bucket's policy could reach an object that stayed with the writer, whose login name need not be a user of S3.
func (c Cluster) handOver(ctx context.Context, ref client.BucketRef, p *client.Protection) error {
	if c.ownersACLs == nil {
		return nil
	}
	acl, isKnown := c.ownersACLs.Load(ref) // a command may write thousands of objects
	if !isKnown {
		bucket, err := c.StatBucket(ctx, ref, "" /* expectedOwner */)
		if err != nil {
			return err
		}
		acl = client.HandedTo(bucket.Owner)
		c.ownersACLs.Store(ref, acl)
	}
	p.ACL = acl.(*client.ACL)
	return nil
}
