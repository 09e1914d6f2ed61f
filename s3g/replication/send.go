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
	// The rules may have changed since the change was queued. The tags are not known yet, so only the key is tested.
	const anyTags = true
	if _, selected := t.Selects(change.Key, nil, anyTags); !selected {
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
	switch {
	case absent:
		return 0, v.sendRemoval(ctx, t, change)
	case !selected:
		return 0, nil
	case o.DeleteMarker:
		return 0, v.sendMarker(ctx, t)
	}
	if err := v.checkKey(ctx); err != nil {
		return 0, err
	}
	return v.sendObject(ctx, change)
}

// sendRemoval deletes the target's copy of a version that is gone here. Both the change and the present rule must ask
// for that, because an operator may have changed the rule after the deletion in order to keep the copy.
func (v *version) sendRemoval(ctx context.Context, t *client.Target, change client.Unsent) error {
	ofKeys, ofVersions := t.SendsDeletions(v.Key)
	removesKey := ofKeys && !t.Versions // a target with versions gets a delete marker instead
	ruleRemoves := ofVersions || removesKey
	if !change.Removed || !ruleRemoves {
		return nil
	}
	err := v.checkKey(ctx)
	if errors.Is(err, errOtherKey) { // the target cannot have this key, so there is nothing to delete
		return nil
	}
	if err != nil {
		return err
	}
	return v.remote.Remove(ctx, v.Version, nil)
}

// sendMarker copies a delete marker to the target, if the present rule replicates the deletion of keys.
func (v *version) sendMarker(ctx context.Context, t *client.Target) error {
	if ofKeys, _ := t.SendsDeletions(v.Key); !ofKeys {
		return nil
	}
	if err := v.checkKey(ctx); err != nil {
		return err
	}
	return v.addMarker(ctx)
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
	if change.Written {
		return v.sendContent(ctx)
	}
	remote, err := v.remote.Head(ctx, v.Version)
	switch {
	case s3client.Status(err) == http.StatusNotFound:
		return v.sendContent(ctx)
	case err != nil:
		return 0, fmt.Errorf("the target does not say what it has with this key: %w", err)
	case v.isCopy(remote):
		// The target has the content, so only tags and locks are sent.
		if err := v.sendAttributes(ctx, remote); err != nil {
			return 0, err
		}
		if change.Resync { // a resync also reads the copy, to find damage
			return v.repairCopy(ctx, remote)
		}
		return 0, nil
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
	return v.sendContent(ctx) // the target's object is older
}

// sendContent copies the version to the target, and returns the number of bytes sent. A refusal is no error if the
// target already has the copy.
func (v *version) sendContent(ctx context.Context) (sent int64, _ error) {
	copyErr := v.copy(ctx)
	if copyErr == nil {
		return v.Size, nil
	}
	// An earlier attempt may have succeeded. MinIO does not replace a version, and a lock may forbid it.
	status := s3client.Status(copyErr)
	mayExist := status == http.StatusPreconditionFailed || status == http.StatusForbidden
	if v.ID != "" && mayExist {
		if remote, err := v.remote.Head(ctx, v.Version); err == nil && v.isCopy(remote) {
			return 0, v.sendAttributes(ctx, remote)
		}
	}
	return 0, copyErr
}

// repairCopy reads a copy, and sends the version again if the target has lost the content. An object with another ETag
// is never replaced, because it may have other content that is unreadable only for the moment.
func (v *version) repairCopy(ctx context.Context, remote s3client.Version) (sent int64, _ error) {
	parts, err := v.partsWithMD5(ctx)
	if err != nil {
		return 0, err
	}
	damage := v.downloadAndCheckCopy(ctx, v.remote, remote, parts)
	if !errors.Is(damage, errDamaged) {
		return 0, damage // nil for an intact copy
	}
	if remote.ETag != v.ETag {
		return 0, damage
	}
	if err := v.copy(ctx); err != nil {
		return 0, fmt.Errorf("%w, and it was not replaced: %s", damage, s3client.Describe(err))
	}
	// The copy is read once more, because the target may have answered with success and kept the damaged version.
	return v.Size, v.downloadAndCheckCopy(ctx, v.remote, remote, parts)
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
