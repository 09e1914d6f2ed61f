// Package partsums computes the ETag and the checksums of an object from those of its parts, as AWS does.
package partsums

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The types of checksums: over the bytes of the object, or over the checksums of its parts.
const (
	FullObject = "FULL_OBJECT"
	Composite  = "COMPOSITE"
)

// algorithm describes how one of AWS's checksum algorithms combines the values of parts
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/checking-object-integrity-upload.html).
type algorithm struct {
	size int              // bytes of a value
	hash func() hash.Hash // for composite checksums; nil: not supported
	poly uint64           // reversed polynomial for full-object checksums; 0: not supported
}

func (a algorithm) supportsComposite() bool { return a.hash != nil }

func (a algorithm) supportsFullObject() bool { return a.poly != 0 }

// algorithmOf returns how the checksums of an upload's parts are combined for the named algorithm, or false if the
// algorithm is unknown.
//
// S3 has two methods. A composite checksum is a hash of the parts' checksums, and needs the field hash. A full-object
// checksum joins CRCs arithmetically, and needs their polynomial, poly. S3 allows only the first method for SHA, and
// only the second for CRC64NVME.
func algorithmOf(name string) (algorithm, bool) {
	switch name {
	case "CRC32":
		return algorithm{size: 4, hash: func() hash.Hash { return crc32.NewIEEE() }, poly: crc32.IEEE}, true
	case "CRC32C":
		return algorithm{size: 4, hash: func() hash.Hash { return crc32c.New() }, poly: crc32.Castagnoli}, true
	case "CRC64NVME":
		return algorithm{size: 8, poly: 0x9a6c9329ac4bc9b5}, true
	case "SHA1":
		return algorithm{size: 20, hash: sha1.New}, true
	case "SHA256":
		return algorithm{size: 32, hash: sha256.New}, true
	}
	return algorithm{}, false
}

// Supports reports whether this package can combine the checksums of an algorithm, such as "CRC32".
func Supports(name string) bool {
	_, ok := algorithmOf(name)
	return ok
}

// CheckAlgorithm checks that the algorithm exists and supports the type. Both may be "".
func CheckAlgorithm(name, typ string) error {
	if name == "" && typ == "" {
		return nil
	}
	a, ok := algorithmOf(name)
	switch {
	case !ok:
		return ozerr.New(ozerr.InvalidRequest, "unknown checksum algorithm %q", name)
	case typ == "",
		typ == FullObject && a.supportsFullObject(),
		typ == Composite && a.supportsComposite():
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "checksum algorithm %s does not support type %q", name, typ)
}

// TypeOrDefault returns the checksum type typ, or the default type of the named algorithm if typ is "". An unknown
// algorithm has no default, so the result is then "".
func TypeOrDefault(name, typ string) string {
	alg, isKnown := algorithmOf(name)
	if typ != "" || !isKnown {
		return typ
	}
	if alg.supportsComposite() {
		return Composite
	}
	return FullObject
}

// Value returns the value of the named algorithm, or "".
func Value(sums []*ompb.Checksum, name string) string {
	for _, s := range sums {
		if s.Algorithm == name {
			return s.Value
		}
	}
	return ""
}

// OfUpload computes the checksums of the object that a multipart upload produces, at most one per algorithm.
//
// A client can ask for a checksum in two ways. It can name an algorithm when it creates the upload. It can also send
// expected values when it completes the upload; OfUpload fails unless the parts confirm each of these values.
func OfUpload(upload *ompb.UploadInfo, expected []*ompb.Checksum, parts []*ompb.PartInfo) ([]*ompb.Checksum, error) {
	var sums []*ompb.Checksum
	if upload.ChecksumAlgorithm != "" {
		sum, err := combine(upload.ChecksumAlgorithm, upload.ChecksumType, parts)
		if err != nil {
			return nil, err
		}
		if sum != nil { // if a part lacks this checksum, so does the object
			sums = append(sums, sum)
		}
	}

	for _, want := range expected {
		sum, err := combineAndVerify(want, typeOfExpected(want, upload), parts)
		if err != nil {
			return nil, err
		}
		if isNewAlgorithm := Value(sums, sum.Algorithm) == ""; isNewAlgorithm {
			sums = append(sums, sum)
		}
	}
	return sums, nil
}

// typeOfExpected returns the type, FullObject or Composite, of a checksum that a client has sent to complete an upload.
func typeOfExpected(want *ompb.Checksum, upload *ompb.UploadInfo) string {
	if want.Type != "" {
		return want.Type
	}
	if want.Algorithm == upload.ChecksumAlgorithm && upload.ChecksumType != "" {
		return upload.ChecksumType
	}
	// The client has named no type for this algorithm. Assume the type that it can compute without knowing the parts.
	return FullObject
}

// combineAndVerify computes an object's checksum of type typ from the checksums of its parts. It returns an error
// unless the result matches want.
func combineAndVerify(want *ompb.Checksum, typ string, parts []*ompb.PartInfo) (*ompb.Checksum, error) {
	if err := CheckAlgorithm(want.Algorithm, typ); err != nil {
		return nil, err
	}
	sum, err := combine(want.Algorithm, typ, parts)
	switch {
	case err != nil:
		return nil, err
	case sum == nil:
		return nil, ozerr.New(ozerr.InvalidRequest, "the parts have no %s checksums to verify", want.Algorithm)
	case withoutPartCount(sum.Value) != withoutPartCount(want.Value):
		return nil, ozerr.New(ozerr.BadDigest, "the object's %s checksum is %s, not %s", want.Algorithm, sum.Value,
			want.Value)
	}
	return sum, nil
}

// withoutPartCount removes the number of parts from a checksum.
func withoutPartCount(value string) string {
	value, _, _ = strings.Cut(value, "-")
	return value
}

// combine computes an object's checksum. It returns nil if a part has no value for the algorithm.
func combine(name, typ string, parts []*ompb.PartInfo) (*ompb.Checksum, error) {
	a, ok := algorithmOf(name)
	if !ok {
		return nil, ozerr.New(ozerr.InvalidRequest, "unknown checksum algorithm %q", name)
	}
	values := make([][]byte, 0, len(parts))
	for _, p := range parts {
		text := Value(p.Checksums, name)
		if text == "" {
			return nil, nil
		}
		v, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(v) != a.size {
			return nil, ozerr.New(ozerr.InvalidPart, "part %d has no valid %s checksum", p.Number, name)
		}
		values = append(values, v)
	}
	if typ == FullObject {
		crc := base64.StdEncoding.EncodeToString(a.concat(values, parts))
		return &ompb.Checksum{Algorithm: name, Type: typ, Value: crc}, nil
	}
	// A composite checksum is the hash of the parts' checksums, followed by the number of parts.
	h := a.hash()
	for _, v := range values {
		h.Write(v)
	}
	text := fmt.Sprintf("%s-%d", base64.StdEncoding.EncodeToString(h.Sum(nil)), len(parts))
	return &ompb.Checksum{Algorithm: name, Type: typ, Value: text}, nil
}

// concat computes the CRC of the concatenated parts from their CRCs and sizes. It treats CRCs as polynomials:
//
//	crc(A followed by B) = crc(A) * x^(8*len(B)) xor crc(B)
func (a algorithm) concat(partCRCs [][]byte, parts []*ompb.PartInfo) []byte {
	ring := crc32c.NewRing(a.size, a.poly)
	var crc, partSize, factor uint64
	for i, partCRC := range partCRCs {
		if i == 0 || parts[i].Size != partSize { // most parts have the same size, and can reuse the factor
			partSize = parts[i].Size
			factor = ring.Shift(partSize) // x^(8*partSize)
		}
		crc = ring.Multiply(factor, crc) ^ integer(partCRC)
	}
	unusedBytes := 8 - a.size // a CRC32 fills only the lower half of a uint64
	return binary.BigEndian.AppendUint64(nil, crc)[unusedBytes:]
}

func integer(v []byte) (n uint64) {
	for _, b := range v {
		n = n<<8 | uint64(b)
	}
	return n
}

// CombineCRCs returns the checksums of the concatenated parts, for the algorithms in sums. It ignores the values in
// sums. Only CRCs can be combined, so the other algorithms are left out, and so are those that a part lacks.
func CombineCRCs(sums []*ompb.Checksum, parts ...*ompb.Part) (joined []*ompb.Checksum) {
	infos := make([]*ompb.PartInfo, len(parts))
	for i, p := range parts {
		infos[i] = &ompb.PartInfo{Number: p.Number, Size: p.Size, Checksums: p.Checksums}
	}
	for _, s := range sums {
		a, isKnown := algorithmOf(s.Algorithm)
		isCRC := isKnown && a.poly != 0
		if !isCRC {
			continue
		}
		if sum, err := combine(s.Algorithm, FullObject, infos); err == nil && sum != nil {
			joined = append(joined, sum)
		}
	}
	return joined
}

// CheckListed checks that the completion of an upload repeats the checksum of every part, which AWS
// requires for composite checksums.
func CheckListed(u *ompb.UploadInfo, listed []*ompb.Part) error {
	if u.ChecksumAlgorithm == "" || TypeOrDefault(u.ChecksumAlgorithm, u.ChecksumType) != Composite {
		return nil
	}
	for _, p := range listed {
		if Value(p.Checksums, u.ChecksumAlgorithm) == "" {
			return ozerr.New(ozerr.InvalidRequest, "The upload was created using a %s checksum. The "+
				"complete request must include the checksum for each part. It was missing for part %d in the request.",
				strings.ToLower(u.ChecksumAlgorithm), p.Number)
		}
	}
	return nil
}
