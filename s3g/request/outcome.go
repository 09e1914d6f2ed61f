package request

import (
	"crypto/tls"
	"net/http"
	"net/netip"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/security/browser"
	"github.com/mini-ozone/mini-ozone/internal/tracing"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// Recorder receives what the logs say about a request. It returns nothing, so no response can depend on what an
// earlier step has recorded.
type Recorder interface {
	// Decided records a decision. The audit log shows the first denial or, without one, the first decision.
	Decided(Verdict)
	// Transferred records the size in bytes of the object that the request reads or writes.
	Transferred(size int64)
	// Deleted records the results of DeleteObjects.
	Deleted([]Deletion)
	// Failed records the error that the client gets.
	Failed(error)
}

// Verdict is a decision for the audit log.
type Verdict struct {
	Action, Resource string
	authz.Decision
	Caller *iam.Caller // nil: who signed the request
	Op     string      // the operation of MinIO's admin API; "" for others
	Names  []string    // as in iam.Request.Names
}

// Deletion is the result for one key of DeleteObjects.
type Deletion struct {
	s3xml.Deleted
	Err *s3err.Error
}

// Outcome is how a request has ended. It is the Recorder of the request, and all that logs, traces and metrics get
// after the response. It must not give them the request or its error: a client's texts come only from shown.go.
type Outcome struct {
	Span tracing.Span
	Size int64 // see Transferred

	// End sets these.
	ID             string
	Op             string // see Request.Operation
	Target         Target
	Proto          string
	TLS            *tls.ConnectionState
	Addr           netip.Addr // of the client; invalid if a proxy does not say it
	UntrustedProxy bool
	Aborted        bool // the response is not complete
	Signature      sigv4.Kind
	Caller         *iam.Caller // whose signature was verified, or nil
	Start          time.Time
	UntilResponse  time.Duration // 0 without a response
	Took           time.Duration
	Status         int
	ContentLength  int64 // of the request; -1 if unknown
	Sent           int64 // bytes of the response's body

	request   *Request
	verdict   *Verdict // nil: the request ended before a decision
	deletions []Deletion
	err       error
	names     []string // see Names
}

// End completes the outcome of r, whose response has ended.
func (o *Outcome) End(r *Request) {
	w := r.Writer
	o.request = r
	o.ID = r.ID
	o.Op = r.Operation()
	o.Target = r.Target
	o.Proto = r.Proto
	o.TLS = r.TLS
	o.Addr = r.Client.Addr
	o.UntrustedProxy = r.Client.UntrustedProxy
	o.Aborted = w.Abort
	o.Signature = r.Auth.Kind
	o.Caller = r.Caller
	o.Start = r.Start
	if !w.Started.IsZero() {
		o.UntilResponse = w.Started.Sub(r.Start)
	}
	o.Took = time.Since(r.Start)
	o.Status = w.Status
	o.ContentLength = r.ContentLength
	o.Sent = w.Bytes
}

// maxNames is how many names are kept for a request: more than the keys of DeleteObjects.
const maxNames = 2000

// Decided implements Recorder. A request can need several authorization decisions, but its audit record has only one
// verdict: the first denial or, if all is allowed, the first decision. The other resources that the request was allowed
// to use are listed in the record by name.
func (o *Outcome) Decided(verdict Verdict) {
	o.names = append(o.names, verdict.Names...) // the users, groups and so on that an IAM request mentions
	switch {
	case o.verdict == nil:
		o.verdict = new(verdict)
	case verdict.Allowed:
		o.listAllowedResource(verdict.Resource)
	case o.verdict.Allowed: // this is the first denial, which replaces the earlier verdict
		allowedEarlier := o.verdict.Resource
		o.verdict = new(verdict)
		o.listAllowedResource(allowedEarlier)
	}
}

// listAllowedResource adds a resource to the names in the audit record, unless the verdict already shows the resource,
// or the list is full.
func (o *Outcome) listAllowedResource(resource string) {
	if resource != o.verdict.Resource && len(o.names) < maxNames {
		o.names = append(o.names, resource)
	}
}

// Transferred implements Recorder.
func (o *Outcome) Transferred(size int64) { o.Size = size }

// Deleted implements Recorder.
func (o *Outcome) Deleted(results []Deletion) { o.deletions = results }

// Failed implements Recorder.
func (o *Outcome) Failed(err error) { o.err = err }

// HasError reports whether the request has ended with an error, perhaps after the status of a success.
func (o *Outcome) HasError() bool { return o.err != nil }

// IsDecided reports whether the request has got as far as a permission check.
func (o *Outcome) IsDecided() bool { return o.verdict != nil }

// IsAllowed reports whether the request has had permission checks, and has passed them all.
func (o *Outcome) IsAllowed() bool { return o.verdict != nil && o.verdict.Allowed }

// User returns who has sent the request, or nil if that is not verified. It is usually the signer. But a handler may
// have identified the caller in another way, as STS does with the token of an identity provider.
func (o *Outcome) User() *iam.Caller {
	if o.verdict != nil && o.verdict.Caller != nil {
		return o.verdict.Caller
	}
	return o.Caller
}

// OwnerID returns the canonical id of the name under which the request has acted in the store, or "" if it has none.
func (o *Outcome) OwnerID() string {
	if name := client.Caller(o.request.Context()); name != "" {
		return identity.CanonicalID(name)
	}
	return ""
}

// HasCredentials reports whether the request has tried to identify its sender.
func (o *Outcome) HasCredentials() bool {
	r := o.request
	isPresigned := r.Query.Has("X-Amz-Credential") || r.Query.Has("AWSAccessKeyId")
	return r.Auth.AccessKey != "" || r.Header.Get("Authorization") != "" || isPresigned
}

// Remote returns the address of the client for logs.
func (o *Outcome) Remote() string {
	if o.request.Client.Proxied {
		return o.Addr.String()
	}
	return o.request.RemoteAddr
}

// HasFailureStatus reports whether the status is that of a failure. A HEAD that finds nothing is none: mounts ask
// whether a name exists before each new file, and the answer no would crowd out the real failures.
func (o *Outcome) HasFailureStatus() bool {
	if o.Status == http.StatusNotFound && o.request.Method == http.MethodHead {
		// An object's missing bucket is a mistake, though, which a response without a body cannot name.
		return o.request.Key != "" && o.Code() == s3err.NoSuchBucket.Code
	}
	return o.Status >= http.StatusBadRequest
}

// IsOfConsole reports whether the request says that the web console has sent it. Any client can say so.
func (o *Outcome) IsOfConsole() bool { return o.request.Header.Get(browser.ConsoleHeader) != "" }

// IsStream reports whether the response was one without an end, such as that of "mc watch" or "mc admin trace". An
// object can have the same content type, and is no such stream.
func (o *Outcome) IsStream() bool {
	canStream := o.Op == "ListenBucketNotification" || o.Op == "MinIOAdmin"
	return canStream && o.request.Writer.Header().Get("Content-Type") == "text/event-stream"
}

// ClientHasGone reports whether the response has broken off because the client has disconnected or stopped reading.
func (o *Outcome) ClientHasGone() bool {
	isUnheard := o.request.Writer.Undelivered || o.request.Context().Err() != nil
	return o.Aborted && isUnheard
}

// Deny returns AccessDenied, and records the reason for the audit log.
func (r *Request) Deny(reason string) *s3err.Error {
	denial := authz.Decision{Reason: reason}
	r.Record.Decided(Verdict{Action: r.Action, Resource: r.Bucket + "/" + r.Key, Decision: denial})
	return s3err.AccessDenied
}

// Unrecorded returns a copy of r for decisions without which the request can go on. The logs do not record them.
func (r *Request) Unrecorded() *Request {
	unrecorded := *r
	unrecorded.Record = new(Outcome)
	return &unrecorded
}
