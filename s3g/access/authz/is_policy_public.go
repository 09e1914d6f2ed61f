package authz

import (
	"net/netip"
	"slices"
	"strings"
)

// Public reports whether the policy is public by AWS's definition ("The meaning of public"). This
// is the case if a statement allows all users an action, and has no condition that limits one of
// certain keys to fixed values.
func (p *Policy) Public() bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool { return s.public() })
}

func (s *statement) public() bool {
	forEverybody := s.principals != nil && s.principals.everybody
	if !s.allow || !forEverybody {
		return false
	}
	return !slices.ContainsFunc(s.conditions, condition.narrows)
}

// narrowingKeys are the condition keys that make a statement non-public if they are limited to fixed values.
var narrowingKeys = []string{
	"aws:principalorgid", "aws:principalarn", "aws:principalaccount", "aws:sourcearn", "aws:sourcevpc",
	"aws:sourcevpce", "aws:sourceowner", "aws:sourceaccount", "aws:userid", "aws:username",
	"s3:x-amz-server-side-encryption-aws-kms-key-id", "s3:dataaccesspointarn", "s3:dataaccesspointaccount",
}

// narrows reports whether the condition makes a statement non-public, by AWS's definition: it limits aws:SourceIp to
// small networks, or a key such as aws:userid to fixed values.
func (c condition) narrows() bool {
	// The condition must be a list of who is admitted. Operators such as StringNotEquals or StringEqualsIfExists also
	// admit requests that match none of the values.
	isAllowList := c.requiresMatch() && len(c.values) > 0
	if !isAllowList {
		return false
	}

	// A request has to match only one value, so a single broad value leaves the statement public.
	for _, value := range c.values {
		if !c.isNarrowValue(value) {
			return false
		}
	}
	return true
}

// isNarrowValue reports whether one value of the condition admits only a limited set of callers. The value must be a
// small network for aws:SourceIp, or a fixed value for a key such as aws:userid.
func (c condition) isNarrowValue(value pattern) bool {
	if c.key == "aws:sourceip" {
		addresses, ok := network(value.source)
		return ok && !wide(addresses)
	}
	if !slices.Contains(narrowingKeys, c.key) {
		return false
	}

	hasWildcard := c.op.wild && strings.ContainsAny(value.source, "*?") // only operators like StringLike have wildcards
	hasVariable := len(value.vars) > 0
	return !hasWildcard && !hasVariable
}

// wide reports whether n is so large that AWS considers it public: larger than /8, or /32 for
// IPv6.
func wide(n netip.Prefix) bool {
	if n.Addr().Is4() {
		return n.Bits() < 8
	}
	return n.Bits() < 32
}
