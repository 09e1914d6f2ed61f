package authz

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// SetPublicRights edits a bucket policy so that everyone has the given rights below a prefix. They replace the public
// rights that the prefix had. Empty rights make the prefix private, with everything below it.
//
// A statement stays as it is if it denies, names users, or has a condition other than a prefix. The result is nil if no
// statement is left.
func SetPublicRights(document []byte, bucket, prefix string, rights Rights) ([]byte, error) {
	p, err := splitPolicy(document)
	if err != nil {
		return nil, err
	}
	arn := bucketARN + bucket
	prefix = strings.TrimRight(prefix, "*")
	makesPrivate := rights == Rights{}
	if !makesPrivate && IsPattern(prefix) { // making a folder private must always work
		return nil, malformed(PatternRefusal)
	}
	replaced := func(pattern string) bool {
		if strings.TrimRight(pattern, "*") == prefix {
			return true
		}
		return makesPrivate && strings.HasPrefix(pattern, prefix)
	}
	// First remove what the public statements grant for this prefix, then add the new rights.
	for _, s := range p.public {
		s.removePrefixes(arn, replaced)
	}
	p.removeBucketActions(arn, prefix == "")
	p.public = slices.DeleteFunc(p.public, func(s *minioStatement) bool { return len(s.Action) == 0 })
	p.grant(arn, prefix, rights)
	for _, s := range p.public {
		p.Statement = append(p.Statement, s)
	}
	if len(p.Statement) == 0 {
		return nil, nil
	}
	return json.Marshal(p)
}

// IsPattern reports whether a policy would take a folder's name for more than that folder.
func IsPattern(prefix string) bool {
	return strings.ContainsAny(prefix, "*?") || strings.Contains(prefix, "${")
}

// PatternRefusal says why such a folder is not made public.
const PatternRefusal = "In a policy, a name with *, ? or ${ also stands for other folders. " +
	"Rename the folder, or edit the bucket policy."

// editedPolicy is a policy whose simple statements for everyone have been taken out of Statement.
type editedPolicy struct {
	ID        string `json:"Id,omitempty"`
	Version   string `json:",omitempty"`
	Statement []any
	public    []*minioStatement
}

// splitPolicy separates the simply public statements, which can be edited, from the others, which keep their text.
func splitPolicy(document []byte) (*editedPolicy, error) {
	if len(document) == 0 {
		return &editedPolicy{Version: "2012-10-17"}, nil
	}
	var stored struct {
		ID, Version string
		Statement   json.RawMessage
	}
	if err := json.Unmarshal(document, &stored); err != nil {
		return nil, malformed("This policy is not valid: %v", err)
	}
	var statements []json.RawMessage
	if json.Unmarshal(stored.Statement, &statements) != nil { // a single statement needs no list
		statements = []json.RawMessage{stored.Statement}
	}
	p := &editedPolicy{ID: stored.ID, Version: stored.Version}
	for _, text := range statements {
		s := new(minioStatement)
		err := decodeStrictly(text, s)
		if err == nil && s.simplyPublic() {
			p.public = append(p.public, s)
		} else {
			p.Statement = append(p.Statement, text)
		}
	}
	return p, nil
}

// simplyPublic reports whether s allows something to everyone, without any condition but the prefix of a listing.
func (s *minioStatement) simplyPublic() bool {
	for operator, keys := range s.Condition {
		comparesStrings := operator == "StringEquals" || operator == "StringLike"
		onlyPrefix := len(keys) == 1 && keys["s3:prefix"] != nil
		if !comparesStrings || !onlyPrefix {
			return false
		}
	}
	if s.NotAction != nil || s.NotResource != nil {
		return false
	}
	principal, _ := json.Marshal(s.Principal) // it has just been decoded
	return s.Effect == "Allow" && slices.Contains([]string{`"*"`, `{"AWS":"*"}`, `{"AWS":["*"]}`}, string(principal))
}

// removePrefixes removes the patterns of keys, such as "photos/*", for which removed is true from the resources and the
// conditions of a public statement. The statement has no other condition key than s3:prefix. arn is that of the bucket.
func (s *minioStatement) removePrefixes(arn string, removed func(pattern string) bool) {
	for _, keys := range s.Condition {
		keys["s3:prefix"] = slices.DeleteFunc(keys["s3:prefix"], removed)
		if len(keys["s3:prefix"]) == 0 {
			s.Resource = nil // without a prefix, the statement has nothing left to allow
		}
	}
	s.removeResources(func(resource string) bool {
		pattern, ofObjects := strings.CutPrefix(resource, arn+"/")
		return ofObjects && removed(pattern)
	})
}

// removeResources removes the resources for which removed is true. It then removes the actions that apply to no
// remaining resource, because S3 refuses such a statement.
func (s *minioStatement) removeResources(removed func(resource string) bool) {
	s.Resource = slices.DeleteFunc(s.Resource, removed)
	hasBucket := slices.ContainsFunc(s.Resource, func(resource string) bool { return !strings.Contains(resource, "/") })
	s.Action = slices.DeleteFunc(s.Action, func(action string) bool {
		ofBuckets, ofObjects := actionTargets(strings.ToLower(action))
		if ofObjects {
			fitsBucket := ofBuckets && hasBucket // a pattern such as s3:Get* has actions of both kinds
			return !s.hasObjects() && !fitsBucket
		}
		return !hasBucket
	})
}

func (s *minioStatement) hasObjects() bool {
	return slices.ContainsFunc(s.Resource, func(resource string) bool { return strings.ContainsAny(resource, "/*") })
}

// removeBucketActions removes public actions on the bucket itself, after a folder has lost its public rights. Normally
// only two helper actions go: s3:GetBucketLocation and s3:ListBucketMultipartUploads. Each stays if another public
// folder still needs it. With all, the other actions on the bucket go too, such as listing it.
func (p *editedPolicy) removeBucketActions(arn string, all bool) {
	needed := map[string]bool{
		locateBucket: slices.ContainsFunc(p.public, (*minioStatement).hasObjects),
		listUploads: slices.ContainsFunc(p.public, func(s *minioStatement) bool {
			return slices.Contains(s.Action, "s3:PutObject") && slices.Contains(s.Resource, arn+"/*")
		}),
	}
	for _, s := range p.public {
		if len(s.Condition) > 0 { // the listing of a folder, which removePrefixes handles
			continue
		}
		switch {
		case !s.hasObjects():
			s.Action = slices.DeleteFunc(s.Action, func(action string) bool {
				isNeeded, isHelperAction := needed[action]
				removable := all || isHelperAction
				return removable && !isNeeded
			})
		case all:
			// The statement is about objects too, so it loses only the bucket as a resource.
			s.removeResources(func(resource string) bool { return resource == arn })
		}
	}
}

// grant adds the statements that give everyone the rights below prefix. arn is that of the bucket. The statements have
// the form that MinIO's client can remove again, so listings use StringEquals: that client never removes a StringLike.
func (p *editedPolicy) grant(arn, prefix string, rights Rights) {
	if rights == (Rights{}) {
		return
	}
	p.allow(set{locateBucket}, arn, nil)
	if rights.List && prefix == "" {
		p.allow(set{listBucket}, arn, nil)
	} else if rights.List {
		p.allow(set{listBucket}, arn, map[string]map[string]set{"StringEquals": {"s3:prefix": {prefix}}})
	}
	if rights.Read {
		p.allow(readActions, arn+"/"+prefix+"*", nil)
	}
	if rights.Write && prefix == "" { // this action cannot be limited to a folder
		p.allow(set{listUploads}, arn, nil)
	}
	if rights.Write {
		p.allow(writeActions, arn+"/"+prefix+"*", nil)
	}
}

// allow lets everyone perform the actions on a resource. condition is nil, or a StringEquals on s3:prefix. The size of
// a policy is limited, so an existing statement with the same actions is extended if possible.
func (p *editedPolicy) allow(actions set, resource string, condition map[string]map[string]set) {
	for _, s := range p.public {
		if !slices.Equal(s.Action, actions) {
			continue
		}
		equals := s.Condition["StringEquals"]
		onlyExactPrefixes := equals != nil && len(s.Condition) == 1
		switch {
		case reflect.DeepEqual(s.Condition, condition):
			s.Resource = append(s.Resource, resource)
			s.Resource = slices.Compact(slices.Sorted(slices.Values(s.Resource)))
			return
		case condition != nil && onlyExactPrefixes:
			// Both are listings of this bucket, so the statement only needs another prefix.
			equals["s3:prefix"] = append(equals["s3:prefix"], condition["StringEquals"]["s3:prefix"]...)
			return
		}
	}
	p.public = append(p.public, &minioStatement{
		Effect: "Allow", Principal: map[string]set{"AWS": {"*"}}, Action: actions, Resource: set{resource},
		Condition: condition,
	})
}
