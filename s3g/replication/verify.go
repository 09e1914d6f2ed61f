// An empty queue does not show that a target is like its source. Changes from other stores are not sent on, a restore
// forgets what was sent, and clients can change the target. So only a comparison of both buckets can confirm a replica.

package replication

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// Source is the part of *client.Client with which Verify reads a bucket.
type Source interface {
	ListVersions(ctx context.Context, ref client.BucketRef, o client.VersionListOptions) (client.VersionListing, error)
	GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error)
	GetBucketDocument(ctx context.Context, ref client.BucketRef, kind, expectedOwner string) (client.Document, error)
	ReadObject(ctx context.Context, o client.Object, off, n int64) client.Reader
	ListUnsent(ctx context.Context, t *client.Target, failed bool, after []byte) (client.Target, []client.Unsent, error)
}

// verifier compares a bucket with one of its targets.
type verifier struct {
	source       Source
	target       client.Target
	targetClient *s3client.Client
	lifecycle    *expiration.Config
	gracePeriod  time.Duration
	checks       *errgroup.Group
	reading      ticks.Mutex // held while content of the source is read, which needs large buffers
}

// Verify returns an error unless the target has exactly what its rules replicate from the source. It lists both
// buckets, reads each version at the target, and changes nothing. Call it when no change is waiting to be sent. target
// must include the secret key.
//
// Clients may write to either bucket meanwhile. So a difference is reported only if it outlasts gracePeriod.
func Verify(ctx context.Context, source Source, target client.Target, trusted *x509.CertPool,
	gracePeriod time.Duration) error {
	v := &verifier{source: source, target: target, gracePeriod: gracePeriod, lifecycle: &expiration.Config{}}

	// Deletions by lifecycle rules are not replicated, so the rules are needed to excuse some differences.
	doc, err := source.GetBucketDocument(ctx, target.Source, client.DocumentLifecycle, anyOwner)
	if err == nil {
		v.lifecycle, err = expiration.Decode(doc.Content)
	}
	if err != nil && !errors.Is(err, ozerr.DocumentNotFound) {
		return err
	}

	if v.targetClient, err = connect(target.TargetAddress, trusted, nil); err != nil {
		return err
	}
	defer v.targetClient.Close()
	// Send the same HEAD requests as replication does. Otherwise they would ask for checksums, for which AWS may demand
	// permissions that the target's credentials lack.
	v.targetClient.Replicates = true

	// Both walks add a check for each listed version to the same group.
	v.checks, ctx = errgroup.WithContext(ctx)
	v.checks.SetLimit(maxRequests)
	v.checks.Go(func() error { return v.walkSource(ctx) })
	v.checks.Go(func() error { return v.walkTarget(ctx) })
	return v.checks.Wait()
}

// walkSource looks for versions that the target lacks.
func (v *verifier) walkSource(ctx context.Context) error {
	next := client.VersionListOptions{Prefix: v.target.Prefix(), Limit: pageSize}
	for {
		list, err := v.source.ListVersions(ctx, v.target.Source, next)
		if err != nil {
			return err
		}
		for _, o := range list.Versions {
			isCurrentObject := o.Latest && !o.DeleteMarker
			replicatesAllVersions := v.target.Versions
			if replicatesAllVersions || isCurrentObject {
				v.startCheck(ctx, v.checkCopy, o.Key, o.VersionID)
			}
		}
		if !list.Truncated {
			return nil
		}
		next.AfterKey = list.NextKey
		next.AfterVersion = list.NextVersion
	}
}

// walkTarget looks for versions that only the target has.
func (v *verifier) walkTarget(ctx context.Context) error {
	options := minio.ListObjectsOptions{Prefix: v.target.Prefix(), Recursive: true, WithVersions: v.target.Versions,
		FetchOwner: new(false)}
	for o := range v.targetClient.Core.ListObjectsIter(ctx, v.target.Bucket, options) {
		if o.Err != nil {
			return fmt.Errorf("the target cannot be listed: %s", s3client.Describe(o.Err))
		}
		listed := s3client.Version{Key: o.Key, Size: o.Size, Date: o.LastModified, Marker: o.IsDeleteMarker}
		asCurrent := !v.target.Versions // a target without versions has only current objects
		// Deletions by lifecycle rules are not replicated, so the target may keep a version that has expired here.
		if !v.mayHaveExpired(listed, asCurrent) {
			v.startCheck(ctx, v.checkSurplus, o.Key, o.VersionID)
		}
	}
	return ctx.Err() // minio-go ends a canceled listing without an error
}

// startCheck checks a version in the background. A failed check is repeated for v.gracePeriod, because clients
// may be writing meanwhile.
func (v *verifier) startCheck(ctx context.Context, check func(context.Context, client.KeyRef) error, key, id string) {
	ref := client.KeyRef{BucketRef: v.target.Source, Key: key}
	if v.target.Versions {
		ref.VersionID = cmp.Or(id, "null")
	}
	v.checks.Go(func() error {
		for began := time.Now(); ; {
			err := check(ctx, ref)
			// A version that has changed since Verify began may rightly differ at the target.
			if err == nil || v.changedDuringVerify(ctx, ref) {
				return nil
			}
			if time.Since(began) >= v.gracePeriod || !ticks.Sleep(ctx, 250*time.Millisecond) {
				return fmt.Errorf("%q, version %s: %w", key, cmp.Or(id, "null"), err)
			}
		}
	})
}

// changedDuringVerify reports whether a version is known to have changed since Verify began, which excuses a difference
// at the target. It searches om's list of the changes that wait for this target, which was empty when Verify began.
// (The version's own replication status would not do, because it covers all targets together.)
func (v *verifier) changedDuringVerify(ctx context.Context, ref client.KeyRef) bool {
	var position []byte
	for {
		_, changes, err := v.source.ListUnsent(ctx, &v.target, waitingList, position)
		if err != nil {
			return false // without evidence of a change, the difference is not excused
		}
		if len(changes) == 0 {
			return false
		}
		for _, change := range changes {
			sameVersion := change.Key == ref.Key && change.VersionID == ref.VersionID
			// For a resync or a new rule, om also queues existing versions that nobody has touched, marked as Scanned.
			if sameVersion && !change.Scanned {
				return true
			}
			position = change.Position
		}
	}
}
