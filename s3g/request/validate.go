package request

import (
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/objectkey"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// MaxKeyBytes is AWS's limit on the length of a key, in bytes of UTF-8.
const MaxKeyBytes = 1024

// CheckKey refuses keys that a listing could not contain: invalid UTF-8 and the characters that
// XML 1.0 does not allow, as in Ozone.
func CheckKey(key string) error {
	if len(key) > MaxKeyBytes {
		return s3err.KeyTooLongError.WithField("Size", strconv.Itoa(len(key))).
			WithField("MaxSizeAllowed", strconv.Itoa(MaxKeyBytes))
	}
	if !objectkey.Valid(key) {
		return s3err.InvalidURI.With(objectkey.Rule)
	}
	return nil
}

// PlausibleBucket reports whether a bucket with that name could exist. Names given with
// `ozone sh` may contain capitals and underscores. CreateBucket allows fewer names
// (buckets.ValidName).
func PlausibleBucket(name string) bool {
	validLength := len(name) >= 3 && len(name) <= 255
	return validLength && !strings.ContainsFunc(name, otherThanName)
}

const (
	// nullVersion is the id, for clients, of a version that was written while versioning was not
	// enabled.
	nullVersion = "null"
	// versionLength is the length of om's version ids, and of those of AWS.
	versionLength = 32
	// uuidLength is the length of the version ids of MinIO, which imported versions keep.
	uuidLength = 36
)

// CheckVersion returns an error if id does not have the form of a version id.
func CheckVersion(id string) error {
	switch {
	case id == "":
		return s3err.Argument("versionId", "", "Version id cannot be the empty string")
	case !PlausibleVersion(id):
		return s3err.Argument("versionId", id, "Invalid version id specified")
	}
	return nil
}

// PlausibleVersion reports whether a version could have that id.
func PlausibleVersion(id string) bool {
	if id == nullVersion {
		return true
	}
	validLength := len(id) == versionLength || len(id) == uuidLength
	return validLength && !strings.ContainsFunc(id, otherThanName)
}

// PlausibleRegion reports whether a region could have that name.
func PlausibleRegion(s string) bool {
	const maxLabel = 63 // of a host name, in which regions appear
	invalid := func(c rune) bool { return !LetterOrDigit(c) && c != '-' }
	return len(s) <= maxLabel && !strings.ContainsFunc(s, invalid)
}

// otherThanName reports whether the character is allowed in neither bucket names nor version ids.
func otherThanName(c rune) bool { return !LetterOrDigit(c) && !strings.ContainsRune("._-", c) }

// LetterOrDigit reports whether c is an ASCII letter or digit.
func LetterOrDigit(c rune) bool {
	isLower := c >= 'a' && c <= 'z'
	isUpper := c >= 'A' && c <= 'Z'
	isLetter := isLower || isUpper
	isDigit := c >= '0' && c <= '9'
	return isLetter || isDigit
}

// Digits reports whether s contains only digits. It is true for the empty string.
func Digits(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return c < '0' || c > '9' })
}

// Number returns the value of digits, or the largest int64 if it is larger.
func Number(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64) // the value is correct even with a range error
	return n
}
