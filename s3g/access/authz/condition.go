package authz

import (
	"bytes"
	"encoding/base64"
	"math/big"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ConditionKeys returns the values of a condition key for the request, by name in lower case; none if the
// request does not have the key.
type ConditionKeys interface {
	Values(name string) []string
}

// condition is one operator on one key.
type condition struct {
	key      string // in lower case
	op       operator
	negated  bool
	ifExists bool
	forAll   bool // ForAllValues:
	forAny   bool // ForAnyValue:
	values   []pattern

	minioKey    string // the name of the value on MinIO, if that is another one and the policy is in its language
	realKey     string // the name of a value for which the condition must hold too, if there is a minioKey
	neverAbsent bool   // a request without the key has the value ""
}

// operator compares a value of the request with one of the policy, after the variables have been
// replaced.
type operator struct {
	test  func(policy, request string) bool
	wild  bool                // the policy's values are patterns
	check func(v string) bool // whether a policy can contain the value; nil: any value
	null  bool
}

// operators are the operators without their negations, which have Not after the type:
// StringNotEquals, NotIpAddress.
var operators = map[string]operator{
	"StringEquals":             {test: func(p, v string) bool { return p == v }},
	"StringEqualsIgnoreCase":   {test: strings.EqualFold},
	"StringLike":               {test: match, wild: true},
	"NumericEquals":            numeric(func(c int) bool { return c == 0 }),
	"NumericLessThan":          numeric(func(c int) bool { return c < 0 }),
	"NumericLessThanEquals":    numeric(func(c int) bool { return c <= 0 }),
	"NumericGreaterThan":       numeric(func(c int) bool { return c > 0 }),
	"NumericGreaterThanEquals": numeric(func(c int) bool { return c >= 0 }),
	"DateEquals":               dates(func(c int) bool { return c == 0 }),
	"DateLessThan":             dates(func(c int) bool { return c < 0 }),
	"DateLessThanEquals":       dates(func(c int) bool { return c <= 0 }),
	"DateGreaterThan":          dates(func(c int) bool { return c > 0 }),
	"DateGreaterThanEquals":    dates(func(c int) bool { return c >= 0 }),
	"Bool":                     {test: strings.EqualFold, check: isBool},
	"BinaryEquals":             compared(parseBinary, bytes.Compare, func(c int) bool { return c == 0 }),
	"IpAddress":                {test: inNetwork, check: func(v string) bool { _, ok := network(v); return ok }},
	"ArnEquals":                {test: matchARN, wild: true},
	"ArnLike":                  {test: matchARN, wild: true},
	"Null":                     {null: true, check: isBool},
}

// negations are the operators that negate another one.
var negations = map[string]string{
	"StringNotEquals": "StringEquals", "StringNotEqualsIgnoreCase": "StringEqualsIgnoreCase",
	"StringNotLike":    "StringLike",
	"NumericNotEquals": "NumericEquals", "DateNotEquals": "DateEquals", "NotIpAddress": "IpAddress",
	"ArnNotEquals": "ArnEquals", "ArnNotLike": "ArnLike",
}

// parseConditions reads the value of Condition.
func parseConditions(n *node, l language, variables bool) ([]condition, error) {
	if n.kind != '{' {
		return nil, malformed("Invalid policy syntax.")
	}
	var all []condition
	for _, f := range n.fields {
		proto, ok := parseOperator(f.name)
		if !ok {
			return nil, malformed("Invalid Condition type : %s", f.name)
		}
		if f.value.kind != '{' {
			return nil, malformed("Invalid policy syntax.")
		}
		for _, kv := range f.value.fields {
			c := proto
			err := c.read(&kv, l, variables)
			if err == nil && l.minio {
				err = c.asOnMinIO(f.name, kv.name)
			}
			if err != nil {
				return nil, err
			}
			all = append(all, c)
		}
	}
	return all, nil
}

func parseOperator(name string) (c condition, ok bool) {
	if rest, found := strings.CutPrefix(name, "ForAllValues:"); found {
		name = rest
		c.forAll = true
	} else if rest, found := strings.CutPrefix(name, "ForAnyValue:"); found {
		name = rest
		c.forAny = true
	}
	name, c.ifExists = strings.CutSuffix(name, "IfExists")
	if positive, found := negations[name]; found {
		name = positive
		c.negated = true
	}
	c.op, ok = operators[name]
	return c, ok && !(c.op.null && (c.ifExists || c.forAll || c.forAny))
}

func (c *condition) read(kv *field, l language, variables bool) error {
	c.key = strings.ToLower(kv.name)
	if !knownKey(c.key) && !(l.iam && strings.Contains(c.key, ":")) {
		return malformed("Policy has an invalid condition key")
	}
	values, ok := kv.value.scalars()
	if !ok {
		return malformed("Invalid policy syntax.")
	}
	for _, v := range values {
		p := newPattern(v, c.op.wild, variables)
		if c.op.check != nil && len(p.vars) == 0 && !c.op.check(v) {
			return malformed("Invalid value %q for the condition key %s", v, kv.name)
		}
		c.values = append(c.values, p)
	}
	return nil
}

// holds reports whether the request meets the condition. If the request does not have the key,
// only negated operators, …IfExists and ForAllValues are met. allow is the effect of the statement.
func (c *condition) holds(q *Question, allow bool) bool {
	if q.someRequest {
		return c.holdsForSomeRequest(q, allow)
	}
	if c.minioKey != "" {
		return c.holdsOnMinIO(q, allow)
	}
	return c.holdsFor(q.ConditionKeys.Values(c.key), q, allow)
}

// UnknownAddress is the value of aws:SourceIp if the client may be anywhere. No Allow that depends on the address
// applies then, and every such Deny does.
const UnknownAddress = "unknown"

func (c *condition) holdsFor(values []string, q *Question, allow bool) bool {
	if len(values) == 0 && c.neverAbsent {
		values = []string{""}
	}
	switch {
	case c.key == "aws:sourceip" && slices.Contains(values, UnknownAddress):
		return !allow
	case len(values) > 1 && stem(c.key) != c.key: // several tags have this name: an Allow needs all, and a Deny one
		decides := func(v string) bool { return c.holdsFor([]string{v}, q, allow) != allow }
		return slices.ContainsFunc(values, decides) != allow
	case c.op.null:
		return c.null(len(values) == 0)
	case len(values) == 0 && c.forAny:
		return c.ifExists
	case len(values) == 0:
		return c.forAll || c.ifExists || c.negated
	case c.forAll, c.negated && !c.forAny:
		return !slices.ContainsFunc(values, func(v string) bool { return !c.accepts(v, q, allow) })
	}
	return slices.ContainsFunc(values, func(v string) bool { return c.accepts(v, q, allow) })
}

func (c *condition) null(absent bool) bool {
	return slices.ContainsFunc(c.values, func(p pattern) bool {
		v, ok := p.expanded(nil)
		return ok && strings.EqualFold(v, strconv.FormatBool(absent))
	})
}

// accepts reports whether a value of the request matches one of those in the policy. For a negated
// operator, it reports whether the value matches none of them. A variable without a value in the
// request could match anything, so a negated operator then allows nothing.
func (c *condition) accepts(v string, q *Question, allow bool) bool {
	unknown := false
	for i := range c.values {
		p, ok := q.expand(&c.values[i])
		if ok && q.test(c.op, p, v) {
			return !c.negated
		}
		unknown = unknown || !ok
	}
	return c.negated && !(allow && unknown)
}

func isBool(v string) bool { return strings.EqualFold(v, "true") || strings.EqualFold(v, "false") }

// compared returns the operator that compares parsed values.
func compared[T any](parse func(string) (T, bool), compare func(request, policy T) int, is func(c int) bool) operator {
	return operator{
		check: func(v string) bool { _, ok := parse(v); return ok },
		test: func(policy, request string) bool {
			p, ok1 := parse(policy)
			r, ok2 := parse(request)
			return ok1 && ok2 && is(compare(r, p))
		},
	}
}

func numeric(is func(c int) bool) operator { return compared(parseNumber, (*big.Rat).Cmp, is) }

func dates(is func(c int) bool) operator { return compared(parseDate, time.Time.Compare, is) }

func parseNumber(v string) (*big.Rat, bool) {
	if len(v) > 40 || strings.ContainsAny(v, "/eEpPxX_") { // no numbers that take long to compare
		return nil, false
	}
	return new(big.Rat).SetString(v)
}

// parseDate parses the ISO 8601 formats in the W3C profile, and seconds since 1970.
func parseDate(v string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02",
		"2006-01", "2006"} {
		if t, err := time.Parse(layout, v); err == nil {
			return t, true
		}
	}
	n, err := strconv.ParseInt(v, 10, 64)
	return time.Unix(n, 0), err == nil
}

func parseBinary(v string) ([]byte, bool) {
	b, err := base64.StdEncoding.DecodeString(v)
	return b, err == nil
}

// network parses a CIDR range or an IP address.
func network(v string) (netip.Prefix, bool) {
	if p, err := netip.ParsePrefix(v); err == nil {
		return p.Masked(), true
	}
	a, err := netip.ParseAddr(v)
	if err != nil {
		return netip.Prefix{}, false
	}
	p, err := a.WithZone("").Prefix(a.BitLen())
	return p, err == nil
}

func inNetwork(policy, request string) bool {
	p, ok := network(policy)
	a, err := netip.ParseAddr(request)
	return ok && err == nil && p.Contains(a.Unmap().WithZone(""))
}

// matchARN compares the six parts of two ARNs separately: a * matches no colon before the last
// part.
func matchARN(p, v string) bool {
	ps := strings.SplitN(p, ":", 6)
	vs := strings.SplitN(v, ":", 6)
	if len(ps) != 6 || len(vs) != 6 {
		return len(ps) == 1 && p == star
	}
	return slices.EqualFunc(ps, vs, match)
}
