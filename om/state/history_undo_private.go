// An undo does not revert ACLs. But a version that was made public after the undo's point in time returns without its
// public grants, so that an undo never publishes what was private then.

package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// notePublication updates PublishedIndex in an edit that changes the ACL or the tags of a version.
func (c *call) notePublication(e *edit) {
	if FeatureLevel(c.tx) < ompb.PrivateUndoLevel {
		return
	}
	isNewAndPublic := func(grant *ompb.Grant) bool {
		isSame := func(old *ompb.Grant) bool { return proto.Equal(old, grant) }
		return undoplan.IsPublicGrant(grant) && !slices.ContainsFunc(e.old.Acl.GetGrants(), isSame)
	}
	if slices.ContainsFunc(e.new.Acl.GetGrants(), isNewAndPublic) {
		e.new.PublishedIndex = c.index
	} else {
		e.new.PublishedIndex = cmp.Or(e.old.PublishedIndex, e.old.RelabelledIndex, 1)
	}
}

// wasPrivate reports whether a version, which may be nil, has public grants that were not in effect at the time to
// which an undo step goes back.
func (c *call) wasPrivate(bucket *ompb.BucketInfo, version *ompb.KeyInfo, step *ompb.KeyToRestore) bool {
	if !undoplan.IsPublicACL(version.GetAcl()) { // saves most steps the look at the settings
		return false
	}
	return undoplan.IsPublishedAfter(version, step.PrivateSince, c.aclsWereOff(bucket, step.PrivateSince))
}

// aclsWereOff reports whether a bucket ignored public ACLs at a raft index, and no longer does.
func (c *call) aclsWereOff(bucket *ompb.BucketInfo, index uint64) bool {
	const withoutACLs = "BucketOwnerEnforced"
	if bucket.PublicAccessBlock.GetIgnorePublicAcls() || bucket.ObjectOwnership == withoutACLs {
		return false
	}
	block := c.settingBeforeChange(bucket, bucketsetting.PublicAccessBlock, index).GetPublicAccessBlock()
	ownership := c.settingBeforeChange(bucket, bucketsetting.Ownership, index).GetObjectOwnership()
	return block.GetIgnorePublicAcls() || ownership == withoutACLs
}

// keepUncoveredPrivate follows an undo step that has changed the current version of its key. The step may only have
// removed the delete marker above that version, which then still has all its grants.
func (c *call) keepUncoveredPrivate(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) error {
	current := c.current(bucket, step.Key)
	if !c.wasPrivate(bucket, current, step) {
		return nil
	}
	private := proto.CloneOf(current)
	private.Acl = undoplan.WithoutPublicGrants(current.Acl)
	return c.change(bucket, byWithdrawal, edit{old: current, new: private, event: notification.ACLPut})
}
