// What counts as a difference between a version and its copy.

package replication

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

const (
	errLacking = refusal(`the target lacks it or has other content: "ozone replicate resync" sends it`)
	errSurplus = refusal("only the target has it: delete it there, or copy it here. If the target replicates to " +
		"this bucket, first wait until the target has sent its changes")
	errOtherCurrent = refusal("another version is current at the target: " + writeAgain)
	errAttributes   = refusal("the target has other tags or weaker locks: set the right ones here")
)

// checkCopy verifies that the target has a correct copy of the source's version ref: its content, tags and locks.
func (v *verifier) checkCopy(ctx context.Context, ref client.KeyRef) error {
	o, found, err := v.atSource(ctx, ref)
	if err != nil {
		return err
	}
	if !found || !v.target.Covers(ref.Key, &o) { // deleted meanwhile, or no rule selects it
		return nil
	}
	remote, found, err := v.atTarget(ctx, ref)
	if err != nil {
		return err
	}
	// The target may lack a delete marker that a lifecycle rule has added, because those are not replicated.
	excused := !found && v.mayBeLifecycleMarker(ref.Key, &o)
	hasSameKind := found && remote.Marker == o.DeleteMarker
	if !hasSameKind && !excused {
		return errLacking
	}
	if !o.DeleteMarker {
		ours := &version{Version: describeObject(o), stored: o}
		if err := v.checkContent(ctx, ours, remote); err != nil {
			return err
		}
		if err := v.checkAttributes(ctx, ours.Version, remote); err != nil {
			return err
		}
	}
	// A target with versions must also agree on which version is the current one.
	switch {
	case v.target.Versions && o.DeleteMarker:
		return v.checkKeyIsDeleted(ctx, ref)
	case v.target.Versions && o.Latest:
		return v.checkIsCurrent(ctx, ref)
	}
	return nil
}

// mayBeLifecycleMarker reports whether a version is a delete marker that a lifecycle rule of the source may have added.
func (v *verifier) mayBeLifecycleMarker(key string, o *client.Object) bool {
	if !o.DeleteMarker || o.Imported {
		return false
	}
	hidden := s3client.Version{Key: key, Tagged: true} // stands for any object that the marker may hide
	return v.mayHaveExpired(hidden, true)
}

// checkAttributes returns errAttributes if the copy at the target has other tags than our version, or a weaker lock. A
// stronger lock at the target is accepted.
func (v *verifier) checkAttributes(ctx context.Context, ours, remote s3client.Version) (err error) {
	if len(ours.Tags) > 0 || remote.Tagged {
		if remote.Tags, err = v.remote.ReadTags(ctx, remote); err != nil {
			return unanswered(err)
		}
	}
	retention := ours.Retention.At(time.Now())                                // zero if it has ended, or is about to
	endsEarlier := retention.Until.Sub(remote.Retention.Until) >= time.Second // the target may drop fractions
	hasWeakerMode := retention.Mode == "COMPLIANCE" && remote.Retention.Mode != retention.Mode
	if endsEarlier || hasWeakerMode {
		return errAttributes
	}
	lacksHold := ours.Held() && !remote.Held()
	if lacksHold || !maps.Equal(ours.Tags, remote.Tags) {
		return errAttributes
	}
	return nil
}

// checkIsCurrent verifies that a request without a version id gets the version ref at the target.
func (v *verifier) checkIsCurrent(ctx context.Context, ref client.KeyRef) error {
	key := s3client.Version{Bucket: v.target.Bucket, Key: ref.Key}
	h, err := v.remote.Send(ctx, key.Request(http.MethodHead, ""))
	if s3client.Status(err) == http.StatusNotFound {
		return errOtherCurrent
	}
	if err != nil {
		return unanswered(err)
	}
	currentID := cmp.Or(h.Get("X-Amz-Version-Id"), "null")
	if versionid.Dashed(currentID) != versionid.Dashed(ref.VersionID) {
		return errOtherCurrent
	}
	return nil
}

// checkKeyIsDeleted verifies that a deleted key shows no object at the target either. marker is a delete marker of
// that key.
func (v *verifier) checkKeyIsDeleted(ctx context.Context, marker client.KeyRef) error {
	// om does not say whether a marker is the newest version, so the key is looked up.
	current := client.KeyRef{BucketRef: marker.BucketRef, Key: marker.Key}
	if _, err := v.source.GetObject(ctx, current, anyOwner); !storage.Absent(err) {
		return err // nil: the key was written again after the marker, so there is nothing to check
	}
	key := s3client.Version{Bucket: v.target.Bucket, Key: marker.Key}
	h, err := v.remote.Send(ctx, key.Request(http.MethodHead, ""))
	if s3client.Status(err) == http.StatusNotFound {
		return nil
	}
	if err != nil {
		return unanswered(err)
	}
	// The target still shows an object. That is right only if a lifecycle rule has deleted it here.
	const asCurrent = true
	return v.unlessExpired(ctx, key.DescribedBy(h), asCurrent, errOtherCurrent)
}

// checkSurplus returns errSurplus if the target still has a version that the source no longer has, although the rules
// replicate such deletions.
func (v *verifier) checkSurplus(ctx context.Context, ref client.KeyRef) error {
	ofKeys, ofVersions := v.target.SendsDeletions(ref.Key)
	getsDeletions := ofKeys
	if v.target.Versions {
		getsDeletions = ofVersions
	}
	if !getsDeletions {
		return nil
	}
	_, sourceHasIt, err := v.atSource(ctx, ref)
	if err != nil {
		return err
	}
	if sourceHasIt {
		return nil
	}
	remote, targetHasIt, err := v.atTarget(ctx, ref)
	switch {
	case err != nil:
		return err
	case !targetHasIt: // deleted since the target was listed
		return nil
	case remote.Marker: // walkTarget has left out the markers that may have expired
		return errSurplus
	}
	asCurrent := !v.target.Versions // a target without versions has only current objects
	return v.unlessExpired(ctx, remote, asCurrent, errSurplus)
}

// unlessExpired returns the error difference, or nil if a lifecycle rule explains it: the rule may have deleted remote
// at the source, and such deletions are not replicated. current says whether the rules for current versions apply, or
// those for noncurrent ones.
func (v *verifier) unlessExpired(ctx context.Context, remote s3client.Version, current bool,
	difference error) (err error) {
	if remote.Tagged { // lifecycle rules can filter by tags
		if remote.Tags, err = v.remote.ReadTags(ctx, remote); err != nil {
			return unanswered(err)
		}
	}
	if v.mayHaveExpired(remote, current) {
		return nil
	}
	return difference
}

// mayHaveExpired reports whether a lifecycle rule may have deleted the source's original of remote. That would explain
// why only the target has it, because such deletions are not replicated. current selects the rules for current
// versions instead of those for noncurrent ones.
func (v *verifier) mayHaveExpired(remote s3client.Version, current bool) bool {
	hasExpired := func(latest bool) bool {
		// The other versions of the key are unknown, so assume what lets this one expire earliest.
		verdict := expiration.Judge(v.lifecycle, &expiration.Version{Key: remote.Key, Size: uint64(remote.Size),
			Tags: remote.Tags, TagsUnknown: remote.Tagged && remote.Tags == nil,
			Modified: remote.Date, DeleteMarker: remote.Marker, Latest: latest, Only: latest,
			NoncurrentSince: remote.Date, Newer: math.MaxInt32}, expiration.Calendar{})
		return verdict.Action != expiration.Keep && verdict.Due.Before(time.Now())
	}
	if hasExpired(current) {
		return true
	}
	return remote.Marker && hasExpired(true) // a delete marker can also expire as the only version of its key
}

// atSource looks up a version. A delete marker counts as found only if the target gets versions.
func (v *verifier) atSource(ctx context.Context, ref client.KeyRef) (_ client.Object, found bool, _ error) {
	o, err := v.source.GetObject(ctx, ref, anyOwner)
	if storage.Absent(err) {
		return o, o.DeleteMarker && v.target.Versions, nil
	}
	return o, err == nil, err
}

// atTarget looks up the copy of a version.
func (v *verifier) atTarget(ctx context.Context, ref client.KeyRef) (_ s3client.Version, found bool, _ error) {
	name := s3client.Version{Bucket: v.target.Bucket, Key: ref.Key, ID: versionid.Dashed(ref.VersionID)}
	remote, err := v.remote.Head(ctx, name)
	if err != nil && s3client.Status(err) != http.StatusNotFound {
		return remote, false, unanswered(err)
	}
	return remote, err == nil, nil
}

func unanswered(err error) error {
	return fmt.Errorf("the target does not say what it has: %s", s3client.Describe(err))
}
