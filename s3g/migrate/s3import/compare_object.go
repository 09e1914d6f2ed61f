package s3import

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	s3request "github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// errChanged means that the object has changed in one of the stores since it was listed.
var errChanged = errors.New("the object changes faster than it can be copied")

// maxAttempts is how often the comparison of an object starts again because the object has changed.
const maxAttempts = 5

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
	wholeObject := version{} // for reports that are about no particular version
	if !s3request.ValidText(key) {
		const reason = "its key has a control character, or another one that XML does not allow. " +
			"Rename it at the source"
		return b.fixOrReport(ctx, object.difference(Unsupported, wholeObject, reason), nil /* no fix */)
	}

	err := object.reconcileWithRetries(ctx)

	// Count the versions that needed no copy. An import visits each key twice, to copy and then to check, and only the
	// first visit counts. A dry run only checks.
	if isFirstVisit := !b.checking || b.DryRun; isFirstVisit {
		b.progress.Present.Add(int64(max(len(atSource)-len(object.copies), 0)))
		b.progress.PresentBytes.Add(max(sizeOf(atSource)-sizeOf(object.copies), 0))
	}
	return b.reportOrStop(ctx, object.difference(Unchecked, wholeObject), err)
}

// reconcileWithRetries fixes or reports the differences of the object. If the object changes in either store meanwhile,
// it lists the versions again and starts over, a limited number of times.
func (o *objectImport) reconcileWithRetries(ctx context.Context) error {
	existedAtDestination := len(o.atDestination) > 0
	err := o.reconcile(ctx)
	repeat := errors.Is(err, errChanged)
	if err == nil {
		// Adding copies to existing versions can create new differences. A copy may land in the wrong order among
		// versions with the same date, or the outdated copy may live on as an older version.
		repeat = existedAtDestination && len(o.copies) > 0
	}

	for attempt := 2; repeat && attempt <= maxAttempts; attempt++ {
		if o.atSource, o.atDestination, err = o.find(ctx, o.key); err == nil {
			err = o.reconcile(ctx)
		}
		repeat = errors.Is(err, errChanged)
	}
	return err
}

// difference builds the report that a version of the object differs between the stores. Pass the zero version for a
// report about the object as a whole.
func (o *objectImport) difference(kind string, about version, reasons ...string) Difference {
	subject := "object " + printable(o.name+"/"+o.key) + o.versionSuffix(about)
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
	// Dates are compared in whole seconds, so they do not reveal a wrong order of the copies within one second.
	misorderedSeconds := o.findMisorderedSeconds(unpaired)

	// The newest version is copied first, so that clients never get an older one as the current version.
	for _, original := range lastToFront(o.atSource) {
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
		if err := o.handleObsoleteCopies(ctx, o.atDestination[:last]); err != nil {
			return err
		}
	}

	if len(o.atSource) == 0 && newest != nil {
		// If the newest version is a client's delete marker, both stores agree that the object does not exist.
		reportClientWrite := !newest.Marker
		return o.handleOnlyAtDestination(ctx, *newest, reportClientWrite)
	}

	for _, original := range lastToFront(o.atSource) { // normally a single entry
		var err error
		if newest == nil {
			err = o.handleMissingVersion(ctx, original)
		} else {
			err = o.reconcileVersion(ctx, original, *newest, false /* misordered */)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// handleMissingVersion copies a version that the destination lacks or, if the import is only checking, reports it.
func (o *objectImport) handleMissingVersion(ctx context.Context, original version) error {
	return o.fixOrReport(ctx, o.difference(Missing, original), func() error { return o.copy(ctx, original) })
}

// lastToFront returns a copy of versions with the last one at the front: 1, 2, 3 becomes 3, 1, 2.
func lastToFront(versions []version) []version {
	last := max(len(versions)-1, 0)
	return slices.Concat(versions[last:], versions[:last])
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
	const plainLength = 32 // the ids of AWS, Ceph and Mini Ozone

	if sourceID == "" || sourceID == "null" { // written without versioning
		return "null"
	}
	switch len(sourceID) {
	case uuidLength:
		return sourceID
	case plainLength:
		// Dashed formats Mini Ozone's hexadecimal ids as UUIDs. It leaves the others, which are not hexadecimal, alone.
		return versionid.Dashed(sourceID)
	}
	// The destination cannot use this id. Derive a UUID from it, so that every import arrives at the same one.
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte(sourceID)).String()
}

// wholeSeconds returns t without fractions, which not every store has.
func wholeSeconds(t time.Time) time.Time { return t.Truncate(time.Second) }

// reconcileVersion compares a version at the source with its counterpart at the destination, and fixes or reports the
// differences. misordered says that the counterpart is in the wrong order among the versions with the same date.
func (o *objectImport) reconcileVersion(ctx context.Context, original, counterpart version, misordered bool) error {
	diff, err := o.diffVersions(ctx, original, counterpart)
	if err != nil {
		return err
	}
	sourceSecond := original.Date.Unix() // not every store has fractions of seconds
	destinationSecond := counterpart.Date.Unix()

	// The import replaces what a client has written only if it both differs from the original and is older.
	if diff.writtenByClient {
		if diff.needNewCopy == nil && diff.updatable == nil {
			return nil // another tool has copied the version
		}
		if destinationSecond >= sourceSecond {
			kept := o.difference(Kept, original, "a client has written a newer one to Mini Ozone")
			return o.fixOrReport(ctx, kept, nil /* no fix */)
		}
	}

	if destinationSecond != sourceSecond {
		diff.needNewCopy = append(diff.needNewCopy, "date")
	} else if misordered {
		diff.needNewCopy = append(diff.needNewCopy, "order")
	}
	return o.fixOrReportVersion(ctx, original, diff)
}

// versionDiff says how a version at the destination differs from its original at the source.
type versionDiff struct {
	needNewCopy     []string       // the names of the differing properties that only a new copy can change
	updatable       []string       // the names of the differing properties that can be changed in place
	updates         []func() error // for each updatable property, the request that changes it
	writtenByClient bool           // the version comes from a client, and not from an import or a replication
}

// diffVersions finds out how the content and the metadata of a version at the source differ from those of its
// counterpart at the destination. Both arguments come from listings, so the metadata has to be read first.
func (o *objectImport) diffVersions(ctx context.Context, original, counterpart version) (versionDiff, error) {
	sameContent := original.SameContent(counterpart)

	// There is no metadata to compare if the version must be copied again anyway, or is a delete marker. The only
	// question left is who has written the counterpart. Imports and replication mark their versions as replicas.
	if !sameContent || original.Marker {
		have, err := o.headAtDestination(ctx, counterpart)
		if err != nil {
			return versionDiff{}, err
		}
		diff := versionDiff{writtenByClient: !have.Replica}
		if !sameContent {
			diff.needNewCopy = []string{"content"}
		}
		return diff, nil
	}

	want, have, err := o.readMetadataOfBoth(ctx, original, counterpart)
	if err != nil {
		return versionDiff{}, err
	}
	diff := versionDiff{writtenByClient: !have.Replica}
	diff.needNewCopy = want.FixedDifferences(have) // immutable metadata, such as Content-Type
	diff.updatable, diff.updates = o.compareChangeable(ctx, want, have)
	return diff, nil
}

// fixOrReportVersion makes the destination's version match the original, or reports how it differs.
func (o *objectImport) fixOrReportVersion(ctx context.Context, original version, diff versionDiff) error {
	// The updates come first, because they may lift a lock that would keep the version from being replaced.
	if diff.updatable != nil {
		updateInPlace := func() error { return o.applyUpdates(ctx, diff.updates) }
		if err := o.fixOrReport(ctx, o.difference(Different, original, diff.updatable...), updateInPlace); err != nil {
			return err
		}
	}
	if diff.needNewCopy != nil {
		copyAgain := func() error { return o.copy(ctx, original) }
		return o.fixOrReport(ctx, o.difference(Outdated, original, diff.needNewCopy...), copyAgain)
	}
	return nil
}

// headAtDestination reads the metadata of a version at the destination, except for its tags. It retries after temporary
// errors.
func (o *objectImport) headAtDestination(ctx context.Context, listed version) (metadata version, err error) {
	err = o.patience.retry(ctx, func() (err error) {
		metadata, err = o.to.head(ctx, listed)
		return err
	})
	return metadata, err
}

// readMetadataOfBoth takes the listing entries of a version in the two stores, and returns both with their full
// metadata, including tags and locks. It retries after temporary errors.
func (o *objectImport) readMetadataOfBoth(ctx context.Context,
	sourceEntry, destinationEntry version) (source, destination version, err error) {
	err = o.patience.retry(ctx, func() (err error) {
		if destination, err = o.to.head(ctx, destinationEntry); err != nil {
			return err
		}
		if source, err = o.from.head(ctx, sourceEntry); err != nil {
			return err
		}

		// Tags are read only if Tagged is set. But not every store mentions tags in a HEAD response, and none does if
		// the access key may not read them. So if either store reports tags, ask both.
		eitherIsTagged := source.Tagged || destination.Tagged
		source.Tagged = eitherIsTagged
		destination.Tagged = eitherIsTagged
		sourceErr := o.readTagsAndLocks(ctx, o.from, &source)
		destinationErr := o.readTagsAndLocks(ctx, o.to, &destination)
		return cmp.Or(sourceErr, destinationErr)
	})
	return source, destination, err
}

// compareChangeable compares the properties that can be changed without copying a version again: legal hold, retention
// and tags. For each property that differs, it returns the name, and a function that updates the destination.
func (o *objectImport) compareChangeable(ctx context.Context,
	source, destination version) (names []string, updates []func() error) {
	add := func(name string, update func() error) {
		names = append(names, name)
		updates = append(updates, update)
	}

	if source.Held() != destination.Held() {
		add("legal hold", func() error { return o.to.SetLegalHold(ctx, destination, cmp.Or(source.LegalHold, "OFF")) })
	}

	// Compare only the retentions that are in force now. One that has expired, or is about to, counts as none.
	storable := o.storableRetention(source)
	now := time.Now()
	wanted := storable.At(now)
	actual := destination.Retention.At(now)
	if wanted.Mode != actual.Mode || !wholeSeconds(wanted.Until).Equal(wholeSeconds(actual.Until)) {
		const bypassGovernance = true
		add("retention", func() error { return o.to.SetRetention(ctx, destination, wanted, bypassGovernance) })
	}

	if !maps.Equal(source.Tags, destination.Tags) {
		add("tags", func() error { return o.to.SetTags(ctx, destination, source.Tags) })
	}
	return names, updates
}

// storableRetention returns the retention of a source's version as the destination stores it. A retention that ends too
// far in the future is shortened, and the operator gets a note about that.
func (o *objectImport) storableRetention(original version) s3client.Retention {
	retention := original.Retention
	latest := client.LatestTime()
	if !retention.Until.After(latest) {
		return retention
	}
	retention.Until = latest

	// An import sees each version twice, to copy and then to check. Report the note only once.
	if o.checking {
		note := o.difference(Note, original, "its retention is shortened to "+latest.Format(time.DateOnly)+
			", the latest date that Mini Ozone can store")
		note.Subject = "on " + note.Subject // printed as "note on object photos/cat.jpg: ..."
		o.report(note)
	}
	return retention
}

// applyUpdates sends the requests that change the legal hold, the retention or the tags of one version at the
// destination. It carries on after a failure, and returns the first error. For example, the tags are still updated if
// the destination refuses to shorten the retention.
func (o *objectImport) applyUpdates(ctx context.Context, updates []func() error) error {
	var firstErr error
	for _, update := range updates {
		if err := o.patience.retry(ctx, update); err != nil && firstErr == nil {
			firstErr = err
		}
	}
	if firstErr != nil {
		return firstErr
	}
	o.progress.Updated.Add(1)
	return nil
}

// handleOnlyAtDestination handles a version that the destination lists but the source does not.
//
// A copy from an earlier import is deleted if the options allow that, and reported otherwise. A version that a client
// has written is never deleted, and is reported only if reportClientWrite is set.
func (o *objectImport) handleOnlyAtDestination(ctx context.Context, listed version, reportClientWrite bool) error {
	metadata, err := o.headAtDestination(ctx, listed)
	if err != nil {
		return err
	}
	if writtenByClient := !metadata.Replica; writtenByClient {
		if !reportClientWrite {
			return nil
		}
		return o.fixOrReport(ctx, o.difference(Kept, listed, WrittenByClient), nil /* no fix */)
	}

	// MinIO's listings hide some keys, so make sure that the original is really gone.
	if exists, err := o.sourceHasUnlistedOriginal(ctx, listed); exists || err != nil {
		return err
	}
	return o.fixOrReport(ctx, o.difference(Extra, listed), func() error {
		// The removal is conditional on the ETag. Use the listed one, in case the version has been replaced since.
		metadata.ETag = listed.ETag
		return o.patience.retry(ctx, func() error { return o.remove(ctx, metadata) })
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

	err := o.patience.retry(ctx, func() error {
		_, err := o.from.head(ctx, original)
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

// remove deletes a copy from the destination. It names the version id, because the destination may keep versions even
// if the source does not. With Overwrite, it overrides a legal hold or a governance retention, as someone must have
// done to delete the original.
func (o *objectImport) remove(ctx context.Context, v version) error {
	// A client may replace the version with the id "null" meanwhile, even by one with the same ETag, and a delete
	// marker has no ETag at all. So the deletion depends on the date too.
	h := http.Header{"If-Match": {quoted(v.ETag)}}
	h.Set("X-Amz-If-Match-Last-Modified-Time", v.Date.Format(http.TimeFormat))
	if o.Overwrite && v.Retention.Mode == governance {
		h.Set("X-Amz-Bypass-Governance-Retention", "true")
	}
	if o.Overwrite && v.Held() {
		if err := o.to.SetLegalHold(ctx, v, "OFF"); err != nil {
			return err
		}
	}
	return orChanged(o.to.Remove(ctx, v, h))
}
