// Package bucketsetting has the table of the settings of a bucket. Routes, permissions, the history of settings,
// undelete and the import derive their lists from the table.
//
// Two lists follow other programs, and need a look for each new setting: the parameters that version 2 signs
// (s3g/sigv4/v2.go), and the actions that MinIO knows (s3g/access/authz/minio_language.go).
package bucketsetting

import (
	"cmp"
	"slices"
)

// The names of the settings that are not documents. om's history stores the names, so they never change.
const (
	ACL               = "ACL"
	PublicAccessBlock = "public access block"
	Ownership         = "object ownership"
	Versioning        = "versioning"
	Rules             = "replication rules"
	Targets           = "replication targets"
	Encryption        = "encryption"
	Quota             = "quota"
	Redundancy        = "redundancy"
	ObjectLock        = "object lock"
)

// Setting is a row of the table.
type Setting struct {
	Name     string
	Query    string // the query parameter of the S3 operations; "" if AWS has none
	Document bool   // SetBucket stores the setting as a document of the kind Name

	action          string // AWS's actions, without "s3:Get" or "s3:Put"
	hasDeleteAction bool   // DELETE has an action of its own; otherwise it needs the action of PUT
	importOrder     int    // negative: before the objects; positive: after them; 0: not copied as a setting
}

// All returns the table of all settings of a bucket. The type Setting explains the columns.
//
// When a bucket is rolled back to earlier settings, they are restored in the order of these rows. So versioning must
// stay above replication and object lock, which require it.
//
// An import from another store copies the settings by ascending importOrder: those with a negative number before the
// bucket's objects, those with a positive number afterwards, and those without a number not at all. Versioning can come
// late there, because the import already turns it on when it prepares the bucket.
func All() []Setting {
	return []Setting{
		{Name: "policy", Query: "policy", action: "BucketPolicy", Document: true, importOrder: -3,
			hasDeleteAction: true},
		{Name: ACL, Query: "acl", action: "BucketAcl"},
		{Name: PublicAccessBlock, Query: "publicAccessBlock", action: "BucketPublicAccessBlock", importOrder: -2},
		{Name: Ownership, Query: "ownershipControls", action: "BucketOwnershipControls", importOrder: 4},
		{Name: "lifecycle", Query: "lifecycle", action: "LifecycleConfiguration", Document: true, importOrder: 2},
		{Name: Versioning, Query: "versioning", action: "BucketVersioning", importOrder: 9},
		{Name: Rules, Query: "replication", action: "ReplicationConfiguration", importOrder: 7},
		{Name: Targets},
		{Name: Encryption, Query: "encryption", action: "EncryptionConfiguration", importOrder: -4},
		{Name: "cors", Query: "cors", action: "BucketCORS", Document: true, importOrder: -1},
		{Name: "website", Query: "website", action: "BucketWebsite", Document: true, importOrder: 5,
			hasDeleteAction: true},
		{Name: "notification", Query: "notification", action: "BucketNotification", Document: true, importOrder: 3},
		{Name: "logging", Query: "logging", action: "BucketLogging", Document: true, importOrder: 6},
		{Name: "tagging", Query: "tagging", action: "BucketTagging", Document: true, importOrder: 1},
		{Name: Quota, importOrder: 10},
		{Name: Redundancy},
		{Name: ObjectLock, Query: "object-lock", action: "BucketObjectLockConfiguration", importOrder: 8},
	}
}

// Names returns the names of all settings, in the order of All.
func Names() (names []string) {
	for _, s := range All() {
		names = append(names, s.Name)
	}
	return names
}

// Named returns the setting with this name, or the zero Setting.
func Named(name string) Setting { return find(func(s Setting) bool { return s.Name == name }) }

// OfQuery returns the setting that a query parameter selects, or the zero Setting.
func OfQuery(query string) Setting {
	return find(func(s Setting) bool { return s.Query == query && query != "" })
}

func find(matches func(Setting) bool) Setting {
	for _, s := range All() {
		if matches(s) {
			return s
		}
	}
	return Setting{}
}

// Action returns the permission that AWS requires to GET, PUT or DELETE the setting, or "" if AWS has no such setting.
func (s Setting) Action(method string) string {
	switch {
	case s.action == "":
		return ""
	case method == "GET":
		return "s3:Get" + s.action
	case method == "DELETE" && s.hasDeleteAction:
		return "s3:Delete" + s.action
	}
	return "s3:Put" + s.action
}

// Actions returns the actions of all settings, each once.
func Actions() (actions []string) {
	for _, s := range All() {
		if s.action != "" {
			actions = append(actions, s.Action("GET"), s.Action("PUT"), s.Action("DELETE"))
		}
	}
	return slices.Compact(actions)
}

// Imported returns the settings that an import from another store copies before a bucket's objects, and those that it
// copies afterwards. Both lists are in the order of copying. A setting is identified by its S3 query parameter, or by
// its name if it has no parameter.
func Imported() (beforeObjects, afterObjects []string) {
	settings := All()
	slices.SortFunc(settings, func(a, b Setting) int { return a.importOrder - b.importOrder })

	for _, setting := range settings {
		id := cmp.Or(setting.Query, setting.Name)
		switch {
		case setting.importOrder == 0: // not imported
			continue
		case setting.importOrder < 0:
			// Needed from the start: encryption applies only to new objects, the public access block may be all that
			// keeps the objects private, and clients need the policy and CORS.
			beforeObjects = append(beforeObjects, id)
		default:
			// Settings such as lifecycle rules must wait, or they would act on the objects as they arrive.
			afterObjects = append(afterObjects, id)
		}
	}
	return beforeObjects, afterObjects
}
