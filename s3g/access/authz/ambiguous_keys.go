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

// findAmbiguousKeys fills s.ambiguousKeys with the keys in the statement whose value in a request may be open to
// interpretation. The statement is later evaluated once for each interpretation.
//
// Two kinds of keys are affected. An identity provider's claims may be unverified. And the name of a tag may match
// several tags, such as "team" and "Team".
func (s *statement) findAmbiguousKeys() {
	add := func(key ambiguousKey) {
		if !slices.Contains(s.ambiguousKeys, key) {
			s.ambiguousKeys = append(s.ambiguousKeys, key)
		}
	}

	// Among the keys that conditions test, tags need no entry, because a condition can test several values itself.
	patterns := slices.Clone(s.resources)
	for _, condition := range s.conditions {
		if key := (ambiguousKey{name: condition.key}); key.isClaim() {
			add(key)
		}
		patterns = append(patterns, condition.values...)
	}

	// A ${variable} expands to a single value, so here tags count too.
	for _, pattern := range patterns {
		for _, variable := range pattern.vars {
			key := ambiguousKey{name: variable.name, isVariable: true}
			if key.isClaim() || key.isTag() {
				add(key)
			}
		}
	}
}

// isClaim reports whether the key's value can come from the token of an identity provider.
func (k ambiguousKey) isClaim() bool { return IsClaimKey(k.name) || k.isGroups() }

// readings returns the possible interpretations of the key in a request, each as a list of values. It returns nil if
// there is only one. The key names either a tag or a claim of an identity provider.
func (k ambiguousKey) readings(question *Question) [][]string {
	if question.ConditionKeys == nil {
		return nil
	}
	if !question.budget().spend(stepsPerValue) {
		return nil // the request has used up its budget for evaluating policies, and will be denied anyway
	}

	values := question.ConditionKeys.Values(k.name)
	if !k.isTag() {
		return k.claimReadings(values, question.ConditionKeys)
	}
	if len(values) <= 1 {
		return nil
	}
	// Several tags match the name, such as "team" and "Team". The value of each tag is one reading.
	return slices.Collect(slices.Chunk(values, 1))
}

// claimReadings returns the possible interpretations of an identity provider's claim that has the given values, or nil
// if there is only one. It gets further facts about the provider's token from two internal entries of keys.
func (k ambiguousKey) claimReadings(values []string, keys ConditionKeys) [][]string {
	if len(values) != 1 { // the claim is absent, or a proper list
		return nil
	}
	var absent []string // the second reading of a claim that cannot be trusted

	// In home/${jwt:name}/*, the name "ann/private" would reach into ann's folder.
	if k.isVariable && !namesOneFolder(values[0]) {
		return [][]string{values, absent}
	}
	// A claim that the provider has not verified, such as an email address, may belong to another person.
	if unverified := keys.Values(UnverifiedClaims); slices.Contains(unverified, k.name) {
		return [][]string{values, absent}
	}
	// The text "a,b" may name just one group, or the groups a and b as well.
	if k.isGroups() {
		if splitAtCommas := keys.Values(GroupsInText); len(splitAtCommas) > 0 {
			return [][]string{values, slices.Concat(values, splitAtCommas)}
		}
	}
	return nil
}

func namesOneFolder(value string) bool { return value != "" && !strings.Contains(value, "/") }

// matchesReadings reports whether the statement matches a question in which the key s.ambiguousKeys[keyIndex] has
// several possible readings. For example, an unverified email address is read both as given and as absent. To be safe,
// an Allow must match with every reading, whereas one reading is enough for a Deny.
func (s *statement) matchesReadings(question *Question, keyIndex int, readings [][]string) bool {
	keyName := s.ambiguousKeys[keyIndex].name

	// matches calls this function for the first key that it finds ambiguous. Leave it only the later keys, so that the
	// recursion tries all combinations of readings, and ends.
	remaining := *s
	remaining.ambiguousKeys = s.ambiguousKeys[keyIndex+1:]

	variant := *question
	variant.Budget = question.budget() // the work on the copy counts towards the limit of the original
	for _, values := range readings {
		variant.ConditionKeys = changedKeys{question.ConditionKeys, keyName, values}
		matches, _ := remaining.matches(&variant)
		if s.allow && !matches {
			return false
		}
		if !s.allow && matches {
			return true
		}
	}
	return s.allow // an Allow has matched with every reading, or a Deny with none
}
