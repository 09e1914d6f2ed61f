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
		const anyPrefix = ""
		const defaultLimit = 0
		volumes, more, err := c.client.ListVolumes(ctx, anyPrefix, after, defaultLimit)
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

// replicateVolume gives redundancy to the buckets of a volume that were created with a single replica because the store
// had only one disk at the time.
func (c *Cluster) replicateVolume(ctx context.Context, volume string) error {
	listing := client.ListBucketsOptions{Volume: volume}
	for {
		buckets, more, err := c.client.ListBuckets(ctx, listing)
		if err != nil {
			return err
		}
		for _, bucket := range buckets {
			listing.After = bucket.NameIn(volume)
			if err := c.replicateBucket(ctx, bucket); err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
	}
}

// replicateBucket gives a bucket with a single replica the store's default redundancy, unless a user has asked for a
// single replica.
//
// Two settings have to change. Replication protects new objects. Existing objects gain redundancy only when om converts
// them in the background, to the erasure coding that Scheme names.
func (c *Cluster) replicateBucket(ctx context.Context, bucket client.Bucket) error {
	// An empty Scheme is merely unset. SchemeNone is an explicit "no erasure coding", which is stored whenever a user
	// asks for a number of replicas.
	isUsersChoice := bucket.Scheme == client.SchemeNone
	if bucket.Replication != client.One || isUsersChoice {
		return nil
	}

	const defaultReplication = "" // om fills in its default, which is three replicas now that there are several disks
	change := client.BucketChange{ReplicationConfig: &client.ReplicationConfig{
		Replication: defaultReplication,
		// The scheme must not stay empty: om converts existing single replicas only if their bucket names a scheme.
		Scheme: cmp.Or(bucket.Scheme, c.scheme()),
	}}
	_, err := c.client.SetBucket(client.WithCaller(ctx, ompb.StoreActor), bucket.Ref(), change, "")
	return err
}

// scheme returns the default scheme of erasure coding of a store on several disks.
func (c *Cluster) scheme() string {
	if key := "mini.om.encoding.default"; c.opts.Conf.IsSet(key) {
		return c.opts.Conf.String(key)
	}
	return client.SchemeAuto
}
