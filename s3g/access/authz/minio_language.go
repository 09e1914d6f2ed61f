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

// lacking maps the actions that MinIO does not have to the action on the bucket that gives the same power there.
var lacking = map[string]string{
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
	if name := lacking[q.Action]; name != "" && q.Alias == "" {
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
		return false
	case !strings.HasPrefix(q.Action, "s3:"):
		return s.administersOnMinIO(q)
	}
	action, key := q.onMinIO()
	// On MinIO, s3:GetObjectVersion includes s3:GetObject.
	implied := action == "s3:GetObject" && slices.Contains(s.actions, "s3:getobjectversion")
	listed := s.has(q, action) || implied
	coversAction := listed != s.notAction // NotAction inverts the list
	if coversAction && s.coversPath(q, q.Bucket.Name, key) {
		return true
	}
	return s.namesOwnAction(q) && s.coversPath(q, q.Bucket.Name, q.Key)
}

// namesOwnAction reports whether the statement applies under AWS's name of the action. Who writes that name into a
// Deny means it. An Allow has to spell out an action that MinIO lacks.
func (s *statement) namesOwnAction(q *Question) bool {
	switch {
	case s.notAction && s.allow:
		return false
	case s.notAction: // MinIO looks for a Deny under AWS's name only for this one action
		return q.Action == "s3:DeleteObjectVersion" && !s.hasAction(q)
	case s.allow:
		return lacking[q.Action] != "" && slices.Contains(s.actions, strings.ToLower(q.Action))
	}
	deniableByAWSName := q.Alias == "" || q.Action == "s3:ListBucketVersions"
	return deniableByAWSName && s.hasAction(q)
}

// coversPath is coversResource for MinIO. In the policies of users a bucket is also "bucket/", so "bucket/*" includes
// it. A request without a bucket is about "/".
func (s *statement) coversPath(q *Question, bucket, key string) bool {
	path := bucket + "/" + key
	switch {
	case s.wholeARN:
		path = bucketARN + path
	case key == "":
		path = bucket
	}
	isAboutManyKeys := q.EveryKey || q.someRequest
	isAnyKey := isAboutManyKeys && strings.HasSuffix(key, AnyKey) // and not the one key "*", which ${*} names
	return s.covers(q, func(p string) bool {
		isSameName := !isAnyKey && p == strings.TrimSuffix(path, "/")
		return s.matchesResource(q, p, path) || isSameName
	})
}

const bucketARN = "arn:aws:s3:::"

// administersOnMinIO is appliesOnMinIO for the actions of the admin API, IAM and STS. The last two are open to those
// who have "admin:*", and to statements that name their actions.
func (s *statement) administersOnMinIO(q *Question) bool {
	service, _, _ := strings.Cut(q.Action, ":")
	// First, the statement may name the action of IAM or STS itself, as "iam:*" does.
	if service != "admin" && s.hasOf(q, service+":", q.Action) {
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
			return false
		case s.allow:
			names = []string{"admin:*"}
		case service == "iam": // a Deny of MinIO's user management also closes IAM, which could do the same
			names = append(names, userManagement...)
		}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		if s.hasOf(q, "admin:", name) {
			return !s.notAction && s.coversAdministration(q)
		}
		return s.has(q, name) != s.notAction && s.coversPath(q, "", "")
	})
}

// coversAdministration is coversResource for a statement with actions of the admin API, in either language. Users,
// groups and policies among its resources limit it. Buckets do not on MinIO; here they limit an Allow of actions
// on a bucket, and every Allow in AWS's language.
func (s *statement) coversAdministration(q *Question) bool {
	ofIAM := func(p pattern) bool { return strings.Contains(p.source, ":iam:") }
	switch {
	case slices.ContainsFunc(s.resources, ofIAM):
		return s.coversResource(q)
	case !s.allow:
		return true
	case !s.minio:
		return s.coversPath(q, "", "")
	}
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
	if c.negated { // MinIO negates the result for all values, and compares no number or date that is missing
		needsValue := operator == "NumericNotEquals" || operator == "DateNotEquals"
		c.forAny = c.forAll || needsValue // "not all are equal" is "some value is not equal"
		c.forAll = false
	}
	switch stem(c.key) {
	case "aws:userid", "aws:username":
		c.key = "aws:username"
		c.neverAbsent = true
	case "aws:referer", "aws:useragent", "s3:authtype", "s3:signatureversion":
		c.neverAbsent = true
	case "s3:prefix", "s3:delimiter", "s3:signatureage", "s3:x-amz-copy-source":
		c.minioKey = MinIOKey + c.key
	case existingTag, "s3:requestobjecttag/", "s3:requestobjecttagkeys":
		_, tag, _ := strings.Cut(key, "/")
		c.minioKey = MinIOKey + stem(c.key) + tag
		c.realKey = RealTags + stem(c.key) + tag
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
			if IsClaimKey(v.name) && v.name != "jwt:groups" { // of several groups, MinIO would take the first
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

// holdsOnMinIO is holds for a key that has another value on MinIO. MinIO often lacks the real value, or takes the tags
// of the request for those of the existing object. So an Allow must hold for both values, and a Deny for one.
func (c *condition) holdsOnMinIO(q *Question, allow bool) bool {
	holds := c.holdsFor(q.ConditionKeys.Values(c.minioKey), q, allow)
	if holds != allow { // an Allow has failed, or a Deny applies: the real value cannot change that
		return holds
	}
	noExistingObject := stem(c.key) == existingTag && q.writesObject()
	if c.realKey != "" && !noExistingObject {
		return c.holdsFor(q.ConditionKeys.Values(c.realKey), q, allow)
	}
	return holds
}
