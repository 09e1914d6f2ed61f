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
	version   *ompb.KeyInfo   // without dates
	condition *ompb.Condition // about the current version
	original  original
	prepaid   amount       // see edit
	lockedBy  *ompb.Author // likewise
	event     string
}

// original holds the id and the date that a copied version had in the other store. Copies are ordered by
// date because they can arrive in any order: a failed copy is retried after later copies have succeeded.
type original struct {
	id         string // a version id of the other store, or nullVersion; "": om chooses one
	modifiedNs int64  // 0: now
}

// maxDate is the latest date of a copy, in the year 2116. Any number of newer versions can follow it.
const maxDate = 1 << 62

// writeVersion dates a new version and adds it to its key, as PutObject does. Its blocks must have been checked.
func (c *call) writeVersion(b *ompb.BucketInfo, w write) (*ompb.Response, error) {
	v := w.version
	// The cause is byCopy if the request comes from another store, by an import or by replication.
	why := c.cause()
	originalDate := w.original.modifiedNs // 0 unless v is a copy from another store
	// A copy that brings no date is treated like a client's own write, and so is replicated to the targets.
	if why == byCopy && originalDate == 0 {
		why = byClient
	}
	v.CreatedNs = cmp.Or(originalDate, c.now())
	v.ModifiedNs = v.CreatedNs
	// Imported marks every copy that keeps its date. Replicated says that replication, not an import, has sent it.
	v.Imported = v.Imported || originalDate != 0
	v.Replicated = c.req.Replicated
	fromOtherStore := originalDate != 0 || c.req.Replica
	// The other store has chosen the ETag, which therefore need not follow from the bytes.
	if fromOtherStore && !v.DeleteMarker {
		v.ForeignEtag = true
	}
	if !v.DeleteMarker && v.Retention.GetMode() == "" {
		// The bucket's default retention applies. For a copy, it counts from the original date, so that an import
		// prolongs no retention.
		v.Retention = b.ObjectLock.RetentionFrom(cmp.Or(originalDate, c.latestNow()))
	}
	if w.condition != nil {
		if err := precondition.Check(w.condition, c.briefCurrent(b, v.Key)); err != nil {
			return nil, err
		}
	}
	asNewest := c.addNewest(b, v, w.event)
	e, err := c.orderCopy(b, asNewest, w)
	if err != nil {
		return nil, err
	}
	e.prepaid = w.prepaid
	e.lockedBy = w.lockedBy
	return c.changeKey(b, why, e)
}

// addNewest returns the edit that makes v the newest version of its key. As in AWS, v gets an id if versioning is
// enabled, and replaces the null version otherwise.
func (c *call) addNewest(b *ompb.BucketInfo, v *ompb.KeyInfo, event string) edit {
	if b.Versioning == enabled {
		return edit{new: v, getsID: true, event: event}
	}
	return edit{old: c.find(b, v.Key, nullVersion), new: v, event: event}
}

// orderCopy adjusts an edit that would add the newest version, if that version is a copy from another store and
// versioning is enabled. The copy is then ordered by its original date, keeps its original id, and replaces any version
// with that id.
func (c *call) orderCopy(b *ompb.BucketInfo, e edit, w write) (edit, error) {
	id := w.original.id
	date := w.original.modifiedNs
	if date < 0 || date > maxDate {
		return e, ozerr.New(ozerr.InvalidArgument, "the date of a copy must be between the years 1970 and 2116")
	}
	if err := checkForeignID(b, id); err != nil {
		return e, err
	}
	if b.Versioning != enabled {
		return e, nil
	}
	e.byDate = date != 0
	if id == "" {
		return e, nil
	}
	e.old = c.find(b, e.key(), id)
	e.getsID = false
	// Rows store the id of the null version as "".
	if id != nullVersion {
		e.new.VersionId = id
	}
	idWithoutDate := date == 0 && id != nullVersion
	isNewReplica := e.old == nil && c.req.Replicated
	switch {
	case idWithoutDate && c.replicatesVersions(b):
		// A copy without a date is replicated like a client's write, and would replace that version at the targets.
		return e, ozerr.New(ozerr.InvalidRequest, "in a replicated bucket, a copy with an id needs a date too")
	case e.old != nil && w.condition.GetKeepVersions():
		return e, ozerr.New(ozerr.PermissionDenied, "the version %s exists, and the caller may not delete it", id)
	case isNewReplica && c.deletionIsUnsent(b, e.key(), id):
		// The other store does not know of the deletion yet, and must not bring the version back.
		return e, ozerr.New(ozerr.PreconditionFailed, "the version %s has just been deleted here", id)
	}
	return e, nil
}

// checkForeignID checks the version id that a copy brings from another store. The id must not have the form of om's own
// ids, and the bucket must have versioning enabled.
func checkForeignID(b *ompb.BucketInfo, id string) error {
	if id == "" || id == nullVersion {
		return nil
	}
	_, own := parseVersionID(id)
	isForeign := isVersionID(id) && !own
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

// asNewVersion turns a stored version into a new one with the same content and age, and returns it. The new version
// counts as written by a client, so no import may delete it.
func asNewVersion(v *ompb.KeyInfo) *ompb.KeyInfo {
	v.Serial = 0
	v.VersionId = ""
	v.FormerId = ""
	v.Imported = false
	v.Replicated = false
	return v
}
