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

// Ambiguous reports whether another store could take id for a different id. MinIO ignores surrounding white space and
// the case of a UUID, so replicating a version with such an id would replace or delete another version there.
func Ambiguous(id string) bool {
	if id == nilUUID || id != strings.TrimSpace(id) {
		return true
	}
	lower := strings.ToLower(id)
	isUUID := Other(lower) != lower
	return isUUID && id != lower
}
