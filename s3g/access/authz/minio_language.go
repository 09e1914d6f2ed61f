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
// docs/guides/minio.md lists where it allows less.

// MinIOVersion is the element Version of policies in MinIO's language. So the language is part of the text, and
// stays with it wherever the policy is stored, copied or edited.
const MinIOVersion = "2012-10-17-MinIO"

// unversionedActions maps actions on versions to those that MinIO asks for instead.
var unversionedActions = map[string]string{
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

// actionAndKeyOnMinIO returns the action that MinIO would require for q, and the object key that it would check the
// action on. The key is empty for an action on the bucket.
func (q *Question) actionAndKeyOnMinIO() (action, key string) {
	if q.MinIOAction != "" {
		return q.MinIOAction, q.Key
	}
	// If MinIO lacks the action, require an equally powerful action on the bucket. For example, s3:PutObjectAcl can
	// publish data, so it becomes s3:PutBucketPolicy.
	if substitute := minioSubstitutes[q.Action]; substitute != "" {
		return substitute, ""
	}
	// MinIO does not distinguish versions: s3:GetObjectVersion becomes s3:GetObject.
	return cmp.Or(unversionedActions[q.Action], q.Action), q.Key
}

// appliesOnMinIO reports whether a statement that was written for MinIO covers the action and the resource of q.
func (s *statement) appliesOnMinIO(q *Question) bool {
	// Unlike AWS, MinIO consults the bucket policy only for anonymous callers.
	inBucketPolicy := s.principals != nil
	isAnonymous := q.Caller == ""
	if inBucketPolicy && !isAnonymous {
		return false
	}
	// MinIO refuses some requests whatever its policies allow, such as an anonymous upload with a form.
	if s.allow && q.AlwaysDeniedOnMinIO {
		return false
	}

	if strings.HasPrefix(q.Action, "s3:") {
		return s.coversS3ActionOnMinIO(q)
	}
	return s.coversNonS3ActionOnMinIO(q)
}

// coversS3ActionOnMinIO reports whether a statement that was written for MinIO covers an S3 action and its resource.
//
// MinIO and AWS can require different actions for the same request. For example, reading an object's ACL takes
// s3:GetObjectAcl on AWS, but s3:GetBucketPolicy by MinIO's rules.
func (s *statement) coversS3ActionOnMinIO(q *Question) bool {
	minioAction, minioKey := q.actionAndKeyOnMinIO()
	if s.coversMinIOAction(q, minioAction) && s.coversPath(q, q.Bucket.Name, minioKey) {
		return true
	}

	// The policy's author may have written AWS's action instead, and then expects it to have an effect.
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

// appliesByAWSName reports whether a statement that was written for MinIO applies because it lists q.Action, which is
// AWS's name for the action. MinIO itself might ignore that name.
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

// deniesByAWSName reports whether a Deny that was written for MinIO covers q.Action, which is AWS's name for the
// action. This is an additional check: coversS3ActionOnMinIO has already tried MinIO's name.
func (s *statement) deniesByAWSName(q *Question) bool {
	if s.notAction {
		// The exceptions in "deny everything except …" use MinIO's names, so MinIO's name alone decides. For example,
		// an exception for s3:GetObject must also let s3:GetObjectVersion through. Only for s3:DeleteObjectVersion does
		// MinIO itself look for a Deny under AWS's name too.
		if q.Action != "s3:DeleteObjectVersion" {
			return false
		}
		isExempt := s.hasAction(q)
		return !isExempt
	}

	// Some requests do not involve AWS's action at all on MinIO. For example, an upload with tags is a plain
	// s3:PutObject there, which a Deny of s3:PutObjectTagging must not stop.
	if q.isActionReplacedOnMinIO() {
		return false
	}
	return s.hasAction(q)
}

// isActionReplacedOnMinIO reports whether q.MinIOAction completely replaces q.Action for policies that were written for
// MinIO, so that even a Deny of q.Action has no effect.
func (q *Question) isActionReplacedOnMinIO() bool {
	// For a listing of versions, MinIO's s3:ListBucket is only an alternative, and must not be a way around a Deny.
	if q.Action == "s3:ListBucketVersions" {
		return false
	}
	return q.MinIOAction != ""
}

// coversPath reports whether the statement's resources cover a bucket and a key, by MinIO's rules. key is empty for an
// action on a bucket, and bucket is empty too for an action on the whole store.
func (s *statement) coversPath(q *Question, bucket, key string) bool {
	path := s.pathOnMinIO(bucket, key)
	matchesPath := func(pattern string) bool { return s.matchesResource(q, pattern, path) }

	// In a question about many keys, a key that ends in the placeholder AnyKey stands for a whole folder. A folder has
	// no single path that a pattern could equal, so only the ordinary matching applies.
	standsForManyKeys := q.isAboutManyKeys() && strings.HasSuffix(key, AnyKey)
	if standsForManyKeys {
		return s.covers(q, matchesPath)
	}

	// For a single bucket or object, MinIO also accepts the exact path without its final slash. So the resource
	// "bucket" covers the path "bucket/".
	return s.covers(q, func(pattern string) bool {
		return matchesPath(pattern) || pattern == strings.TrimSuffix(path, "/")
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

// coversNonS3ActionOnMinIO reports whether a statement that was written for MinIO covers an action outside S3.
//
// There are two independent ways to cover an action such as iam:CreateUser, and either is enough. The statement can
// list the action by this AWS name, or cover its equivalent in MinIO's admin API, admin:CreateUser.
func (s *statement) coversNonS3ActionOnMinIO(q *Question) bool {
	service, _, _ := strings.Cut(q.Action, ":")
	hasAWSName := service != "admin"
	listsAWSName := hasAWSName && s.listsWithPrefix(q, service+":", q.Action) // "iam:*" counts, but "*" does not
	includedByName := listsAWSName && !s.notAction
	excludedByName := listsAWSName && s.notAction

	if includedByName && s.coversResource(q) {
		return true
	}
	// "Allow everything except iam:CreateUser" must not grant that action by way of admin:CreateUser. In contrast,
	// "deny everything except iam:CreateUser" does deny admin:CreateUser on MinIO, so a Deny goes on to the loop.
	if excludedByName && s.allow {
		return false
	}

	for _, action := range s.equivalentAdminActions(q, service) {
		if s.coversAdminAction(q, action) {
			return true
		}
	}
	return false
}

// equivalentAdminActions translates q.Action into the terms of MinIO's admin API. The statement applies to q if it
// covers any of the returned actions. service is the part of q.Action before the colon, such as "iam".
func (s *statement) equivalentAdminActions(q *Question, service string) []string {
	switch {
	case q.MinIOAction != "": // the question comes with its translation
		return []string{q.MinIOAction}
	case service == "admin": // the action is one of MinIO's already
		return []string{q.Action}
	default:
		return s.substitutesForUnknownAction(q.Action, service)
	}
}

// substitutesForUnknownAction returns the actions to look for in a MinIO statement, when a request needs an action that
// MinIO does not have. The statement's author could not foresee such a request, so the choice errs towards refusing it.
// service is the part of action before the colon.
func (s *statement) substitutesForUnknownAction(action, service string) []string {
	if s.allow {
		// Only full administrators get the action. An Allow of "everything except …" is not enough.
		if s.notAction {
			return nil
		}
		return []string{"admin:*"}
	}

	// A Deny of any part of MinIO's user management also closes IAM, through which the caller could do the same.
	if service == "iam" {
		return append([]string{action}, userManagement...)
	}
	return []string{action}
}

// coversAdminAction reports whether a statement that was written for MinIO covers an administrative action, such as
// admin:CreateUser, on the resource of q.
func (s *statement) coversAdminAction(q *Question, action string) bool {
	// The statement names the action explicitly, as in "admin:CreateUser" or "admin:*". Under NotAction, that excludes
	// the action. Under Action, the author clearly means administration, so the resources are checked more leniently.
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

// coversAdminResource reports whether the statement's resources let it apply to q, a request to MinIO's admin API.
func (s *statement) coversAdminResource(q *Question) bool {
	// A statement that names users, groups or policies applies only to those.
	isIAMResource := func(resource pattern) bool { return strings.Contains(resource.source, ":iam:") }
	if slices.ContainsFunc(s.resources, isIAMResource) {
		return s.coversResource(q)
	}

	// Any resources that the statement has are S3 resources. Most admin actions have no bucket to compare them with, so
	// the answer depends on the kind of statement.
	if !s.allow {
		return true // as on MinIO, naming buckets does not weaken a Deny
	}
	if s.minio {
		return s.minioAllowCoversAdminResource(q)
	}
	// In a policy that was written for AWS, an Allow for only some buckets does not grant administration.
	return s.coversWholeStore(q)
}

// minioAllowCoversAdminResource reports whether an Allow that was written for MinIO covers the resource of an admin
// action. On MinIO the answer is always yes. This store is stricter in one case: if the action is on a single bucket,
// such as setting a quota, the Allow must cover that bucket.
func (s *statement) minioAllowCoversAdminResource(q *Question) bool {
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

// adaptNegationToMinIO rewrites a condition with a negated operator, so that evaluating it by AWS's rules gives MinIO's
// result. The two differ when a request has several values for the key, or none:
//
//	written for MinIO              meaning on MinIO      AWS's equivalent
//	ForAllValues:StringNotEquals   some value differs    ForAnyValue:StringNotEquals
//	ForAnyValue:StringNotEquals    every value differs   StringNotEquals
//	StringNotEquals                every value differs   StringNotEquals
//	NumericNotEquals               exists and differs    ForAnyValue:NumericNotEquals
//	DateNotEquals                  exists and differs    ForAnyValue:DateNotEquals
//
// The other negated operators behave like StringNotEquals.
func (c *condition) adaptNegationToMinIO(operator string) {
	switch {
	case c.forAll:
		c.forAll = false
		c.forAny = true
	case c.forAny:
		c.forAny = false
	case operator == "NumericNotEquals", operator == "DateNotEquals":
		c.forAny = true
	}
}

// adaptKeyToMinIO makes the condition see the value that its key would have on MinIO, where that differs from AWS.
// keyAsWritten is c.key in its original case.
//
// Where a caller could manipulate MinIO's value, the condition tests the actual value too. An Allow must then hold for
// both values, while either is enough for a Deny.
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
		c.useMinIOValue(c.key)

	case existingTag, "s3:requestobjecttag/", "s3:requestobjecttagkeys":
		_, tagName, _ := strings.Cut(keyAsWritten, "/") // MinIO's tag names are case-sensitive
		c.useMinIOValue(baseKey + tagName)
		// MinIO often reads the tags from the request instead of the object, so a caller could fake them.
		c.alsoTestActualValue(RealTagsPrefix + baseKey + tagName)

	case "aws:groups", "s3:versionid", "s3:object-lock-mode", "s3:object-lock-legal-hold",
		"s3:object-lock-retain-until-date", "s3:object-lock-remaining-retention-days", "s3:x-amz-storage-class",
		"s3:x-amz-server-side-encryption", "s3:x-amz-server-side-encryption-aws-kms-key-id",
		"s3:x-amz-server-side-encryption-customer-algorithm", "s3:x-amz-metadata-directive":
		c.useMinIOValue(c.key)
		// MinIO misses some of these values, such as those in a body or a form, which would let a caller evade a Deny.
		c.alsoTestActualValue(c.key)
		c.neverAbsent = c.key == "s3:versionid" // MinIO uses "" if the request names no version
	}
}

// useMinIOValue makes the condition test the value that MinIO would compute for key.
func (c *condition) useMinIOValue(key string) { c.minioKey = MinIOValuePrefix + key }

// alsoTestActualValue makes the condition test the value of key in addition to MinIO's value. See holdsOnMinIO.
func (c *condition) alsoTestActualValue(key string) { c.realKey = key }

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

	if needsSecondLookup := c.realKey != ""; !needsSecondLookup {
		return holdsForKey(c.minioKey)
	}
	// A condition on s3:ExistingObjectTag has no actual value when the object is only being written. That leaves
	// MinIO's value. (c.key is the key that the policy names.)
	if q.writesObject() && withoutTagName(c.key) == existingTag {
		return holdsForKey(c.minioKey)
	}

	if inAllow {
		return holdsForKey(c.minioKey) && holdsForKey(c.realKey)
	}
	return holdsForKey(c.minioKey) || holdsForKey(c.realKey)
}
