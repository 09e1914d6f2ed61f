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

// FixedDifferences compares v with its copy, other. It returns the lower-case names of the fixed properties that
// differ. Fixed properties cannot change after a write, such as content headers and metadata. The copy may have a
// content type, a checksum or an encryption that v lacks, because its store or bucket adds them.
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
