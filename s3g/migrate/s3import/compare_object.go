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
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"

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
		return b.found(ctx, o.difference(Unsupported, version{}, "its key has a control character, "+
			"or another one that XML does not allow. Rename it at the source"), nil)
	}
	err := o.compare(ctx)
	if err == nil && len(here) > 0 && len(o.copies) > 0 {
		// A copy may be in the wrong place among versions with the same date, or on top of one that it should replace.
		err = errChanged
	}
	for n := 1; errors.Is(err, errChanged) && n < attempts; n++ {
		if o.source, o.here, err = b.find(ctx, key); err == nil {
			err = o.compare(ctx)
		}
	}
	if !b.checking || b.DryRun {
		b.progress.Present.Add(int64(max(len(source)-len(o.copies), 0)))
		b.progress.PresentBytes.Add(max(sizeOf(source)-sizeOf(o.copies), 0))
	}
	return b.unchecked(ctx, o.difference("", version{}), err)
}

// difference returns a difference of a version. It omits the id "null" where that version is the whole object.
func (o *objectImport) difference(kind string, v version, what ...string) Difference {
	subject := "object " + printable(o.name+"/"+o.key)
	if v.marker {
		subject += " (delete marker " + v.id + ")"
	} else if v.id != "" && (v.id != "null" || (o.versioned && !o.gone) || len(o.here) > 1) {
		subject += " (version " + v.id + ")"
	}
	return Difference{Kind: kind, Subject: subject, Reason: strings.Join(what, ", "), Bucket: o.name}
}

func (o *objectImport) compare(ctx context.Context) error {
	others := slices.Clone(o.here)
	if n := len(others) - 1; !o.versioned && n > 0 {
		if err := o.compareHistory(ctx, others[:n]); err != nil {
			return err
		}
		others = others[n:]
	}
	places := map[string]int{}
	for i, v := range others {
		places[v.id] = i
	}
	misplaced := o.misplaced(places)
	for n := range o.source {
		// The newest version is first, so that clients never find an older one in its place.
		v := o.source[(n+len(o.source)-1)%len(o.source)]
		i, found := places[destinationID(v.id)]
		if !o.versioned {
			i, found = 0, len(others) > 0
		}
		var err error
		if found {
			err = o.compareVersion(ctx, v, others[i], misplaced[second(v.modified).Unix()])
			delete(places, others[i].id)
		} else {
			err = o.found(ctx, o.difference(Missing, v), func() error { return o.copy(ctx, v) })
		}
		if err != nil {
			return err
		}
	}
	for _, i := range slices.Sorted(maps.Values(places)) {
		if err := o.onlyHere(ctx, others[i], others[i].marker && !o.versioned); err != nil {
			return err
		}
	}
	return nil
}

// compareHistory handles the older versions at the destination if the source has no versions. Those of clients are the
// destination's own history. Copies are extra, except that of the source's object, which a client has replaced.
func (o *objectImport) compareHistory(ctx context.Context, older []version) error {
	for _, v := range older {
		if slices.ContainsFunc(o.source, func(s version) bool {
			return sameContent(s, v) && second(s.modified).Equal(second(v.modified))
		}) {
			continue
		}
		if err := o.onlyHere(ctx, v, true); err != nil {
			return err
		}
	}
	return nil
}

func sameContent(a, b version) bool {
	return a.marker == b.marker && a.etag == b.etag && a.size == b.size
}

// misplaced returns the seconds, in Unix time, within which the destination has versions in another order than the
// source. places are the indexes of the destination's versions by their ids.
func (o *objectImport) misplaced(places map[string]int) map[int64]bool {
	wrong, last := map[int64]bool{}, map[int64]int{}
	for _, v := range o.source {
		if i, found := places[destinationID(v.id)]; found {
			at := second(v.modified).Unix()
			wrong[at], last[at] = wrong[at] || i < last[at], i
		}
	}
	return wrong
}

// destinationID returns the id of the copy of a version. Ids of MinIO, AWS and Ceph stay the same, and those of
// another Mini Ozone get dashes. Other ids cannot be used. They are replaced by a UUID that depends only on the id.
func destinationID(id string) string {
	if id == "" || id == "null" || len(id) == 32 || len(id) == 36 {
		return cmp.Or(versionid.Dashed(id), "null")
	}
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte(id)).String()
}

// second returns t without fractions, which not every store has.
func second(t time.Time) time.Time { return t.Truncate(time.Second) }

// compareVersion compares a version of the source with the one that is in its place at the destination.
func (o *objectImport) compareVersion(ctx context.Context, v, here version, misplaced bool) error {
	want, have, err := o.readBoth(ctx, v, here, sameContent(v, here) && !v.marker)
	if err != nil {
		return err
	}
	var outdated, different []string
	var fixes []func() error
	if !sameContent(v, here) {
		outdated = []string{"content"}
	} else if !v.marker {
		outdated = want.fixedDifferences(&have)
		different, fixes = o.changeable(ctx, here, &want, &have)
	}
	switch {
	case !have.replica && outdated == nil && different == nil: // another tool has copied it
		return nil
	case !have.replica && !second(here.modified).Before(second(v.modified)):
		return o.found(ctx, o.difference(Kept, v, "a client has written a newer one to Mini Ozone"), nil)
	case !second(here.modified).Equal(second(v.modified)):
		outdated = append(outdated, "date")
	case misplaced:
		outdated = append(outdated, "order")
	}
	if different != nil { // first, because a lock keeps a version from being replaced
		err = o.found(ctx, o.difference(Different, v, different...), func() error { return o.update(ctx, fixes) })
	}
	if err == nil && outdated != nil {
		err = o.found(ctx, o.difference(Outdated, v, outdated...), func() error { return o.copy(ctx, v) })
	}
	return err
}

// readBoth reads the properties of the destination's version, and if all is set, those of the source's and the tags.
func (o *objectImport) readBoth(ctx context.Context, v, here version, all bool) (want, have properties, err error) {
	err = o.patience.retry(ctx, func() (err error) {
		if have, err = o.to.properties(ctx, o.name, o.key, here); err != nil || !all {
			return err
		}
		if want, err = o.from.properties(ctx, o.name, o.key, v); err != nil {
			return err
		}
		err = cmp.Or(o.confirmLocks(ctx, o.from, o.key, v, &want), o.confirmLocks(ctx, o.to, o.key, here, &have))
		if err != nil || (!want.tagged && !have.tagged) {
			return err
		}
		return cmp.Or(o.from.readTags(ctx, o.name, o.key, v, &want), o.to.readTags(ctx, o.name, o.key, here, &have))
	})
	return want, have, err
}

// changeable names the differences that can be removed without writing a version again, with the requests for it.
func (o *objectImport) changeable(ctx context.Context, here version,
	want, have *properties) (names []string, fixes []func() error) {
	add := func(name string, fix func() error) { names, fixes = append(names, name), append(fixes, fix) }
	if want.legalHold != have.legalHold {
		add("legal hold", func() error { return o.setLegalHold(ctx, here.id, want.legalHold) })
	}
	now := time.Now()
	if a, b := want.retention.at(now), have.retention.at(now); a.mode != b.mode ||
		!second(a.until).Equal(second(b.until)) {
		add("retention", func() error { return o.setRetention(ctx, here.id, a) })
	}
	if !maps.Equal(want.tags, have.tags) {
		add("tags", func() error {
			set, err := tags.MapToObjectTags(want.tags)
			if err != nil {
				return err
			}
			options := minio.PutObjectTaggingOptions{VersionID: here.id}
			return o.to.Core.PutObjectTagging(ctx, o.name, o.key, set, options)
		})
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

func (o *objectImport) setLegalHold(ctx context.Context, id string, on bool) error {
	status := minio.LegalHoldDisabled
	if on {
		status = minio.LegalHoldEnabled
	}
	options := minio.PutObjectLegalHoldOptions{VersionID: id, Status: &status}
	return o.to.Core.PutObjectLegalHold(ctx, o.name, o.key, options)
}

func (o *objectImport) setRetention(ctx context.Context, id string, r retention) error {
	options := minio.PutObjectRetentionOptions{VersionID: id, GovernanceBypass: true}
	if r.mode != "" {
		options.Mode, options.RetainUntilDate = &r.mode, &r.until
	}
	return o.to.Core.PutObjectRetention(ctx, o.name, o.key, options)
}

// onlyHere handles a version that the listing of the source lacks. It is extra if it is a copy. history means that it
// is no difference otherwise.
func (o *objectImport) onlyHere(ctx context.Context, v version, history bool) error {
	_, have, err := o.readBoth(ctx, v, v, false)
	if err != nil || (history && !have.replica) {
		return err
	} else if !have.replica {
		return o.found(ctx, o.difference(Kept, v, "a client has written it to Mini Ozone"), nil)
	}
	// The listing is not proof enough for a deletion: those of MinIO hide some keys.
	if hidden, err := o.sourceHas(ctx, v); hidden || err != nil {
		return err
	}
	return o.found(ctx, o.difference(Extra, v), func() error {
		return o.patience.retry(ctx, func() error { return o.remove(ctx, v, &have) })
	})
}

// sourceHas asks the source for the original of a copy.
func (o *objectImport) sourceHas(ctx context.Context, v version) (found bool, err error) {
	if !o.versioned && len(o.source) > 0 { // it has nothing but what it has shown
		return false, nil
	} else if !o.versioned {
		v = version{}
	}
	err = o.patience.retry(ctx, func() error {
		_, err := o.from.properties(ctx, o.name, o.key, v)
		return err
	})
	if errors.Is(err, errChanged) || s3client.Status(err) == http.StatusBadRequest { // it cannot have such an id
		return false, nil
	}
	return err == nil, err
}

// remove deletes a copy by its id, because the destination may keep versions even if the source does not. With
// Overwrite it lifts the locks that can be lifted, as someone must have done at the source.
func (o *objectImport) remove(ctx context.Context, v version, have *properties) error {
	r := request{Method: http.MethodDelete, Bucket: o.name, Key: o.key, Query: v.query(), Header: http.Header{}}
	// A client may replace the null version meanwhile, even by one with the same ETag. That of a marker is empty.
	r.Header.Set("If-Match", quoted(v.etag))
	r.Header.Set("X-Amz-If-Match-Last-Modified-Time", have.modified)
	if o.Overwrite && have.retention.mode == minio.Governance {
		r.Header.Set("X-Amz-Bypass-Governance-Retention", "true")
	}
	if o.Overwrite && have.legalHold {
		if err := o.setLegalHold(ctx, v.id, false); err != nil {
			return err
		}
	}
	_, err := o.to.Send(ctx, r)
	return orChanged(err)
}
