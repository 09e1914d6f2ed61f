package sh

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkUserExists returns an error if --by names nobody, so that a typo does not pass for a finished undo. It may read
// the whole bucket, and is therefore only for an undo that has found nothing.
func (u *undo) checkUserExists(ctx context.Context) error {
	// These names need no search. "" means that --by is not given, and UserName("") is the name of anonymous callers.
	known := []string{"", ompb.Root, ompb.UserName(""), ompb.LifecycleActor, client.Caller(ctx), u.bucket.Owner}
	if slices.Contains(known, u.options.By) {
		return nil
	}
	for _, search := range []func(context.Context) (bool, error){u.isInIAM, u.hasChangedSettings, u.hasChangedObjects} {
		if found, err := search(ctx); found || err != nil {
			return err // nil if the user is found
		}
	}
	return ozerr.New(ozerr.UserNotFound, "there is no user %q, and bucket %s has no changes under that name: "+
		`--by needs a name as "ozone undo %s" lists it`, u.options.By, u.bucket.Name, bucketPath(u.bucket))
}

// isInIAM reports whether --by names an existing user or role.
func (u *undo) isInIAM(ctx context.Context) (bool, error) {
	if strings.HasPrefix(u.options.By, ompb.RolePrefix) {
		state, err := u.store.IAM(ctx, 0) // version 0 asks for all documents
		if err != nil {
			return false, err
		}
		// A document's name omits the role's path: role/team/app is stored as role/app.
		name := ompb.RolePrefix + path.Base(u.options.By)
		return slices.ContainsFunc(state.Documents, func(d client.IAMDocument) bool { return d.Name == name }), nil
	}
	_, err := u.store.GetUser(ctx, client.UserQuery{Name: u.options.By})
	if errors.Is(err, ozerr.UserNotFound) {
		return false, nil
	}
	return err == nil, err
}

// hasChangedSettings reports whether the user of --by has changed a setting of the bucket.
func (u *undo) hasChangedSettings(ctx context.Context) (bool, error) {
	const dryRun = true
	// Without a point in time, UndoSettings only lists the users, each with its first change.
	list, err := u.store.UndoSettings(ctx, u.bucket.Ref(), client.UndoOptions{}, dryRun)
	for _, user := range list.GetUsers() {
		if user.First.User == u.options.By {
			return true, nil
		}
	}
	return false, err
}

// hasChangedObjects reports whether the user of --by has changed objects in the bucket, or in a deleted bucket with
// the same name.
func (u *undo) hasChangedObjects(ctx context.Context) (bool, error) {
	deleted, err := u.store.ListDeletedBuckets(ctx, u.scope.BucketRef(), "")
	if err != nil {
		return false, err
	}
	for _, b := range deleted {
		if found, err := u.store.HasChangesBy(ctx, u.bucket.Ref(), b.ID, u.options.By); found || err != nil {
			return found, err
		}
	}
	const presentBucket = 0 // instead of the id of a deleted one
	return u.store.HasChangesBy(ctx, u.bucket.Ref(), presentBucket, u.options.By)
}
