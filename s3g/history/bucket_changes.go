package history

import (
	"strings"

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

// findBucketChanges returns what has happened to the bucket itself since the point in time of an undo: which settings
// have changed, and whether the bucket was replaced. Only the first page of an undo reports that.
func (s *Service) findBucketChanges(r *request.Request, o client.UndoOptions) (found bucketChanges, err error) {
	if len(o.After) > 0 { // not the first page
		return found, nil
	}
	if found.Settings, err = s.Store.ChangedSettings(r.Context(), r.BucketRef(), o); err != nil {
		return found, err
	}
	// The objects of a deleted bucket go into the present bucket with its name, which an attacker may have created. So
	// the caller must confirm different settings with the parameter keep-settings.
	fromDeletedBucket := o.DeletedID != 0
	needsConfirmation := fromDeletedBucket && len(found.Settings) > 0
	previewOrConfirmed := r.Query.Has("dry-run") || r.Query.Has("keep-settings")
	if needsConfirmation && !previewOrConfirmed {
		return found, s3err.InvalidRequest.With("The deleted bucket has had other settings (" +
			strings.Join(found.Settings, ", ") + "). Confirm that you trust the present ones.")
	}
	// Replaced is only found for an undo of the present bucket to a time, and not to a snapshot.
	if fromDeletedBucket || o.At.Time.IsZero() {
		return found, nil
	}
	// If a bucket with this name was deleted since that time, the objects that the caller wants may be in that one.
	deleted, err := s.Store.ListDeletedBuckets(r.Context(), r.BucketRef(), s.Access.OwnBuckets(r))
	if err != nil {
		return found, err
	}
	// The list begins with the bucket that was deleted last.
	found.Replaced = len(deleted) > 0 && !deleted[0].History.Deleted.Before(o.At.Time)
	return found, nil
}
