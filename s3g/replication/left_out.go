// Versions copied from other stores are not replicated further, and do not record where they came from. The
// only way to learn whether a target lacks them is to ask the target.

package replication

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Versions is the part of *client.Client with which CheckLeftOut reads a bucket.
type Versions interface {
	ListVersions(ctx context.Context, ref client.BucketRef, o client.VersionListOptions) (client.VersionListing, error)
	GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error)
}

// CheckLeftOut returns an error if the target lacks a copy from another store that its rules select. It
// sends one request for each such version, and changes nothing. t must include the target's secret key.
func CheckLeftOut(ctx context.Context, store Versions, t client.Target) error {
	remote, err := connect(t.TargetAddress, nil)
	if err != nil {
		return err
	}
	defer remote.Close()
	remote.Replicates = true
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(maxRequests)
	checks.Go(func() error {
		for next := (client.VersionListOptions{Limit: page, Metadata: true}); ; {
			list, err := store.ListVersions(ctx, t.Source, next)
			for _, o := range list.Versions {
				if mayBeLeftOut(&t, o) {
					checks.Go(func() error { return checkCopy(ctx, store, remote, &t, o) })
				}
			}
			if err != nil || !list.Truncated {
				return err
			}
			next.AfterKey, next.AfterVersion = list.NextKey, list.NextVersion
		}
	})
	return checks.Wait()
}

// mayBeLeftOut reports whether a version is a copy from another store that a resync would look at.
func mayBeLeftOut(t *client.Target, o client.Object) bool {
	_, selected := t.Selects(o.Key, o.Meta.Tags, o.DeleteMarker)
	if o.DeleteMarker {
		ofKeys, _ := t.SendsDeletions(o.Key)
		selected = ofKeys && t.Versions
	}
	return o.Imported && selected && (t.Versions || o.Latest)
}

// checkCopy returns an error unless the target has a listed version.
func checkCopy(ctx context.Context, store Versions, remote *s3client.Client, t *client.Target, o client.Object) error {
	ref := client.KeyRef{BucketRef: t.Source, Key: o.Key}
	if t.Versions {
		ref.VersionID = cmp.Or(o.VersionID, "null")
	}
	if !o.DeleteMarker { // a listing has no parts
		var err error
		if o, err = store.GetObject(ctx, ref, ""); storage.Absent(err) {
			return nil
		} else if err != nil {
			return err
		}
	}
	v := describeObject(o)
	v.Bucket, v.Key, v.ID = t.Bucket, ref.Key, versionid.Dashed(ref.VersionID)
	switch there, err := remote.Head(ctx, v); {
	case s3client.Status(err) == http.StatusNotFound:
	case err != nil:
		return fmt.Errorf("the target does not say whether it has %q: %s", ref.Key, s3client.Describe(err))
	case o.DeleteMarker != there.Marker:
	case o.DeleteMarker || v.HasID() || v.SameContent(there): // an id stands for the content
		return nil
	}
	return fmt.Errorf(`the target lacks copies from other stores, such as %q: "ozone replicate resync %s" sends them`,
		ref.Key, t.Source.Bucket)
}
