package form

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3json"
)

// Policy holds the expiry and the conditions of a form.
type Policy struct {
	Expiration time.Time
	// MinSize and MaxSize limit the size of the file, from content-length-range. The defaults are
	// 0 and the largest int64.
	MinSize, MaxSize int64

	conditions []condition
}

// condition limits one field. The value must be equal to value or, with startsWith, start with it.
type condition struct {
	startsWith bool
	field      string // in lower case
	value      string
	shown      string // as in the policy, for errors
}

// ParsePolicy parses the policy field: base64 of a JSON document.
func ParsePolicy(field string) (*Policy, error) {
	raw, err := base64.StdEncoding.DecodeString(strings.Map(dropSpace, field))
	if err != nil {
		return nil, invalidPolicy("Invalid Base64 encoding.")
	}
	var doc map[string]json.RawMessage
	if err := s3json.Unmarshal(replaceAWSEscapes(raw), &doc); err != nil || doc == nil {
		return nil, invalidPolicy("Invalid JSON.")
	}
	for name := range doc {
		if name != "expiration" && name != "conditions" {
			return nil, invalidPolicy("Unexpected: '" + name + "'.")
		}
	}
	p := &Policy{MaxSize: math.MaxInt64}
	if err := p.readExpiration(doc["expiration"]); err != nil {
		return nil, err
	}
	if err := p.readConditions(doc["conditions"]); err != nil {
		return nil, err
	}
	return p, nil
}

func dropSpace(c rune) rune {
	if strings.ContainsRune("\r\n \t", c) {
		return -1
	}
	return c
}

func invalidPolicy(why string) error {
	return s3err.InvalidPolicyDocument.With("Invalid Policy: " + why)
}

// replaceAWSEscapes replaces \$ and \v, two escapes that AWS accepts in addition to those of JSON.
func replaceAWSEscapes(raw []byte) []byte {
	out := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' || i+1 == len(raw) {
			out = append(out, raw[i])
			continue
		}
		i++
		switch raw[i] {
		case '$':
			out = append(out, '$')
		case 'v':
			out = append(out, `\u000b`...)
		default:
			out = append(out, '\\', raw[i])
		}
	}
	return out
}

// expirations are the accepted ISO 8601 formats.
var expirations = []string{time.RFC3339Nano, "2006-01-02T15:04Z07:00", "20060102T150405Z"}

// readExpiration parses the time at which the policy expires. raw is nil if the policy has none.
func (p *Policy) readExpiration(raw json.RawMessage) error {
	var text string
	if raw == nil {
		return invalidPolicy("Policy missing expiration.")
	}
	if err := json.Unmarshal(raw, &text); err != nil {
		return invalidPolicy("Invalid 'expiration' value: must be a string.")
	}
	for _, layout := range expirations {
		t, err := time.Parse(layout, text)
		if err == nil {
			p.Expiration = t
			return nil
		}
	}
	return invalidPolicy("Invalid 'expiration' value: '" + text + "'")
}

// readConditions parses the conditions of the policy. Each is an object, such as {"acl": "private"}, or a list, such as
// ["starts-with", "$key", "photos/"].
func (p *Policy) readConditions(raw json.RawMessage) error {
	if raw == nil {
		return invalidPolicy("Policy missing condition or statement list.")
	}
	var list []json.RawMessage
	if err := json.Unmarshal(raw, &list); err != nil || list == nil {
		return invalidPolicy("Conditions must be a list.")
	}
	for _, c := range list {
		var err error
		if bytes.HasPrefix(bytes.TrimSpace(c), []byte("{")) {
			err = p.readObjectCondition(c)
		} else {
			err = p.readListCondition(c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readObjectCondition parses {"field": "value"}.
func (p *Policy) readObjectCondition(raw json.RawMessage) error {
	var pair map[string]any
	if err := json.Unmarshal(raw, &pair); err != nil || len(pair) != 1 {
		return invalidPolicy("Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.")
	}
	for field, value := range pair {
		text, ok := value.(string)
		if !ok {
			return invalidPolicy("Invalid Simple-Condition: value must be a string.")
		}
		const startsWith = false // the field must have exactly this value
		p.add(startsWith, field, text)
	}
	return nil
}

// readListCondition parses ["eq" or "starts-with", "$field", "value"], or ["content-length-range", n, m].
func (p *Policy) readListCondition(raw json.RawMessage) error {
	var list []any
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	if err := d.Decode(&list); err != nil || len(list) == 0 {
		return invalidPolicy("Invalid Condition: a condition must be an object or a list.")
	}
	operator, _ := list[0].(string)
	operator = strings.ToLower(operator)
	if len(list) != 3 {
		return invalidPolicy("Invalid Condition: wrong number of arguments.")
	}
	if operator == "content-length-range" {
		return p.readSizeRange(list[1], list[2])
	}
	if operator != "eq" && operator != "starts-with" {
		return invalidPolicy("Invalid Condition: unknown operation.")
	}
	variable, _ := list[1].(string)
	field, hasDollar := strings.CutPrefix(variable, "$")
	namesField := hasDollar && field != ""
	value, isString := list[2].(string)
	if !namesField || !isString {
		return invalidPolicy("Invalid Condition: the arguments must be a field, with $ before its name, and a string.")
	}
	p.add(operator == "starts-with", field, value)
	return nil
}

// add adds the condition that a field equals value or, with prefix, starts with value.
func (p *Policy) add(prefix bool, field, value string) {
	operator := "eq"
	if prefix {
		operator = "starts-with"
	}
	shown := fmt.Sprintf(`["%s", "$%s", "%s"]`, operator, field, value)
	p.conditions = append(p.conditions, condition{prefix, strings.ToLower(field), value, shown})
}

// readSizeRange limits the size of the file. All ranges apply if there are several.
func (p *Policy) readSizeRange(low, high any) error {
	from, validLow := size(low)
	to, validHigh := size(high)
	bothValid := validLow && validHigh
	if !bothValid || from > to {
		return invalidPolicy(
			"Invalid content-length-range: the bounds must be numbers, the first not above the second.")
	}
	p.MinSize = max(p.MinSize, from)
	p.MaxSize = min(p.MaxSize, to)
	return nil
}

// size returns a bound of content-length-range, and whether it is a non-negative integer.
func size(v any) (int64, bool) {
	var text string
	switch v := v.(type) {
	case json.Number:
		text = v.String()
	case string: // sent by some tools and accepted by AWS
		text = v
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && n >= 0
}

// Check checks a form for the bucket against the policy. The bucket and every field need a
// condition, except the fields with the policy and the signature.
func (p *Policy) Check(f *Form, bucket string, now time.Time) error {
	if !now.Before(p.Expiration) {
		return denied("Policy expired.")
	}
	covered := map[string]bool{}
	for _, c := range p.conditions {
		covered[c.field] = true
		value := f.Value(c.field)
		ok := f.Has(c.field)
		if c.field == "bucket" { // the bucket in the URL counts, whatever the form says
			value = bucket
			ok = true
		}
		if !c.holds(value, ok) {
			return denied("Policy Condition failed: " + c.shown)
		}
	}
	var extra []string
	for _, name := range f.Names() {
		if lower := strings.ToLower(name); !covered[lower] && !exempt(lower) {
			extra = append(extra, name)
		}
	}
	if !covered["bucket"] && !f.Has("bucket") { // with such a field, the loop has listed it already
		extra = append(extra, "bucket")
	}
	if extra != nil {
		return denied("Extra input fields: " + strings.Join(extra, ", "))
	}
	return nil
}

func denied(why string) error { return s3err.AccessDenied.With("Invalid according to Policy: " + why) }

// holds reports whether the value of a form field meets the condition, which is "eq" or "starts-with". present says
// whether the form has the field at all.
func (c condition) holds(value string, present bool) bool {
	switch {
	case !c.startsWith: // "eq"
		return present && value == c.value
	case c.value == "": // the empty prefix allows anything, even a missing field
		return true
	case !present:
		return false
	case c.field != "content-type":
		return strings.HasPrefix(value, c.value)
	}
	for kind := range strings.SplitSeq(value, ",") { // a list of types, as on AWS
		if !strings.HasPrefix(strings.TrimSpace(kind), c.value) {
			return false
		}
	}
	return true
}

// exempt reports whether a field needs no condition.
func exempt(lower string) bool {
	switch lower {
	case "policy", "file", "signature", "x-amz-signature", "awsaccesskeyid":
		return true
	}
	return strings.HasPrefix(lower, "x-ignore-")
}
