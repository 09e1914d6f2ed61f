package objects

import (
	"errors"
	"net/http"
	"net/url"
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

const (
	maxParts    = 10000   // the highest part number and the largest number of parts
	maxComplete = 4 << 20 // bytes of the document that lists them, with checksums
)

// CreateMultipartUpload handles POST ?uploads. The request contains everything about the object except
// its bytes.
func (s *Service) CreateMultipartUpload(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	meta, err := request.ParseMeta(r)
	if err != nil {
		return err
	}
	protection, err := s.protection(r, on)
	if err != nil {
		return err
	}
	if err := s.Access.AllowProperties(r, on, meta.Tags, &protection); err != nil {
		return err
	}
	if err := s.checkUploadCondition(r, on); err != nil {
		return err
	}
	o := client.UploadOptions{Meta: meta, Protection: protection, ExpectedOwner: r.ExpectedOwner(on),
		Initiator: r.Initiator()}
	if err := s.Access.HandOverUpload(r, on, &o); err != nil {
		return err
	}
	if o.ChecksumAlgorithm, o.ChecksumType, err = uploadChecksum(r.Header); err != nil {
		return err
	}
	encrypter, err := s.Encryption.WriteEncrypter(r, on)
	if err != nil {
		return err
	}
	o.Encryption = encrypter.Encryption()
	up, err := s.Store.CreateUpload(r.Context(), r.KeyRef(), o)
	if err != nil {
		return err
	}
	request.SetEncryptionHeaders(w.Header(), up.Encryption)
	if o.ChecksumAlgorithm != "" {
		w.Header()["X-Amz-Checksum-Algorithm"] = []string{o.ChecksumAlgorithm}
		w.Header()["X-Amz-Checksum-Type"] = []string{o.ChecksumType}
	}
	s.Buckets.SetAbortDate(w.Header(), r, &up)
	return request.WriteXML(w, &s3xml.InitiateMultipartUploadResult{Bucket: r.Bucket, Key: r.Key, UploadID: up.ID})
}

// CompleteMultipartUpload handles POST ?uploadId: om creates the object from the listed parts in one step.
func (s *Service) CompleteMultipartUpload(w http.ResponseWriter, r *request.Request, resource *request.Resource) error {
	// If the upload is missing, go on with the zero Upload. The client may be retrying a request that has succeeded,
	// and om then repeats its response.
	upload, err := s.Access.UploadOf(r, resource)
	if err != nil && !errors.Is(err, ozerr.NoSuchUpload) {
		return err
	}

	options, err := completeOptions(r, &upload)
	if err != nil {
		return err
	}
	if err := s.Encryption.CheckCompleteKey(r, &upload); err != nil {
		return err
	}
	parts, err := readParts(r)
	if err != nil {
		return err
	}
	if err := s.prepareObjectChecksum(r, resource, &upload, parts, &options); err != nil {
		return err
	}

	object, err := s.Store.CompleteUpload(r.Context(), r.UploadRef(resource), parts, options)
	if errors.Is(err, ozerr.BadDigest) && len(options.Checksums) > 0 {
		return wrongChecksum(options.Checksums[0].Algorithm) // S3's message names the client's algorithm
	}
	if err != nil {
		return err
	}
	s.Ended.Add(uploadHash(r), struct{}{})

	doc := &s3xml.CompleteMultipartUploadResult{
		Location: s.location(r), Bucket: r.Bucket, Key: r.Key, ETag: request.Quote(object.ETag),
	}
	setXMLChecksums(&doc.Checksums, object.Checksums)
	request.SetNewVersionHeader(w.Header(), &object)
	encryption.SetManagedEncryptionHeaders(w.Header(), object.Encryption)
	s.Buckets.SetExpiration(w.Header(), r, &object)
	return request.WriteXML(w, doc)
}

// prepareObjectChecksum adds the checksum of a multipart object to options, in the two cases in which om does not
// compute it from the parts.
func (s *Service) prepareObjectChecksum(r *request.Request, resource *request.Resource, upload *client.Upload,
	parts []client.Part, options *client.CompleteOptions) error {
	// Case 1: the client chose an algorithm that om does not know, so the gateway combines the checksums of the parts.
	if err := prepareCompositeChecksum(options, upload, parts); err != nil {
		return err
	}
	// Case 2: the client chose no algorithm, so the object gets the default checksum. An upload that was not found has
	// an empty algorithm too, but is left to om: the request may be the retry of a successful completion.
	if uploadExists(upload) && upload.ChecksumAlgorithm == "" {
		return s.addDefaultChecksum(r.Context(), r.UploadRef(resource), options, parts)
	}
	return nil
}

// uploadExists reports whether a lookup has found the upload. A failed lookup returns the zero Upload.
func uploadExists(upload *client.Upload) bool { return upload.ID != "" }

// location returns the URL of the object, in the style of the request.
func (s *Service) location(r *request.Request) string {
	u := url.URL{Scheme: "http", Host: r.Host, Path: "/" + r.Key}
	if r.Client.TLS {
		u.Scheme = "https"
	}
	if request.VirtualBucket(r.Context(), r.Host, s.Access.Domains) == "" {
		u.Path = "/" + r.Bucket + u.Path
	}
	u.RawPath = request.URLName(u.Path) // net/url leaves a plus, which readers of AWS's URLs take for a space
	return u.String()
}

// completeOptions reads the headers of CompleteMultipartUpload.
func completeOptions(r *request.Request, up *client.Upload) (client.CompleteOptions, error) {
	o := client.CompleteOptions{ExpectedSize: -1} // any size
	var err error
	if o.Condition, err = request.WriteCondition(r.Header); err != nil {
		return o, err
	}
	if v := r.Header.Get("X-Amz-Mp-Object-Size"); v != "" {
		if o.ExpectedSize, err = strconv.ParseInt(v, 10, 64); err != nil || o.ExpectedSize < 0 {
			return o, s3err.InvalidRequest.Withf("Value for x-amz-mp-object-size header is invalid: '%s'",
				request.Text(v))
		}
	}
	withDefaults := withDefaultChecksum(*up)
	kind, err := completeType(r, &withDefaults)
	if err != nil {
		return o, err
	}
	o.Checksums, err = objectChecksums(r.Header, kind)
	return o, err
}

// readParts reads the list of parts of CompleteMultipartUpload.
func readParts(r *request.Request) ([]client.Part, error) {
	body, err := request.ReadBody(r, payload.Options{MaxSize: maxComplete, ObjectChecksums: true})
	if err != nil {
		return nil, err
	}
	doc := new(s3xml.CompleteMultipartUpload)
	if err := s3xml.Unmarshal(body, doc); err != nil {
		return nil, err
	}
	switch {
	case len(doc.Parts) == 0:
		return nil, s3err.MalformedXML
	case len(doc.Parts) > maxParts:
		return nil, s3err.MalformedXML.WithLimit("%d parts", maxParts)
	}
	parts := make([]client.Part, len(doc.Parts))
	for i := range doc.Parts {
		if parts[i], err = completedPart(&doc.Parts[i]); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

// completedPart checks and converts one entry in the list of CompleteMultipartUpload.
func completedPart(p *s3xml.CompletedPart) (client.Part, error) {
	if p.PartNumber == nil || p.ETag == nil {
		return client.Part{}, s3err.MalformedXML
	}
	n := *p.PartNumber
	switch {
	case n < 1:
		return client.Part{}, s3err.Argument("PartNumber", strconv.Itoa(n), "PartNumber must be >= 1")
	case n > maxParts:
		return client.Part{}, badPartNumber(strconv.Itoa(n))
	}
	part := client.Part{Number: n, ETag: request.Unquote(strings.TrimSpace(*p.ETag))}
	valid := true
	p.Each(func(alg, value string) {
		valid = valid && payload.Valid(alg, value)
		part.Checksums = append(part.Checksums, client.Checksum{Algorithm: alg, Value: value})
	})
	if !valid || len(part.Checksums) > 1 {
		return client.Part{}, s3err.Argument("Checksum", "", "Invalid Base64 or multiple checksums present in request")
	}
	return part, nil
}
