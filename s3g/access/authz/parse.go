package authz

import (
	"errors"
	"fmt"
	"slices"
	"strings"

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

// language describes what a kind of policy can contain.
type language struct {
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
	return parse(text, language{bucket: bucket, principals: true, resources: true})
}

// CheckSize returns a *Malformed if a bucket policy with so many bytes is too large.
func CheckSize(bytes int) error {
	if bytes > MaxPolicy {
		return malformed("Normalized policy document exceeds the maximum allowed size of %d bytes.", MaxPolicy)
	}
	return nil
}

// ParseIdentity parses a policy for users, groups and roles. The error is a *Malformed.
func ParseIdentity(text []byte) (*Policy, error) {
	return parse(text, language{resources: true, ofIAM: true})
}

// ParseTrust parses the trust policy of a role, which says who may assume it. The error is a
// *Malformed.
func ParseTrust(text []byte) (*Policy, error) {
	return parse(text, language{principals: true, ofIAM: true})
}

func parse(text []byte, l language) (*Policy, error) {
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
	return parsePolicy(&doc, l)
}

// parsePolicy converts the JSON tree of a policy into statements. l says which elements this kind of policy may have.
func parsePolicy(doc *node, l language) (*Policy, error) {
	hasVariables := false
	var statements *node
	for i := range doc.fields {
		f := &doc.fields[i]
		switch f.name {
		case "Version":
			// Trust policies, the only kind without resources, cannot be in MinIO's language.
			l.minio = f.value.text == MinIOVersion && l.resources
			hasVariables = f.value.text == "2012-10-17" || l.minio
			knownVersion := hasVariables || f.value.text == "2008-10-17" // the only version without variables
			if f.value.kind != jsonString || !knownVersion {
				return nil, malformed("The policy must contain a valid version string")
			}
		case "Id", "ID": // MinIO writes the latter
			if f.value.kind != jsonString {
				return nil, malformed("Invalid policy syntax.")
			}
		case "Statement":
			statements = &f.value
		default:
			return nil, malformed("Unknown field %s", f.name)
		}
	}
	if statements == nil {
		return nil, malformed("Missing required field Statement")
	}
	items := statements.fields
	if statements.kind == jsonObject { // a single statement needs no list
		items = []field{{value: *statements}}
	}
	if len(items) == 0 {
		return nil, malformed("Could not parse the policy: Statement is empty!")
	}
	p := &Policy{}
	for i := range items {
		s, err := parseStatement(&items[i].value, l, hasVariables)
		if err != nil {
			return nil, err
		}
		s.number = i + 1
		p.statements = append(p.statements, s)
	}
	return p, nil
}

// parseStatement parses and checks one statement. hasVariables says whether the policy's version has ${…} variables.
func parseStatement(n *node, l language, hasVariables bool) (statement, error) {
	s := statement{wholeARN: l.ofIAM, minio: l.minio}
	if n.kind != jsonObject {
		return s, malformed("Invalid policy syntax.")
	}
	for i := range n.fields {
		if err := s.parseElement(&n.fields[i], l, hasVariables); err != nil {
			return s, err
		}
	}
	if err := s.checkElements(n, l); err != nil {
		return s, err
	}
	if s.allow && s.notPrincipal {
		return s, malformed("Allow with NotPrincipal is not allowed.")
	}
	inMinIOIdentityPolicy := l.minio && l.ofIAM
	deniesActions := !s.allow && !s.notAction
	deniesEverything := deniesActions && slices.Contains(s.actions, star)
	if inMinIOIdentityPolicy && deniesEverything {
		// MinIO ignores the resources of the action "*". Without resources, the Deny covers everything here too.
		s.resources = nil
	}
	s.findAmbiguousKeys()
	if l.minio {
		return s, variablesOnMinIO(s.resources)
	}
	return s, s.checkActionsFitResources(l.bucket)
}

// checkElements returns an error unless the statement n has exactly the elements that its language requires. An
// element and its negation, such as Action and NotAction, exclude each other.
func (s *statement) checkElements(n *node, l language) error {
	for _, element := range []struct {
		name, negation       string
		prohibited, optional bool
	}{
		{name: "Effect"},
		{name: "Principal", negation: "NotPrincipal", prohibited: !l.principals},
		{name: "Action", negation: "NotAction"},
		// As on MinIO, a statement that has only actions of the admin API needs no Resource.
		{name: "Resource", negation: "NotResource", prohibited: !l.resources, optional: l.ofIAM && s.administers()},
	} {
		plain := n.get(element.name) != nil
		negated := n.get(element.negation) != nil
		present := plain || negated
		required := !element.prohibited && !element.optional
		switch {
		case element.prohibited && present:
			return malformed("Has prohibited field %s", element.name)
		case required && !present:
			return malformed("Missing required field %s", element.name)
		case plain && negated:
			return malformed("Invalid policy syntax.")
		}
	}
	return nil
}

// administers reports whether all actions belong to MinIO's admin API. In policies for MinIO, such
// statements have no resources.
func (s *statement) administers() bool {
	return !s.notAction && trueForAll(s.actions, func(action string) bool {
		service, _, _ := strings.Cut(action, ":")
		if service == "kms" || service == "sts" {
			return s.minio
		}
		return service == "admin"
	})
}

// parseElement parses one element of a statement into s.
func (s *statement) parseElement(f *field, l language, hasVariables bool) (err error) {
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
		err = s.parseActions(&f.value, l)
	case "Resource", "NotResource":
		s.notResource = f.name == "NotResource"
		err = s.parseResources(&f.value, l, hasVariables)
	case "Condition":
		s.conditions, err = parseConditions(&f.value, l, hasVariables)
	default:
		err = malformed("Unknown field %s", f.name)
	}
	return err
}

// parseActions parses the value of Action or NotAction into patterns in lower case.
func (s *statement) parseActions(n *node, l language) error {
	values, ok := n.strings()
	if !ok {
		return malformed("Policy has invalid action")
	}
	for _, v := range values {
		v = strings.ToLower(v)
		namesService := v == "*" || strings.Index(v, ":") > 0
		if l.ofIAM && !namesService {
			return malformed("Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.")
		}
		// Only a bucket policy in AWS's language is limited to known actions.
		strict := !l.ofIAM && !l.minio
		if strict && !s.acceptsAction(v) {
			return malformed("Policy has invalid action")
		}
		p := wildcardPattern(v)
		// Actions have no variables, so p.end is the whole pattern.
		s.actions = append(s.actions, p.end)
	}
	return nil
}

// acceptsAction reports whether a statement of a bucket policy may name the action, which is in lower case.
func (s *statement) acceptsAction(action string) bool {
	if buckets, objects := actionTargets(action); buckets || objects {
		return true
	}
	return !s.notAction && isIneffective(action)
}

// parseResources parses the value of Resource or NotResource into s.resources.
func (s *statement) parseResources(n *node, l language, hasVariables bool) error {
	values, ok := n.strings()
	if !ok {
		return malformed("Policy has invalid resource")
	}
	normalize := l.bucketPolicyResource
	if l.ofIAM {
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
	complete := strings.Count(v, ":") >= arnFields-1 || strings.Contains(v, "*") // * may stand for fields
	isARN := strings.HasPrefix(v, "arn:") && complete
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
func (l language) bucketPolicyResource(v string) (string, error) {
	if l.minio && v == "*" { // only MinIO accepts a bare "*"
		v = bucketARN + v
	}
	path, ok := resourcePath(v)
	name, _, _ := strings.Cut(path, "/")
	ofOtherBucket := l.bucket != "" && !glob(name, l.bucket)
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

// checkActionsFitResources returns an error if an action does not fit the resources of the statement: an action on
// objects if there is only the bucket, or the other way round.
func (s *statement) checkActionsFitResources(bucket string) error {
	negated := s.notAction || s.notResource
	// NotAction and NotResource name what is excluded, so they need not fit. Without the name of a bucket, the
	// resources are not checked at all.
	if negated || bucket == "" {
		return nil
	}
	var onBucket, onObjects bool
	for _, r := range s.resources {
		onBucket = onBucket || glob(r.source, bucket)
		onObjects = onObjects || strings.ContainsAny(r.source, "/*")
	}
	for _, a := range s.actions {
		// Bucket policies that were written for MinIO allow actions such as s3:HeadBucket, which fit no resource here.
		if s.allow && isIneffective(a) {
			continue
		}
		buckets, objects := actionTargets(unexpanded(a))
		fitsBucket := buckets && onBucket
		fitsObjects := objects && onObjects
		if !fitsBucket && !fitsObjects {
			return malformed("Action does not apply to any resource(s) in statement")
		}
	}
	return nil
}

// isIneffective reports whether an action has no effect in a bucket policy, but is in those that are written for MinIO.
// They may allow it, but not deny it.
func isIneffective(action string) bool {
	return action == "s3:headbucket" || action == "s3:listallmybuckets"
}

// unexpanded returns the source of a pattern without variables.
func unexpanded(p string) string {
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
