package accesslog

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// anyOwner, as the expected owner in a call to the store, accepts a bucket whoever owns it.
const anyOwner = ""

// Target is where the access log of a bucket goes.
type Target struct {
	Owner  string // canonical id of the owner of the bucket with the log
	Prefix string // of the keys
	// Partitioned adds folders to the keys: account, region, bucket and date.
	Partitioned     bool
	Account, Region string
	// ByDelivery uses the time of the delivery for these folders, and not the day of the requests.
	ByDelivery bool

	// Put stores an object.
	Put func(ctx context.Context, key string, content []byte) error
}

// key returns a new key for a log object with lines of that day, in one of AWS's two formats: PREFIX + TIME-RANDOM or,
// if partitioned, PREFIX + ACCOUNT/REGION/BUCKET/YYYY/MM/DD/TIME-RANDOM.
func (t *Target) key(bucket string, day, now time.Time) string {
	const format = "2006-01-02-15-04-05-"
	unique := rand.Text()[:16]
	if !t.Partitioned {
		return t.Prefix + now.UTC().Format(format) + unique
	}
	at := day
	if t.ByDelivery {
		at = now.UTC()
	}
	return t.Prefix + t.Account + "/" + t.Region + "/" + bucket + at.Format("/2006/01/02/") + at.Format(format) + unique
}

// findTarget returns where the access log of a bucket goes, nil if it has none or if the target bucket
// no longer accepts it.
func (s *Service) findTarget(ctx context.Context, name string) (*Target, error) {
	source, err := s.store.GetBucket(ctx, client.S3Bucket(name), anyOwner)
	if err != nil {
		return nil, unlessMissing(err)
	}
	l, ok, err := s.logging.Of(ctx, source)
	if !ok || err != nil {
		return nil, err
	}
	target, err := s.store.GetBucket(ctx, client.S3Bucket(l.TargetBucket), anyOwner)
	if err != nil {
		return nil, unlessMissing(err)
	}
	if s.access.Secure {
		// The logging service needs no Allow, because PutBucketLogging also accepts the permission of its caller. So
		// only an explicit Deny stops the log.
		delivery, err := s.deliveryQuestion(ctx, source, target, l.TargetPrefix)
		if err != nil {
			return nil, err
		}
		// The target may have been replaced, or got another policy, since the log was configured.
		if target.Owner != source.Owner || delivery.Denied() {
			return nil, nil
		}
	}
	t := &Target{
		Owner: identity.CanonicalID(source.Owner), Prefix: l.TargetPrefix, Account: identity.AccountID,
		Region: s.access.RegionOf(source),
		Put: func(ctx context.Context, key string, content []byte) error {
			return s.putLog(ctx, target, key, content)
		},
	}
	if l.KeyFormat != nil && l.KeyFormat.Partitioned != nil {
		t.Partitioned = true
		t.ByDelivery = l.KeyFormat.Partitioned.DateSource != "EventTime"
	}
	return t, nil
}

// unlessMissing returns nil for the error that a bucket does not exist, otherwise err.
func unlessMissing(err error) error {
	if errors.Is(err, ozerr.BucketNotFound) {
		return nil
	}
	return err
}
