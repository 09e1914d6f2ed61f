package authz

import (
	"slices"
	"strings"
)

// A shared folder is a pair of ordinary Allows for one user, which share_statements.go writes. Their Sids give them one
// more effect: ownership does not get in their way. The user can read the objects in the folder whoever owns them, and
// the user's uploads belong to the bucket's owner.

// shareSid is the start of the Sid of each statement of a shared folder.
const shareSid = "OzoneShare"

// hasShareSid reports whether the JSON object of a statement has such a Sid.
func hasShareSid(object *node) bool {
	sid := object.get("Sid")
	return sid != nil && strings.HasPrefix(sid.text, shareSid)
}

// sharesFolder reports whether s belongs to a shared folder. A statement for everyone does not, whatever its Sid: it
// would publish objects without the consent of their owners.
func (s *statement) sharesFolder() bool {
	namesUsers := s.principals != nil && !s.principals.everybody && !s.principals.account
	return s.allow && namesUsers && strings.HasPrefix(s.sid, shareSid)
}

// HasShares reports whether the policy shares a folder. p may be nil.
func (p *Policy) HasShares() bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool { return s.sharesFolder() })
}

// IsInSharedFolder reports whether a folder that is shared with the caller covers the action and the key of q. It does
// not look for a Deny.
func (q *Question) IsInSharedFolder() bool {
	// With any other action, such as setting an ACL, a Sid alone would let somebody publish another owner's object.
	isOfShare := slices.Contains([]string{"s3:GetObject", "s3:GetObjectTagging", "s3:PutObject"}, q.Action)
	covers := func(s statement) bool { return s.sharesFolder() && s.appliesTo(q) }
	return isOfShare && q.Bucket.Policy != nil && slices.ContainsFunc(q.Bucket.Policy.statements, covers)
}

// SharedFolders returns the folders of q.Bucket that are shared with the caller, unless something keeps the caller from
// listing them. The action and the key of q do not matter.
func (q *Question) SharedFolders() (folders []string) {
	if q.Bucket.Policy == nil {
		return nil
	}
	for _, s := range q.Bucket.Policy.statements {
		if !s.sharesFolder() || s.principals.match(q) == noMatch {
			continue
		}
		for _, resource := range s.resources {
			folder, isInBucket := strings.CutPrefix(resource.fixedText(), q.Bucket.Name+"/")
			folder, isFolder := strings.CutSuffix(folder, "/"+star)
			if isInBucket && isFolder && q.DecideForFolder(listBucket, folder+"/").Allowed {
				folders = append(folders, folder+"/")
			}
		}
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// DecideForFolder says whether the caller can perform an action in a folder, from some place and at some time. So a
// Deny for other networks or for requests without TLS does not count. Nor does a rule for only a part of the folder.
// The answer describes rights to people, and never authorizes a request.
func (q Question) DecideForFolder(action, folder string) Decision {
	q.Action = action
	q.ConditionKeys = WithPrefix(q.ConditionKeys, folder)
	// No key contains U+0000, so only the rules for the whole folder match this one.
	q.askAboutSomeRequest(folder + "\x00")
	q.knowsPrefix = action == listBucket
	if slices.Contains(objectActions, action) {
		q.Key = q.prefix
		q.Object = &Object{}
	}
	return q.Decide()
}
