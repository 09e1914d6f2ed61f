package payload

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"hash/crc32"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/crc64nvme"
	"github.com/zeebo/xxh3"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// algorithm is a hash algorithm. Hashes are pooled because creating one is expensive compared
// with hashing a small body.
type algorithm struct {
	name   string // as in <ChecksumAlgorithm>
	header string // canonical x-amz-checksum-* name
	size   int    // bytes
	slow   bool   // worth a goroutine of its own on large bodies
	pool   *sync.Pool
}

// The checksum algorithms of S3, in AWS's order. md5sum also computes the ETag, and
// contentSHA256 the hash of x-amz-content-sha256: a body that needs one twice is hashed once.
var (
	md5sum        = newAlgorithm("MD5", md5.Size, true, md5.New)
	contentSHA256 = newAlgorithm("SHA256", sha256.Size, true, sha256.New)

	checksums = []*algorithm{
		newAlgorithm("CRC32", crc32.Size, false, func() hash.Hash { return crc32.NewIEEE() }),
		newAlgorithm("CRC32C", crc32.Size, false, func() hash.Hash { return crc32c.New() }),
		newAlgorithm("CRC64NVME", crc64nvme.Size, false, func() hash.Hash { return crc64nvme.New() }),
		newAlgorithm("SHA1", sha1.Size, true, sha1.New),
		contentSHA256,
		newAlgorithm("SHA512", sha512.Size, true, sha512.New),
		md5sum,
		newAlgorithm("XXHASH64", 8, false, func() hash.Hash { return xxhash.New() }),
		newAlgorithm("XXHASH3", 8, false, func() hash.Hash { return xxh3.New() }),
		newAlgorithm("XXHASH128", 16, false, func() hash.Hash { return xxh3.New128() }),
	}
)

func newAlgorithm(name string, size int, slow bool, f func() hash.Hash) *algorithm {
	return &algorithm{
		name: name, header: http.CanonicalHeaderKey(checksumPrefix + name), size: size, slow: slow,
		pool: &sync.Pool{New: func() any { return f() }},
	}
}

// get takes a hash from the pool; put returns it.
func (a *algorithm) get() hash.Hash {
	h := a.pool.Get().(hash.Hash)
	h.Reset()
	return h
}

func (a *algorithm) put(h hash.Hash) { a.pool.Put(h) }

// byName returns the checksum algorithm with that name, in any case; nil for an unknown one.
func byName(name string) *algorithm {
	for _, a := range checksums {
		if strings.EqualFold(a.name, name) {
			return a
		}
	}
	return nil
}

// byHeader returns the checksum algorithm with that header, in any case.
func byHeader(header string) *algorithm {
	for _, a := range checksums {
		if strings.EqualFold(a.header, header) {
			return a
		}
	}
	return nil
}

// decode returns the bytes of a base64 value, nil if it is invalid or has another size.
func (a *algorithm) decode(value string) []byte {
	sum, err := base64.StdEncoding.Strict().DecodeString(value)
	if err != nil || len(sum) != a.size {
		return nil
	}
	return sum
}

// Composite returns the checksum of a multipart object: the hash of the parts' checksums, and
// the number of parts. The values must be Valid.
func Composite(algorithm string, parts []string) string {
	a := byName(algorithm)
	h := a.get()
	defer a.put(h)
	for _, value := range parts {
		h.Write(a.decode(value))
	}
	return base64.StdEncoding.EncodeToString(h.Sum(nil)) + "-" + strconv.Itoa(len(parts))
}

// Valid reports whether value is valid base64 of the right length for the checksum algorithm.
func Valid(algorithm, value string) bool {
	a := byName(algorithm)
	return a != nil && a.decode(value) != nil
}

// Algorithm returns the canonical name (CRC32, …) of a checksum algorithm given
// in any case, "" for an unknown one.
func Algorithm(name string) string {
	if a := byName(name); a != nil {
		return a.name
	}
	return ""
}

// Algorithms returns the canonical names of all checksum algorithms, in AWS's order.
func Algorithms() []string {
	names := make([]string, len(checksums))
	for i, a := range checksums {
		names[i] = a.name
	}
	return names
}

// UnknownAlgorithm returns the error for an unknown checksum algorithm.
func UnknownAlgorithm() error {
	return s3err.InvalidRequest.Withf(
		"Checksum algorithm provided is unsupported. Please try again with any of the valid types: [%s]",
		strings.Join(Algorithms(), ", "))
}

// Header returns the x-amz-checksum-* header of an algorithm, in canonical form,
// "" for an unknown one.
func Header(algorithm string) string {
	if a := byName(algorithm); a != nil {
		return a.header
	}
	return ""
}
