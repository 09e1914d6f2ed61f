package authz

import (
	"cmp"
	"slices"
	"strings"
)

// MinIO's policies have the syntax of AWS's, but another meaning. Only this file knows that meaning. Their
// statements are not rewritten: each is asked what MinIO would ask for the same request.
//
// Invariant: a statement allows nothing that gives more power than it does on MinIO, and denies at least as much.
// docs/reference/minio.md lists where it allows less.

// MinIOVersion is the element Version of policies in MinIO's language. So the language is part of the text, and
// stays with it wherever the policy is stored, copied or edited.
const MinIOVersion = "2012-10-17-MinIO"

// ofVersions maps actions on versions to those that MinIO asks for instead.
var ofVersions = map[string]string{
	"s3:GetObjectVersion": "s3:GetObject", "s3:DeleteObjectVersion": "s3:DeleteObject",
	"s3:GetObjectVersionTagging": "s3:GetObjectTagging", "s3:PutObjectVersionTagging": "s3:PutObjectTagging",
	"s3:DeleteObjectVersionTagging": "s3:DeleteObjectTagging",
}

// minioSubstitutes maps the actions that MinIO does not have to the action on the bucket that gives the same power
// there.
var minioSubstitutes = map[string]string{
	"s3:GetBucketAcl": getPolicy, "s3:GetObjectAcl": getPolicy, "s3:GetObjectVersionAcl": getPolicy,
	"s3:PutBucketAcl": putPolicy, "s3:PutObjectAcl": putPolicy, "s3:PutObjectVersionAcl": putPolicy,
	"s3:GetBucketPublicAccessBlock": getPolicy, "s3:PutBucketPublicAccessBlock": putPolicy,
	"s3:GetBucketOwnershipControls": getPolicy, "s3:PutBucketOwnershipControls": putPolicy,
	"s3:GetBucketWebsite": getPolicy, "s3:PutBucketWebsite": putPolicy, "s3:DeleteBucketWebsite": putPolicy,
	"s3:GetBucketLogging": getPolicy, "s3:PutBucketLogging": putPolicy,
	"s3:GetBucketRequestPayment": getPolicy, "s3:GetAccelerateConfiguration": getPolicy,
	"s3:ListTagsForResource": "s3:GetBucketTagging",
	"s3:TagResource":         "s3:PutBucketTagging", "s3:UntagResource": "s3:PutBucketTagging",
}

const getPolicy, putPolicy = "s3:GetBucketPolicy", "s3:PutBucketPolicy"

// userManagement are MinIO's actions that change users and their rights. A Deny of one closes the API of IAM, which
// could do the same under other names.
var userManagement = []string{
	"admin:CreateUser", "admin:DeleteUser", "admin:EnableUser", "admin:DisableUser", "admin:AddUserToGroup",
	"admin:RemoveUserFromGroup", "admin:EnableGroup", "admin:DisableGroup", "admin:CreatePolicy", "admin:DeletePolicy",
	"admin:AttachUserOrGroupPolicy", "admin:UpdatePolicyAssociation", "admin:CreateServiceAccount",
	"admin:UpdateServiceAccount", "admin:RemoveServiceAccount", "admin:ImportIAM", "admin:ExportIAM",
}

// onMinIO returns the action and the key that MinIO would ask about.
func (q *Question) onMinIO() (action, key string) {
	if name := minioSubstitutes[q.Action]; name != "" && q.Alias == "" {
		return name, ""
	}
	return cmp.Or(q.Alias, ofVersions[q.Action], q.Action), q.Key
}

// appliesOnMinIO reports whether a statement in MinIO's language is about the action and the resource of q.
func (s *statement) appliesOnMinIO(q *Question) bool {
	switch {
	case s.principals != nil && q.Caller != "": // a bucket policy is for anonymous callers only
		return false
	case s.allow && q.NotOnMinIO:
		// MinIO refuses this request whatever its policies say.
		return false
	case !strings.HasPrefix(q.Action, "s3:"):
		return s.administersOnMinIO(q)
	}
	// MinIO may ask for another action than AWS, such as s3:GetBucketPolicy for s3:GetObjectAcl.
	action, key := q.onMinIO()
	// On MinIO, s3:GetObjectVersion includes s3:GetObject.
	implied := action == "s3:GetObject" && slices.Contains(s.actions, "s3:getobjectversion")
	listed := s.has(q, action) || implied
	coversAction := listed != s.notAction // NotAction inverts the list
	if coversAction && s.coversPath(q, q.Bucket.Name, key) {
		return true
	}
	// The statement may also use AWS's name of the action.
	return s.appliesByAWSName(q) && s.coversPath(q, q.Bucket.Name, q.Key)
}

// appliesByAWSName reports whether a statement in MinIO's language applies under AWS's name of the action, although
// MinIO would ask for another name. A Deny that lists AWS's name is meant to apply. An Allow counts only if MinIO lacks
// the action and the statement lists it without wildcards.
func (s *statement) appliesByAWSName(q *Question) bool {
	switch {
	case s.notAction && s.allow:
		return false
	case s.notAction: // MinIO looks for a Deny under AWS's name only for this one action
		return q.Action == "s3:DeleteObjectVersion" && !s.hasAction(q)
	case s.allow:
		return minioSubstitutes[q.Action] != "" && slices.Contains(s.actions, strings.ToLower(q.Action))
	}
	// With an alias, MinIO asks only for the alias, such as s3:PutObject for the tags of an upload. But the alias
	// s3:ListBucket must not be a way around a Deny of s3:ListBucketVersions.
	deniableByAWSName := q.Alias == "" || q.Action == "s3:ListBucketVersions"
	return deniableByAWSName && s.hasAction(q)
}

// coversPath reports whether the statement's resources cover a bucket and a key, by MinIO's rules. Both can be empty.
func (s *statement) coversPath(q *Question, bucket, key string) bool {
	path := bucket + "/" + key
	switch {
	case s.wholeARN:
		// In an identity policy, the bucket itself is spelled "bucket/", so the resource "bucket/*" includes it. A
		// request without a bucket is about "/".
		path = bucketARN + path
	case key == "":
		// In a bucket policy, the bucket itself has no slash.
		path = bucket
	}
	// A pattern also matches if it equals the path without the final slash, as "bucket" does for "bucket/". But if a *
	// in key stands for many keys, it must not equal a pattern for the one key "*", which is written ${*}.
	isAboutManyKeys := q.EveryKey || q.someRequest
	isAnyKey := isAboutManyKeys && strings.HasSuffix(key, AnyKey)
	return s.covers(q, func(p string) bool {
		isSameName := !isAnyKey && p == strings.TrimSuffix(path, "/")
		return s.matchesResource(q, p, path) || isSameName
	})
}

const bucketARN = "arn:aws:s3:::"

// administersOnMinIO reports whether a statement in MinIO's language covers an action of the admin API, IAM or STS. An
// Allow covers those of IAM and STS if it names them, or has "admin:*".
func (s *statement) administersOnMinIO(q *Question) bool {
	service, _, _ := strings.Cut(q.Action, ":")
	// First, the statement may name the action of IAM or STS itself, as "iam:*" does.
	if service != "admin" && s.listsWithPrefix(q, service+":", q.Action) {
		// NotAction excludes the action from this Allow. A Deny may still apply under one of MinIO's names, below.
		if s.notAction && s.allow {
			return false
		}
		if !s.notAction && s.coversResource(q) {
			return true
		}
	}
	// Otherwise it has to cover one of the names that stand for the action on MinIO.
	names := []string{cmp.Or(q.Alias, q.Action)}
	knownToMinIO := q.Alias != "" || service == "admin"
	if !knownToMinIO {
		switch {
		case s.allow && s.notAction:
			// "Everything except …" must not allow an action that does not exist on MinIO.
			return false
		case s.allow:
			names = []string{"admin:*"}
		case service == "iam": // a Deny of MinIO's user management also closes IAM, which could do the same
			names = append(names, userManagement...)
		}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		// A pattern that begins with "admin:" has special rules for its resources.
		if s.listsWithPrefix(q, "admin:", name) {
			return !s.notAction && s.coversAdministration(q)
		}
		// With "*" or NotAction, the resources must cover a request without a bucket and a key.
		return s.has(q, name) != s.notAction && s.coversPath(q, "", "")
	})
}

// coversAdministration reports whether the resources of a statement with admin: actions cover q. MinIO ignores the
// resources of such a statement, but here they can limit it.
func (s *statement) coversAdministration(q *Question) bool {
	ofIAM := func(p pattern) bool { return strings.Contains(p.source, ":iam:") }
	switch {
	case slices.ContainsFunc(s.resources, ofIAM):
		// The statement names users, groups or policies, and applies only to those.
		return s.coversResource(q)
	case !s.allow:
		// As on MinIO, a Deny applies whichever buckets it names.
		return true
	case !s.minio:
		// An Allow in AWS's language must cover the whole store: the path without a bucket and a key.
		return s.coversPath(q, "", "")
	}
	// An Allow in MinIO's language is limited by its buckets only for an action on one bucket, such as setting a quota.
	bucket, ofStore := strings.CutPrefix(q.ARN, bucketARN)
	isOneBucket := bucket != "" && bucket != "*"
	if ofStore && isOneBucket {
		return s.coversPath(q, bucket, "")
	}
	return true
}

// The names of condition keys begin with these to ask ConditionKeys for other values than AWS's. The name of a tag
// keeps its case after them. The keys and variables of a policy are turned into lower case,
// so a policy cannot name these.
const (
	MinIOKey = "MinIO:" // the value that the key has on MinIO
	RealTags = "Real:"  // likewise, but from the tags that the object really has or gets
)

const existingTag = "s3:existingobjecttag/"

// asOnMinIO changes a condition so that it has MinIO's meaning. key is spelled as in the policy. The error is for keys
// whose values only MinIO has.
func (c *condition) asOnMinIO(operator, key string) error {
	service, _, _ := strings.Cut(c.key, ":")
	unknownClaim := service == "jwt" && !IsClaimKey(c.key)
	unknownService := service == "ldap" || service == "svc"
	unknownKey := unknownClaim || unknownService
	if unknownKey || c.key == "aws:principaltype" {
		return malformed("the condition %s on %s does not exist here, or has another meaning", operator, c.key)
	}
	// MinIO negates the result over all values, so ForAllValues:StringNotEquals means "some value is not equal", which
	// is forAny here. forAny also fails for a missing key, as MinIO does for numbers and dates.
	if c.negated {
		needsValue := operator == "NumericNotEquals" || operator == "DateNotEquals"
		c.forAny = c.forAll || needsValue
		c.forAll = false
	}
	// Keys differ in three ways. neverAbsent: MinIO takes a missing value for "". minioKey: the condition is tested
	// with the value that MinIO would see. realKey: it is tested with the true value as well.
	switch withoutTagName(c.key) {
	case "aws:userid", "aws:username":
		// On MinIO, the id of a user is its name.
		c.key = "aws:username"
		c.neverAbsent = true
	case "aws:referer", "aws:useragent", "s3:authtype", "s3:signatureversion":
		c.neverAbsent = true
	case "s3:prefix", "s3:delimiter", "s3:signatureage", "s3:x-amz-copy-source":
		c.minioKey = MinIOKey + c.key
	case existingTag, "s3:requestobjecttag/", "s3:requestobjecttagkeys":
		// MinIO respects the case of a tag's name, which c.key has lost.
		_, tag, _ := strings.Cut(key, "/")
		c.minioKey = MinIOKey + withoutTagName(c.key) + tag
		c.realKey = RealTags + withoutTagName(c.key) + tag
	case "aws:groups", "s3:versionid", "s3:object-lock-mode", "s3:object-lock-legal-hold",
		"s3:object-lock-retain-until-date", "s3:object-lock-remaining-retention-days", "s3:x-amz-storage-class",
		"s3:x-amz-server-side-encryption", "s3:x-amz-server-side-encryption-aws-kms-key-id",
		"s3:x-amz-server-side-encryption-customer-algorithm", "s3:x-amz-metadata-directive":
		c.minioKey = MinIOKey + c.key
		c.realKey = c.key
		c.neverAbsent = c.key == "s3:versionid"
	}
	return variablesOnMinIO(c.values)
}

// variablesOnMinIO gives the variables in patterns their meaning on MinIO, where a user's id is its name.
func variablesOnMinIO(patterns []pattern) error {
	for _, p := range patterns {
		for i, v := range p.vars {
			// Claims mean the same here. Only ${jwt:groups} is refused below, because MinIO would take the first of
			// several groups.
			if IsClaimKey(v.name) && v.name != "jwt:groups" {
				continue
			}
			if v.name != "aws:username" && v.name != "aws:userid" {
				return malformed("%s has a variable that does not exist here", p.source)
			}
			p.vars[i].name = "aws:username"
		}
	}
	return nil
}

// holdsOnMinIO reports whether the request meets a condition whose key would have another value on MinIO than it really
// has. For example, MinIO often takes the request's tags for those of the existing object. To be safe, an Allow must
// hold for both values, and a Deny (allow is false) for one.
func (c *condition) holdsOnMinIO(q *Question, allow bool) bool {
	holds := c.holdsFor(q.ConditionKeys.Values(c.minioKey), q, allow)
	if holds != allow { // an Allow has failed, or a Deny applies: the real value cannot change that
		return holds
	}
	// Some keys have no second value to check: realKey is empty, or the key is about the tags of an existing object
	// while the request creates the object.
	noExistingObject := withoutTagName(c.key) == existingTag && q.writesObject()
	if c.realKey != "" && !noExistingObject {
		return c.holdsFor(q.ConditionKeys.Values(c.realKey), q, allow)
	}
	return holds
}
