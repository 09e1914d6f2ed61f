package authz

import (
	"slices"
	"strings"
)

// A question with EveryKey is about all objects of a bucket at once, whatever their keys, tags and versions.
//
// Invariant: it is allowed only if the same question would be allowed for each object. So an Allow counts only if it
// certainly applies to all of them, and a Deny counts if it may apply to one.

// AnyKey is the Key of such a question if its action is about objects.
const AnyKey = "*"

// differsByObject reports whether the value of a condition key depends on the object, or on the part that is listed.
func differsByObject(key string) bool {
	differing := []string{existingTag, "s3:versionid", "s3:prefix", "s3:delimiter", "s3:max-keys"}
	return slices.Contains(differing, withoutTagName(key))
}

func (p pattern) differsByObject() bool {
	return slices.ContainsFunc(p.vars, func(v variable) bool { return differsByObject(v.name) })
}

// In MinIO's language, all condition keys about tags see the tags of the object that is read.
func (c condition) differsByObject() bool {
	keyDiffers := differsByObject(c.key) || strings.HasPrefix(c.realKey, RealTags)
	return keyDiffers || slices.ContainsFunc(c.values, pattern.differsByObject)
}

// forEveryKey adapts the statement to a question about all objects of a bucket at once. It drops the conditions and
// resources whose values differ by object, such as those with tags. It returns nil for an Allow that has any of them.
func (s statement) forEveryKey() *statement {
	conditions := slices.DeleteFunc(slices.Clone(s.conditions), condition.differsByObject)
	resources := s.resources
	if slices.ContainsFunc(resources, pattern.differsByObject) {
		// A statement without resources covers every resource.
		resources = nil
	}
	// Without these elements the statement applies to more objects, which is safe only for a Deny.
	widened := len(conditions) < len(s.conditions) || len(resources) < len(s.resources)
	if s.allow && widened {
		return nil
	}
	s.conditions = conditions
	s.resources = resources
	return &s
}

// matchesResource reports whether the statement's expanded pattern p matches a resource. Two kinds of questions are
// about many keys, and have a resource that ends with AnyKey: q.EveryKey asks whether all keys are allowed, and
// q.someRequest whether at least one is.
func (s *statement) matchesResource(q *Question, p, resource string) bool {
	if q.someRequest && q.Bucket.Name == AnyKey {
		// MinIO's language spells "any bucket" as "*/", which would hide the final AnyKey.
		resource = strings.TrimSuffix(resource, "/")
	}
	folder, isAny := strings.CutSuffix(resource, AnyKey)
	aboutManyKeys := q.EveryKey || q.someRequest
	if !aboutManyKeys || !isAny {
		return q.match(p, resource)
	}
	// A match helps the caller in the Resource of an Allow, and in the NotResource of a Deny. EveryKey is pessimistic:
	// a pattern that helps must match all keys, and one that hinders only some. someRequest is the opposite.
	matchHelps := s.allow != s.notResource
	mustMatchAllKeys := matchHelps == q.EveryKey
	if mustMatchAllKeys {
		// A pattern that matches the folder and ends with * also matches everything below the folder.
		return strings.HasSuffix(p, star) && q.match(p, folder)
	}
	return mayMatchBelow(p, folder)
}

// mayMatchBelow reports whether an expanded pattern may match a name that begins with folder.
func mayMatchBelow(p, folder string) bool {
	start, _, _ := strings.Cut(p, star)
	start, _, _ = strings.Cut(start, questionMark)
	if strings.HasPrefix(start, folder) { // "a/b*" for the folder "a/"
		return true
	}
	hasWildcard := start != p
	return hasWildcard && strings.HasPrefix(folder, start) // "a*" for the folder "a/"
}
