package objects

import (
	"net/http"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// uploadChecksum reads the checksum algorithm and type of an upload. Only CRCs support FULL_OBJECT, and CRC64NVME,
// which is request.DefaultChecksum, supports nothing else.
func uploadChecksum(h http.Header) (algorithm, kind string, err error) {
	name := h.Get("X-Amz-Checksum-Algorithm")
	kind = strings.ToUpper(h.Get("X-Amz-Checksum-Type"))
	if algorithm = payload.Algorithm(name); algorithm == "" && name != "" {
		return "", "", payload.UnknownAlgorithm()
	}
	isKnownKind := kind == request.Composite || kind == request.FullObject
	switch {
	case kind != "" && !isKnownKind:
		return "", "", s3err.InvalidRequest.With("Value for x-amz-checksum-type header is invalid.")
	case kind != "" && algorithm == "":
		return "", "", s3err.InvalidRequest.With(
			"The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.")
	case algorithm == "":
		return "", "", nil
	}
	canBeComposite := algorithm != request.DefaultChecksum // CRC64NVME
	canBeFull := strings.HasPrefix(algorithm, "CRC")
	switch {
	case kind == "" && canBeComposite:
		return algorithm, request.Composite, nil
	case kind == "":
		return algorithm, request.FullObject, nil
	case kind == request.Composite && !canBeComposite,
		kind == request.FullObject && !canBeFull:
		return "", "", s3err.InvalidRequest.Withf("The %s checksum type cannot be used with the %s checksum algorithm.",
			kind, strings.ToLower(algorithm))
	}
	return algorithm, kind, nil
}

// completeType returns x-amz-checksum-type of a CompleteMultipartUpload request, or "". It must be the type with which
// the upload was created.
func completeType(r *request.Request, up *client.Upload) (string, error) {
	kind := strings.ToUpper(r.Header.Get("X-Amz-Checksum-Type"))
	switch {
	case kind == "":
		return "", nil
	case kind != request.Composite && kind != request.FullObject:
		return "", s3err.InvalidRequest.With("Value for x-amz-checksum-type header is invalid.")
	case up.ChecksumType != "" && up.ChecksumType != kind:
		return "", s3err.InvalidRequest.Withf(
			"The upload was created using the %s checksum mode. The complete request must use the same checksum mode.",
			up.ChecksumType)
	}
	return kind, nil
}

// objectChecksums reads the x-amz-checksum-* headers of CompleteMultipartUpload, which are for
// the object and not for the body of the request.
func objectChecksums(h http.Header, kind string) ([]client.Checksum, error) {
	var sums []client.Checksum
	for _, alg := range payload.Algorithms() {
		name := payload.Header(alg)
		v := h.Get(name)
		if v == "" {
			continue
		}
		if !payload.Valid(alg, withoutPartCount(v)) {
			return nil, s3err.InvalidRequest.Withf("Value for %s header is invalid.", strings.ToLower(name))
		}
		sums = append(sums, client.Checksum{Algorithm: alg, Value: v, Type: kind})
	}
	if len(sums) > 1 {
		return nil, s3err.InvalidRequest.With(
			"Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")
	}
	return sums, nil
}

// prepareCompositeChecksum computes and verifies the checksum of a multipart object if om cannot.
//
// When an upload is completed, om normally combines the checksums of the parts, and compares the result with the
// checksum that the client expects. om does not know the algorithms that S3 added later. For those, the gateway does
// both steps, and hands om the result in options.Computed.
func prepareCompositeChecksum(options *client.CompleteOptions, upload *client.Upload, parts []client.Part) error {
	// Whatever the upload's algorithm, om must not be handed a checksum that it cannot verify. A checksum that om can
	// verify stays in options, and expected is then nil.
	expected, err := takeChecksumUnknownToOM(options, upload)
	if err != nil {
		return err
	}
	algorithm := upload.ChecksumAlgorithm
	if client.CombinesChecksum(algorithm) { // om knows the algorithm, or there is none
		return nil
	}

	// The part checksums come from the client. They can be trusted, because om compares them with the stored ones.
	partSums, err := listedChecksums(parts, algorithm)
	if err != nil {
		return err
	}
	composite := payload.Composite(algorithm, partSums)
	options.Computed = &client.Checksum{Algorithm: algorithm, Type: request.Composite, Value: composite}

	// A composite checksum may end with the number of parts, such as "-3", which is not compared.
	if expected != nil && withoutPartCount(expected.Value) != withoutPartCount(composite) {
		return wrongChecksum(algorithm)
	}
	return nil
}

// takeChecksumUnknownToOM removes the checksum that the client expects from options, if om does not know its algorithm.
// It returns that checksum for the gateway to verify, or nil if there is nothing for the gateway to verify.
func takeChecksumUnknownToOM(options *client.CompleteOptions, upload *client.Upload) (*client.Checksum, error) {
	if len(options.Checksums) == 0 {
		return nil, nil
	}
	expected := &options.Checksums[0] // a request has at most one
	if omCanVerify := client.CombinesChecksum(expected.Algorithm); omCanVerify {
		return nil, nil
	}
	options.Checksums = nil

	// A missing upload is left to om, because the request may be the retry of a successful completion.
	if uploadExists(upload) && upload.ChecksumAlgorithm != expected.Algorithm {
		return nil, s3err.InvalidRequest.Withf("The parts have no %s checksums to compare with.", expected.Algorithm)
	}
	return expected, nil
}

// listedChecksums returns the checksum with that algorithm of each part. It fails if the client has left one out.
func listedChecksums(parts []client.Part, algorithm string) ([]string, error) {
	sums := make([]string, len(parts))
	for i := range parts {
		at := slices.IndexFunc(parts[i].Checksums, func(c client.Checksum) bool { return c.Algorithm == algorithm })
		if at < 0 {
			return nil, s3err.InvalidRequest.Withf("The upload was created using a %s checksum. The "+
				"complete request must include the checksum for each part. It was missing for part %d in the request.",
				strings.ToLower(algorithm), parts[i].Number)
		}
		sums[i] = parts[i].Checksums[at].Value
	}
	return sums, nil
}

func wrongChecksum(algorithm string) error {
	return s3err.BadDigest.Withf("The %s you specified did not match the calculated checksum.", algorithm)
}

// withoutPartCount removes the number of parts from a composite checksum. base64 has no dash.
func withoutPartCount(value string) string {
	value, _, _ = strings.Cut(value, "-")
	return value
}

// partChecksum returns the one checksum of a part that responses show: its writer's, else the
// upload's. Clients copy it into CompleteMultipartUpload, which accepts one for each part.
func partChecksum(p *client.Part) []client.Checksum { return p.Checksums[:min(1, len(p.Checksums))] }

func setXMLChecksums(to *s3xml.Checksums, from []client.Checksum) {
	for _, c := range from {
		to.Set(c.Algorithm, c.Value)
		to.ChecksumType = c.Type
	}
}

// checkPartAlgorithm refuses a part whose checksum algorithm differs from the one that was chosen for its upload.
func checkPartAlgorithm(upload, part string) error {
	// If the client chose no algorithm, the upload's is either still empty or has been filled in with the default.
	acceptsAny := upload == "" || upload == request.DefaultChecksum
	if acceptsAny || part == upload {
		return nil
	}
	return s3err.InvalidRequest.Withf(
		"Checksum Type mismatch occurred, expected checksum Type: %s, actual checksum Type: %s",
		strings.ToLower(upload), strings.ToLower(part))
}

// setRequestedChecksums sets the checksum headers if the client asks for them. The checksum of the object
// is for all its bytes, so the response for a range has none. The response for a part has that of
// the part.
func setRequestedChecksums(h http.Header, r *request.Request, o *client.Object, v view) {
	if !strings.EqualFold(r.Header.Get("X-Amz-Checksum-Mode"), "ENABLED") {
		return
	}
	sums := o.Checksums
	switch {
	case v.part != nil:
		sums = partChecksum(v.part)
	case v.n != o.Size: // a range
		return
	}
	setChecksumHeaders(h, sums)
}

// setChecksumHeaders sets x-amz-checksum-* and -type.
func setChecksumHeaders(h http.Header, sums []client.Checksum) {
	for _, c := range sums {
		if header := payload.Header(c.Algorithm); header != "" {
			h[header] = []string{c.Value}
		}
		if c.Type != "" {
			h["X-Amz-Checksum-Type"] = []string{c.Type}
		}
	}
}

// crcOf chooses the checksum algorithm for bytes that are appended to o. om can combine two CRCs of the same kind into
// that of the whole object, so it returns the algorithm of o's CRC, or the default algorithm if o has none.
func crcOf(o *client.Object) string {
	i := slices.IndexFunc(o.Checksums, func(c client.Checksum) bool { return strings.HasPrefix(c.Algorithm, "CRC") })
	if i < 0 {
		return request.DefaultChecksum
	}
	return o.Checksums[i].Algorithm
}

// attributeChecksums returns an object's checksums for the response to GetObjectAttributes. Unlike other operations,
// GetObjectAttributes shows a composite checksum without the suffix that counts the parts, such as "-3".
func attributeChecksums(object *client.Object) *s3xml.Checksums {
	doc := new(s3xml.Checksums)
	for _, checksum := range object.Checksums {
		doc.Set(checksum.Algorithm, withoutPartCount(checksum.Value))
		doc.ChecksumType = checksum.Type
	}
	return doc
}
