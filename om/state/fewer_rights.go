// No limit refuses a request that takes rights away. An attacker must not be able to flood the store with such
// requests, so each of them has to remove something that only a limited request can add again.

package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TakesRightsAway reports whether a request disables, detaches, deletes or closes something that can give access. No
// limit refuses such a request.
func TakesRightsAway(tx *table.Txn, req *ompb.Request) bool {
	// An undo of settings or a revocation always counts. It needs the admin key, so an attacker cannot abuse that.
	if req.UndoesSetting {
		return true
	}
	switch op := req.Op.(type) {
	case *ompb.Request_ChangeIam:
		return reducesIAM(tx, op.ChangeIam.GetDocuments())
	case *ompb.Request_SetUser:
		// For SetUser, this asks whether the request revokes the secret of an existing user.
		return ChangesOnlyRights(tx, req)
	case *ompb.Request_DeleteUser:
		return table.Users.Has(tx, []byte(op.DeleteUser.GetName()))
	}
	ref := cmp.Or(req.GetSetBucket().GetRef(), req.GetChangeTargets().GetRef(), req.GetSetKeyAcl().GetRef(),
		req.GetSetKeyTags().GetRef())
	if ref == nil {
		return false
	}
	c := &call{tx: tx, req: req}
	b, err := c.sharedBucket(ref, "")
	return err == nil && c.reducesAccessIn(b)
}

// reducesAccessIn reports whether the request reduces access to the bucket b or to one of its versions. Removing a rule
// or a target of replication counts too, because those send the objects elsewhere.
func (c *call) reducesAccessIn(b *ompb.BucketInfo) bool {
	switch op := c.req.Op.(type) {
	case *ompb.Request_SetKeyAcl:
		v, err := c.existingObject(b, op.SetKeyAcl.Key, op.SetKeyAcl.VersionId)
		return err == nil && c.reducesVersionAccess(v)
	case *ompb.Request_SetKeyTags:
		v, err := c.existingObject(b, op.SetKeyTags.Key, op.SetKeyTags.VersionId)
		return err == nil && c.reducesVersionAccess(v)
	case *ompb.Request_ChangeTargets:
		targets := c.targets(b.Id)
		if rules := op.ChangeTargets.GetRules(); rules != nil {
			// RulesSetting collects the present rules of all targets.
			return len(rules.Rules) < len(targets.RulesSetting(nil).GetRules().GetRules())
		}
		isNamed := func(t *ompb.ReplicationTarget) bool { return t.Id == op.ChangeTargets.Target }
		return op.ChangeTargets.GetRemove() && slices.ContainsFunc(targets.GetTargets(), isNamed)
	}
	return c.reducesBucketAccess(b, c.req.GetSetBucket())
}

// reducesVersionAccess reports whether the request leaves v with fewer grants or fewer tags. The result of Apply
// depends on this rule, so a change of the rule needs a new feature level.
func (c *call) reducesVersionAccess(v *ompb.KeyInfo) bool {
	switch op := c.req.Op.(type) {
	case *ompb.Request_SetKeyAcl:
		return grantsLess(v.GetOwner(), v.GetAcl(), op.SetKeyAcl.Acl)
	case *ompb.Request_SetKeyTags: // a policy can depend on tags
		return len(op.SetKeyTags.Tags) < len(v.GetMeta().GetTags())
	}
	return false
}

// reducesBucketAccess reports whether a change of a setting reduces access to the bucket.
func (c *call) reducesBucketAccess(b *ompb.BucketInfo, set *ompb.SetBucket) bool {
	switch set.Change.(type) {
	case *ompb.SetBucket_Acl, *ompb.SetBucket_NoAcl:
		return grantsLess(b.Owner, b.Acl, set.GetAcl())
	case *ompb.SetBucket_ObjectOwnership: // BucketOwnerEnforced turns all ACLs off
		return set.GetObjectOwnership() == "BucketOwnerEnforced" && b.ObjectOwnership != "BucketOwnerEnforced"
	case *ompb.SetBucket_PublicAccessBlock: // protobuf encodes only the switches that are on, so sizes count them
		return proto.Size(set.GetPublicAccessBlock()) > proto.Size(b.PublicAccessBlock)
	case *ompb.SetBucket_Document:
		d := set.GetDocument()
		old := table.Documents.Get(c.tx, table.DocumentKey(b.Id, d.GetKind()))
		if d.GetKind() == "policy" && len(d.Content) > 0 {
			// om does not evaluate policies. One that has lost a principal, an action or a resource has fewer strings.
			return countStrings(d.Content) < countStrings(old.GetContent())
		}
		// Otherwise, only the deletion of an existing document counts.
		return old != nil && len(d.GetContent()) == 0
	}
	return false
}

// grantsLess reports whether a change of an ACL reduces its number of grants. Grants to the owner do not count.
func grantsLess(owner string, from, to *ompb.ACL) bool {
	toOthers := func(acl *ompb.ACL) (n int) {
		for _, g := range acl.GetGrants() {
			if g.GetId() != identity.CanonicalID(owner) {
				n++
			}
		}
		return n
	}
	return toOthers(to) < toOthers(from)
}

// reducesIAM reports whether some of the documents give less access than before, and none gives more. A rank estimates
// that access as a list of numbers, and a lower rank means less.
func reducesIAM(tx *table.Txn, documents []*ompb.IAMDocument) (reduces bool) {
	for _, d := range documents {
		old := rankOf(table.IAM.Get(tx, []byte(d.GetName())))
		// A user without a document has the default rights and no further keys. The last number of a rank is the size
		// of the document, so with MaxInt, any document without keys counts as a restriction.
		if old == nil && userOfDocument(tx, d.GetName()) != nil {
			const keys, activeKeys, isEnabled = 0, 0, 1
			old = []int{keys, activeKeys, isEnabled, math.MaxInt}
		}
		order := slices.Compare(rankOf(d), old)
		if order > 0 {
			return false
		}
		reduces = reduces || order < 0
	}
	return reduces
}

// rankOf estimates how much access a document gives, for slices.Compare. The elements, the most important first, are:
// the number of access keys, the number of active ones, 1 unless the document is disabled, and the number of its JSON
// strings. A missing document has the lowest rank, nil.
func rankOf(d *ompb.IAMDocument) []int {
	if len(d.GetContent()) == 0 {
		return nil
	}
	var status struct{ Disabled bool }
	_ = json.Unmarshal(d.Content, &status) // any other content counts as enabled
	enabled := 1
	if status.Disabled {
		enabled = 0
	}
	active := slices.DeleteFunc(slices.Clone(d.Keys), (*ompb.AccessKey).GetInactive)
	return []int{len(d.Keys), len(active), enabled, countStrings(d.Content)}
}

// countStrings measures JSON regardless of its layout. A policy inside a string counts with its own strings.
func countStrings(document []byte) int { return bytes.Count(document, []byte(`"`)) / 2 }
