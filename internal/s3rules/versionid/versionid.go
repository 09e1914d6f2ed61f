// Package versionid has the two spellings of version ids of 16 bytes. Mini Ozone gives its versions 32 hexadecimal
// digits. Between stores they travel as UUIDs, with dashes, because MinIO takes no others. Both name the same version.
package versionid

import "strings"

// Dashed returns the UUID for an id of 32 digits. It returns other ids unchanged.
func Dashed(id string) string {
	if len(id) != 32 || strings.Trim(id, "0123456789abcdef") != "" {
		return id
	}
	return id[:8] + "-" + id[8:12] + "-" + id[12:16] + "-" + id[16:20] + "-" + id[20:]
}

// Other returns the other spelling of an id, or id if it has none.
func Other(id string) string {
	if digits := strings.ReplaceAll(id, "-", ""); Dashed(digits) == id {
		return digits
	}
	return Dashed(id)
}

// nilUUID is the id under which MinIO stores the null version.
const nilUUID = "00000000-0000-0000-0000-000000000000"

// Ambiguous reports whether MinIO would mistake id for a different version id. Replicating a version with such an id
// would replace or delete another version there.
func Ambiguous(id string) bool {
	if id == nilUUID { // MinIO uses this id for the null version
		return true
	}
	if id != strings.TrimSpace(id) { // MinIO ignores surrounding white space
		return true
	}
	// MinIO ignores the case of a UUID.
	lower := strings.ToLower(id)
	return isUUID(lower) && id != lower
}

// isUUID reports whether id is a UUID in lower case, with or without dashes.
func isUUID(id string) bool {
	return Other(id) != id // Other adds or removes the dashes of a UUID, and leaves all other ids unchanged
}
