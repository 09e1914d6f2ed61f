// An undo does not revert ACLs. But a version returns with its public grants only if they have been in effect ever
// since the undo's point in time, so that an undo never publishes what was private then.

package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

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

// ignoresPublicACLs reports whether the public grants of a bucket's objects have no effect.
func ignoresPublicACLs(bucket *ompb.BucketInfo) bool {
	return bucket.PublicAccessBlock.GetIgnorePublicAcls() || bucket.ObjectOwnership == "BucketOwnerEnforced"
}

// aclsSince returns the raft index from which public ACLs count as honored, for versions that return to a bucket from
// the history of source. That is the bucket itself, or a deleted one.
func aclsSince(bucket, source *ompb.BucketInfo) uint64 {
	switch {
	case ignoresPublicACLs(bucket): // the undo publishes nothing
		return 0
	case ignoresPublicACLs(source):
		return present
	}
	return source.AclsSince
}

// wasPrivate reports whether a version, which may be nil, loses its public grants in an undo step.
func (c *call) wasPrivate(bucket *ompb.BucketInfo, version *ompb.KeyInfo, step *ompb.KeyToRestore) bool {
	source := bucket
	if step.DeletedId != 0 && undoplan.IsPublicACL(version.GetAcl()) {
		deleted, _ := c.deletedBucket(step.DeletedId) // without it, the step restores nothing
		source = cmp.Or(deleted, bucket)
	}
	return undoplan.IsPublishedAfter(version, step.PrivateSince, aclsSince(bucket, source))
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
