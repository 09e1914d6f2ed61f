package s3import

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/objectkey"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// errChanged means that the object has changed in one of the stores since it was listed.
const errChanged = s3client.Refusal("the object changes faster than it can be copied")

// maxRelists is how often the comparison of an object starts again because the object has changed.
const maxRelists = 4

// objectImport compares the versions of one key. Both lists begin with the oldest version.
type objectImport struct {
	*bucketImport
	key                     string
	atSource, atDestination []version
	copies                  []version // those of the source that have been copied
}

// reconcileObject compares the listed versions of one key in the two stores, and fixes or reports the differences. It
// returns an error only if the whole import must stop.
func (b *bucketImport) reconcileObject(ctx context.Context, key string, atSource, atDestination []version) error {
	object := &objectImport{bucketImport: b, key: key, atSource: atSource, atDestination: atDestination}
	if object.reportIfInvalidKey() {
		return nil
	}

	err := object.reconcile(ctx)
	// Adding copies to existing versions can create new differences, so take a second look. A copy may land in the
	// wrong order among versions with the same date, or the outdated copy may live on as an older version.
	hasAddedCopies := err == nil && len(atDestination) > 0 && len(object.copies) > 0
	if hasAddedCopies || errors.Is(err, errChanged) {
		err = object.relistAndReconcile(ctx)
	}
	// The progress moves on even after a failure, by the versions that no transfer has counted. If the object changed
	// during the import, more may have been copied than was listed.
	if !b.isSecondPass() {
		b.progress.Present.Add(int64(max(len(atSource)-len(object.copies), 0)))
		b.progress.PresentBytes.Add(max(sizeOf(atSource)-sizeOf(object.copies), 0))
	}
	if err == nil {
		err = object.reportLeftBehind(ctx)
	}
	if err != nil {
		return b.reportOrStop(ctx, object.difference(Unchecked, version{}), err)
	}
	return nil
}

func (o *objectImport) reportIfInvalidKey() (isInvalid bool) {
	if objectkey.Valid(o.key) {
		return false
	}
	const reason = "its key has a control character, or another one that XML does not allow. Rename it at the source"
	o.reportUnfixable(o.difference(Unsupported, version{}, reason))
	return true
}

// relistAndReconcile lists the object's versions in both stores again, and fixes or reports the differences. It starts
// over if the object changes meanwhile, and gives up with errChanged after maxRelists rounds.
func (o *objectImport) relistAndReconcile(ctx context.Context) (err error) {
	for range maxRelists {
		o.atSource, o.atDestination, err = o.find(ctx, o.key)
		if err == nil {
			err = o.reconcile(ctx)
		}
		if !errors.Is(err, errChanged) {
			break
		}
	}
	return err
}

// difference builds the report that a version of the object differs between the stores. Pass the zero version for a
// report about the object as a whole.
func (o *objectImport) difference(kind string, about version, reasons ...string) Difference {
	subject := "object " + Printable(o.name+"/"+o.key) + o.versionSuffix(about)
	return Difference{Kind: kind, Subject: subject, Reason: strings.Join(reasons, ", "), Bucket: o.name}
}

// versionSuffix returns the text that identifies a version after the object's name in a report, or "" if the name is
// enough.
func (o *objectImport) versionSuffix(about version) string {
	if about.Marker {
		return " (delete marker " + about.ID + ")"
	}
	if about.ID == "" {
		return ""
	}
	// S3 gives the id "null" to an object that was written without versioning. That id is worth showing only if there
	// can be other versions.
	if about.ID == "null" {
		sourceKeepsVersions := o.sourceVersioned && !o.goneFromSource
		if !sourceKeepsVersions && len(o.atDestination) <= 1 {
			return ""
		}
	}
	return " (version " + about.ID + ")"
}

// reconcile compares the object's versions in the two stores once, and fixes or reports the differences.
func (o *objectImport) reconcile(ctx context.Context) error {
	if o.sourceVersioned {
		return o.reconcileVersioned(ctx)
	}
	return o.reconcileUnversioned(ctx)
}

// reconcileVersioned fixes or reports the differences of an object whose source bucket has versioning. It pairs each
// version at the source with its copy by id, and then handles the versions that only the destination has.
func (o *objectImport) reconcileVersioned(ctx context.Context) error {
	unpaired := indexByID(o.atDestination)
	// Dates are compared in whole seconds, so two copies from the same second can match their originals and yet be
	// swapped. Find those seconds, so that reconcileVersion copies their versions again.
	misorderedSeconds := o.findMisorderedSeconds(unpaired)

	// The newest version goes first, so that clients never see an older one as the current version.
	for _, original := range inCopyOrder(o.atSource) {
		copyID := destinationID(original.ID)
		var err error
		if i, hasCopy := unpaired[copyID]; hasCopy {
			delete(unpaired, copyID)
			misordered := misorderedSeconds[wholeSeconds(original.Date).Unix()]
			err = o.reconcileVersion(ctx, original, o.atDestination[i], misordered)
		} else {
			err = o.handleMissingVersion(ctx, original)
		}
		if err != nil {
			return err
		}
	}

	const reportClientWrite = true // a version that a client has added at the destination is a difference too
	for _, i := range slices.Sorted(maps.Values(unpaired)) {
		if err := o.handleOnlyAtDestination(ctx, o.atDestination[i], reportClientWrite); err != nil {
			return err
		}
	}
	return nil
}

// indexByID maps the ids of the destination's versions to their indexes in the slice.
//
// The keys are spelled as UUIDs with dashes, like the ids of imported copies. Versions that clients have written have
// ids without dashes. Those versions must be found too, because the source may be a backup of the destination.
func indexByID(versions []version) map[string]int {
	indexes := map[string]int{}
	for i := range versions {
		indexes[versionid.Dashed(versions[i].ID)] = i
	}
	return indexes
}

// reconcileUnversioned fixes or reports the differences of an object whose source bucket has no versioning. The
// destination may keep versions all the same. Its newest version then corresponds to the source's object.
func (o *objectImport) reconcileUnversioned(ctx context.Context) error {
	var newest *version // nil if the destination lacks the object
	if last := len(o.atDestination) - 1; last >= 0 {
		newest = &o.atDestination[last]
		// The older versions may include copies from earlier imports, of content that the source has since replaced.
		if err := o.handleObsoleteCopies(ctx, o.atDestination[:last]); err != nil {
			return err
		}
	}

	if len(o.atSource) == 0 && newest != nil {
		// handleOnlyAtDestination finds out whether an import or a client wrote the version. A client's delete marker
		// is not worth reporting, because both stores then agree that the object does not exist.
		reportClientWrite := !newest.Marker
		return o.handleOnlyAtDestination(ctx, *newest, reportClientWrite)
	}

	// Without versioning, this loop runs at most once, unless the source's listing repeats the key.
	for _, original := range inCopyOrder(o.atSource) {
		var err error
		if newest == nil {
			err = o.handleMissingVersion(ctx, original)
		} else {
			const misordered = false // a single version cannot be out of order
			err = o.reconcileVersion(ctx, original, *newest, misordered)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// handleMissingVersion copies a version that the destination lacks or, if the import is only checking, reports it.
func (o *objectImport) handleMissingVersion(ctx context.Context, original version) error {
	if d, err := o.obstacle(original); err != nil {
		return o.fixOrReport(ctx, d, nil /* no fix */)
	}
	return o.fixOrReport(ctx, o.difference(Missing, original), func() error { return o.copy(ctx, original) })
}

// inCopyOrder takes the versions of a key, oldest first, and returns them in the order in which to copy them: 1, 2, 3
// becomes 3, 1, 2. The newest version goes first, so that clients never get an older one as the current version.
func inCopyOrder(versions []version) []version {
	newest := max(len(versions)-1, 0)
	return slices.Concat(versions[newest:], versions[:newest])
}

// handleObsoleteCopies deletes or reports obsolete copies among the destination's noncurrent versions.
//
// Such copies arise if only the destination has versioning. Each time the object changes at the source and is imported
// again, the previous copy stays behind as a noncurrent version, although the source no longer has that content.
func (o *objectImport) handleObsoleteCopies(ctx context.Context, noncurrent []version) error {
	for _, candidate := range noncurrent {
		matchesCandidate := func(original version) bool {
			return original.SameContent(candidate) && wholeSeconds(original.Date).Equal(wholeSeconds(candidate.Date))
		}
		if slices.ContainsFunc(o.atSource, matchesCandidate) {
			continue // this copy is up to date, and is noncurrent only because a client has written a newer version
		}

		const reportClientWrite = false // the older versions of clients are the destination's own business
		if err := o.handleOnlyAtDestination(ctx, candidate, reportClientWrite); err != nil {
			return err
		}
	}
	return nil
}

// findMisorderedSeconds looks for versions from the same second whose order differs between the stores. It returns
// these seconds in Unix time. indexes has the positions of the destination's versions by their ids.
func (o *objectImport) findMisorderedSeconds(indexes map[string]int) map[int64]bool {
	wrong := map[int64]bool{}
	last := map[int64]int{} // for each second, the position of the previous version
	for _, v := range o.atSource {
		if i, found := indexes[destinationID(v.ID)]; found {
			at := wholeSeconds(v.Date).Unix()
			if i < last[at] {
				wrong[at] = true
			}
			last[at] = i
		}
	}
	return wrong
}

// destinationID returns the version id that the copy of a version gets at the destination. Where possible, that is the
// id at the source.
func destinationID(sourceID string) string {
	const uuidLength = 36  // MinIO's ids
	const plainLength = 32 // the ids of AWS and Mini Ozone

	if sourceID == "" || sourceID == "null" { // written without versioning
		return "null"
	}
	switch len(sourceID) {
	case uuidLength:
		return sourceID
	case plainLength:
		// Mini Ozone reserves ids of 32 hexadecimal digits for the versions that it creates. A copy must use the
		// equivalent spelling as a UUID. Dashed leaves the ids of other stores alone, as they are not hexadecimal.
		return versionid.Dashed(sourceID)
	}
	// The destination cannot use this id, such as Ceph's with 31 characters. Derive a UUID from it, so that every
	// import arrives at the same one.
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte(sourceID)).String()
}

// wholeSeconds returns t without fractions, which not every store has.
func wholeSeconds(t time.Time) time.Time { return t.Truncate(time.Second) }

// handleOnlyAtDestination handles a version that the destination lists but the source does not.
//
// A copy from an earlier import is deleted if the options allow that, and reported otherwise. A version that a client
// has written is never deleted, and is reported only if reportClientWrite is set.
func (o *objectImport) handleOnlyAtDestination(ctx context.Context, listed version, reportClientWrite bool) error {
	metadata, err := o.headAtDestination(ctx, listed)
	if err != nil {
		return err
	}

	// An import marks all its copies as replicas.
	if writtenByClient := !metadata.Replica; writtenByClient {
		if !reportClientWrite {
			return nil
		}
		d := o.difference(Kept, listed, "a client has written it to Mini Ozone")
		d.IsAddedByClient = true
		return o.fixOrReport(ctx, d, nil /* no fix */)
	}

	// MinIO's listings hide some keys, so make sure that the original is really gone.
	if exists, err := o.sourceHasUnlistedOriginal(ctx, listed); exists || err != nil {
		return err
	}
	return o.fixOrReport(ctx, o.difference(Extra, listed), func() error {
		// remove deletes the version only if it has this ETag. Taking the ETag from the listing protects a version that
		// has been written since then.
		metadata.ETag = listed.ETag
		return o.Retry(ctx, func() error { return o.remove(ctx, metadata) })
	})
}

// sourceHasUnlistedOriginal is called for an imported copy that matches nothing in the source's listing. Listings can
// hide keys, so it sends a HEAD request to find out whether the original still exists.
func (o *objectImport) sourceHasUnlistedOriginal(ctx context.Context, unmatchedCopy version) (bool, error) {
	original := unmatchedCopy
	if !o.sourceVersioned {
		// Without versioning, a key has only one object. If the listing shows that object, nothing is hidden.
		if len(o.atSource) > 0 {
			return false, nil
		}
		original.ID = "" // ask by key alone, because the source does not know the destination's version ids
	}

	err := o.Retry(ctx, func() error {
		_, err := o.source.head(ctx, original)
		return err
	})
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, errChanged): // this is how head reports "404 Not Found"
		return false, nil
	case s3client.Status(err) == http.StatusBadRequest: // the source cannot have a version id of this form
		return false, nil
	}
	return false, err
}

// remove permanently deletes one imported version from the destination. It returns errChanged if the version
// has been replaced meanwhile. With Overwrite, it overrides a legal hold or a governance retention, as someone
// must have done to delete the original.
func (o *objectImport) remove(ctx context.Context, target version) error {
	// The version id does not rule out deleting a client's new write, because all unversioned writes share the id
	// "null". So require the same ETag. Require the same date too, because identical content has the same ETag, and
	// delete markers have none.
	header := http.Header{"If-Match": {quoted(target.ETag)}}
	header.Set("X-Amz-If-Match-Last-Modified-Time", target.Date.Format(http.TimeFormat))
	if o.Overwrite && target.Retention.Mode == governance {
		header.Set("X-Amz-Bypass-Governance-Retention", "true")
	}
	if o.Overwrite && target.Held() {
		if err := o.to.SetLegalHold(ctx, target, "OFF"); err != nil {
			return err
		}
	}
	return mapToErrChanged(o.to.Remove(ctx, target, header))
}
