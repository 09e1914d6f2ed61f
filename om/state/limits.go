package state

import (
	"cmp"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/shorttext"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	maxKey  = 1024     // bytes of a key, S3's limit
	maxName = 1024     // bytes of owners, client ids and similar values
	maxMeta = 64 << 10 // bytes of a key's metadata, headers and tags; S3 allows 2 KiB of metadata

	// With these limits, 512 parts fit into a body row.
	maxChecksums = 8
	maxAlgorithm = 24   // bytes of a checksum's algorithm or type, or of a storage class
	maxDigest    = 128  // bytes of an etag or a checksum: the length of a SHA-512 in hex
	maxPart      = 2000 // bytes of an appended part, which also has the name of its user

	maxMessage = 512 // bytes of an error message; a stored response can contain a thousand
)

// checkKey checks that a key is 1 to 1024 bytes of UTF-8. All such names are valid, also "a/../b"
// and "//".
func checkKey(key string) error {
	switch {
	case key == "":
		return ozerr.New(ozerr.InvalidKeyName, "the key name is empty")
	case len(key) > maxKey:
		return ozerr.New(ozerr.InvalidKeyName, "key name of %d bytes exceeds the limit of %d", len(key), maxKey)
	case !utf8.ValidString(key):
		return ozerr.New(ozerr.InvalidKeyName, "the key name is not valid UTF-8")
	}
	return nil
}

// checkMeta checks the size of metadata, so that it fits into a row.
func checkMeta(m *ompb.KeyMeta) error {
	return cmp.Or(checkSize("metadata and tags", proto.Size(m), maxMeta),
		checkSize("storage class", len(m.GetStorageClass()), maxAlgorithm)) // every entry of a listing has one
}

// checkSize returns an error if a value of a request has more bytes than its limit.
func checkSize(what string, size, limit int) error {
	if size > limit {
		return ozerr.New(ozerr.InvalidArgument, "%s: %d bytes exceed the limit of %d", what, size, limit)
	}
	return nil
}

// checkShort checks the length of short strings in a request.
func checkShort(values ...string) (err error) {
	for _, v := range values {
		err = cmp.Or(err, checkSize("value", len(v), maxName))
	}
	return err
}

// checkDigests limits the size of an ETag and the number and size of checksums, so that they fit into a row.
func checkDigests(etag string, checksums []*ompb.Checksum) error {
	if len(checksums) > maxChecksums {
		return ozerr.New(ozerr.InvalidArgument, "%d checksums exceed the limit of %d", len(checksums), maxChecksums)
	}
	for _, checksum := range checksums {
		hasOverlongName := len(checksum.Algorithm) > maxAlgorithm || len(checksum.Type) > maxAlgorithm
		if hasOverlongName || len(checksum.Value) > maxDigest {
			// Both cases share this message, although it describes only the value.
			return ozerr.New(ozerr.InvalidArgument, "checksum of %d bytes exceeds the limit of %d",
				len(checksum.Value), maxDigest)
		}
	}
	return checkSize("etag", len(etag), maxDigest)
}

// errorResponse returns err for a response. The text is shortened and made valid UTF-8, so that the
// response can be stored.
func errorResponse(err error) *commonpb.Error {
	e := ozerr.ToProto(err)
	if e != nil {
		e.Message = short(e.Message)
		e.Detail = short(e.Detail)
	}
	return e
}

func short(s string) string { return shorttext.Cut(s, maxMessage, "...") }
