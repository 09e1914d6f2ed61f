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

// actionAndKeyOnMinIO returns the action and the key that MinIO would ask about.
func (q *Question) actionAndKeyOnMinIO() (action, key string) {
	if name := minioSubstitutes[q.Action]; name != "" && q.MinIOAction == "" {
		return name, ""
	}
	return cmp.Or(q.MinIOAction, ofVersions[q.Action], q.Action), q.Key
}

// appliesOnMinIO reports whether a statement that was written for MinIO covers the action and the resource of q.
func (s *statement) appliesOnMinIO(q *Question) bool {
	// Unlike AWS, MinIO consults the bucket policy only for anonymous callers.
	inBucketPolicy := s.principals != nil
	isAnonymous := q.Caller == ""
	if inBucketPolicy && !isAnonymous {
		return false
	}
	// MinIO refuses some requests whatever its policies say, such as an anonymous upload with a form.
	if s.allow && q.NotOnMinIO {
		return false
	}
	if !strings.HasPrefix(q.Action, "s3:") {
		return s.administersOnMinIO(q)
	}

	// MinIO may check a different action than AWS for the same request, such as s3:GetBucketPolicy instead of
	// s3:GetObjectAcl. Try MinIO's action first, and then AWS's.
	action, key := q.actionAndKeyOnMinIO()
	if s.coversMinIOAction(q, action) && s.coversPath(q, q.Bucket.Name, key) {
		return true
	}
	return s.appliesByAWSName(q) && s.coversPath(q, q.Bucket.Name, q.Key)
}

// coversMinIOAction reports whether the statement's Action or NotAction element covers an action, by MinIO's rules.
func (s *statement) coversMinIOAction(q *Question, action string) bool {
	// On MinIO, listing s3:GetObjectVersion implies s3:GetObject. Note that s.actions is in lower case.
	implied := action == "s3:GetObject" && slices.Contains(s.actions, "s3:getobjectversion")
	listed := s.listsAction(q, action) || implied
	if s.notAction {
		return !listed
	}
	return listed
}

// appliesByAWSName reports whether a statement that was written for MinIO covers q.Action, the action that AWS checks
// for the request. It is the fallback for a statement that does not cover the action that MinIO checks.
func (s *statement) appliesByAWSName(q *Question) bool {
	if !s.allow {
		return s.deniesByAWSName(q)
	}

	// An Allow must not grant more than its author meant. It counts only if it spells out an action that MinIO lacks,
	// such as s3:PutObjectAcl. A wildcard or a NotAction is not enough.
	if s.notAction {
		return false
	}
	_, minioLacksAction := minioSubstitutes[q.Action]
	return minioLacksAction && slices.Contains(s.actions, strings.ToLower(q.Action))
}

// deniesByAWSName reports whether a Deny that was written for MinIO covers q.Action, the action that AWS checks for the
// request, even though MinIO may check a different action.
func (s *statement) deniesByAWSName(q *Question) bool {
	switch {
	case s.notAction:
		// "Deny everything except …" follows MinIO, which also looks for a Deny of AWS's action only in this one case.
		return q.Action == "s3:DeleteObjectVersion" && !s.hasAction(q)
	case q.Action == "s3:ListBucketVersions":
		// MinIO accepts s3:ListBucket in place of this action, which must not be a way around the Deny.
		return s.hasAction(q)
	case q.MinIOAction != "":
		// In this request, MinIO's action replaces AWS's entirely. For example, an upload with tags needs only
		// s3:PutObject on MinIO, so a Deny of s3:PutObjectTagging does not stop the upload.
		return false
	default:
		// The author of a Deny that lists the action expects the Deny to apply.
		return s.hasAction(q)
	}
}

// coversPath reports whether the statement's resources cover a bucket and a key, by MinIO's rules. key is empty for an
// action on a bucket, and bucket is empty too for an action on the whole store.
func (s *statement) coversPath(q *Question, bucket, key string) bool {
	path := s.pathOnMinIO(bucket, key)

	// In a question about many keys at once, a final "*" is a placeholder and not a part of a real key.
	isPlaceholder := q.isAboutManyKeys() && strings.HasSuffix(key, AnyKey)

	return s.covers(q, func(pattern string) bool {
		if s.matchesResource(q, pattern, path) {
			return true
		}
		// MinIO also compares literally, without a final slash, so that "bucket" covers "bucket/". A literal
		// comparison would mistake the placeholder for an object whose name is "*".
		return !isPlaceholder && pattern == strings.TrimSuffix(path, "/")
	})
}

// pathOnMinIO returns the text that MinIO would match against the statement's resources for a bucket and a key.
func (s *statement) pathOnMinIO(bucket, key string) string {
	// In an identity policy, the slash stays even if the key is empty. So "bucket/*" also covers the bucket itself.
	if s.inIAMPolicy {
		return s3ARNPrefix + bucket + "/" + key
	}

	// The resources of a bucket policy are kept without the ARN prefix, and the bucket itself has no slash.
	if key == "" {
		return bucket
	}
	return bucket + "/" + key
}

const s3ARNPrefix = "arn:aws:s3:::"

// administersOnMinIO reports whether a statement that was written for MinIO covers an action outside S3: an action of
// MinIO's admin API ("admin:…"), or of a service such as IAM or STS.
func (s *statement) administersOnMinIO(q *Question) bool {
	service, _, _ := strings.Cut(q.Action, ":")

	// The statement may list an action of IAM or STS directly, as "iam:CreateUser" and "iam:*" do.
	listedDirectly := service != "admin" && s.listsWithPrefix(q, service+":", q.Action)
	if listedDirectly {
		if s.allow && s.notAction { // the Allow explicitly excludes the action
			return false
		}
		if !s.notAction && s.coversResource(q) {
			return true
		}
	}

	// Otherwise the statement must cover an equivalent action of MinIO, such as admin:CreateUser.
	for _, action := range s.equivalentAdminActions(q, service) {
		if s.coversAdminAction(q, action) {
			return true
		}
	}
	return false
}

// equivalentAdminActions returns the actions that stand for q.Action, an action outside S3, in a statement that was
// written for MinIO. The statement applies if it covers any of them. service is the part of q.Action before the colon.
func (s *statement) equivalentAdminActions(q *Question, service string) []string {
	existsOnMinIO := q.MinIOAction != "" || service == "admin"
	if existsOnMinIO {
		return []string{cmp.Or(q.MinIOAction, q.Action)}
	}

	// An action that MinIO lacks is allowed only to full administrators. "Everything except …" is not enough.
	if s.allow {
		if s.notAction {
			return nil
		}
		return []string{"admin:*"}
	}

	// A Deny of any part of MinIO's user management also closes IAM, through which the caller could do the same.
	if service == "iam" {
		return append([]string{q.Action}, userManagement...)
	}
	return []string{q.Action}
}

// coversAdminAction reports whether a statement that was written for MinIO covers an administrative action, such as
// admin:CreateUser, on the resource of q.
func (s *statement) coversAdminAction(q *Question, action string) bool {
	// A statement that lists the action as "admin:…" has special rules for its resources.
	if s.listsWithPrefix(q, "admin:", action) {
		isExcluded := s.notAction
		return !isExcluded && s.coversAdminResource(q)
	}

	// The statement can still include the action through "*" or NotAction, but must then be about the whole store.
	included := s.listsAction(q, action)
	if s.notAction {
		included = !included
	}
	return included && s.coversWholeStore(q)
}

// coversWholeStore reports whether the statement's resources cover a request that names neither a bucket nor a key.
func (s *statement) coversWholeStore(q *Question) bool {
	const noBucket, noKey = "", ""
	return s.coversPath(q, noBucket, noKey)
}

// coversAdminResource reports whether the resources of a statement that lists "admin:" actions cover q.
func (s *statement) coversAdminResource(q *Question) bool {
	isIAMResource := func(resource pattern) bool { return strings.Contains(resource.source, ":iam:") }
	switch {
	case slices.ContainsFunc(s.resources, isIAMResource):
		// The statement names users, groups or policies, and applies only to those.
		return s.coversResource(q)
	case !s.allow:
		// As on MinIO, a Deny applies whichever buckets it names.
		return true
	case !s.minio:
		// By AWS's rules, an Allow for some buckets grants nothing beyond those buckets.
		return s.coversWholeStore(q)
	}

	// What remains is an Allow that was written for MinIO, which ignores the resources of admin actions. This store is
	// stricter in one case: for an action on a single bucket, such as setting a quota, the bucket must be covered.
	bucket, isS3Resource := strings.CutPrefix(q.ARN, s3ARNPrefix)
	isSingleBucket := bucket != "" && bucket != "*"
	if isS3Resource && isSingleBucket {
		const noKey = ""
		return s.coversPath(q, bucket, noKey)
	}
	return true
}

// The names of condition keys begin with these to ask ConditionKeys for other values than AWS's. The name of a tag
// keeps its case after them. The keys and variables of a policy are turned into lower case,
// so a policy cannot name these.
const (
	MinIOValuePrefix = "MinIO:" // the value that the key has on MinIO
	RealTagsPrefix   = "Real:"  // likewise, but from the tags that the object really has or gets
)

const existingTag = "s3:existingobjecttag/"

// adaptToMinIO changes a parsed condition so that it means what it would mean on MinIO. operator and keyAsWritten are
// spelled as in the policy. It returns an error for a key or a variable that cannot be given MinIO's meaning.
func (c *condition) adaptToMinIO(operator, keyAsWritten string) error {
	if !supportsMinIOKey(c.key) {
		return malformed("the condition %s on %s does not exist here, or has another meaning", operator, c.key)
	}
	if c.negated {
		c.adaptNegationToMinIO(operator)
	}
	c.adaptKeyToMinIO(keyAsWritten)
	return adaptVariablesToMinIO(c.values)
}

// supportsMinIOKey reports whether this store can supply the value that a condition key has on MinIO.
func supportsMinIOKey(key string) bool {
	switch service, _, _ := strings.Cut(key, ":"); service {
	case "ldap", "svc": // only MinIO has these keys
		return false
	case "jwt": // sessions keep only some of the claims
		return IsClaimKey(key)
	}
	return key != "aws:principaltype" // this key exists here, but with another meaning
}

// adaptNegationToMinIO replaces the modifier (ForAllValues or ForAnyValue) of a negated operator, so that AWS's rules
// give MinIO's result. AWS negates the comparison of each value, whereas MinIO negates the overall result.
func (c *condition) adaptNegationToMinIO(operator string) {
	switch {
	case c.forAll:
		// On MinIO, ForAllValues:StringNotEquals means "not all values are equal", that is, "some value differs".
		c.forAll = false
		c.forAny = true
	case operator == "NumericNotEquals", operator == "DateNotEquals":
		// On MinIO, these operators fail if the request lacks the key. ForAnyValue has the same effect.
		c.forAny = true
	default:
		// On MinIO, ForAnyValue:StringNotEquals means "no value is equal", like AWS's operator without a modifier.
		c.forAny = false
	}
}

// adaptKeyToMinIO chooses which values of a request the condition is tested with, in a policy that was written for
// MinIO. keyAsWritten is c.key in its original case.
//
// If MinIO computes a key differently, c.minioKey becomes the name for looking up MinIO's value. If MinIO can also
// overlook what the request really does, c.realKey becomes the name of the actual value, and both values are tested.
func (c *condition) adaptKeyToMinIO(keyAsWritten string) {
	switch baseKey := withoutTagName(c.key); baseKey {
	case "aws:userid", "aws:username":
		// On MinIO, the id of a user is its name, and a caller without a name has the value "".
		c.key = "aws:username"
		c.neverAbsent = true

	case "aws:referer", "aws:useragent", "s3:authtype", "s3:signatureversion":
		// MinIO has the same values, but uses "" for a missing one.
		c.neverAbsent = true

	case "s3:prefix", "s3:delimiter", "s3:signatureage", "s3:x-amz-copy-source":
		// MinIO differs in details. For example, a listing has s3:prefix only if its URL has that parameter.
		c.minioKey = MinIOValuePrefix + c.key

	case existingTag, "s3:requestobjecttag/", "s3:requestobjecttagkeys":
		// MinIO often takes the tags in the request for those of the object. Its tag names are case-sensitive.
		_, tagName, _ := strings.Cut(keyAsWritten, "/")
		c.minioKey = MinIOValuePrefix + baseKey + tagName
		c.realKey = RealTagsPrefix + baseKey + tagName

	case "aws:groups", "s3:versionid", "s3:object-lock-mode", "s3:object-lock-legal-hold",
		"s3:object-lock-retain-until-date", "s3:object-lock-remaining-retention-days", "s3:x-amz-storage-class",
		"s3:x-amz-server-side-encryption", "s3:x-amz-server-side-encryption-aws-kms-key-id",
		"s3:x-amz-server-side-encryption-customer-algorithm", "s3:x-amz-metadata-directive":
		// MinIO overlooks some sources of these values, such as the body, the fields of a form or a user's groups.
		c.minioKey = MinIOValuePrefix + c.key
		c.realKey = c.key
		c.neverAbsent = c.key == "s3:versionid" // MinIO uses "" if the request names no version
	}
}

// adaptVariablesToMinIO gives the variables in patterns their meaning on MinIO, where a user's id is its name.
func adaptVariablesToMinIO(patterns []pattern) error {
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

// holdsOnMinIO evaluates a condition on a key whose value MinIO computes differently. inAllow is true if the condition
// belongs to an Allow, and false for a Deny.
//
// MinIO's value can be wrong. For example, MinIO often takes the tags in the request for those of the existing object.
// Such a key is looked up twice: c.minioKey gives MinIO's value, and c.realKey the actual value. To be safe, an Allow
// must hold for both values, while either is enough for a Deny.
func (c *condition) holdsOnMinIO(q *Question, inAllow bool) bool {
	holdsForKey := func(key string) bool { return c.holdsFor(q.ConditionKeys.Values(key), q, inAllow) }

	if c.realKey == "" { // this key needs no second lookup
		return holdsForKey(c.minioKey)
	}
	if q.writesObject() && withoutTagName(c.key) == existingTag { // a new object has no existing tags to check
		return holdsForKey(c.minioKey)
	}

	if inAllow {
		return holdsForKey(c.minioKey) && holdsForKey(c.realKey)
	}
	return holdsForKey(c.minioKey) || holdsForKey(c.realKey)
}
