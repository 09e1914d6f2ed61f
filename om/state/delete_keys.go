package state

import (
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// deleteKeys deletes one key after the other. Once the raft entry has reached MaxMoved, this key
// and all following ones get UNAVAILABLE; if it is the first key, the whole request does.
func (c *call) deleteKeys(r *ompb.DeleteKeys) (*ompb.Response, error) {
	if len(r.Keys) > 1000 {
		return nil, ozerr.New(ozerr.InvalidArgument, "%d keys to delete exceed the limit of 1000", len(r.Keys))
	}
	b, err := c.bucket(r.Ref, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	out := &ompb.DeleteResults{}
	for _, d := range r.Keys {
		result := &ompb.DeleteResult{Key: d.Key}
		c.moved = 0
		switch {
		case errors.Is(err, ozerr.Unavailable): // do not even read the remaining keys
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
		if result.Error = errorResponse(err); err == nil {
			c.emitDeleted(b, result, r.Lifecycle)
		}
		out.Results = append(out.Results, result)
	}
	return &ompb.Response{Result: &ompb.Response_Deletes{Deletes: out}}, nil
}

// deleteKey deletes a key without a version id. As in AWS, in a bucket with versioning this adds
// a delete marker, even if the key does not exist, and with suspended versioning it also
// removes the null version.
func (c *call) deleteKey(b *ompb.BucketInfo, d *ompb.KeyToDelete, r *ompb.DeleteResult) error {
	if d.OnlyLoneMarker || d.OnlyNoncurrent {
		return ozerr.New(ozerr.InvalidRequest, "the request needs a version id")
	}
	old, err := c.checkReplace(b, d.Key, d.Condition)
	r.Existed = old.cur != nil
	if err != nil {
		return err
	}
	if err := checkOrdinal(d, old.cur); err != nil {
		return err
	}
	if old.cur == nil && d.MustExist {
		return ozerr.New(ozerr.KeyNotFound, "the key does not exist")
	}
	if old.imported, err = c.placeImported(b, d.Key, d.MarkerId, d.ModifiedNs, d.Condition); err != nil {
		return err
	}
	if b.Versioning != "" {
		m := c.putMarker(b, d.Key, old, d.ModifiedNs)
		r.VersionId, r.DeleteMarker, r.MarkerAdded = versionName(m), true, true
		return nil
	}
	if old.cur != nil {
		c.remove(b, old.cur, nil)
	}
	return nil
}

// deleteVersion permanently removes one version. If it was the newest, the next older one takes
// its place. As in AWS, a version that does not exist is not an error.
func (c *call) deleteVersion(b *ompb.BucketInfo, d *ompb.KeyToDelete, r *ompb.DeleteResult) error {
	if err := checkKey(d.Key); err != nil {
		return err
	}
	if err := c.inherit(b, d.Key); err != nil {
		return err
	}
	if d.VersionId == nullVersion || isVersionID(d.VersionId) {
		r.VersionId = d.VersionId
	}
	v := c.find(b, d.Key, d.VersionId)
	r.Existed = v != nil
	if err := checkCondition(d.Condition, v); err != nil {
		return err
	}
	if v == nil {
		if d.MustExist {
			return ozerr.New(ozerr.VersionNotFound, "the version does not exist")
		}
		return nil
	}
	if err := c.checkPlace(b, d, v); err != nil {
		return err
	}
	if err := c.removable(v, d.BypassGovernance); err != nil {
		return err
	}
	r.DeleteMarker = v.DeleteMarker
	c.removeVersion(b, v, nil)
	return nil
}

// checkPlace checks the conditions about the position of v among the versions of its key.
func (c *call) checkPlace(b *ompb.BucketInfo, d *ompb.KeyToDelete, v *ompb.KeyInfo) error {
	if err := checkOrdinal(d, v); err != nil {
		return err
	}
	if d.OnlyNoncurrent && c.isNewest(b, v) {
		return ozerr.New(ozerr.PreconditionFailed, "the version is the newest of its key")
	}
	if d.OnlyLoneMarker && (!v.DeleteMarker || !c.isNewest(b, v) || c.nextOlder(b, v.Key, positionOf(v)) != nil) {
		return ozerr.New(ozerr.PreconditionFailed, "the version is not a delete marker without older versions")
	}
	return nil
}

// isNewest reports whether v, which find returned, is the newest version of its key.
func (c *call) isNewest(b *ompb.BucketInfo, v *ompb.KeyInfo) bool {
	return positionOf(c.newest(b, v.Key)) == positionOf(v)
}

// checkOrdinal completes Condition.if_generation, because one raft entry can contain several writes
// of a key.
func checkOrdinal(d *ompb.KeyToDelete, v *ompb.KeyInfo) error {
	if n := d.IfGenerationOrdinal; n != 0 && v != nil && uint64(v.Ordinal)+1 != n {
		return ozerr.New(ozerr.PreconditionFailed, "the key has changed since it was read")
	}
	return nil
}
