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
	keyDiffers := differsByObject(c.key) || strings.HasPrefix(c.realKey, RealTagsPrefix)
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

// matchesResource reports whether pattern, one of the statement's resources with its variables replaced, matches the
// resource that q asks about. That resource is usually one bucket or object, but can also be a folder of objects.
func (s *statement) matchesResource(q *Question, pattern, resource string) bool {
	if !q.isAboutManyKeys() {
		return q.match(pattern, resource)
	}

	// A resource stands for many names if it ends in the placeholder AnyKey. If the placeholder is the bucket name,
	// MinIO's rules have appended a slash, which must go first.
	resource = q.trimSlashOfAnyBucket(resource)
	if folder, isFolder := strings.CutSuffix(resource, AnyKey); isFolder { // such as "bucket/photos/*"
		return s.matchesFolder(q, pattern, folder)
	}
	// Some actions concern many keys, but have a single resource. A listing, for example, is authorized on the bucket.
	return q.match(pattern, resource)
}

// trimSlashOfAnyBucket corrects the resource of the question "may the caller create some bucket?". It returns the
// resources of other questions unchanged.
//
// That question has the placeholder AnyKey instead of a bucket name. A placeholder is recognized only at the very end
// of a resource, so the slash that MinIO's rules append to every bucket name has to go.
func (q *Question) trimSlashOfAnyBucket(resource string) string {
	isAboutSomeBucket := q.someRequest && q.Bucket.Name == AnyKey
	if isAboutSomeBucket {
		return strings.TrimSuffix(resource, "/")
	}
	return resource
}

// matchesFolder reports whether a resource pattern of the statement counts as a match for the keys in a folder.
//
// Depending on the question, the pattern must match all of those keys, or just one. For "may the caller read every
// key?", for example, an Allow must cover the whole folder, whereas a Deny of a single key settles the answer.
func (s *statement) matchesFolder(q *Question, pattern, folder string) bool {
	if s.mustMatchWholeFolder(q) {
		// A pattern that matches the folder and ends with * also matches everything below the folder.
		return strings.HasSuffix(pattern, star) && q.match(pattern, folder)
	}
	return mayMatchBelow(pattern, folder)
}

// isAboutManyKeys reports whether q asks about all keys of a bucket, or about any key in a folder, instead of one key.
func (q *Question) isAboutManyKeys() bool { return q.EveryKey || q.someRequest }

// mustMatchWholeFolder chooses how the statement's resource patterns are matched when q asks about a folder. It returns
// true if a pattern has to match every key in the folder, and false if one key is enough.
func (s *statement) mustMatchWholeFolder(q *Question) bool {
	// It is good for the caller if a key matches the Resource of an Allow, or the NotResource of a Deny.
	matchGivesAccess := s.allow
	if s.notResource {
		matchGivesAccess = !s.allow
	}

	if q.EveryKey {
		// "Is every key allowed?" Access must be given to the whole folder, while one denied key settles the answer.
		return matchGivesAccess
	}
	// "Is some key allowed?" Access to one key is enough, unless access is taken away from the whole folder.
	return !matchGivesAccess
}

// mayMatchBelow reports whether the pattern p may match a name that begins with folder. It judges only by the literal
// text before the first wildcard.
//
// The ${variables} in p must already be replaced, and its wildcards encoded as the marker bytes star and questionMark.
func mayMatchBelow(p, folder string) bool {
	start, _, _ := strings.Cut(p, star)
	start, _, _ = strings.Cut(start, questionMark)
	if strings.HasPrefix(start, folder) { // "a/b*" for the folder "a/"
		return true
	}
	hasWildcard := start != p
	return hasWildcard && strings.HasPrefix(folder, start) // "a*" for the folder "a/"
}
