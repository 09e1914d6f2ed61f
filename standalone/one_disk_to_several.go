package standalone

import (
	"cmp"
	"context"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// replicateOldBuckets gives three replicas to the buckets of a store that had one folder until now, unless one
// replica was chosen for them.
func (c *Cluster) replicateOldBuckets(ctx context.Context) error {
	after := ""
	for {
		volumes, more, err := c.client.ListVolumes(ctx, "", after, 0)
		if err != nil {
			return err
		}
		for _, v := range volumes {
			if err := c.replicateVolume(ctx, v.Name); err != nil {
				return ozerr.Wrap(ozerr.CodeOf(err), err, "give the buckets of volume %s three copies", v.Name)
			}
			after = v.Name
		}
		if !more {
			return nil
		}
	}
}

// replicateVolume gives redundancy to the buckets of a volume that still have the single replica of a store in one
// folder. It skips those for which a user has chosen one replica (SchemeNone).
func (c *Cluster) replicateVolume(ctx context.Context, volume string) error {
	o := client.ListBucketsOptions{Volume: volume}
	for {
		buckets, more, err := c.client.ListBuckets(ctx, o)
		if err != nil {
			return err
		}
		for _, b := range buckets {
			o.After = b.NameIn(volume)
			if b.Replication != client.One || b.Scheme == client.SchemeNone {
				continue
			}
			// om converts existing data with one replica only if their bucket has a scheme of its own.
			change := client.BucketChange{
				ReplicationConfig: &client.ReplicationConfig{Scheme: cmp.Or(b.Scheme, c.scheme())},
			}
			ref := b.Ref()
			if _, err := c.client.SetBucket(client.WithCaller(ctx, ompb.StoreActor), ref, change, ""); err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
	}
}

// scheme returns the default scheme of erasure coding of a store on several disks.
func (c *Cluster) scheme() string {
	if key := "mini.om.encoding.default"; c.opts.Conf.IsSet(key) {
		return c.opts.Conf.String(key)
	}
	return client.SchemeAuto
}
