package authz

import (
	"slices"
	"strings"
)

// Some condition keys can be read in several ways. An Allow must then match with each reading, and a Deny with one.
//
//   - The names of tags have no case in AWS's language, so ${s3:ExistingObjectTag/team} has two readings if an object
//     has the tags "team" and "Team". If the variable then had no value, adding a tag would turn off a Deny.
//   - An unverified claim may belong to another person, so the claim is also read as absent.
//   - So is a claim in a variable that could reach into the folder of another person, as "ann/private" does.
//   - Groups that come as a text with commas are one group on MinIO, although the provider may mean several.

// These keys describe the claims of single sign-on. Policies cannot use them, because the names have capital letters.
const (
	UnverifiedClaims = "jwt:Unverified"   // the keys of the claims that the provider marks as unverified
	GroupsInText     = "jwt:GroupsInText" // the parts of a groups claim that is a text with commas
)

// ambiguousKey is a condition key of a statement that can have several readings.
type ambiguousKey struct {
	name       string
	isVariable bool
}

func (k ambiguousKey) isTag() bool { return withoutTagName(k.name) != k.name }

func (k ambiguousKey) isGroups() bool { return k.name == "jwt:groups" || k.name == "aws:groups" }

// findAmbiguousKeys collects the statement's condition keys and variables whose value can be understood in several
// ways: the claims of an identity provider, which may be unverified, and tags, whose names may differ only in case.
func (s *statement) findAmbiguousKeys() {
	add := func(k ambiguousKey) {
		fromProvider := IsClaimKey(k.name) || k.isGroups()
		// A tag as the key of a condition needs no entry, because holdsFor handles its several values.
		tagInVariable := k.isVariable && k.isTag()
		ambiguous := fromProvider || tagInVariable
		if ambiguous && !slices.Contains(s.ambiguousKeys, k) {
			s.ambiguousKeys = append(s.ambiguousKeys, k)
		}
	}
	patterns := slices.Clone(s.resources)
	for i := range s.conditions {
		patterns = append(patterns, s.conditions[i].values...)
		add(ambiguousKey{name: s.conditions[i].key})
	}
	for _, p := range patterns {
		for _, v := range p.vars {
			add(ambiguousKey{name: v.name, isVariable: true})
		}
	}
}

// readings returns the ways in which the condition key can be understood in q, each as a list of values. It returns nil
// if the key is not ambiguous in q, or if the budget is used up.
func (k ambiguousKey) readings(q *Question) [][]string {
	if q.ConditionKeys == nil || !q.budget().spend(stepsPerValue) {
		return nil
	}
	keys := q.ConditionKeys
	switch values := keys.Values(k.name); {
	case k.isTag() && len(values) > 1: // tags such as "team" and "Team": each value is a reading
		return slices.Collect(slices.Chunk(values, 1))
	case k.isTag(), len(values) != 1:
		// A single tag is clear, and so is a claim that is absent or a real list.
		return nil
	case k.isVariable && !namesOneFolder(values[0]), slices.Contains(keys.Values(UnverifiedClaims), k.name):
		// In home/${jwt:name}/*, the name "ann/private" would reach into ann's folder, and an unverified claim may be
		// another person's. So the second reading is that the claim is absent.
		return [][]string{values, nil}
	case k.isGroups() && len(keys.Values(GroupsInText)) > 0:
		// "a,b" is either one group, or also the groups a and b.
		return [][]string{values, slices.Concat(values, keys.Values(GroupsInText))}
	}
	return nil
}

func namesOneFolder(value string) bool { return value != "" && !strings.Contains(value, "/") }

// matchesReadings evaluates the statement once for each possible set of values ("reading") of the condition key
// ambiguousKeys[n]. To be safe, an Allow matches only if it does with all readings, and a Deny if it does with any.
func (s *statement) matchesReadings(q *Question, n int, readings [][]string) bool {
	// The copy of the question gets one reading at a time. The copy of the statement recurses into the later keys.
	withReading := *q
	withLaterKeys := *s
	withReading.Budget = q.budget()
	withLaterKeys.ambiguousKeys = s.ambiguousKeys[n+1:]
	for _, values := range readings {
		withReading.ConditionKeys = changedKeys{q.ConditionKeys, s.ambiguousKeys[n].name, values}
		matches, _ := withLaterKeys.matches(&withReading) // the second result only says how the caller is named
		if s.allow && !matches {
			return false
		}
		if !s.allow && matches {
			return true
		}
	}
	return s.allow
}
