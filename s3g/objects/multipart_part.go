package objects

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// partNumber returns the part number in the query.
func partNumber(r *request.Request) (int, error) {
	v := r.Query.Get("partNumber")
	n, err := strconv.Atoi(v)
	inRange := n >= 1 && n <= maxParts
	if err != nil || !inRange {
		return 0, badPartNumber(v)
	}
	return n, nil
}

func badPartNumber(v string) error {
	return s3err.Argument("partNumber", v, "Part number must be an integer between 1 and 10000, inclusive")
}

// UploadPart handles PUT ?uploadId&partNumber. It looks up the upload before it reads the body,
// to check that it exists and which checksum it needs.
func (s *Service) UploadPart(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	if err := requireLength(r.Request); err != nil {
		return err
	}
	number, err := partNumber(r)
	if err != nil {
		return err
	}
	up, err := s.Access.UploadOf(r, on)
	if err != nil {
		return err
	}
	up = withDefaultChecksum(up)
	// With Always, the part gets the upload's checksum even if the client sends one of another algorithm.
	body, err := r.OpenBody(payload.Options{MaxSize: request.MaxPart, Algorithm: up.ChecksumAlgorithm, Always: true})
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	if err := sameAlgorithm(up.ChecksumAlgorithm, body.Algorithm()); err != nil {
		return err
	}
	encrypter, err := s.Encryption.PartEncrypter(r, &up)
	if err != nil {
		return err
	}
	part, err := s.putPart(r, on, up, number, body, encrypter)
	if err != nil {
		return err
	}
	h := w.Header()
	request.SetEncryptionHeaders(h, up.Encryption)
	h["Etag"] = []string{request.Quote(part.ETag)}
	setChecksumHeaders(h, partChecksum(&part))
	delete(h, "X-Amz-Checksum-Type") // AWS offers it for objects only
	return request.WriteEmpty(w)
}

// putPart stores body as the part of up with that number. The store calls Finish after the last byte, so a body with a
// wrong digest never becomes a part.
func (s *Service) putPart(r *request.Request, on *request.Resource, up client.Upload, number int, body *payload.Body,
	encrypter *encryption.Encrypter) (client.Part, error) {
	return s.Store.PutPart(r.Context(), r.UploadRef(on), number, encrypter.Reader(body), client.PutOptions{
		Size:          body.Size(),
		ExpectedOwner: r.ExpectedOwner(on),
		Storage:       s.Classes.config(up.Meta.StorageClass),
		Encryption:    encrypter.Encryption(),
		Finish:        func(int64) (client.Digests, error) { return encrypter.Digests(body) },
	})
}

// UploadPartCopy handles PUT ?uploadId&partNumber with x-amz-copy-source. If the range is exactly one part of the
// source, the new part can usually share its blocks. Otherwise the bytes go through the gateway.
func (s *Service) UploadPartCopy(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	number, err := partNumber(r)
	if err != nil {
		return err
	}
	up, err := s.Access.UploadOf(r, on)
	if err != nil {
		return err
	}
	namesChecksum := up.ChecksumAlgorithm != ""
	up = withDefaultChecksum(up)
	encrypter, err := s.Encryption.PartEncrypter(r, &up)
	if err != nil {
		return err
	}
	src, srcRange, err := s.partSource(r, on)
	if err != nil {
		return err
	}
	key, err := s.Encryption.ReaderKey(r, request.SourcePrefix, &src)
	if err != nil {
		return err
	}
	first, err := src.Parts.InRange(r.Context(), srcRange.off, 1) // the part in which the range begins
	if err != nil {
		return err
	}
	copied, canShare := s.sharablePart(&src, first, srcRange, &up)
	copied.Number = number
	if canShare {
		copied, err = s.Store.SharePart(r.Context(), r.UploadRef(on), &src, srcRange.off, copied)
	}
	// Sharing is refused if the range does not consist of whole blocks, or has been deleted meanwhile.
	sharingRefused := errors.Is(err, ozerr.InvalidRequest)
	if !canShare || sharingRefused { // read the bytes, and write them as a new part
		var body *payload.Body
		var done func()
		if body, done, err = s.readSource(r, &src, key, srcRange, up.ChecksumAlgorithm); err == nil {
			defer done()
			copied, err = s.putPart(r, on, up, number, body, encrypter)
		}
	}
	if err != nil {
		return err
	}
	request.SetEncryptionHeaders(w.Header(), up.Encryption)
	setSourceVersionHeader(w.Header(), &src)
	doc := &s3xml.CopyPartResult{LastModified: copied.Modified, ETag: request.Quote(copied.ETag)}
	if namesChecksum { // AWS does not show the default checksum here
		setXMLChecksums(&doc.Checksums, copied.Checksums)
		doc.ChecksumType = "" // AWS offers it for objects only
	}
	return request.WriteXML(w, doc)
}

// sharablePart reports whether UploadPartCopy can share the blocks of the range want instead of copying the bytes. If
// so, it returns the size and the digests of the new part. first has the part of src in which the range begins.
//
// The range must be exactly one part of src, or a whole object without parts. The digests of other ranges are unknown,
// and sharing a piece of a block would keep the whole block on the disks.
func (s *Service) sharablePart(src *client.Object, first client.PartRange, want span,
	up *client.Upload) (client.Part, bool) {
	encrypted := src.Encryption != nil || up.Encryption != nil
	if encrypted || !s.Classes.suits(src, &up.Bucket, up.Meta.StorageClass) {
		return client.Part{}, false
	}
	parts := first.Parts
	offset := first.Offset
	// A foreign ETag was imported from another store, and one with a dash is computed from parts.
	etagIsMD5 := !src.ForeignETag && !strings.Contains(src.ETag, "-")
	if src.Parts.Len() == 0 && etagIsMD5 { // the whole object can serve as one part
		parts = []client.Part{{Size: src.Size, ETag: src.ETag, Checksums: src.Checksums}}
	}
	for _, p := range parts {
		isWantedRange := offset == want.off && p.Size == want.n
		if isWantedRange && !p.ForeignETag {
			sums := slices.DeleteFunc(slices.Clone(p.Checksums),
				func(c client.Checksum) bool { return c.Algorithm != up.ChecksumAlgorithm })
			hasNeededChecksum := len(sums) > 0 || up.ChecksumAlgorithm == ""
			return client.Part{Size: p.Size, ETag: p.ETag, Checksums: sums}, hasNeededChecksum
		}
		offset += p.Size
	}
	return client.Part{}, false
}

// partSource returns the source object and the range to copy.
func (s *Service) partSource(r *request.Request, on *request.Resource) (client.Object, span, error) {
	ref, err := r.Source()
	if err != nil {
		return client.Object{}, span{}, err
	}
	src, err := s.Store.GetObject(r.Context(), ref, r.OwnerHeader("X-Amz-Source-Expected-Bucket-Owner"))
	const keepsTags = false // a part has none
	// This comes before the check of err, because not every caller may learn that the source is missing.
	if denied := s.Access.AllowSource(r, on, ref, &src, err, keepsTags); denied != nil {
		return src, span{}, denied
	}
	if err != nil {
		if src.DeleteMarker {
			return src, span{}, deleteMarkerSourceError(ref, &src)
		}
		return src, span{}, request.SourceError(ref, r, err)
	}
	if err := checkSource(request.ReadConditions(r.Header, request.SourceConditions, r.Start), &src); err != nil {
		return src, span{}, err
	}
	part, err := copyRange(r.Header.Get("X-Amz-Copy-Source-Range"), src.Size)
	if err == nil && part.n > request.MaxPart {
		err = s3err.InvalidRequest.Withf(
			"The specified copy source is larger than the maximum allowable size for a copy source: %d",
			request.MaxPart)
	}
	return src, part, err
}

// checkSource evaluates the x-amz-copy-source-if-* headers.
func checkSource(c client.Condition, o *client.Object) error {
	if failed := request.FailedCondition(c, o); failed != "" {
		return s3err.PreconditionFailed.WithField("Condition", "x-amz-copy-source-"+failed)
	}
	return nil
}
