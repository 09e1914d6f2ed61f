// An undo does not revert ACLs. But a version that was made public after the undo's point in time returns without its
// public grants, so that an undo never publishes what was private then.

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

// keepUncoveredPrivate follows an undo step that has changed the current version of its key. The step may only have
// removed the delete marker above that version, which then still has all its grants.
func (c *call) keepUncoveredPrivate(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) error {
	if step.PrivateSince == 0 {
		return nil
	}
	current := c.current(bucket, step.Key)
	if !undoplan.IsPublishedAfter(current, step.PrivateSince) {
		return nil
	}
	private := proto.CloneOf(current)
	private.Acl = undoplan.WithoutPublicGrants(current.Acl)
	return c.change(bucket, byWithdrawal, edit{old: current, new: private, event: notification.ACLPut})
}
