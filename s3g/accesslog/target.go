package accesslog

import (
	"cmp"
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
	if t.ByDelivery { // date the object by when it is written, not by the day of its requests
		at = now.UTC()
	}
	return t.Prefix + t.Account + "/" + t.Region + "/" + bucket + at.Format("/2006/01/02/") + at.Format(format) + unique
}

var errNoTarget = errors.New("the target bucket is gone, or no longer accepts the log")

// findTarget returns where the access log of a bucket goes. It returns nil if the bucket has no log, or is gone. A log
// that has nowhere to go gives errNoTarget.
func (s *Service) findTarget(ctx context.Context, bucketName string) (*Target, error) {
	source, err := s.store.GetBucket(ctx, client.S3Bucket(bucketName), anyOwner)
	if err != nil {
		return nil, unlessMissing(err)
	}
	config, hasLog, err := s.logging.Of(ctx, source)
	if !hasLog || err != nil {
		return nil, err
	}

	targetBucket, err := s.store.GetBucket(ctx, client.S3Bucket(config.TargetBucket), anyOwner)
	if err != nil {
		return nil, cmp.Or(unlessMissing(err), errNoTarget)
	}
	accepts, err := s.stillAcceptsLog(ctx, source, targetBucket, config.TargetPrefix)
	if !accepts || err != nil {
		return nil, cmp.Or(err, errNoTarget)
	}

	target := &Target{
		Owner: identity.CanonicalID(source.Owner), Prefix: config.TargetPrefix, Account: identity.AccountID,
		Region: s.access.RegionOf(source),
		Put: func(ctx context.Context, key string, content []byte) error {
			return s.putLog(ctx, targetBucket, key, content)
		},
	}
	if config.KeyFormat != nil && config.KeyFormat.Partitioned != nil {
		target.Partitioned = true
		target.ByDelivery = config.KeyFormat.Partitioned.DateSource != "EventTime"
	}
	return target, nil
}

// stillAcceptsLog reports whether the access log of source may still be written to target, below prefix. Since the log
// was configured, the target's policy may have changed, or another user may have created a bucket with the same name.
func (s *Service) stillAcceptsLog(ctx context.Context, source, target client.Bucket, prefix string) (bool, error) {
	if !s.access.Secure { // open mode enforces no permissions
		return true, nil
	}
	question, err := s.deliveryQuestion(ctx, source, target, prefix)
	if err != nil {
		return false, err
	}
	if target.Owner != source.Owner {
		return false, nil
	}

	// A user who may write to the target can turn on logging without granting anything to the logging service. So a
	// missing Allow is normal, and only an explicit Deny stops the log.
	return !question.Denied(), nil
}

// unlessMissing returns nil for the error that a bucket does not exist, otherwise err.
func unlessMissing(err error) error {
	if errors.Is(err, ozerr.BucketNotFound) {
		return nil
	}
	return err
}
