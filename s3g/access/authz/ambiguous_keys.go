package authz

import "slices"

// The names of tags have no case in AWS's language, so a variable such as ${s3:ExistingObjectTag/team} has two values
// if an object has the tags "team" and "Team". If it then had none, adding a tag would turn off a Deny.

// EmailKey is the condition key for the address of a user of single sign-on. An unverified address may or may not be
// the user's, so the key then has two values: the address, and "" for no address.
const EmailKey = "jwt:email"

// findAmbiguousKeys sets ambiguousKeys.
func (s *statement) findAmbiguousKeys() {
	patterns := slices.Clone(s.resources)
	for i := range s.conditions {
		patterns = append(patterns, s.conditions[i].values...)
		if s.conditions[i].key == EmailKey {
			s.ambiguousKeys = []string{EmailKey}
		}
	}
	for _, p := range patterns {
		for _, v := range p.vars {
			isTag := stem(v.name) != v.name
			if (isTag || v.name == EmailKey) && !slices.Contains(s.ambiguousKeys, v.name) {
				s.ambiguousKeys = append(s.ambiguousKeys, v.name)
			}
		}
	}
}

// ambiguousKey returns one of the ambiguousKeys that has several values in q, if there is one.
func (s *statement) ambiguousKey(q *Question) (name string, values []string) {
	for _, name := range s.ambiguousKeys {
		if q.ConditionKeys != nil && q.budget().spend(stepsPerValue) {
			if values := q.ConditionKeys.Values(name); len(values) > 1 {
				return name, values
			}
		}
	}
	return "", nil
}

// matchesWith reports whether an Allow matches with each of the values of a key, or a Deny with one of them.
func (s *statement) matchesWith(q *Question, name string, values []string) bool {
	one := *q
	one.Budget = q.budget()
	for _, v := range values {
		one.ConditionKeys = withValue{q.ConditionKeys, name, v}
		if ok, _ := s.matches(&one); ok != s.allow {
			return ok
		}
	}
	return s.allow
}

// withValue gives one key another value.
type withValue struct {
	others      ConditionKeys
	name, value string
}

// Values implements ConditionKeys.
func (w withValue) Values(name string) []string {
	switch {
	case name != w.name:
		return w.others.Values(name)
	case name == EmailKey && w.value == "":
		return nil
	}
	return []string{w.value}
}
