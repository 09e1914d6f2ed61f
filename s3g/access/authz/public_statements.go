package authz

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// SetPublicRights edits a bucket policy so that everyone has the given rights below a prefix. They replace the public
// rights that the prefix had. For a folder such as docs/, they also replace those of the wider prefix docs. Empty
// rights make the prefix private, with everything below it.
//
// A statement stays as it is if it denies, names users, or has a condition other than a prefix. The result is nil if no
// statement is left.
func SetPublicRights(document []byte, bucket, prefix string, rights Rights) ([]byte, error) {
	policy, err := splitPolicy(document)
	if err != nil {
		return nil, err
	}

	// A prefix with wildcards would make other folders public too. Making a folder private must always work, though.
	prefix = strings.TrimRight(prefix, "*") // "photos/*" means the prefix "photos/"
	makesPrivate := rights == Rights{}
	if !makesPrivate && IsPattern(prefix) {
		return nil, malformed(PatternRefusal)
	}

	bucketARN := s3ARNPrefix + bucket
	policy.revoke(bucketARN, prefix, makesPrivate)
	policy.grant(bucketARN, prefix, "*", rights)
	return policy.finish()
}

// SetPublicRightsToObject is like SetPublicRights for exactly one key, which needs no listing. The rights replace those
// of the prefix and of the folder with that name.
func SetPublicRightsToObject(document []byte, bucket, key string, rights Rights) ([]byte, error) {
	policy, err := splitPolicy(document)
	if err != nil {
		return nil, err
	}
	makesPrivate := rights == Rights{}
	if !makesPrivate && IsPattern(key) {
		return nil, malformed(PatternRefusal)
	}

	bucketARN := s3ARNPrefix + bucket
	policy.revoke(bucketARN, key, false /* recursive */)
	policy.revoke(bucketARN, key+"/", makesPrivate)
	rights.List = false
	policy.grant(bucketARN, key, "", rights)
	return policy.finish()
}

// revoke removes the public rights of a prefix and, for a folder, of the wider prefix without the slash. If recursive
// is set, it also removes those of all longer prefixes, and of the object with the folder's name. The empty prefix
// stands for the whole bucket.
func (p *editedPolicy) revoke(bucketARN, prefix string, recursive bool) {
	isRevoked := func(pattern string) bool {
		granted := strings.TrimRight(pattern, "*")
		lacksOnlySlash := granted != "" && !strings.HasSuffix(granted, "/") && granted+"/" == prefix
		if recursive {
			return lacksOnlySlash || strings.HasPrefix(pattern, prefix)
		}
		return granted == prefix || (lacksOnlySlash && pattern != granted)
	}
	for _, stmt := range p.publicAllows {
		stmt.removePrefixes(bucketARN, isRevoked)
	}

	// Actions on the bucket itself name no prefix, so they are still there. Supporting actions such as
	// s3:GetBucketLocation go once no public folder needs them. Others, such as listing the entire bucket, go only if
	// the whole bucket is being revoked.
	revokesWholeBucket := prefix == ""
	p.removeBucketActions(bucketARN, revokesWholeBucket)

	allowsNothing := func(stmt *minioStatement) bool { return len(stmt.Action) == 0 }
	p.publicAllows = slices.DeleteFunc(p.publicAllows, allowsNothing)
}

// finish ends the editing. It appends the edited statements to the untouched ones in p.Statement, and returns the
// policy as JSON. The result is nil if the policy has no statements.
func (p *editedPolicy) finish() ([]byte, error) {
	for _, stmt := range p.publicAllows {
		p.Statement = append(p.Statement, stmt)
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
	ID           string `json:"Id,omitempty"`
	Version      string `json:",omitempty"`
	Statement    []any
	publicAllows []*minioStatement
}

// splitPolicy prepares a bucket policy for editing its public rights. An empty document gives an empty policy.
//
// Only statements that allow something to everyone are edited, and only if they have no condition except the prefix of
// a listing. They are decoded into publicAllows. All other statements go into Statement with their original text.
func splitPolicy(document []byte) (*editedPolicy, error) {
	stored, err := ReadSharePolicy(document, "")
	if err != nil {
		return nil, err
	}
	policy := &editedPolicy{ID: stored.id, Version: stored.version}
	for _, text := range stored.statements {
		// Decoding fails for an element that minioStatement lacks, such as NotPrincipal. Such a statement is kept.
		stmt := new(minioStatement)
		if err := decodeStrictly(text, stmt); err == nil && stmt.isSimplePublicAllow() {
			policy.publicAllows = append(policy.publicAllows, stmt)
		} else {
			policy.Statement = append(policy.Statement, text)
		}
	}
	return policy, nil
}

// isSimplePublicAllow reports whether s allows something to everyone, without any condition but the prefix of a
// listing.
func (s *minioStatement) isSimplePublicAllow() bool {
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

// removePrefixes takes folders out of a public statement. shouldRemove selects the folders; it is called with patterns
// such as "photos/*" or "a.txt". The statement must have no conditions other than those on s3:prefix.
func (s *minioStatement) removePrefixes(bucketARN string, shouldRemove func(pattern string) bool) {
	// If the statement allows listing, its folders are the values of a condition on s3:prefix.
	for _, condition := range s.Condition {
		remaining := slices.DeleteFunc(condition["s3:prefix"], func(p string) bool { return shouldRemove(p + "*") })
		condition["s3:prefix"] = remaining
		if len(remaining) == 0 {
			// No folder may be listed any more, so empty the statement. Its actions go in the call below, because
			// removeResources also removes every action that has no resource left.
			s.Resource = nil
		}
	}

	// If the statement allows reading or writing, its folders are resources such as "arn:aws:s3:::bucket/photos/*".
	s.removeResources(func(resource string) bool {
		pattern, namesObjects := strings.CutPrefix(resource, bucketARN+"/")
		return namesObjects && shouldRemove(pattern)
	})
}

// removeResources removes the resources that shouldRemove selects. It also removes the actions that are left without a
// resource to apply to, because S3 refuses a statement with such actions.
func (s *minioStatement) removeResources(shouldRemove func(resource string) bool) {
	s.Resource = slices.DeleteFunc(s.Resource, shouldRemove)
	s.Action = slices.DeleteFunc(s.Action, func(action string) bool { return !s.hasResourceFor(action) })
}

// hasResourceFor reports whether the statement has the kind of resource that the action needs: objects or a bucket.
func (s *minioStatement) hasResourceFor(action string) bool {
	isForBuckets, isForObjects := actionTargets(strings.ToLower(action))
	switch {
	case isForBuckets && isForObjects: // a pattern such as s3:Get*
		return s.hasBucket() || s.hasObjects()
	case isForObjects:
		return s.hasObjects()
	default:
		return s.hasBucket()
	}
}

// hasBucket reports whether one of the statement's resources is a bucket, as opposed to "bucket/key".
func (s *minioStatement) hasBucket() bool {
	return slices.ContainsFunc(s.Resource, func(resource string) bool { return !strings.Contains(resource, "/") })
}

// hasObjects reports whether one of the statement's resources can stand for objects.
func (s *minioStatement) hasObjects() bool { return slices.ContainsFunc(s.Resource, canMatchObjects) }

// removeBucketActions cleans up after public access to objects has been revoked. Such access comes with actions on the
// bucket itself, such as s3:GetBucketLocation, which may now be obsolete. revokesWholeBucket is false if only a folder
// was revoked.
func (p *editedPolicy) removeBucketActions(bucketARN string, revokesWholeBucket bool) {
	isObsolete := p.obsoleteBucketActions(bucketARN, revokesWholeBucket)
	for _, stmt := range p.publicAllows {
		if len(stmt.Condition) > 0 { // the statement allows listing certain folders, and is left to removePrefixes
			continue
		}

		isOnlyAboutBucket := !stmt.hasObjects()
		if isOnlyAboutBucket {
			stmt.Action = slices.DeleteFunc(stmt.Action, isObsolete)
		} else if revokesWholeBucket {
			// Revoking the grant for the whole bucket does not revoke separate grants for folders. This statement holds
			// such a grant, so it loses only the bucket as a resource.
			stmt.removeResources(func(resource string) bool { return resource == bucketARN })
		}
	}
}

// obsoleteBucketActions returns a function that reports whether an action on the bucket itself should stop being
// public, now that some public rights have been revoked. revokesWholeBucket is false if only a folder was revoked.
func (p *editedPolicy) obsoleteBucketActions(bucketARN string, revokesWholeBucket bool) func(action string) bool {
	hasPublicObjects := slices.ContainsFunc(p.publicAllows, (*minioStatement).hasObjects)
	isWritableEverywhere := slices.ContainsFunc(p.publicAllows, func(stmt *minioStatement) bool {
		return slices.Contains(stmt.Action, "s3:PutObject") && slices.Contains(stmt.Resource, bucketARN+"/*")
	})

	return func(action string) bool {
		switch action {
		case locateBucket: // clients need the bucket's location for any public folder
			return !hasPublicObjects
		case listUploads: // comes with the right to write to the whole bucket
			return !isWritableEverywhere
		default: // a right to the whole bucket, such as listing it
			return revokesWholeBucket
		}
	}
}

// grant adds the statements that give everyone the rights to the keys below prefix if wildcard is "*", or to that one
// key if it is "".
func (p *editedPolicy) grant(bucketARN, prefix, wildcard string, rights Rights) {
	if rights == (Rights{}) {
		return
	}
	p.allow(set{locateBucket}, bucketARN, nil)
	isWholeBucket := prefix == ""
	if rights.List && isWholeBucket {
		p.allow(set{listBucket}, bucketARN, nil)
	} else if rights.List {
		// Use StringEquals so that MinIO's client can revoke the right. That client never removes a StringLike.
		p.allow(set{listBucket}, bucketARN, conditionElement{"StringEquals": {"s3:prefix": {prefix}}})
	}
	if rights.Read {
		p.allow(readActions, bucketARN+"/"+prefix+wildcard, nil)
	}
	if rights.Write && isWholeBucket { // this action cannot be limited to a folder
		p.allow(set{listUploads}, bucketARN, nil)
	}
	if rights.Write {
		p.allow(writeActions, bucketARN+"/"+prefix+wildcard, nil)
	}
}

// allow lets everyone perform the actions on a resource. condition is nil, or limits a listing to one folder.
func (p *editedPolicy) allow(actions set, resource string, condition conditionElement) {
	// The size of a policy is limited, so prefer extending a statement that has the same actions.
	for _, stmt := range p.publicAllows {
		if slices.Equal(stmt.Action, actions) && stmt.tryExtend(resource, condition) {
			return
		}
	}

	p.publicAllows = append(p.publicAllows, &minioStatement{
		Effect: "Allow", Principal: map[string]set{"AWS": {"*"}}, Action: actions, Resource: set{resource},
		Condition: condition,
	})
}

// conditionElement is the Condition of a statement. It holds values by operator and then by condition key.
type conditionElement = map[string]map[string]set

// tryExtend widens an Allow so that it also applies to resource under condition, and reports whether that was possible.
// condition is nil, or limits a listing to one folder: {"StringEquals": {"s3:prefix": ["photos/"]}}.
func (s *minioStatement) tryExtend(resource string, condition conditionElement) bool {
	// With the same condition, only the resource can be missing.
	if reflect.DeepEqual(s.Condition, condition) {
		s.Resource = append(s.Resource, resource)
		s.Resource = slices.Compact(slices.Sorted(slices.Values(s.Resource)))
		return true
	}

	// If both are about listing folders, only the folder is missing. The resource of a listing is always the bucket.
	existing := s.Condition["StringEquals"]
	listsOtherFolders := existing != nil && len(s.Condition) == 1 // a second operator could exclude the new folder
	if condition != nil && listsOtherFolders {
		added := condition["StringEquals"]
		s.Condition["StringEquals"]["s3:prefix"] = slices.Concat(existing["s3:prefix"], added["s3:prefix"])
		return true
	}
	return false
}
