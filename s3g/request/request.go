// Package request represents S3 requests: what their URL, headers and documents say, and how they are answered.
// It knows neither the store nor permissions.
package request

import (
	"cmp"
	"net/http"
	"net/url"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/frontend/forwarded"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// Handler is an S3 operation. It either writes the complete response and returns nil, or writes
// nothing and returns an error, which WriteError converts to S3 XML. An error after the first byte of
// a body breaks the connection, so that no client takes a truncated body for a complete one.
type Handler func(w http.ResponseWriter, r *Request, on *Resource) error

// Request is an S3 request, with the caller and the request id in its context. Parsing and authentication fill it in;
// for a form or a website, its handler does a part of that. What is looked up for it is a Resource, and how it ends
// is an Outcome.
type Request struct {
	*http.Request

	// When it arrives.
	ID       string // x-amz-request-id
	Start    time.Time
	Received *http.Request // unchanged; Request holds the host that the client addressed
	Client   forwarded.Client
	Region   string // of the gateway
	Writer   *frontend.Writer
	Incoming *frontend.Body // nil if empty
	Budget   *authz.Budget  // for all its decisions
	Record   Recorder

	// What it addresses.
	Endpoint *Endpoint  // nil: S3
	Bucket   string     // "" for the service
	Key      string     // "" for a bucket
	Query    url.Values // decoded once
	Target   Target     // for the router
	// Folder is the folder below .snapshot/ that the request reads, and SourceFolder that of the source of a copy.
	// Key is the real key, without it.
	Folder, SourceFolder snapshotpath.Folder

	// Its route.
	Op     string // the name of the operation; "" if there is none
	Action string // the permission that it needs

	// Imports means that it copies a version, or a change of it, from another store.
	Imports bool

	// Kept is nil unless it writes to a bucket or an object.
	Kept *Kept

	// Who sends it.
	Auth   sigv4.Auth
	Caller *iam.Caller // whose signature was verified; nil for anonymous callers and in open mode
	Secret string      // of the caller; "" in open mode
	Token  string      // of the caller's session; "" for permanent keys

	// BodyEnded means that the whole body has been read, so the client can no longer delay what is decided from now on.
	// It is only set in secure mode.
	BodyEnded bool
	// Confirm decides again whether the caller may make the request. It is nil in open mode.
	Confirm func(*Request) error
	// Revoked is like Confirm, but changes nothing and returns only denials.
	Revoked func(*Request) error

	IAMVersion uint64 // Caller comes from this version of IAM, or from a later one
}

// BucketRef returns the addressed bucket.
func (r *Request) BucketRef() client.BucketRef { return client.S3Bucket(r.Bucket) }

// KeyRef returns the addressed key, with the version that versionId names.
func (r *Request) KeyRef() client.KeyRef {
	return client.KeyRef{BucketRef: r.BucketRef(), Key: r.Key, VersionID: r.Query.Get("versionId"), At: r.Folder.At}
}

// CurrentRef returns the addressed key without a version. This is what writes change: their versionId is only
// the id that an imported version keeps.
func (r *Request) CurrentRef() client.KeyRef {
	return client.KeyRef{BucketRef: r.BucketRef(), Key: r.Key}
}

// UnknownOperation is what logs and metrics call a request without a route.
const UnknownOperation = "Unknown"

// Operation returns the name of the operation for logs and metrics.
func (r *Request) Operation() string {
	return cmp.Or(r.Op, UnknownOperation)
}

// ReleaseMemoryIfLargeRead is called before n bytes of an object are read. A large read reserves its own buffers as it
// goes, so it gives back the memory that the gateway has reserved for the request.
func (r *Request) ReleaseMemoryIfLargeRead(n int64) {
	if n > client.SmallBody {
		r.Writer.ReleaseMemory()
	}
}

// Endpoint is what clients reach at the address of S3 besides S3 itself, such as the websites of buckets.
type Endpoint struct {
	Level Level // of its routes
	// Recognises reports whether a request is for this endpoint, and sets the bucket and the key.
	Recognises func(r *Request) (bool, error)
	// Document returns the document of an error, and sets its headers. nil: as in S3
	Document func(h http.Header, e *s3err.Error, resource, requestID string) []byte
}

// Level is the kind of resource that a request addresses.
type Level int

const (
	Service    Level = iota // /
	Bucket                  // /bucket
	Object                  // /bucket/key
	Control                 // /v20180820/tags/ARN, of S3 Control
	IAM                     // / with an Action of IAM or STS
	MinIOAdmin              // /minio/admin/v3/operation, signed without a region
	Scrape                  // metrics, for Prometheus
	Site                    // a page of the website of a bucket, which is in the host name
)

// Target holds the properties of a request, besides the method, that the router compares with the routes.
type Target struct {
	Level Level
	Sub   string
	Copy  bool
}
