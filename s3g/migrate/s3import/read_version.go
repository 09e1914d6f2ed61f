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
	return found, mapToErrChanged(err)
}

// completeMetadata makes sure that nothing is missing from metadata, which was taken from the headers of a GET or HEAD
// response. It checks that no lock is hidden, and adds the tags. origin is the store that sent the response.
func (b *bucketImport) completeMetadata(ctx context.Context, origin *store, metadata *version) (err error) {
	if metadata.Stored != nil { // a folder hides nothing
		return nil
	}

	// A store silently omits the retention and the legal hold if the access key may not read them. That must be an
	// error, or a locked version would pass for an unlocked one.
	if err := b.checkLocksVisible(ctx, origin, *metadata); err != nil {
		return err
	}

	// The headers only say whether there are tags.
	if !metadata.Tagged {
		return nil
	}
	if metadata.Tags, err = origin.ReadTags(ctx, *metadata); err != nil {
		return fmt.Errorf("read the tags: %w", mapToErrChanged(err)) // errChanged if the version is gone by now
	}
	return nil
}

// checkLocksVisible returns an error if a version may have a retention or a legal hold that the import cannot
// see.
//
// If the access key may not read locks, a store silently omits them from the version's metadata. So each lock
// that seems absent is requested explicitly, which the store answers with 403 if the permission is missing.
func (b *bucketImport) checkLocksVisible(ctx context.Context, s *store, v version) error {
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
			refusal := minio.ToErrorResponse(err)
			refusal.Message = "The key for " + s.URL + " needs s3:GetObjectRetention and s3:GetObjectLegalHold."
			return refusal
		}

		// S3 answers 404 if the version has no such lock, and 400 if the bucket has no object lock at all.
		noLock := status == http.StatusNotFound || status == http.StatusBadRequest
		if err != nil && !noLock {
			return err
		}
	}
	return nil
}
