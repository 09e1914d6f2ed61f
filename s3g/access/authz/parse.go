package authz

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// MaxPolicy is AWS's limit on the size of a bucket policy.
const MaxPolicy = 20 << 10

// Malformed is an error in a policy, with AWS's message.
type Malformed struct{ Message string }

func (e *Malformed) Error() string { return e.Message }

func malformed(format string, args ...any) error {
	return &Malformed{Message: fmt.Sprintf(format, args...)}
}

// policyKind describes what a kind of policy can contain.
type policyKind struct {
	bucket     string // of a bucket policy; "": resources are not checked
	principals bool   // statements name principals
	resources  bool   // statements name resources
	ofIAM      bool   // actions, resources and condition keys of all services
	minio      bool   // with MinIO's meaning
}

// Parse parses the policy of a bucket. With bucket "" it does not check the resources. The error
// is a *Malformed.
func Parse(text []byte, bucket string) (*Policy, error) {
	if err := CheckSize(len(text)); err != nil {
		return nil, err
	}
	return parse(text, policyKind{bucket: bucket, principals: true, resources: true})
}

// CheckSize returns a *Malformed if a bucket policy with so many bytes is too large.
func CheckSize(bytes int) error {
	if bytes > MaxPolicy {
		return malformed("Normalized policy document exceeds the maximum allowed size of %d bytes.", MaxPolicy)
	}
	return nil
}

// CheckEncoding returns a *Malformed if a new policy is not UTF-8. Decoding would change its names, and so a Deny would
// miss its objects. Parse does not check this, because the other statements of a stored policy must stay in effect.
func CheckEncoding(text []byte) error {
	if !utf8.Valid(text) {
		return malformed("This policy contains invalid Json: the text is not UTF-8")
	}
	return nil
}

// ParseIdentity parses a policy for users, groups and roles. The error is a *Malformed.
func ParseIdentity(text []byte) (*Policy, error) {
	return parse(text, policyKind{resources: true, ofIAM: true})
}

// ParseTrust parses the trust policy of a role, which says who may assume it. The error is a
// *Malformed.
func ParseTrust(text []byte) (*Policy, error) {
	return parse(text, policyKind{principals: true, ofIAM: true})
}

func parse(text []byte, kind policyKind) (*Policy, error) {
	if len(text) == 0 || text[0] != '{' {
		return nil, malformed("Policies must be valid JSON and the first byte must be '{'")
	}
	doc, err := parseJSON(text)
	switch {
	case errors.Is(err, errDuplicate):
		return nil, malformed("This policy contains duplicate keys")
	case err != nil:
		return nil, malformed("This policy contains invalid Json")
	}
	return parsePolicy(&doc, kind)
}

// parsePolicy converts the JSON tree of a policy into statements. kind says which elements this kind of policy may
// have.
func parsePolicy(doc *node, kind policyKind) (*Policy, error) {
	if err := checkTopLevelFields(doc, kind); err != nil {
		return nil, err
	}
	items, err := statementList(doc)
	if err != nil {
		return nil, err
	}

	// The version determines how the statements are read.
	version := versionWithoutVariables
	if element := doc.get("Version"); element != nil {
		version = element.text
	}
	hasVariables := version != versionWithoutVariables
	kind.minio = version == MinIOVersion

	policy := &Policy{}
	for i := range items {
		stmt, err := parseStatement(&items[i].value, kind, hasVariables)
		if err != nil {
			return nil, err
		}
		stmt.number = i + 1
		policy.statements = append(policy.statements, stmt)
	}
	return policy, nil
}

// The versions of AWS's policy language.
const (
	versionWithoutVariables = "2008-10-17" // the default
	versionWithVariables    = "2012-10-17"
)

// checkTopLevelFields returns an error if a policy has an unknown field, or an invalid Version or Id.
func checkTopLevelFields(doc *node, kind policyKind) error {
	for _, field := range doc.fields {
		switch field.name {
		case "Version":
			if field.value.kind != jsonString || !kind.acceptsVersion(field.value.text) {
				return malformed("The policy must contain a valid version string")
			}
		case "Id", "ID": // MinIO writes the latter
			if field.value.kind != jsonString {
				return malformed("Invalid policy syntax.")
			}
		case "Statement": // is checked when the statements are parsed
		default:
			return malformed("Unknown field %s", field.name)
		}
	}
	return nil
}

// acceptsVersion reports whether this kind of policy may have the given Version. AWS's versions are always valid, and
// MinIO's is valid everywhere but in the trust policy of a role.
func (k policyKind) acceptsVersion(version string) bool {
	if version == MinIOVersion {
		return !k.isTrustPolicy()
	}
	return version == versionWithVariables || version == versionWithoutVariables
}

// isTrustPolicy reports whether k is the trust policy of a role, the only kind whose statements have no resources.
func (k policyKind) isTrustPolicy() bool { return !k.resources }

// statementList returns the items of a policy's Statement element, which is either an array or a single statement. Like
// all items of JSON arrays, they are represented as fields without names.
func statementList(doc *node) ([]field, error) {
	element := doc.get("Statement")
	switch {
	case element == nil:
		return nil, malformed("Missing required field Statement")
	case element.kind == jsonObject:
		return []field{{value: *element}}, nil
	case len(element.fields) == 0:
		return nil, malformed("Could not parse the policy: Statement is empty!")
	}
	return element.fields, nil
}

// parseStatement parses and checks one statement of a policy of the given kind. hasVariables says whether the policy's
// version supports ${…} variables.
func parseStatement(object *node, kind policyKind, hasVariables bool) (statement, error) {
	// A shared folder must mean the same in a policy of any version, and its name may need escapes such as ${*}.
	if !kind.ofIAM && hasShareSid(object) {
		kind.minio = false
		hasVariables = true
	}
	stmt := statement{inIAMPolicy: kind.ofIAM, minio: kind.minio}
	if object.kind != jsonObject {
		return stmt, malformed("Invalid policy syntax.")
	}
	for i := range object.fields {
		if err := stmt.parseElement(&object.fields[i], kind, hasVariables); err != nil {
			return stmt, err
		}
	}

	if err := stmt.checkElements(object, kind); err != nil {
		return stmt, err
	}
	if stmt.allow && stmt.notPrincipal {
		return stmt, malformed("Allow with NotPrincipal is not allowed.")
	}

	// On MinIO, a Deny of the action "*" applies to all resources, whichever ones it lists.
	inMinIOIdentityPolicy := kind.minio && kind.ofIAM
	if inMinIOIdentityPolicy && stmt.deniesAllActions() {
		stmt.resources = nil // nil covers every resource
	}

	// Some condition keys can have an uncertain value, such as an email address that may be unverified. Record them
	// now, so that requests can evaluate the statement with each possible value.
	stmt.findAmbiguousKeys()

	if kind.minio {
		// This fails if a resource has a variable that cannot be given MinIO's meaning.
		return stmt, adaptVariablesToMinIO(stmt.resources)
	}
	return stmt, stmt.checkActionsFitResources(kind.bucket)
}

// deniesAllActions reports whether the statement is a Deny with "Action": "*".
func (s *statement) deniesAllActions() bool {
	if s.allow || s.notAction {
		return false
	}
	return slices.Contains(s.actions, star)
}

// checkElements checks that source, the JSON object from which s was parsed, has the right elements for its kind of
// policy. For example, a bucket policy requires a Principal, whereas an identity policy must not have one.
func (s *statement) checkElements(source *node, kind policyKind) error {
	// As on MinIO, a statement of an IAM policy needs no Resource if it has only actions of the admin API.
	resourceIsOptional := kind.ofIAM && s.hasOnlyAdminActions()
	elements := []struct {
		name, negation       string
		prohibited, optional bool
	}{
		{name: "Effect"},
		{name: "Principal", negation: "NotPrincipal", prohibited: !kind.principals},
		{name: "Action", negation: "NotAction"},
		{name: "Resource", negation: "NotResource", prohibited: !kind.resources, optional: resourceIsOptional},
	}

	for _, element := range elements {
		hasPlain := source.get(element.name) != nil
		hasNegation := source.get(element.negation) != nil
		present := hasPlain || hasNegation
		required := !element.prohibited && !element.optional
		switch {
		case element.prohibited && present:
			return malformed("Has prohibited field %s", element.name)
		case required && !present:
			return malformed("Missing required field %s", element.name)
		case hasPlain && hasNegation: // such as both Action and NotAction
			return malformed("Invalid policy syntax.")
		}
	}
	return nil
}

// hasOnlyAdminActions reports whether the statement covers only administrative actions, which need no Resource. The
// "admin:" actions always count as administrative. Those of KMS and STS count only in a policy that was written for
// MinIO, because AWS requires a Resource for them.
func (s *statement) hasOnlyAdminActions() bool {
	if s.notAction { // the statement covers everything that it does not list
		return false
	}
	return trueForAll(s.actions, func(action string) bool {
		switch service, _, _ := strings.Cut(action, ":"); service {
		case "admin":
			return true
		case "kms", "sts":
			return s.minio
		}
		return false
	})
}

// parseElement parses one element of a statement into s.
func (s *statement) parseElement(f *field, kind policyKind, hasVariables bool) (err error) {
	switch f.name {
	case "Sid":
		if f.value.kind != jsonString {
			return malformed("Invalid policy syntax.")
		}
		s.sid = f.value.text
	case "Effect":
		knownEffect := f.value.text == "Allow" || f.value.text == "Deny"
		if !knownEffect || f.value.kind != jsonString {
			return malformed("Invalid effect: %s", f.value.text)
		}
		s.allow = f.value.text == "Allow"
	case "Principal", "NotPrincipal":
		s.notPrincipal = f.name == "NotPrincipal"
		s.principals, err = parsePrincipals(&f.value)
	case "Action", "NotAction":
		s.notAction = f.name == "NotAction"
		err = s.parseActions(&f.value, kind)
	case "Resource", "NotResource":
		s.notResource = f.name == "NotResource"
		err = s.parseResources(&f.value, kind, hasVariables)
	case "Condition":
		s.conditions, err = parseConditions(&f.value, kind, hasVariables)
	default:
		err = malformed("Unknown field %s", f.name)
	}
	return err
}

// parseActions parses the value of Action or NotAction, and stores the actions in s.actions as lower-case patterns.
func (s *statement) parseActions(value *node, kind policyKind) error {
	actions, ok := value.strings()
	if !ok {
		return malformed("Policy has invalid action")
	}

	for _, action := range actions {
		action = strings.ToLower(action)
		switch {
		case kind.ofIAM:
			// An IAM policy may list any action of any service, in the form "service:name".
			hasService := strings.Index(action, ":") > 0
			if !hasService && action != "*" {
				return malformed("Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.")
			}
		case kind.minio:
			// A bucket policy that was written for MinIO may list actions that AWS does not have.
		default:
			// Any other bucket policy is limited to the known actions of S3.
			if !s.acceptsAction(action) {
				return malformed("Policy has invalid action")
			}
		}
		s.actions = append(s.actions, encodeWildcards(action))
	}
	return nil
}

// acceptsAction reports whether a statement of a bucket policy may name the action, which is in lower case.
func (s *statement) acceptsAction(action string) bool {
	if buckets, objects := actionTargets(action); buckets || objects {
		return true
	}
	// Policies that come from MinIO list a few more actions, such as s3:HeadBucket, which have no effect here. They are
	// tolerated in Action only. In NotAction they would seem to exclude something, but would not.
	return !s.notAction && isIneffective(action)
}

// parseResources parses the value of Resource or NotResource into s.resources.
func (s *statement) parseResources(n *node, kind policyKind, hasVariables bool) error {
	values, ok := n.strings()
	if !ok {
		return malformed("Policy has invalid resource")
	}
	normalize := kind.bucketPolicyResource
	if kind.ofIAM {
		normalize = identityPolicyResource
	}
	for _, v := range values {
		resource, err := normalize(v)
		if err != nil {
			return err
		}
		s.resources = append(s.resources, newPattern(resource, withWildcards, hasVariables))
	}
	return nil
}

// identityPolicyResource checks a resource of an identity policy, and returns it as "*" or a whole ARN of any service.
func identityPolicyResource(v string) (string, error) {
	// A wildcard can stand for the missing fields, as in "arn:aws:s3:*".
	coversAllFields := strings.Count(v, ":") >= arnFields-1 || strings.Contains(v, "*")
	isARN := strings.HasPrefix(v, "arn:") && coversAllFields
	if v != "*" && !isARN {
		return "", malformed("Resource %s must be in ARN format or \"*\".", v)
	}
	if name, ok := strings.CutPrefix(v, "arn:aws:iam:::"); ok { // Ceph's ARNs omit the account
		return "arn:aws:iam::" + identity.AccountID + ":" + name, nil
	}
	return v, nil
}

// bucketPolicyResource checks that a resource of a bucket policy is the bucket or objects in it. It returns
// "bucket/key" for "arn:aws:s3:::bucket/key".
func (k policyKind) bucketPolicyResource(v string) (string, error) {
	if k.minio && v == "*" { // only MinIO accepts a bare "*"
		v = s3ARNPrefix + v
	}
	path, ok := resourcePath(v)
	name, _, _ := strings.Cut(path, "/")
	ofOtherBucket := k.bucket != "" && !glob(name, k.bucket)
	if !ok || ofOtherBucket {
		return "", malformed("Policy has invalid resource")
	}
	return path, nil
}

// resourcePath returns the part of a resource after arn:PARTITION:s3:REGION:ACCOUNT:. Region and
// account must be empty or "*".
func resourcePath(resource string) (string, bool) {
	arn, ok := parseARN(resource)
	ofS3 := ok && arn.service == "s3"
	if !ofS3 || arn.resource == "" {
		return "", false
	}
	if !strings.HasPrefix(arn.partition, "aws") && arn.partition != "*" {
		return "", false
	}
	for _, p := range []string{arn.region, arn.account} {
		if p != "" && p != "*" {
			return "", false
		}
	}
	return arn.resource, true
}

// checkActionsFitResources returns an error if a statement of a bucket policy has an action that applies to none of its
// resources. For example, s3:GetObject needs a resource such as "bucket/*", and s3:ListBucket needs the bucket itself.
// An empty bucket name turns the check off.
func (s *statement) checkActionsFitResources(bucket string) error {
	if bucket == "" {
		return nil
	}
	if s.notAction || s.notResource { // these elements list what is excluded, which need not fit
		return nil
	}

	var hasBucket, hasObjects bool
	for _, resource := range s.resources {
		asWritten := resource.source
		hasBucket = hasBucket || glob(asWritten, bucket)
		hasObjects = hasObjects || canMatchObjects(asWritten)
	}

	for _, action := range s.actions {
		// Bucket policies that were written for MinIO allow actions such as s3:HeadBucket, which fit no resource here.
		if s.allow && isIneffective(action) {
			continue
		}
		// An action with wildcards, such as "s3:Get*", can be for both buckets and objects.
		isForBuckets, isForObjects := actionTargets(decodeWildcards(action))
		fitsBucket := isForBuckets && hasBucket
		fitsObjects := isForObjects && hasObjects
		if !fitsBucket && !fitsObjects {
			return malformed("Action does not apply to any resource(s) in statement")
		}
	}
	return nil
}

// canMatchObjects reports whether a resource in a policy can stand for objects. An object is named "bucket/key", so the
// resource needs a slash, or a * that can match the slash.
func canMatchObjects(resource string) bool { return strings.ContainsAny(resource, "/*") }

// isIneffective reports whether an action has no effect in a bucket policy, but is in those that are written for MinIO.
// They may allow it, but not deny it.
func isIneffective(action string) bool {
	return action == "s3:headbucket" || action == "s3:listallmybuckets"
}

// encodeWildcards turns * and ? into the bytes that stand for wildcards in a parsed pattern.
func encodeWildcards(text string) string { return wildcardPattern(text).fixedText() }

// decodeWildcards turns the bytes that stand for wildcards in a parsed pattern back into * and ?.
func decodeWildcards(p string) string {
	return strings.NewReplacer(star, "*", questionMark, "?").Replace(p)
}

// CheckSids returns an error if two statements have the same Sid. IAM refuses such policies.
func (p *Policy) CheckSids() error {
	seen := map[string]bool{}
	for i := range p.statements {
		if sid := p.statements[i].sid; sid != "" && seen[sid] {
			return malformed("Statement IDs (SID) in a single policy must be unique.")
		}
		seen[p.statements[i].sid] = true
	}
	return nil
}
