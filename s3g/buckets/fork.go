package buckets

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// The headers that make CreateBucket create a fork. They begin with "x-amz-", so the signature has to include them.
const (
	forkSourceHeader  = "X-Amz-Fork-Source"  // BUCKET, BUCKET@SNAPSHOT, or BUCKET@TIME as in RFC 3339
	forkExpiresHeader = "X-Amz-Fork-Expires" // seconds until the fork is deleted
)

func asksForFork(h http.Header) bool {
	return h[forkSourceHeader] != nil || h[forkExpiresHeader] != nil
}

// fork creates a bucket as a copy of the bucket in x-amz-fork-source, with which it shares the stored bytes. Unlike
// CreateBucket, it fails if the caller already has the bucket. The response repeats the header, so that the client can
// tell a fork from the empty bucket that other stores would create.
func (s *Service) fork(w http.ResponseWriter, r *request.Request, on *request.Resource,
	bucket client.CreateBucketOptions) error {
	named := r.Header.Get(forkSourceHeader)
	name, pointInTime, hasPointInTime := strings.Cut(named, "@")
	o := client.ForkOptions{CreateBucketOptions: bucket, At: client.ParsePointInTime(pointInTime)}
	namesNoPoint := hasPointInTime && o.At.IsZero()
	invalidPoint := namesNoPoint || o.At.Time.After(r.Start)
	if !ValidName(name) || invalidPoint {
		return s3err.Argument("x-amz-fork-source", request.Text(named),
			"Name a bucket, BUCKET@SNAPSHOT, or BUCKET@TIME with a past time such as 2026-12-22T10:05:00Z.")
	}
	if values := r.Header[forkExpiresHeader]; values != nil {
		seconds, err := strconv.ParseUint(values[0], 10, 31) // 31 bits of seconds fit into a time.Duration
		if err != nil || seconds == 0 {
			return s3err.Argument("x-amz-fork-expires", request.Text(values[0]), "Give a positive number of seconds.")
		}
		o.Lifetime = time.Duration(seconds) * time.Second
	}
	source, err := s.store.GetBucket(r.Context(), client.S3Bucket(name), anyOwner)
	if err != nil {
		return request.SourceError(client.KeyRef{BucketRef: client.S3Bucket(name)}, r, err)
	}
	if err := s.access.AllowFork(r, on, source, &o); err != nil {
		return err
	}
	o.SourceOwner = source.Owner // fail if the source has changed owners since it was authorized
	if _, err := s.store.ForkBucket(r.Context(), client.S3Bucket(name), o); err != nil {
		return err
	}
	w.Header().Set(forkSourceHeader, named)
	return nil
}
