package state

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/precondition"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// write is a request to add a version or a delete marker to a key.
type write struct {
	version       *ompb.KeyInfo   // without dates
	condition     *ompb.Condition // about the current version
	original      original
	prepaid       amount       // see edit
	uploadCreator *ompb.Author // likewise
	event         string
}

// original holds the id and the date that a copied version had in the other store. Copies are ordered by
// date because they can arrive in any order: a failed copy is retried after later copies have succeeded.
type original struct {
	id         string // a version id of the other store, or nullVersion; "": om chooses one
	modifiedNs int64  // 0: now
}

// maxDate is the latest date of a copy, in the year 2116. Any number of newer versions can follow it.
const maxDate = 1 << 62

// writeVersion adds a new version or delete marker to a key, as PutObject does. The caller must have checked its
// blocks.
//
// The version is either a client's own write, or a copy from another store that arrives by import or replication. For a
// copy, w.original may hold the id and the date that it had in that store.
func (c *call) writeVersion(bucket *ompb.BucketInfo, w write) (*ompb.Response, error) {
	version := w.version
	originalDate := w.original.modifiedNs // 0 if there is none
	c.setDatesAndProvenance(version, originalDate)

	if !version.DeleteMarker && version.Retention.GetMode() == "" {
		// Apply the bucket's default retention. For a copy it counts from the original date, so that an import prolongs
		// no retention. Otherwise it counts from now, rounded up by the uncertainty of the clock.
		retainFrom := cmp.Or(originalDate, c.latestNow())
		version.Retention = bucket.ObjectLock.RetentionFrom(retainFrom)
	}

	if w.condition != nil {
		current := c.briefCurrent(bucket, version.Key) // without its blocks, which no condition needs
		if err := precondition.Check(w.condition, current); err != nil {
			return nil, err
		}
	}

	asNewest := c.editToAddNewest(bucket, version, w.event)
	addition, err := c.adaptEditToCopy(bucket, asNewest, w)
	if err != nil {
		return nil, err
	}
	// If the write completes a multipart upload, its parts have already been charged to the quotas ("prepaid").
	addition.prepaid = w.prepaid
	addition.uploadCreator = w.uploadCreator

	return c.changeKey(bucket, c.causeOfWrite(w), addition)
}

// causeOfWrite returns the cause under which a write is recorded. The cause decides about replication: a client's write
// is forwarded to the bucket's targets, whereas a version that another store replicates to this one is not.
func (c *call) causeOfWrite(w write) cause {
	why := c.cause()
	hasOriginalDate := w.original.modifiedNs != 0
	if why.keepsDates && !hasOriginalDate {
		// Without its original date, the version is dated now and becomes the newest, just like a client's own write.
		return byClient
	}
	return why
}

// setDatesAndProvenance dates a new version, and records whether it was copied from another store. originalDate is the
// date that it had in that store, or 0 if the version is to be dated now.
func (c *call) setDatesAndProvenance(version *ompb.KeyInfo, originalDate int64) {
	version.CreatedNs = cmp.Or(originalDate, c.now())
	version.ModifiedNs = version.CreatedNs

	// Record whether the date comes from another store.
	hasForeignDate := originalDate != 0
	if hasForeignDate {
		version.Imported = true
	}

	// Record whether the sender is that store's continuous replication, as opposed to a one-time import.
	version.Replicated = c.req.Replicated

	// Record whether the ETag comes from another store, in which case it need not match the bytes.
	fromOtherStore := hasForeignDate || c.isDeclaredAsCopy()
	hasETag := !version.DeleteMarker
	if fromOtherStore && hasETag {
		version.ForeignEtag = true
	}
}

// isDeclaredAsCopy reports whether the sender of the request says that it is copying a change from another store.
func (c *call) isDeclaredAsCopy() bool { return c.req.Replica }

// editToAddNewest returns the edit that makes v the newest version of its key. As in AWS, v gets an id if versioning is
// enabled, and replaces the null version otherwise.
func (c *call) editToAddNewest(b *ompb.BucketInfo, v *ompb.KeyInfo, event string) edit {
	if b.Versioning == enabled {
		return edit{new: v, needsNewID: true, event: event}
	}
	return edit{old: c.find(b, v.Key, nullVersion), new: v, event: event}
}

// adaptEditToCopy lets a version that was copied from another store keep its original id and date, w.original.
//
// addition is the edit for an ordinary write, which would give the version a new id and make it the newest of its key.
// The result is that edit, adjusted for whichever of the two w.original has. An unacceptable id or date is an error.
func (c *call) adaptEditToCopy(bucket *ompb.BucketInfo, addition edit, w write) (edit, error) {
	id := w.original.id
	date := w.original.modifiedNs
	if date < 0 || date > maxDate {
		return addition, ozerr.New(ozerr.InvalidArgument, "the date of a copy must be between the years 1970 and 2116")
	}
	if err := checkForeignID(bucket, id); err != nil {
		return addition, err
	}
	if bucket.Versioning != enabled { // the copy simply overwrites the object, like any other write
		return addition, nil
	}

	// Copies can arrive in any order, so sort this one in by its date instead of making it the newest version.
	addition.byDate = date != 0
	if id == "" {
		return addition, nil
	}

	// The copy keeps its id instead of getting one from om, and replaces any version that already has this id.
	addition.needsNewID = false
	addition.old = c.find(bucket, addition.key(), id)
	if id != nullVersion { // the id "null" is stored as ""
		addition.new.VersionId = id
	}
	return addition, c.checkMayKeepID(bucket, w, addition.old)
}

// checkMayKeepID returns an error if a copy from another store must not be stored under its original version id.
// replaced is the version that has this id now, or nil.
func (c *call) checkMayKeepID(bucket *ompb.BucketInfo, w write, replaced *ompb.KeyInfo) error {
	id := w.original.id

	// An undated copy is forwarded to replication targets like a client's write (see causeOfWrite). If it kept its id,
	// it would overwrite the version with that id at the targets.
	hasIDButNoDate := id != nullVersion && w.original.modifiedNs == 0
	if hasIDButNoDate && c.replicatesVersions(bucket) {
		return ozerr.New(ozerr.InvalidRequest, "in a replicated bucket, a copy with an id needs a date too")
	}

	// Replacing a version deletes it. The gateway sets KeepVersions for callers who lack the permission to do that.
	if replaced != nil && w.condition.GetKeepVersions() {
		return ozerr.New(ozerr.PermissionDenied, "the version %s exists, and the caller may not delete it", id)
	}

	// When two stores replicate to each other, the other store may send a version before it learns that the version was
	// deleted here. That must not bring the version back.
	addedByReplication := replaced == nil && c.req.Replicated
	if addedByReplication && c.deletionIsUnsent(bucket, w.version.Key, id) {
		return ozerr.New(ozerr.PreconditionFailed, "the version %s has just been deleted here", id)
	}
	return nil
}

// checkForeignID checks the version id that a copy brings from another store. The id must not have the form of om's own
// ids, and the bucket must have versioning enabled.
func checkForeignID(b *ompb.BucketInfo, id string) error {
	if id == "" || id == nullVersion {
		return nil
	}
	_, hasOurFormat := parseVersionID(id)
	isForeign := isVersionID(id) && !hasOurFormat
	// An id is ambiguous if a MinIO replication target would mistake it for another id, and replace the wrong version.
	if !isForeign || versionid.Ambiguous(id) {
		return ozerr.New(ozerr.InvalidArgument, "%.80q is not a version id of another store", id)
	}
	if b.Versioning != enabled {
		return ozerr.New(ozerr.InvalidRequest,
			"bucket %s does not keep versions, so they cannot have ids of another store", b.Name)
	}
	return nil
}

// newMarker returns a delete marker of the caller.
func (c *call) newMarker(key string) *ompb.KeyInfo {
	return &ompb.KeyInfo{Key: key, DeleteMarker: true, Owner: c.req.User, CreatedNs: c.now(), ModifiedNs: c.now()}
}

// asNewVersion strips a stored version of its identity and origin, so that it can be written as a new version with the
// same content and timestamps. It changes and returns v.
func asNewVersion(v *ompb.KeyInfo) *ompb.KeyInfo {
	v.Serial = 0
	v.VersionId = ""
	v.FormerId = "" // the id that the version had before an undo gave it a new one

	// An import that mirrors another store may delete the versions that came from there. This version must stay.
	v.Imported = false
	v.Replicated = false
	return v
}
