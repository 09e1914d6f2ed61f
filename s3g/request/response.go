package request

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

var (
	XMLType    = []string{"application/xml"}
	JSONType   = []string{"application/json"}
	ZeroLength = []string{"0"}
)

// documentBuffers saves a fifth of the memory that a listing allocates.
var documentBuffers = sync.Pool{New: func() any { return new([]byte) }}

// WriteXML sends 200 and a document.
func WriteXML(w http.ResponseWriter, v any) error {
	buffer := documentBuffers.Get().(*[]byte)
	*buffer = s3xml.Append((*buffer)[:0], v)
	if err := WriteDocument(w, http.StatusOK, XMLType, *buffer); err != nil {
		return err // after a failed write, HTTP/2 may still read the buffer
	}
	documentBuffers.Put(buffer)
	return nil
}

// WriteDocument sends a document of that content type.
func WriteDocument(w http.ResponseWriter, status int, contentType []string, doc []byte) error {
	h := w.Header()
	h["Content-Type"] = contentType
	h["Content-Length"] = []string{strconv.Itoa(len(doc))}
	w.WriteHeader(status)
	if len(doc) == 0 { // after 204, HTTP/2 refuses even an empty write
		return nil
	}
	_, err := w.Write(doc)
	return err
}

// WriteEmpty sends 200 without a body.
func WriteEmpty(w http.ResponseWriter) error {
	w.Header()["Content-Length"] = ZeroLength
	w.WriteHeader(http.StatusOK)
	return nil
}

// WriteNoContent sends 204.
func WriteNoContent(w http.ResponseWriter) error {
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// WriteJSON sends 200 and v.
func WriteJSON(w http.ResponseWriter, v any) error {
	doc, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w.Header()["Cache-Control"] = []string{"no-store"}
	return WriteDocument(w, http.StatusOK, JSONType, doc)
}

// SetEncryptionHeaders sets the response headers about the encryption of an object, a part or an
// upload.
func SetEncryptionHeaders(h http.Header, e *client.Encryption) {
	switch {
	case e == nil:
		return
	case e.Kind == sse.KindCustomer:
		h[CustomerPrefix+"Algorithm"] = []string{e.Algorithm}
		h[CustomerPrefix+"Key-Md5"] = []string{e.CustomerKeyMD5}
	case e.Kind == sse.KindKMS:
		h[SSEKeyIDHeader] = []string{e.KeyID}
		if e.BucketKey {
			h[SSEBucketKey] = []string{"true"}
		}
		h[SSEHeader] = []string{e.Algorithm}
	default:
		h[SSEHeader] = []string{e.Algorithm}
	}
}

// TrueValue is the value of headers that are true.
var TrueValue = []string{"true"}

// VersionName converts om's id of a version for clients.
func VersionName(id string) string { return cmp.Or(id, nullVersion) }

// SetVersionHeader sets x-amz-version-id if the bucket of o is or was versioned.
func SetVersionHeader(h http.Header, o *client.Object) {
	if o.Bucket.Versioning != "" {
		h["X-Amz-Version-Id"] = []string{VersionName(o.VersionID)}
	}
}

// SetNewVersionHeader sets x-amz-version-id in the response to a write. Unlike the response to a
// read, it does not include the header for a null version.
func SetNewVersionHeader(h http.Header, o *client.Object) {
	if o.VersionID != "" {
		SetVersionHeader(h, o)
	}
}

// MarkerError returns the error for a request that finds a delete marker. Without a version id
// the object does not exist; with the id of the marker, only DELETE is allowed. As on AWS,
// requests for tags always mean the marker itself.
func MarkerError(r *Request, o *client.Object) error {
	e := s3err.NoSuchKey.WithField("Key", r.Key)
	addressesMarker := r.Query.Get("versionId") != "" || r.Target.Sub == "tagging"
	if addressesMarker {
		e = s3err.MethodNotAllowed.WithField("Method", r.Method).WithField("ResourceType", "DeleteMarker").
			WithHeader("Allow", http.MethodDelete).
			WithHeader("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
	}
	if o.Imported { // the marker was copied from another store
		e = e.WithHeader("X-Amz-Replication-Status", "REPLICA")
	}
	return e.WithHeader("X-Amz-Delete-Marker", "true").WithHeader("X-Amz-Version-Id", VersionName(o.VersionID))
}

// CORSVary is the Vary header of responses for a bucket with CORS rules.
var CORSVary = []string{"Origin, Access-Control-Request-Headers, Access-Control-Request-Method"}

// NoteCORS records whether b, the addressed bucket, has CORS rules. If it has, the Vary header of
// every response contains Origin. Otherwise browsers would give a script the copy that they cached
// for an <img>, which has no CORS headers.
func (r *Request) NoteCORS(b client.Bucket) {
	if _, ok := b.Documents[client.DocumentCORS]; ok {
		r.Writer.Vary = CORSVary
	}
}
