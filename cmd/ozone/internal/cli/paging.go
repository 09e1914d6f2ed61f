package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// ListPage is the number of items that one request to om asks for.
const ListPage = 1000

// ErrEnough ends a listing early. It is not a failure.
var ErrEnough = errors.New("enough items")

// Pages is a list that om returns page by page, in the order of the ids of its items.
type Pages[T, ID any] struct {
	After ID                                                          // the list begins after this id
	Fetch func(after ID, limit int) (items []T, more bool, err error) // returns one page
	ID    func(T) ID
	Keep  func(T) bool // selects items; nil keeps all
	size  int          // of a page; 0 is ListPage
}

// Each calls do for each item, until do returns ErrEnough or fails.
func (p Pages[T, ID]) Each(do func(T) error) error {
	after := p.After
	for {
		items, more, err := p.Fetch(after, cmp.Or(p.size, ListPage))
		if err == nil {
			err = p.eachKept(items, do)
		}
		switch {
		case errors.Is(err, ErrEnough):
			return nil
		case err != nil:
			return err
		case !more || len(items) == 0:
			return nil
		}
		after = p.ID(items[len(items)-1])
	}
}

// eachKept calls do for the items of one page that p.Keep accepts. It stops at the first error.
func (p Pages[T, ID]) eachKept(items []T, do func(T) error) error {
	for _, item := range items {
		if p.Keep != nil && !p.Keep(item) {
			continue
		}
		if err := do(item); err != nil {
			return err
		}
	}
	return nil
}

// Volumes lists the volumes with a prefix.
func Volumes(ctx context.Context, c Cluster, prefix string) Pages[client.Volume, string] {
	return Pages[client.Volume, string]{
		ID: func(v client.Volume) string { return v.Name },
		Fetch: func(after string, limit int) ([]client.Volume, bool, error) {
			return c.ListVolumes(ctx, prefix, after, limit)
		},
	}
}

// Buckets lists the buckets of a volume with a prefix.
func Buckets(ctx context.Context, c Cluster, volume, prefix string) Pages[client.Bucket, string] {
	return Pages[client.Bucket, string]{
		ID: func(b client.Bucket) string { return b.NameIn(volume) },
		Fetch: func(after string, limit int) ([]client.Bucket, bool, error) {
			return c.ListBuckets(ctx,
				client.ListBucketsOptions{Volume: volume, Prefix: prefix, After: after, Limit: limit})
		},
	}
}

// Objects lists the keys of a bucket with a prefix.
func Objects(ctx context.Context, c Cluster, ref client.BucketRef, prefix string) Pages[client.ObjectInfo, string] {
	return Pages[client.ObjectInfo, string]{
		ID: func(k client.ObjectInfo) string { return k.Key },
		Fetch: func(after string, limit int) ([]client.ObjectInfo, bool, error) {
			page, err := c.ListObjects(ctx, ref, client.ListOptions{Prefix: prefix, After: after, Limit: limit})
			return page.Objects, page.Truncated, err
		},
	}
}
