package state

import (
	"cmp"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/precondition"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// deleteKeys deletes one key after the other. Once the raft entry has reached MaxMoved, this key
// and all following ones get UNAVAILABLE; if it is the first key, the whole request does.
func (c *call) deleteKeys(b *ompb.BucketInfo, r *ompb.DeleteKeys) (*ompb.Response, error) {
	if len(r.Keys) > 1000 { // S3's limit
		return nil, ozerr.New(ozerr.InvalidArgument, "%d keys to delete exceed the limit of 1000", len(r.Keys))
	}
	var err error
	out := &ompb.DeleteResults{}
	for _, d := range r.Keys {
		result := &ompb.DeleteResult{}
		// A raft entry may change only MaxMoved blocks, and that is checked for each item.
		c.beginNextItem()
		switch {
		case errors.Is(err, ozerr.Unavailable): // the error of the previous key applies to this one too
		case r.Lifecycle && c.awaitsReplication(b, d):
			err = ozerr.New(ozerr.PreconditionFailed, "the version has not been replicated yet")
		case d.VersionId == "":
			err = c.deleteKey(b, d, result)
		default:
			err = c.deleteVersion(b, d, result)
		}
		if len(out.Results) == 0 && errors.Is(err, ozerr.Unavailable) {
			return nil, err
		}
		result.Error = errorResponse(err)
		out.Results = append(out.Results, result)
	}
	return &ompb.Response{Result: &ompb.Response_Deletes{Deletes: out}}, nil
}

// deleteKey deletes a key without a version id. As in AWS, in a bucket with versioning this adds
// a delete marker, even if the key does not exist, and with suspended versioning it also
// removes the null version.
func (c *call) deleteKey(b *ompb.BucketInfo, d *ompb.KeyToDelete, r *ompb.DeleteResult) error {
	// These conditions of lifecycle rules are about one particular version.
	if d.OnlyLoneMarker || d.OnlyNoncurrent {
		return ozerr.New(ozerr.InvalidRequest, "the request needs a version id")
	}
	cur := c.current(b, d.Key)
	why := c.cause()
	r.Existed = cur != nil
	if err := cmp.Or(checkKey(d.Key), precondition.Check(d.Condition, cur), checkSerial(d, cur)); err != nil {
		return err
	}
	switch {
	case cur == nil && d.MustExist:
		return ozerr.New(ozerr.KeyNotFound, "the key does not exist")
	case b.Versioning == "":
		// Without versioning, there is no marker that could take an id from another store. A missing key is no error.
		if err := checkForeignID(b, d.MarkerId); err != nil || cur == nil {
			return err
		}
		const addsMarker = false
		return c.change(b, why, edit{old: cur, event: why.deletionEvent(addsMarker)})
	}
	marker := c.newMarker(d.Key)
	// If a lifecycle rule expires an imported version, the marker counts as imported too, so an import may remove it.
	marker.Imported = why == byLifecycle && cur.GetImported()
	const addsMarker = true
	_, err := c.writeVersion(b, write{
		version: marker, condition: d.Condition, original: original{d.MarkerId, d.ModifiedNs},
		event: why.deletionEvent(addsMarker),
	})
	if err != nil {
		return err
	}
	r.VersionId = versionName(marker)
	r.DeleteMarker = true
	r.MarkerAdded = true
	return nil
}

// deleteVersion permanently removes one version. If it was the newest, the next older one becomes
// the newest. As in AWS, a version that does not exist is not an error.
func (c *call) deleteVersion(b *ompb.BucketInfo, d *ompb.KeyToDelete, r *ompb.DeleteResult) error {
	if err := checkKey(d.Key); err != nil {
		return err
	}
	// The result repeats the id only if it is well-formed.
	if d.VersionId == nullVersion || isVersionID(d.VersionId) {
		r.VersionId = d.VersionId
	}
	v := c.find(b, d.Key, d.VersionId)
	r.Existed = v != nil
	if err := precondition.Check(d.Condition, v); err != nil {
		return err
	}
	if v == nil {
		if d.MustExist {
			return ozerr.New(ozerr.VersionNotFound, "the version does not exist")
		}
		return nil
	}
	// A lifecycle rule has chosen the version in an earlier state, and adds conditions that must still hold.
	if err := c.checkStillDue(b, d, v); err != nil {
		return err
	}
	const addsMarker = false
	why := c.cause()
	err := c.change(b, why, edit{old: v, bypass: d.BypassGovernance, event: why.deletionEvent(addsMarker)})
	r.DeleteMarker = err == nil && v.DeleteMarker // whether a marker was removed
	return err
}

// checkStillDue checks what a lifecycle rule requires of v and its position among the versions of its key.
func (c *call) checkStillDue(b *ompb.BucketInfo, d *ompb.KeyToDelete, v *ompb.KeyInfo) error {
	switch {
	case d.OnlyNoncurrent && c.isNewest(b, v):
		return ozerr.New(ozerr.PreconditionFailed, "the version is the newest of its key")
	case d.OnlyLoneMarker && !c.isLoneMarker(b, v):
		return ozerr.New(ozerr.PreconditionFailed, "the version is not a delete marker without older versions")
	}
	return checkSerial(d, v)
}

// isLoneMarker reports whether v is a delete marker, and the only version of its key.
func (c *call) isLoneMarker(b *ompb.BucketInfo, v *ompb.KeyInfo) bool {
	if !v.DeleteMarker {
		return false
	}
	return c.isNewest(b, v) && c.nextOlder(b, v) == nil
}

// checkSerial checks d.IfSerial. The generation alone is ambiguous, because one raft entry can write a key twice.
func checkSerial(d *ompb.KeyToDelete, v *ompb.KeyInfo) error {
	if d.IfSerial == 0 || v == nil {
		return nil
	}
	if v.Serial != d.IfSerial {
		return ozerr.New(ozerr.PreconditionFailed, "the key has changed since it was read")
	}
	return nil
}
