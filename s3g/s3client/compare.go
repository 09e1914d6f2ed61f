package s3client

import (
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"
)

// SameContent reports whether two versions have the same content, as far as a listing can tell.
func (v Version) SameContent(other Version) bool {
	sameBytes := v.ETag == other.ETag && v.Size == other.Size
	return v.Marker == other.Marker && sameBytes
}

// FixedDifferences names, in lower case, the fixed properties in which a copy is not like the original v. The copy may
// have a content type, a checksum or an encryption that the original lacks, because its store or bucket adds them.
// other is the copy. Fixed properties are those that cannot change after a write, such as content headers and metadata.
func (v Version) FixedDifferences(other Version) (names []string) {
	all := http.Header{}
	maps.Copy(all, other.Fixed)
	maps.Copy(all, v.Fixed)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		hasDefault := name == "Content-Type" || strings.HasPrefix(name, EncryptionHeader)
		addedByStore := hasDefault && v.Fixed[name] == nil
		if addedByStore || name == encryptionContext {
			continue
		}
		if meaning(v.Fixed, name) != meaning(other.Fixed, name) {
			names = append(names, strings.ToLower(name))
		}
	}
	if v.Checksum.Value != "" && v.Checksum != other.Checksum {
		names = append(names, "checksum")
	}
	return names
}

// meaning returns the value of a header in a form that does not depend on how a store spells it.
func meaning(h http.Header, name string) string {
	value := h.Get(name)
	if name == "Content-Encoding" { // aws-chunked describes an upload, and only some stores keep it
		return strings.Trim(strings.ReplaceAll(value, "aws-chunked", ""), ", ")
	}
	// Some stores return text that is not ASCII in the form =?UTF-8?B?...?=.
	if decoded, err := new(mime.WordDecoder).DecodeHeader(value); err == nil {
		value = decoded
	}
	// The number of values is included, so that an empty header differs from a missing one.
	return fmt.Sprint(len(h[name]), value)
}
