package payload

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// claims holds the properties of the body that the headers specify.
type claims struct {
	size             int64 // of the object; -1 if unknown
	md5              []byte
	sha256           []byte
	algorithm        *algorithm // of the x-amz-checksum-* header or trailer, or to be computed
	checksum         []byte     // from the header
	chunked          bool       // aws-chunked
	signed           bool       // its chunks carry signatures
	asymmetric       bool       // of SigV4A
	allowsTrailer    bool       // a trailer may follow
	trailerAlgorithm *algorithm // announced in x-amz-trailer
}

// Values of x-amz-content-sha256 that are not a hash.
const (
	unsignedPayload   = "UNSIGNED-PAYLOAD"
	streamingUnsigned = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
	streamingHMAC     = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	streamingECDSA    = "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD"
	trailerSuffix     = "-TRAILER"
)

// readClaims reads what the headers of r claim about the body: its size, encoding and digests. skipChecksumHeaders is
// for CompleteMultipartUpload, whose x-amz-checksum-* headers describe the whole object instead of the body.
func readClaims(r *http.Request, skipChecksumHeaders bool) (claims, error) {
	c := claims{size: r.ContentLength}
	steps := []func(*claims, *http.Request) error{
		(*claims).readSHA256, (*claims).readSize, (*claims).readMD5, (*claims).readTrailer,
	}
	for _, read := range steps {
		if err := read(&c, r); err != nil {
			return c, err
		}
	}
	if skipChecksumHeaders {
		return c, nil
	}
	if err := c.readChecksum(r); err != nil {
		return c, err
	}
	err := c.checkSDKAlgorithm(r)
	return c, err
}

// readSHA256 reads x-amz-content-sha256. The value is either the hash of the body, or a keyword such as
// STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, which says whether the body has chunks, signatures and a trailer.
func (c *claims) readSHA256(r *http.Request) error {
	v := r.Header.Get("X-Amz-Content-Sha256")
	if v == "" && strings.Contains(r.URL.RawQuery, "X-Amz-Content-Sha256=") { // a presigned URL
		v = r.URL.Query().Get("X-Amz-Content-Sha256")
	}
	mode, hasTrailer := strings.CutSuffix(v, trailerSuffix)
	switch {
	case v == "", v == unsignedPayload:
		return nil
	case v == streamingUnsigned:
		c.chunked = true
		c.allowsTrailer = true
		return nil
	case mode == streamingHMAC, mode == streamingECDSA:
		c.chunked = true
		c.signed = true
		c.asymmetric = mode == streamingECDSA
		c.allowsTrailer = hasTrailer
		return nil
	}
	var err error
	c.sha256, err = literalHash(v)
	return err
}

func literalHash(v string) ([]byte, error) {
	sum, err := hex.DecodeString(v)
	if err != nil || len(sum) != contentSHA256.size {
		return nil, s3err.XAmzContentSHA256Invalid.WithField("ArgumentName",
			"x-amz-content-sha256").WithField("ArgumentValue", v)
	}
	return sum, nil
}

// CheckHash returns an error if v is not valid in x-amz-content-sha256. It is for requests whose
// body is not read.
func CheckHash(v string) error {
	switch v {
	case unsignedPayload, streamingUnsigned, streamingHMAC, streamingHMAC + trailerSuffix, streamingECDSA,
		streamingECDSA + trailerSuffix:
		return nil
	}
	_, err := literalHash(v)
	return err
}

// readSize reads the size of the object in an aws-chunked body, whose Content-Length also counts the chunk headers.
func (c *claims) readSize(r *http.Request) error {
	if !c.chunked {
		return nil
	}
	n, err := strconv.ParseInt(r.Header.Get("X-Amz-Decoded-Content-Length"), 10, 64)
	if err != nil || n < 0 {
		return s3err.MissingContentLength
	}
	c.size = n
	return nil
}

// readMD5 reads Content-MD5, if the request has it.
func (c *claims) readMD5(r *http.Request) error {
	v, ok := r.Header["Content-Md5"]
	if !ok {
		return nil
	}
	sum, err := base64.StdEncoding.DecodeString(v[0])
	if err != nil || len(sum) != md5.Size {
		return s3err.InvalidDigest.WithField("Content-MD5", v[0])
	}
	c.md5 = sum
	return nil
}

// checksumPrefix is the prefix of checksum headers. Some other headers have it too.
const checksumPrefix = "X-Amz-Checksum-"

// readChecksum reads the x-amz-checksum-* header. There can be only one.
func (c *claims) readChecksum(r *http.Request) error {
	for name, values := range r.Header {
		if !strings.HasPrefix(name, checksumPrefix) {
			continue
		}
		switch name[len(checksumPrefix):] {
		case "Algorithm", "Type", "Mode": // these contain no checksum
			continue
		}
		a := byHeader(name)
		switch {
		case a == nil:
			return s3err.InvalidRequest.With("The algorithm type you specified in x-amz-checksum- header is invalid.")
		case c.algorithm != nil || len(values) > 1:
			return multipleChecksums()
		}
		c.algorithm = a
		if c.checksum = a.decode(values[0]); c.checksum == nil {
			return s3err.InvalidRequest.Withf("Value for %s header is invalid.", strings.ToLower(name))
		}
	}
	return nil
}

func multipleChecksums() error {
	return s3err.InvalidRequest.With(
		"Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")
}

// readTrailer reads the header x-amz-trailer. It names a checksum that the client will send after the body.
func (c *claims) readTrailer(r *http.Request) error {
	v := r.Header.Get("X-Amz-Trailer")
	if v == "" {
		return nil
	}
	a := byHeader(strings.TrimSpace(v))
	// A trailer is only allowed if x-amz-content-sha256 has announced it too.
	if a == nil || !c.allowsTrailer {
		return s3err.InvalidRequest.With("The value specified in the x-amz-trailer header is not supported")
	}
	c.algorithm = a
	c.trailerAlgorithm = a
	return nil
}

// checkSDKAlgorithm reads x-amz-sdk-checksum-algorithm, which names the checksum in the request. As on
// AWS, that checksum must be there.
func (c *claims) checkSDKAlgorithm(r *http.Request) error {
	v := r.Header.Get("X-Amz-Sdk-Checksum-Algorithm")
	if v == "" {
		return nil
	}
	a := byName(v)
	switch {
	case a == nil:
		return UnknownAlgorithm()
	case c.algorithm == nil:
		return s3err.InvalidRequest.With("x-amz-sdk-checksum-algorithm specified, " +
			"but no corresponding x-amz-checksum-* or x-amz-trailer headers were found.")
	case c.algorithm != a:
		return s3err.InvalidRequest.With("Value for x-amz-sdk-checksum-algorithm header is invalid.")
	}
	return nil
}

func tooLarge(size, limit int64) error {
	return s3err.EntityTooLarge.WithLimit("%s", s3err.Size(limit)).
		WithField("ProposedSize", strconv.FormatInt(size, 10)).
		WithField("MaxSizeAllowed", strconv.FormatInt(limit, 10))
}

// DescribesBody reports whether a header, in any case, contains a checksum of the request body or
// names its algorithm. Presigned URLs are created before there is a body.
func DescribesBody(header string) bool {
	return byHeader(header) != nil || strings.EqualFold(header, "X-Amz-Sdk-Checksum-Algorithm")
}

// HasDigest reports whether h contains a Content-MD5 or x-amz-checksum-* header, or announces a
// checksum in the trailer. Some operations require one.
func HasDigest(h http.Header) bool {
	if h.Get("Content-Md5") != "" {
		return true
	}
	inTrailer := byHeader(strings.TrimSpace(h.Get("X-Amz-Trailer"))) != nil
	return inTrailer || slices.ContainsFunc(checksums, func(a *algorithm) bool { return h.Get(a.header) != "" })
}

// ContentEncoding returns the Content-Encoding to store with an object. It drops aws-chunked, which only describes how
// the request was sent: "aws-chunked, gzip" becomes "gzip".
func ContentEncoding(h http.Header) string {
	all := strings.Join(h["Content-Encoding"], ", ")
	var keep []string
	chunked := false
	for token := range strings.SplitSeq(all, ",") {
		token = strings.TrimSpace(token)
		switch {
		case strings.EqualFold(token, "aws-chunked"):
			chunked = true
		case token != "":
			keep = append(keep, token)
		}
	}
	if !chunked {
		return all // exactly as it was sent
	}
	return strings.Join(keep, ", ")
}

var errSigV4AChunks = errors.New("payload: SigV4A chunk signatures cannot be verified")
