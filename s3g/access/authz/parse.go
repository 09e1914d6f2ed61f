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
	iam        bool   // actions, resources and condition keys of all services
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
	return parse(text, language{resources: true, iam: true})
}

// ParseTrust parses the trust policy of a role, which says who may assume it. The error is a
// *Malformed.
func ParseTrust(text []byte) (*Policy, error) {
	return parse(text, language{principals: true, iam: true})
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

func parsePolicy(doc *node, l language) (*Policy, error) {
	variables := false
	var list *node
	for i := range doc.fields {
		f := &doc.fields[i]
		switch f.name {
		case "Version":
			l.minio = f.value.text == MinIOVersion && l.resources
			variables = f.value.text == "2012-10-17" || l.minio
			knownVersion := variables || f.value.text == "2008-10-17" // the only version without variables
			if f.value.kind != 's' || !knownVersion {
				return nil, malformed("The policy must contain a valid version string")
			}
		case "Id", "ID": // MinIO writes the latter
			if f.value.kind != 's' {
				return nil, malformed("Invalid policy syntax.")
			}
		case "Statement":
			list = &f.value
		default:
			return nil, malformed("Unknown field %s", f.name)
		}
	}
	if list == nil {
		return nil, malformed("Missing required field Statement")
	}
	items := list.fields
	if list.kind == '{' { // a single statement needs no list
		items = []field{{value: *list}}
	}
	if len(items) == 0 {
		return nil, malformed("Could not parse the policy: Statement is empty!")
	}
	p := &Policy{}
	for i := range items {
		s, err := parseStatement(&items[i].value, l, variables)
		if err != nil {
			return nil, err
		}
		s.number = i + 1
		p.statements = append(p.statements, s)
	}
	return p, nil
}

func parseStatement(n *node, l language, variables bool) (statement, error) {
	s := statement{wholeARN: l.iam, minio: l.minio}
	if n.kind != '{' {
		return s, malformed("Invalid policy syntax.")
	}
	for i := range n.fields {
		if err := s.field(&n.fields[i], l, variables); err != nil {
			return s, err
		}
	}
	if err := s.checkElements(n, l); err != nil {
		return s, err
	}
	if s.allow && s.notPrincipal {
		return s, malformed("Allow with NotPrincipal is not allowed.")
	}
	ofMinIOUser := l.minio && l.iam
	deniesActions := !s.allow && !s.notAction
	deniesEverything := deniesActions && slices.Contains(s.actions, star)
	if ofMinIOUser && deniesEverything {
		s.resources = nil // MinIO ignores the resources of the action "*"
	}
	s.findAmbiguousKeys()
	if l.minio {
		return s, variablesOnMinIO(s.resources)
	}
	return s, s.applies(l.bucket)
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
		{name: "Resource", negation: "NotResource", prohibited: !l.resources, optional: l.iam && s.administers()},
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

// field parses one element of a statement into s.
func (s *statement) field(f *field, l language, variables bool) (err error) {
	switch f.name {
	case "Sid":
		if f.value.kind != 's' {
			return malformed("Invalid policy syntax.")
		}
		s.sid = f.value.text
	case "Effect":
		knownEffect := f.value.text == "Allow" || f.value.text == "Deny"
		if !knownEffect || f.value.kind != 's' {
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
		err = s.parseResources(&f.value, l, variables)
	case "Condition":
		s.conditions, err = parseConditions(&f.value, l, variables)
	default:
		err = malformed("Unknown field %s", f.name)
	}
	return err
}

func (s *statement) parseActions(n *node, l language) error {
	values, ok := n.strings()
	if !ok {
		return malformed("Policy has invalid action")
	}
	for _, v := range values {
		v = strings.ToLower(v)
		namesService := v == "*" || strings.Index(v, ":") > 0
		if l.iam && !namesService {
			return malformed("Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.")
		}
		// Only a bucket policy in AWS's language is limited to known actions.
		strict := !l.iam && !l.minio
		if strict && !s.acceptsAction(v) {
			return malformed("Policy has invalid action")
		}
		p := wildcardPattern(v)
		s.actions = append(s.actions, p.end)
	}
	return nil
}

// acceptsAction reports whether a statement of a bucket policy may name the action, which is in lower case.
func (s *statement) acceptsAction(action string) bool {
	if buckets, objects := known(action); buckets || objects {
		return true
	}
	return !s.notAction && idle(action)
}

// parseResources parses the resources. Those of a bucket policy must be the bucket,
// arn:aws:s3:::BUCKET, or objects in it.
func (s *statement) parseResources(n *node, l language, variables bool) error {
	values, ok := n.strings()
	if !ok {
		return malformed("Policy has invalid resource")
	}
	for _, v := range values {
		if l.iam {
			complete := strings.Count(v, ":") >= arnFields-1 || strings.Contains(v, "*") // * may stand for fields
			isARN := strings.HasPrefix(v, "arn:") && complete
			if v != "*" && !isARN {
				return malformed("Resource %s must be in ARN format or \"*\".", v)
			}
			if name, ok := strings.CutPrefix(v, "arn:aws:iam:::"); ok { // as in Ceph's ARNs
				v = "arn:aws:iam::" + identity.AccountID + ":" + name
			}
			s.resources = append(s.resources, newPattern(v, true, variables))
			continue
		}
		if l.minio && v == "*" {
			v = bucketARN + v
		}
		path, ok := resourcePath(v)
		name, _, _ := strings.Cut(path, "/")
		ofOtherBucket := l.bucket != "" && !glob(name, l.bucket)
		if !ok || ofOtherBucket {
			return malformed("Policy has invalid resource")
		}
		s.resources = append(s.resources, newPattern(path, true, variables))
	}
	return nil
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

// applies returns an error if an action does not fit the resources of the statement: an action on
// objects if there is only the bucket, or the other way round.
func (s *statement) applies(bucket string) error {
	negated := s.notAction || s.notResource
	if negated || bucket == "" {
		return nil
	}
	var onBucket, onObjects bool
	for _, r := range s.resources {
		onBucket = onBucket || glob(r.source, bucket)
		onObjects = onObjects || strings.ContainsAny(r.source, "/*")
	}
	for _, a := range s.actions {
		if s.allow && idle(a) {
			continue
		}
		buckets, objects := known(unexpanded(a))
		fitsBucket := buckets && onBucket
		fitsObjects := objects && onObjects
		if !fitsBucket && !fitsObjects {
			return malformed("Action does not apply to any resource(s) in statement")
		}
	}
	return nil
}

// idle reports whether an action has no effect in a bucket policy, but is in those that are written for MinIO. They
// may allow it, but not deny it.
func idle(action string) bool { return action == "s3:headbucket" || action == "s3:listallmybuckets" }

// unexpanded returns the source of a pattern without variables.
func unexpanded(p string) string {
	return strings.NewReplacer(star, "*", question, "?").Replace(p)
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
