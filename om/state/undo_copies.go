package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// isCopy reports whether the writer of v chose its date or its id. v may be nil, but must be more than just a head.
func isCopy(v *ompb.KeyInfo) bool {
	_, own := parseVersionID(v.GetVersionId())
	hasForeignID := v.GetVersionId() != "" && !own
	return v.GetImported() || hasForeignID
}

// hasLostID reports whether an earlier undo restored a past version under a new id, because its own id was taken.
func (c *call) hasLostID(b *ompb.BucketInfo, past *ompb.KeyInfo) bool {
	return past.VersionId != "" && c.findByOrder(b, past.Key, orderOf(past)).GetFormerId() == past.VersionId
}

// returnID gives a version its original id back. An earlier undo has restored it under a new id, because the original
// one was taken. past is the version as the history has it, with the original id.
func (c *call) returnID(b *ompb.BucketInfo, past *ompb.KeyInfo) error {
	if c.find(b, past.Key, past.VersionId) != nil {
		return ozerr.New(ozerr.InvalidBucketState, "another version still has the id %s", past.VersionId)
	}
	old := c.findByOrder(b, past.Key, orderOf(past))
	v := proto.CloneOf(old)
	v.VersionId = past.VersionId
	v.FormerId = ""
	return c.change(b, c.cause(), edit{old: old, new: v})
}

// removeCopy carries out a step of an exact undo that moves a copy from another store to the history.
func (c *call) removeCopy(b *ompb.BucketInfo, r *ompb.KeyToRestore) error {
	v := c.findByOrder(b, r.Key, decodeOrder(r.CopyOrder))
	switch {
	case v == nil:
		return nil
	case !isCopy(v):
		return ozerr.New(ozerr.InvalidRequest, "an undo removes only versions that are copies from another store")
	case !r.Noncurrent && c.isNewest(b, v): // a delete marker keeps older versions from becoming current
		return c.change(b, c.cause(),
			edit{old: v, new: c.newMarker(r.Key), getsID: true, event: notification.RemovedMarker})
	}
	return c.change(b, c.cause(), edit{old: v, event: notification.RemovedDelete})
}
