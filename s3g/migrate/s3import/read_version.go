package s3import

import (
	"context"
	"fmt"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// head reads a version without its tags. The error is errChanged if the version is gone.
func (s *store) head(ctx context.Context, v version) (version, error) {
	found, err := s.Head(ctx, v)
	return found, orChanged(err)
}

// readTagsAndLocks adds the tags to a version of s that a GET or HEAD has described, and confirms its locks.
func (b *bucketImport) readTagsAndLocks(ctx context.Context, s *store, v *version) (err error) {
	if err = b.confirmLocks(ctx, s, *v); err != nil || !v.Tagged {
		return err
	}
	if v.Tags, err = s.ReadTags(ctx, *v); err != nil {
		return fmt.Errorf("read the tags: %w", orChanged(err))
	}
	return nil
}

// confirmLocks makes sure that a lock which v does not show is really absent in s. If the access key may not read
// locks, stores silently omit their headers. Only a request for the lock itself is refused, so confirmLocks sends one.
func (b *bucketImport) confirmLocks(ctx context.Context, s *store, v version) error {
	if !b.sourceHasLock {
		return nil
	}
	for name, shown := range map[string]bool{"retention": v.Retention.Mode != "", "legal-hold": v.Held()} {
		if shown {
			continue
		}
		_, err := s.Send(ctx, v.Request(http.MethodGet, name))
		status := s3client.Status(err)
		if status == http.StatusForbidden {
			e := minio.ToErrorResponse(err)
			e.Message = "The key for " + s.URL + " needs s3:GetObjectRetention and s3:GetObjectLegalHold."
			return e
		}
		noLock := status == http.StatusNotFound || status == http.StatusBadRequest
		if err != nil && !noLock {
			return err
		}
	}
	return nil
}
