package history

import (
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// bucketChanges is what has happened to the bucket itself since the point in time of an undo. Only the command line
// can revert these changes.
type bucketChanges struct {
	Settings []string // see client.ChangedSettings
	Replaced bool     // an earlier bucket with this name was deleted, and the undo does not bring back its objects
}

// checkBucketChanges returns what has happened to the bucket itself, rather than to its objects, since the point in
// time to which an undo goes back. It refuses the undo if the changes need a confirmation that the request lacks.
func (s *Service) checkBucketChanges(r *request.Request, undo client.UndoOptions) (changes bucketChanges, err error) {
	if isLaterPage := len(undo.After) > 0; isLaterPage {
		return changes, nil // the first page has reported the changes
	}
	if changes.Settings, err = s.Store.ChangedSettings(r.Context(), r.BucketRef(), undo); err != nil {
		return changes, err
	}

	if fromDeletedBucket := undo.DeletedID != 0; fromDeletedBucket {
		// The objects move into another bucket with the same name, which an attacker may have created. So the caller
		// must confirm any settings that differ. In an ordinary undo, the objects stay in their own bucket.
		return changes, checkSettingsConfirmed(r, changes.Settings)
	}
	if undo.At.Time.IsZero() {
		return changes, nil // an undo to a snapshot, for example, has no time to compare with
	}
	// If the bucket was deleted and created again, the objects that the caller wants may be in the deleted one.
	changes.Replaced, err = s.wasBucketDeletedSince(r, undo.At.Time)
	return changes, err
}

// checkSettingsConfirmed guards the restore of a deleted bucket's objects into the present bucket with the same name.
// An attacker may have created the present bucket. So if any settings differ between the two buckets, the caller must
// confirm the present ones with the parameter keep-settings.
func checkSettingsConfirmed(r *request.Request, differingSettings []string) error {
	previewOrConfirmed := r.Query.Has("dry-run") || r.Query.Has("keep-settings")
	if len(differingSettings) == 0 || previewOrConfirmed {
		return nil
	}
	return s3err.InvalidRequest.With("The deleted bucket has had other settings (" +
		strings.Join(differingSettings, ", ") + "). Confirm that you trust the present ones.")
}

// wasBucketDeletedSince reports whether a bucket with the name in r was deleted at or after the given time.
func (s *Service) wasBucketDeletedSince(r *request.Request, since time.Time) (bool, error) {
	newestFirst, err := s.Store.ListDeletedBuckets(r.Context(), r.BucketRef(), s.Access.OwnBuckets(r))
	if err != nil || len(newestFirst) == 0 {
		return false, err
	}
	lastDeletion := newestFirst[0].History.Deleted
	return !lastDeletion.Before(since), nil
}
