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

// attempts is how often the comparison of an object starts again because the object has changed.
const attempts = 5

// objectImport compares the versions of one key. Both lists begin with the oldest version.
type objectImport struct {
	*bucketImport
	key          string
	source, here []version
	copies       []version // those of the source that have been copied
}

// compareObject finds the differences of one key. It returns an error only if the import cannot continue.
func (b *bucketImport) compareObject(ctx context.Context, key string, source, here []version) error {
	o := &objectImport{bucketImport: b, key: key, source: source, here: here}
	if !s3request.ValidText(key) {
		return b.fixOrReport(ctx, o.difference(Unsupported, version{}, "its key has a control character, "+
			"or another one that XML does not allow. Rename it at the source"), nil)
	}
	err := o.compare(ctx)
	addedToExisting := len(here) > 0 && len(o.copies) > 0
	if err == nil && addedToExisting {
		// Compare again: a copy may be out of order among versions with the same date, or on top of one that it
		// should replace.
		err = errChanged
	}
	for n := 1; errors.Is(err, errChanged) && n < attempts; n++ {
		if o.source, o.here, err = b.find(ctx, key); err == nil {
			err = o.compare(ctx)
		}
	}
	// Progress is counted in only one pass: the copying pass or, in a dry run, the check. Present counts the versions
	// that needed no copy.
	if !b.checking || b.DryRun {
		b.progress.Present.Add(int64(max(len(source)-len(o.copies), 0)))
		b.progress.PresentBytes.Add(max(sizeOf(source)-sizeOf(o.copies), 0))
	}
	return b.reportOrStop(ctx, o.difference(kindUnknown, version{}), err)
}

// difference returns a difference of a version. It omits the id "null" where that version is the whole object.
func (o *objectImport) difference(kind string, v version, what ...string) Difference {
	subject := "object " + printable(o.name+"/"+o.key)
	sourceHasVersions := o.sourceVersioned && !o.goneFromSource
	hasVersions := sourceHasVersions || len(o.here) > 1
	needsID := v.ID != "null" || hasVersions
	if v.Marker {
		subject += " (delete marker " + v.ID + ")"
	} else if v.ID != "" && needsID {
		subject += " (version " + v.ID + ")"
	}
	return Difference{Kind: kind, Subject: subject, Reason: strings.Join(what, ", "), Bucket: o.name}
}

// compare pairs each version of the source with its copy, and handles the versions that only one store has. o.source
// and o.here list the versions at the source and at the destination, the oldest first.
func (o *objectImport) compare(ctx context.Context) error {
	candidates := slices.Clone(o.here)
	// If the source has no versions, only the newest version here corresponds to its object.
	if n := len(candidates) - 1; !o.sourceVersioned && n > 0 {
		if err := o.compareHistory(ctx, candidates[:n]); err != nil {
			return err
		}
		candidates = candidates[n:]
	}
	unpaired := map[string]int{} // indexes in candidates, by version id
	for i, v := range candidates {
		// Copies have ids with dashes. But if the source is a restored backup of the destination, the versions here
		// have the same ids without dashes.
		unpaired[versionid.Dashed(v.ID)] = i
	}
	misorderedSeconds := o.findMisorderedSeconds(unpaired)
	// The newest version is copied first, so that clients never get an older one as the current version.
	for _, v := range lastToFront(o.source) {
		i, found := unpaired[destinationID(v.ID)]
		// Without versions, ids mean nothing, and the only candidate is the counterpart.
		if !o.sourceVersioned {
			i = 0
			found = len(candidates) > 0
		}
		var err error
		if found {
			err = o.compareVersion(ctx, v, candidates[i], misorderedSeconds[wholeSeconds(v.Date).Unix()])
			delete(unpaired, versionid.Dashed(candidates[i].ID))
		} else {
			err = o.fixOrReport(ctx, o.difference(Missing, v), func() error { return o.copy(ctx, v) })
		}
		if err != nil {
			return err
		}
	}
	for _, i := range slices.Sorted(maps.Values(unpaired)) {
		// A source without versions shows no delete markers, so a client's marker here is no difference.
		isHistory := candidates[i].Marker && !o.sourceVersioned
		if err := o.handleOnlyHere(ctx, candidates[i], isHistory); err != nil {
			return err
		}
	}
	return nil
}

// lastToFront returns a copy of versions with the last one at the front: 1, 2, 3 becomes 3, 1, 2.
func lastToFront(versions []version) []version {
	last := max(len(versions)-1, 0)
	return slices.Concat(versions[last:], versions[:last])
}

// compareHistory handles the destination's older versions of an object, for a source without versioning. Earlier copies
// among them are extra. The exception is the copy of the source's present object, which a client has overwritten here.
func (o *objectImport) compareHistory(ctx context.Context, older []version) error {
	for _, v := range older {
		isOriginal := func(s version) bool {
			return s.SameContent(v) && wholeSeconds(s.Date).Equal(wholeSeconds(v.Date))
		}
		if slices.ContainsFunc(o.source, isOriginal) {
			continue
		}
		const isHistory = true
		if err := o.handleOnlyHere(ctx, v, isHistory); err != nil {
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
	for _, v := range o.source {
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

// destinationID returns the id of the copy of a version. Ids of MinIO, AWS and Ceph stay the same, and those of
// another Mini Ozone get dashes. Other ids cannot be used. They are replaced by a UUID that depends only on the id.
func destinationID(id string) string {
	if id == "" || id == "null" {
		return "null"
	}
	if len(id) == 32 || len(id) == 36 { // the lengths of a UUID without and with dashes
		return versionid.Dashed(id)
	}
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte(id)).String()
}

// wholeSeconds returns t without fractions, which not every store has.
func wholeSeconds(t time.Time) time.Time { return t.Truncate(time.Second) }

// compareVersion compares the source's version v with its counterpart here at the destination. misplaced says that the
// counterpart is in the wrong order among the versions with the same date.
func (o *objectImport) compareVersion(ctx context.Context, v, here version, misplaced bool) error {
	// The other properties matter only if the content is the same, and a delete marker has none.
	inFull := v.SameContent(here) && !v.Marker
	want, have, err := o.readBoth(ctx, v, here, inFull)
	if err != nil {
		return err
	}
	var outdated []string  // properties that need a new copy
	var different []string // properties that the fixes can change
	var fixes []func() error
	if !v.SameContent(here) {
		outdated = []string{"content"}
	} else if !v.Marker {
		outdated = want.FixedDifferences(have)
		different, fixes = o.compareChangeable(ctx, want, have)
	}
	// Replica marks the versions that an import or a replication has written. All others come from clients.
	identical := outdated == nil && different == nil
	switch {
	case !have.Replica && identical: // another tool has copied it
		return nil
	case !have.Replica && !wholeSeconds(here.Date).Before(wholeSeconds(v.Date)):
		return o.fixOrReport(ctx, o.difference(Kept, v, "a client has written a newer one to Mini Ozone"), nil)
	case !wholeSeconds(here.Date).Equal(wholeSeconds(v.Date)):
		outdated = append(outdated, "date")
	case misplaced:
		outdated = append(outdated, "order")
	}
	if different != nil { // first, because a lock keeps a version from being replaced
		err = o.fixOrReport(ctx, o.difference(Different, v, different...), func() error { return o.update(ctx, fixes) })
	}
	if err == nil && outdated != nil {
		err = o.fixOrReport(ctx, o.difference(Outdated, v, outdated...), func() error { return o.copy(ctx, v) })
	}
	return err
}

// readBoth reads the properties of the destination's version here into have. If inFull is set, it also reads those of
// the source's version v into want, and the tags of both.
func (o *objectImport) readBoth(ctx context.Context, v, here version, inFull bool) (want, have version, err error) {
	err = o.patience.retry(ctx, func() (err error) {
		if have, err = o.to.head(ctx, here); err != nil {
			return err
		}
		if !inFull {
			return nil
		}
		if want, err = o.from.head(ctx, v); err != nil {
			return err
		}
		// Not every store says in a HEAD that there are tags, and none says so to an access key that may not read them.
		// So if either store reports tags, both are asked for them.
		tagged := want.Tagged || have.Tagged
		want.Tagged = tagged
		have.Tagged = tagged
		sourceErr := o.readTagsAndLocks(ctx, o.from, &want)
		destinationErr := o.readTagsAndLocks(ctx, o.to, &have)
		return cmp.Or(sourceErr, destinationErr)
	})
	return want, have, err
}

// compareChangeable compares what can be changed without copying a version again: legal hold, retention and tags.
// For each difference, it returns the name, and a function that fixes it at the destination.
func (o *objectImport) compareChangeable(ctx context.Context,
	want, have version) (names []string, fixes []func() error) {
	add := func(name string, fix func() error) {
		names = append(names, name)
		fixes = append(fixes, fix)
	}
	if want.Held() != have.Held() {
		add("legal hold", func() error { return o.to.SetLegalHold(ctx, have, cmp.Or(want.LegalHold, "OFF")) })
	}
	if latest := client.LatestTime(); want.Retention.Until.After(latest) {
		want.Retention.Until = latest // as the gateway has stored it
		if o.checking {
			note := o.difference(Note, want, "its retention is shortened to "+latest.Format(time.DateOnly)+
				", the latest date that Mini Ozone can store")
			note.Subject = "on " + note.Subject
			o.report(note)
		}
	}
	// At drops a retention that has expired or is about to, which therefore equals none.
	now := time.Now()
	wanted := want.Retention.At(now)
	actual := have.Retention.At(now)
	if wanted.Mode != actual.Mode || !wholeSeconds(wanted.Until).Equal(wholeSeconds(actual.Until)) {
		const bypassGovernance = true
		add("retention", func() error { return o.to.SetRetention(ctx, have, wanted, bypassGovernance) })
	}
	if !maps.Equal(want.Tags, have.Tags) {
		add("tags", func() error { return o.to.SetTags(ctx, have, want.Tags) })
	}
	return names, fixes
}

// update tries all fixes of a version: a retention that cannot be shortened must not keep its tags from changing.
func (o *objectImport) update(ctx context.Context, fixes []func() error) (err error) {
	for _, fix := range fixes {
		err = cmp.Or(err, o.patience.retry(ctx, fix))
	}
	if err == nil {
		o.progress.Updated.Add(1)
	}
	return err
}

// handleOnlyHere handles a version of the destination that the source's listing lacks. A copy from an earlier
// import (a Replica) is extra, and may be deleted. A version from a client is always kept. It is reported, unless
// isHistory says that it is merely a part of the destination's own history.
func (o *objectImport) handleOnlyHere(ctx context.Context, v version, isHistory bool) error {
	const inFull = false // reads only the destination's version
	_, have, err := o.readBoth(ctx, v, v, inFull)
	switch {
	case err != nil:
		return err
	case !have.Replica && isHistory:
		return nil
	case !have.Replica:
		return o.fixOrReport(ctx, o.difference(Kept, v, WrittenByClient), nil)
	}
	// The listing is not proof enough for a deletion: those of MinIO hide some keys.
	if hidden, err := o.sourceHas(ctx, v); hidden || err != nil {
		return err
	}
	return o.fixOrReport(ctx, o.difference(Extra, v), func() error {
		have.ETag = v.ETag // the version must be the one that was listed
		return o.patience.retry(ctx, func() error { return o.remove(ctx, have) })
	})
}

// sourceHas asks the source for the original of a copy.
func (o *objectImport) sourceHas(ctx context.Context, v version) (found bool, err error) {
	if !o.sourceVersioned {
		if len(o.source) > 0 { // the listed object is all that the source has, and v is not its copy
			return false, nil
		}
		v.ID = "" // asks for the object itself, because the source does not know the destination's ids
	}
	err = o.patience.retry(ctx, func() error {
		_, err := o.from.head(ctx, v)
		return err
	})
	// errChanged means that the version does not exist, and 400 that the source cannot have such an id.
	if errors.Is(err, errChanged) || s3client.Status(err) == http.StatusBadRequest {
		return false, nil
	}
	return err == nil, err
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
