package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

type refusal = s3client.Refusal

// version is a version that is being sent.
type version struct {
	*sender
	s3client.Version               // as the target should have it; without an id if the target gets no versions
	stored           client.Object // as it is here
	scanned          bool          // it has not changed here, so it must not replace what may be newer at the target
}

// send brings a version at the target up to date with this store, and returns the number of bytes sent.
// Every request that it sends is safe to repeat, even if the response was lost.
func (s *sender) send(ctx context.Context, change client.Unsent) (sent int64, err error) {
	t := s.target.Load()
	const anyTags = true                                               // the tags have not been read yet
	if _, selected := t.Selects(change.Key, nil, anyTags); !selected { // the rules have changed
		return 0, nil
	}
	ref := client.KeyRef{BucketRef: t.Source, Key: change.Key, VersionID: change.VersionID}
	o, err := s.Store.GetObject(ctx, ref, anyOwner)
	// GetObject reports a delete marker as absent, but a target with versions gets a copy of the marker.
	copiesMarker := o.DeleteMarker && t.Versions
	absent := storage.Absent(err) && !copiesMarker
	isOtherBucket := o.Bucket.ID != 0 && o.Bucket.ID != t.SourceID // a new bucket has the same name
	if errors.Is(err, ozerr.BucketNotFound) || isOtherBucket {
		return 0, nil // the bucket was deleted, and its changes are dropped
	} else if err != nil && !storage.Absent(err) {
		return 0, err
	}
	v := &version{sender: s, Version: describeObject(o), stored: o, scanned: change.Scanned}
	v.Bucket = t.Bucket
	v.Key = change.Key
	v.ID = versionid.Dashed(change.VersionID)
	v.Date = cmp.Or(change.Date, o.Modified)
	// A target that gets no version ids may still keep versions of its own, sorted by date. With the present time, the
	// last request becomes the current version there.
	if !t.Versions {
		v.Date = time.Now()
	}
	var selected bool
	v.StorageClass, selected = t.Selects(v.Key, o.Meta.Tags, o.DeleteMarker)
	// Check the current rule, which may have been changed after the deletion in order to keep the target's copy.
	ofKeys, ofVersions := t.SendsDeletions(v.Key)
	switch {
	case absent:
		removesKey := ofKeys && !t.Versions
		mayRemove := ofVersions || removesKey
		selected = change.Removed && mayRemove
	case o.DeleteMarker:
		selected = selected && ofKeys
	}
	if !selected {
		return 0, nil
	}
	switch err := v.checkKey(ctx); {
	case absent && errors.Is(err, errOtherKey): // the target cannot have this key, so there is nothing to delete
		return 0, nil
	case err != nil:
		return 0, err
	case absent:
		return 0, v.remote.Remove(ctx, v.Version, nil)
	case o.DeleteMarker:
		return 0, v.addMarker(ctx)
	}
	return v.sendObject(ctx, change)
}

const errOtherKey = refusal("the target takes this key for another one")

// checkKey returns errOtherKey if the target silently changes the key, because a request would then replace
// or delete a different object. MinIO drops a leading slash, and treats the suffix __XLDIR__ as a slash.
func (v *version) checkKey(ctx context.Context) error {
	hasLeadingSlash := strings.HasPrefix(v.Key, "/")
	hasDirSuffix := strings.HasSuffix(v.Key, "__XLDIR__")
	if !hasLeadingSlash && !hasDirSuffix {
		return nil
	}
	// Beginning an upload changes no object, and the response shows the key as the target has understood it.
	upload, err := v.remote.Begin(ctx, s3client.Version{Bucket: v.Bucket, Key: v.Key})
	if err != nil {
		return err
	}
	upload.Abort(ctx)
	if hasLeadingSlash && !strings.HasPrefix(upload.Key, "/") {
		return errOtherKey
	}
	// MinIO is known to change the suffix, whatever key its response shows.
	changesSuffix := upload.Key != v.Key || strings.HasPrefix(upload.Header.Get("Server"), "MinIO")
	if hasDirSuffix && changesSuffix {
		return errOtherKey
	}
	return nil
}

// sendObject copies a newly written version. After any other change, it first looks at the target's object, and copies
// the content only if that object is missing or older.
func (v *version) sendObject(ctx context.Context, change client.Unsent) (sent int64, err error) {
	if !change.Written {
		switch remote, err := v.remote.Head(ctx, v.Version); {
		case s3client.Status(err) == http.StatusNotFound: // the version is copied below
		case err != nil:
			return 0, fmt.Errorf("the target does not say what it has with this key: %w", err)
		case v.isCopy(remote):
			// The target has the content, so only tags and locks are sent. A resync also reads the copy, to find
			// damage.
			if err := v.sendAttributes(ctx, remote); err != nil || !change.Resync {
				return 0, err
			}
			return v.repairCopy(ctx, remote)
		case v.HasID():
			// The target has other content under the same version id, so one of the two sites has replaced the version.
			// Nothing is overwritten, because the target may have the only genuine copy.
			return 0, errSameID
		case v.mayBeNewer(remote):
			// A newer object is never overwritten. If it has the same content, it counts as the copy.
			if err := v.compareContent(ctx, remote); err != nil {
				return 0, err
			}
			return 0, v.sendAttributes(ctx, remote)
		}
	}
	if err = v.copy(ctx); err == nil {
		return v.Size, nil
	}
	// An earlier attempt may have succeeded. MinIO does not replace a version, and a lock may forbid it.
	status := s3client.Status(err)
	mayExist := status == http.StatusPreconditionFailed || status == http.StatusForbidden
	if v.ID != "" && mayExist {
		if remote, err := v.remote.Head(ctx, v.Version); err == nil && v.isCopy(remote) {
			return 0, v.sendAttributes(ctx, remote)
		}
	}
	return 0, err
}

// repairCopy reads a copy, and sends the version again if the target has lost the content. An object with another ETag
// is never replaced, because it may have other content that is unreadable only for the moment.
func (v *version) repairCopy(ctx context.Context, remote s3client.Version) (sent int64, _ error) {
	parts, err := v.knownSums(ctx)
	if err != nil {
		return 0, err
	}
	damage := v.readCopy(ctx, v.remote, remote, parts)
	if !errors.Is(damage, errDamaged) || remote.ETag != v.ETag {
		return 0, damage
	}
	if err := v.copy(ctx); err != nil {
		return 0, fmt.Errorf("%w, and it was not replaced: %s", damage, s3client.Describe(err))
	}
	// The copy is read once more, because the target may have answered with success and kept the damaged version.
	return v.Size, v.readCopy(ctx, v.remote, remote, parts)
}

// addMarker adds the delete marker unless the target has it. MinIO removes a marker that it gets a second time.
func (v *version) addMarker(ctx context.Context) error {
	switch remote, err := v.remote.Head(ctx, v.Version); {
	case s3client.Status(err) == http.StatusNotFound:
		return v.remote.PutMarker(ctx, v.Version)
	case err == nil && !remote.Marker:
		return refusal("at the target, an object has the id of this delete marker")
	default: // the target has the marker already, or the HEAD has failed
		return err
	}
}
