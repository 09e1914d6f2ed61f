// A version is written with MinIO's headers for replication, so that Mini Ozone and MinIO keep its id, its date and
// its ETag. Other stores ignore these headers.

package s3client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// Refusal is a reason why a version cannot be written, which another attempt would not change.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// ErrNotEncrypted says that a store has ignored the request to encrypt a version.
const ErrNotEncrypted = Refusal("the target does not encrypt the object")

// Body is the content of a version or of a part, with the digests by which the store verifies it.
type Body struct {
	Reader   io.Reader
	Size     int64
	MD5      string // in hexadecimal digits; any other text, such as the ETag of a multipart upload, is ignored
	Checksum Checksum
}

// addTo makes b the body of r, and adds the digests by which the store can verify it. A composite checksum is left out,
// because it is computed from the checksums of parts, and not from the bytes.
func (b Body) addTo(r *Request) {
	r.Body = b.Reader
	r.Size = b.Size
	if sum := MD5In(b.MD5, nil); sum != nil {
		r.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum))
	}
	if b.Checksum.Value != "" && !b.Checksum.Composite {
		r.Header.Set(checksumPrefix+b.Checksum.Algorithm, b.Checksum.Value)
	}
}

// changeRequest returns a request that changes a version, or one of its documents, such as "tagging".
func (s *Client) changeRequest(v Version, method, document string) Request {
	r := v.Request(method, document)
	// If this client writes replicas, mark the change as one, so that the receiving store does not replicate it again.
	// MinIO looks for ReplicationHeader, and Mini Ozone for ReplicaHeader.
	if s.Replicates {
		r.Header.Set(api.ReplicationHeader, "true")
		r.Header.Set(api.ReplicaHeader, "true")
		// Other S3 stores may refuse this header. A version id shows that it is safe, because only MinIO and Mini Ozone
		// are sent ids.
		if v.ID != "" {
			r.Header.Set("X-Amz-Replication-Status", "REPLICA")
		}
	}
	return r
}

// datedRequest returns a request that adds a version or a delete marker, and asks the store to keep its date and its
// ETag, unless s.WritesAsNew is set.
func (s *Client) datedRequest(v Version, method, document string) Request {
	r := s.changeRequest(v, method, document)
	if s.WritesAsNew {
		return r
	}
	r.Header.Set(api.ReplicationHeader, "true")
	r.Header.Set(api.SourceDateHeader, v.Date.UTC().Format(time.RFC3339Nano))
	if v.ETag != "" {
		r.Header.Set(api.SourceETagHeader, v.ETag)
	}
	return r
}

// AddProperties adds the content headers, metadata, storage class, locks and tags of v to the headers of a write.
func (v Version) AddProperties(h http.Header) {
	maps.Copy(h, v.ImmutableHeaders)
	if v.StorageClass != "" {
		h.Set("X-Amz-Storage-Class", v.StorageClass)
	}
	// At leaves out a retention that has ended or is about to, because the store may refuse it.
	if r := v.Retention.At(time.Now()); r.Mode != "" {
		h.Set(lockMode, r.Mode)
		h.Set(lockUntil, r.Until.UTC().Format(time.RFC3339Nano))
	}
	if v.Held() {
		h.Set(legalHold, "ON")
	}
	if len(v.Tags) > 0 {
		tags := url.Values{}
		for name, value := range v.Tags {
			tags.Set(name, value)
		}
		h.Set("X-Amz-Tagging", s3utils.QueryEncode(tags))
	}
}

// Put writes a version with one request, if the conditions are met. A copy that should be encrypted and is not is
// removed again.
func (s *Client) Put(ctx context.Context, v Version, body Body, conditions http.Header) error {
	r := s.datedRequest(v, http.MethodPut, "")
	v.AddProperties(r.Header)
	maps.Copy(r.Header, conditions)
	body.Checksum = v.Checksum
	body.addTo(&r)
	h, err := s.Send(ctx, r)
	if err != nil {
		return err
	}
	if v.Encrypted() && h.Get(EncryptionHeader) == "" {
		// The unencrypted copy is removed by the id that the store has given it. A DELETE without an id might only add
		// a delete marker.
		v.ID = h.Get("X-Amz-Version-Id")
		return errors.Join(ErrNotEncrypted, s.Remove(ctx, v, nil))
	}
	return v.checkID(h.Get("X-Amz-Version-Id"))
}

// checkID returns an error unless the store has given the version the id that it should have.
func (v Version) checkID(given string) error {
	if v.ID != "" && v.ID != cmp.Or(given, "null") {
		return Refusal("the target has not kept the id of the version")
	}
	return nil
}

// PutMarker adds a delete marker, and confirms that the store has it. While its versioning is suspended, MinIO answers
// with success and stores nothing.
func (s *Client) PutMarker(ctx context.Context, v Version) error {
	r := s.datedRequest(v, http.MethodDelete, "")
	r.Header.Set(api.SourceMarkerHeader, "true")
	if _, err := s.Send(ctx, r); err != nil {
		return err
	}
	stored, err := s.Head(ctx, v)
	isObject := err == nil && !stored.Marker
	if Status(err) == http.StatusNotFound || isObject {
		return Refusal("the target has not kept the delete marker: is its versioning suspended?")
	}
	return err
}

// Remove deletes a version, or its key if the version has no id. It succeeds if there is nothing to delete.
// extraHeaders can add conditions, or bypass the retention.
func (s *Client) Remove(ctx context.Context, version Version, extraHeaders http.Header) error {
	var r Request
	if version.ID == "" {
		// In a versioned bucket, deleting a key creates a delete marker. Tell the store which date to give the marker.
		r = s.datedRequest(version, http.MethodDelete, "")
	} else {
		r = s.changeRequest(version, http.MethodDelete, "")
	}
	maps.Copy(r.Header, extraHeaders)

	_, err := s.Send(ctx, r)
	if isNothingToDelete(err) {
		return nil
	}
	return err
}

// isNothingToDelete reports whether the error of a DELETE shows that the store does not have the version. That includes
// a store that rejects the key or the version id as invalid, since it cannot have stored anything under them.
func isNothingToDelete(err error) bool {
	switch response := minio.ToErrorResponse(err); response.Code {
	case "NoSuchKey", "NoSuchVersion", "XMinioInvalidObjectName":
		return true
	case "InvalidArgument":
		return response.Message == "Invalid version id specified"
	}
	return false
}

// SetTags replaces the tags of a version. Like the locks, they have a request of their own: after a copy of a version
// onto itself, which MinIO's replication uses, MinIO may store the version without its encryption.
func (s *Client) SetTags(ctx context.Context, v Version, tags map[string]string) error {
	var doc tagging
	for key, value := range tags {
		doc.TagSet.Tag = append(doc.TagSet.Tag, tag{key, value})
	}
	return s.putDocument(ctx, s.changeRequest(v, http.MethodPut, "tagging"), doc)
}

// SetRetention replaces the retention of a version. To shorten one in GOVERNANCE mode, or to change the mode, it
// needs bypass.
func (s *Client) SetRetention(ctx context.Context, v Version, to Retention, bypass bool) error {
	// This local type has the same name as the package's, because encoding/xml names the root element after it.
	type Retention struct {
		Mode, RetainUntilDate string `xml:",omitempty"`
	}
	doc := Retention{Mode: to.Mode}
	r := s.changeRequest(v, http.MethodPut, "retention")
	if to.Mode != "" {
		doc.RetainUntilDate = to.Until.UTC().Format(time.RFC3339Nano)
	}
	if bypass {
		r.Header.Set("X-Amz-Bypass-Governance-Retention", "true")
	}
	return s.putDocument(ctx, r, doc)
}

// SetLegalHold sets the legal hold of a version to "ON" or "OFF".
func (s *Client) SetLegalHold(ctx context.Context, v Version, status string) error {
	type LegalHold struct{ Status string }
	return s.putDocument(ctx, s.changeRequest(v, http.MethodPut, "legal-hold"), LegalHold{status})
}

func (s *Client) putDocument(ctx context.Context, r Request, doc any) error {
	text, err := xml.Marshal(doc)
	if err != nil {
		return err
	}
	return s.putText(ctx, r, text)
}

func (s *Client) putText(ctx context.Context, r Request, text []byte) error {
	sum := md5.Sum(text)
	Body{Reader: bytes.NewReader(text), Size: int64(len(text)), MD5: hex.EncodeToString(sum[:])}.addTo(&r)
	_, err := s.Send(ctx, r)
	return err
}
