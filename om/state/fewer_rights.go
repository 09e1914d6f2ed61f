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

// TakesRightsAway reports whether a request reduces someone's access, for example by disabling an access key or by
// removing a grant. om accepts such a request even if its disk is full or the sender has used up the daily limit on
// changes of settings, so that an attacker can always be shut out.
func TakesRightsAway(tx *table.Txn, req *ompb.Request) bool {
	// UndoesSetting marks the requests that undo settings or revoke stolen credentials. They need the admin key, so an
	// attacker cannot abuse the exemption.
	if req.UndoesSetting {
		return true
	}

	switch op := req.Op.(type) {
	case *ompb.Request_ChangeIam:
		return reducesIAM(tx, op.ChangeIam.GetDocuments())
	case *ompb.Request_SetUser:
		return revokesSecretOfExistingUser(tx, op.SetUser)
	case *ompb.Request_DeleteUser:
		return table.Users.Has(tx, []byte(op.DeleteUser.GetName()))
	}

	// The remaining candidates change a bucket or one of its objects.
	ref := cmp.Or(req.GetSetBucket().GetRef(), req.GetChangeTargets().GetRef(), req.GetSetKeyAcl().GetRef(),
		req.GetSetKeyTags().GetRef())
	if ref == nil {
		return false
	}
	c := &call{tx: tx, req: req}
	bucket, err := c.sharedBucket(ref, "" /* expectedOwner */)
	return err == nil && c.reducesAccessIn(bucket)
}

// revokesSecretOfExistingUser reports whether r, which may be nil, revokes the secret key of a user who exists.
func revokesSecretOfExistingUser(tx *table.Txn, r *ompb.SetUser) bool {
	if r == nil {
		return false
	}
	return revokesSecret(r) && table.Users.Has(tx, []byte(r.Name))
}

// reducesAccessIn reports whether the request reduces access to the bucket or to one of its object versions.
func (c *call) reducesAccessIn(bucket *ompb.BucketInfo) bool {
	switch op := c.req.Op.(type) {
	case *ompb.Request_SetKeyAcl:
		version, err := c.existingObject(withMetadata, bucket, op.SetKeyAcl.Key, op.SetKeyAcl.VersionId)
		return err == nil && c.reducesVersionAccess(version)
	case *ompb.Request_SetKeyTags: // a policy can grant access to the objects with a certain tag
		version, err := c.existingObject(withMetadata, bucket, op.SetKeyTags.Key, op.SetKeyTags.VersionId)
		return err == nil && c.reducesVersionAccess(version)
	case *ompb.Request_ChangeTargets: // replication hands the objects to another store
		return reducesReplication(c.targets(bucket.Id).GetTargets(), op.ChangeTargets)
	}
	return c.reducesBucketAccess(bucket, c.req.GetSetBucket())
}

// reducesReplication reports whether a change leaves a bucket with fewer replication rules, or removes one of its
// existing replication targets.
func reducesReplication(targets []*ompb.ReplicationTarget, change *ompb.ChangeTargets) bool {
	if replacement := change.GetRules(); replacement != nil { // replaces the rules of all targets
		existingRules := 0
		for _, target := range targets {
			existingRules += len(target.Rules)
		}
		return len(replacement.Rules) < existingRules
	}

	isNamed := func(target *ompb.ReplicationTarget) bool { return target.Id == change.Target }
	return change.GetRemove() && slices.ContainsFunc(targets, isNamed)
}

// reducesVersionAccess reports whether the request leaves a version with fewer grants or fewer tags.
//
// Such a request is exempt from quotas, so this rule decides whether entries of the raft log succeed. Old entries must
// replay with the same outcome: put any change of the rule behind a new FeatureLevel.
func (c *call) reducesVersionAccess(version *ompb.KeyInfo) bool {
	switch op := c.req.Op.(type) {
	case *ompb.Request_SetKeyAcl:
		return grantsLess(version.GetOwner(), version.GetAcl(), op.SetKeyAcl.Acl)
	case *ompb.Request_SetKeyTags: // a policy can grant access to the objects with a certain tag
		return len(op.SetKeyTags.Tags) < len(version.GetMeta().GetTags())
	}
	return false
}

// reducesBucketAccess estimates whether a change of a bucket setting reduces access to the bucket.
func (c *call) reducesBucketAccess(bucket *ompb.BucketInfo, set *ompb.SetBucket) bool {
	switch set.Change.(type) {
	case *ompb.SetBucket_Acl, *ompb.SetBucket_NoAcl:
		return grantsLess(bucket.Owner, bucket.Acl, set.GetAcl())
	case *ompb.SetBucket_ObjectOwnership:
		const aclsDisabled = "BucketOwnerEnforced"
		return set.GetObjectOwnership() == aclsDisabled && bucket.ObjectOwnership != aclsDisabled
	case *ompb.SetBucket_PublicAccessBlock:
		// The message consists of booleans that each block one kind of public access. Protobuf encodes only those that
		// are true, so the larger message blocks more.
		return proto.Size(set.GetPublicAccessBlock()) > proto.Size(bucket.PublicAccessBlock)
	case *ompb.SetBucket_Document:
		document := set.GetDocument()
		return c.deletesDocumentOrShortensPolicy(bucket, document.GetKind(), document.GetContent())
	}
	return false
}

// deletesDocumentOrShortensPolicy reports whether storing newContent would delete one of the bucket's configuration
// documents, or shorten its policy. Empty content stands for a deletion.
//
// om cannot evaluate documents, so it assumes that these two changes reduce access, and accepts them even when its disk
// is full. That cannot be abused, because a document can shrink only so often. Adding a Deny also reduces access, but
// is not recognized (see docs/limits.md).
func (c *call) deletesDocumentOrShortensPolicy(bucket *ompb.BucketInfo, kind string, newContent []byte) bool {
	old := table.Documents.Get(c.tx, table.DocumentKey(bucket.Id, kind))
	if len(newContent) == 0 {
		return old != nil
	}
	// Each principal, action and resource of a policy is a JSON string.
	return kind == "policy" && countStrings(newContent) < countStrings(old.GetContent())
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

// reducesIAM reports whether storing the IAM documents would reduce access: at least one must give less access than the
// document that it replaces, and none may give more. Access is only estimated, see accessRank.
func reducesIAM(tx *table.Txn, documents []*ompb.IAMDocument) bool {
	anyGivesLess := false
	for _, document := range documents {
		oldRank := storedRank(tx, document.GetName())
		difference := rankOf(document).compare(oldRank)
		if difference > 0 {
			return false
		}
		if difference < 0 {
			anyGivesLess = true
		}
	}
	return anyGivesLess
}

// accessRank is a rough measure of how much access an IAM document gives. The zero value is the lowest rank, that of a
// missing document.
//
// om does not evaluate policies, so it takes a shorter document to give less access, even if what was removed is a
// Deny. That is good enough, because the rank never authorizes a request. It only exempts the request from limits, and
// an attacker cannot lower a rank forever.
type accessRank struct {
	keys        int // access keys, active or not
	activeKeys  int
	status      documentStatus
	jsonStrings int // each policy name, action and resource in the document is a JSON string
}

// documentStatus is the status of an IAM document. A higher value gives more access.
type documentStatus int

const (
	documentMissing documentStatus = iota
	documentDisabled
	documentEnabled
)

// compare estimates which of two IAM documents gives more access. The result is negative if r gives less than other,
// positive if it gives more, and 0 for a tie. The first criterion that differs decides.
func (r accessRank) compare(other accessRank) int {
	return cmp.Or(
		cmp.Compare(r.keys, other.keys),
		cmp.Compare(r.activeKeys, other.activeKeys),
		cmp.Compare(r.status, other.status), // missing < disabled < enabled
		// A document that names more policies, actions and resources is assumed to allow more.
		cmp.Compare(r.jsonStrings, other.jsonStrings),
	)
}

// storedRank estimates how much access the stored IAM document with this name gives. The caller compares the result
// with the rank of a new document, to tell whether a change reduces access.
func storedRank(tx *table.Txn, name string) accessRank {
	rank := rankOf(table.IAM.Get(tx, []byte(name)))
	isUserWithoutDocument := rank.status == documentMissing && userOfDocument(tx, name) != nil
	if isUserWithoutDocument {
		// Such a user has the default rights, and a first document should count as restricting them. A document ranks
		// higher the more JSON strings (policies, actions and resources) it has, so use the largest possible count.
		return accessRank{status: documentEnabled, jsonStrings: math.MaxInt}
	}
	return rank
}

// rankOf estimates how much access an IAM document gives. A nil or empty document counts as missing.
func rankOf(document *ompb.IAMDocument) accessRank {
	if len(document.GetContent()) == 0 {
		return accessRank{status: documentMissing}
	}

	rank := accessRank{
		keys:        len(document.Keys),
		status:      documentEnabled,
		jsonStrings: countStrings(document.Content), // grows with each policy, action or resource that is named
	}
	for _, key := range document.Keys {
		if !key.GetInactive() {
			rank.activeKeys++
		}
	}

	var content struct{ Disabled bool }
	_ = json.Unmarshal(document.Content, &content) // content that cannot be parsed counts as enabled
	if content.Disabled {
		rank.status = documentDisabled
	}
	return rank
}

// countStrings counts the strings in a JSON document, as a measure of its size that ignores white space. Escaped quotes
// count too, so a policy that is embedded in a string contributes its own strings.
func countStrings(document []byte) int { return bytes.Count(document, []byte(`"`)) / 2 }
