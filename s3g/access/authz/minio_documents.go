package authz

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3json"
)

// minioPolicy is a policy as MinIO reads it: the case of names does not matter, and lists are sets.
type minioPolicy struct {
	ID        string `json:"Id,omitempty"`
	Version   string
	Statement minioStatements
}

// minioStatements can also be a single statement, as on AWS.
type minioStatements []minioStatement

// UnmarshalJSON implements json.Unmarshaler.
func (s *minioStatements) UnmarshalJSON(text []byte) error {
	if text[0] == '{' {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	return decodeStrictly(text, (*[]minioStatement)(s))
}

type minioStatement struct {
	Sid         string `json:",omitempty"`
	Effect      string
	Principal   any                       `json:",omitempty"`
	Action      set                       `json:",omitempty"`
	NotAction   set                       `json:",omitempty"`
	Resource    set                       `json:",omitempty"`
	NotResource set                       `json:",omitempty"`
	Condition   map[string]map[string]set `json:",omitempty"`
}

// set is a sorted list of texts. In policies it can also be a single text, number or bool.
type set []string

// UnmarshalJSON implements json.Unmarshaler.
func (s *set) UnmarshalJSON(text []byte) error {
	parsed, err := parseJSON(text)
	if err != nil {
		return fmt.Errorf("%s is not a list of texts", text)
	}
	values, ok := parsed.scalars()
	if !ok && parsed.kind != jsonNull { // null is the empty set
		return fmt.Errorf("%s is not a list of texts", text)
	}
	*s = slices.Compact(slices.Sorted(slices.Values(values)))
	return nil
}

// decodeStrictly refuses unknown elements, although MinIO ignores them: a misspelled Condition would allow too much.
func decodeStrictly(text []byte, v any) error {
	if err := s3json.Check(text); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(v)
}

func readMinIO(document []byte) (*minioPolicy, error) {
	p := new(minioPolicy)
	if err := decodeStrictly(document, p); err != nil {
		return nil, malformed("This policy is not valid: %v", err)
	}
	if !slices.Contains([]string{"", "2012-10-17", MinIOVersion}, p.Version) {
		return nil, malformed("The policy must contain a valid version string")
	}
	p.Version = MinIOVersion
	return p, nil
}

// FromMinIO checks an identity policy in MinIO's language, and returns the text to store. The lists in that text are
// sorted, because MinIO writes them in any order. The error is a *Malformed.
func FromMinIO(document []byte) (string, error) {
	if err := CheckEncoding(document); err != nil {
		return "", err
	}
	p, err := readMinIO(document)
	if err != nil {
		return "", err
	}
	for i := range p.Statement {
		s := &p.Statement[i]
		s.Principal = nil // MinIO ignores it
		// MinIO ignores the resources of the action "*", so an Allow of "*" on one bucket would make its user an
		// administrator, here or in a MinIO that imports the policy. Such an Allow is narrowed to the actions of S3.
		everywhere := slices.Contains(s.Resource, "*") || slices.Contains(s.Resource, s3ARNPrefix+"*")
		allowsEverything := s.Effect == "Allow" && slices.Contains(s.Action, "*")
		if allowsEverything && !everywhere {
			s.Action = set{"s3:*"}
		}
	}
	text, err := json.Marshal(p)
	if err != nil {
		return "", err
	}
	return string(text), CheckIdentity(string(text))
}

// BucketFromMinIO converts a bucket policy that comes from MinIO into the text to store here. It does not validate the
// statements; PutBucketPolicy does that later.
//
// MinIO applies a bucket policy only to anonymous callers, so a statement has no effect there unless its Principal
// includes "*". The ineffective statements are left out, and omitted lists their positions, counted from 1. text is nil
// if no statement remains.
func BucketFromMinIO(document []byte) (text []byte, omitted []int, err error) {
	policy, err := readMinIO(document)
	if err != nil {
		return nil, nil, err
	}

	var kept minioStatements
	for i, stmt := range policy.Statement {
		if !includesEverybody(stmt.Principal) {
			omitted = append(omitted, i+1)
			continue
		}
		// Users who are listed beside "*" make no difference either, so keep only the "*".
		stmt.Principal = map[string]set{"AWS": {"*"}}
		kept = append(kept, stmt)
	}
	if len(kept) == 0 {
		return nil, omitted, nil
	}

	policy.Statement = kept
	text, err = json.Marshal(policy)
	return text, omitted, err
}

// includesEverybody reports whether a decoded Principal has a "*", as in "*", {"AWS": "*"} or {"AWS": ["*"]}.
func includesEverybody(principal any) bool {
	if byKind, ok := principal.(map[string]any); ok {
		principal = byKind["AWS"]
	}
	list, _ := principal.([]any)
	return principal == "*" || slices.Contains(list, "*")
}

// ForMinIO returns a stored policy as MinIO and its clients read it, and whether it is in MinIO's language. If it is
// not, it would have another meaning there.
func ForMinIO(text string) (json.RawMessage, bool) {
	var p struct{ Version string }
	if json.Unmarshal([]byte(text), &p) != nil || p.Version != MinIOVersion {
		return json.RawMessage(text), false
	}
	return json.RawMessage(strings.ReplaceAll(text, `"`+MinIOVersion+`"`, `"2012-10-17"`)), true
}
