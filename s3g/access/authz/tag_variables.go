package authz

import "slices"

// The names of tags have no case in AWS's language, so a variable such as ${s3:ExistingObjectTag/team} has two values
// if an object has the tags "team" and "Team". If it then had none, adding a tag would turn off a Deny.

// findTagVariables sets tagVariables.
func (s *statement) findTagVariables() {
	patterns := slices.Clone(s.resources)
	for i := range s.conditions {
		patterns = append(patterns, s.conditions[i].values...)
	}
	for _, p := range patterns {
		for _, v := range p.vars {
			if stem(v.name) != v.name && !slices.Contains(s.tagVariables, v.name) {
				s.tagVariables = append(s.tagVariables, v.name)
			}
		}
	}
}

// ambiguousVariable returns a variable for a tag that has several values in q, if there is one.
func (s *statement) ambiguousVariable(q *Question) (name string, values []string) {
	for _, name := range s.tagVariables {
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
	if name == w.name {
		return []string{w.value}
	}
	return w.others.Values(name)
}
