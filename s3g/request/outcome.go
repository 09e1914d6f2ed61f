package request

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/tracing"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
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

// Outcome is how a request has ended. It is the Recorder of the request, and logs and metrics get it after the
// response.
type Outcome struct {
	Request  *Request
	Response *frontend.Writer
	Span     tracing.Span
	Took     time.Duration

	Verdict   *Verdict // nil: the request ended before a decision
	Size      int64
	Deletions []Deletion
	Err       error

	names []string // see Names
}

// maxNames is how many names are kept for a request: more than the keys of DeleteObjects.
const maxNames = 2000

// Decided implements Recorder. A request can need several authorization decisions, but its audit record has only one
// verdict: the first denial or, if all is allowed, the first decision. The other resources that the request was allowed
// to use are listed in the record by name.
func (o *Outcome) Decided(verdict Verdict) {
	o.names = append(o.names, verdict.Names...) // the users, groups and so on that an IAM request mentions
	switch {
	case o.Verdict == nil:
		o.Verdict = new(verdict)
	case verdict.Allowed:
		o.listAllowedResource(verdict.Resource)
	case o.Verdict.Allowed: // this is the first denial, which replaces the earlier verdict
		allowedEarlier := o.Verdict.Resource
		o.Verdict = new(verdict)
		o.listAllowedResource(allowedEarlier)
	}
}

// listAllowedResource adds a resource to the names in the audit record, unless the verdict already shows the resource,
// or the list is full.
func (o *Outcome) listAllowedResource(resource string) {
	if resource != o.Verdict.Resource && len(o.names) < maxNames {
		o.names = append(o.names, resource)
	}
}

// Names returns what the request is about besides the resource of its Verdict: the other resources that it was
// allowed to use, and the users, groups, policies and access keys in its parameters.
func (o *Outcome) Names() []string { return slices.Compact(slices.Sorted(slices.Values(o.names))) }

// Transferred implements Recorder.
func (o *Outcome) Transferred(size int64) { o.Size = size }

// Deleted implements Recorder.
func (o *Outcome) Deleted(results []Deletion) { o.Deletions = results }

// Failed implements Recorder.
func (o *Outcome) Failed(err error) { o.Err = err }

// Failure returns the code and the text of the request's error, without credentials; both are "" after a success.
func (o *Outcome) Failure() (code, reason string) {
	if o.Err == nil {
		return "", ""
	}
	code = Translate(o.Request, o.Err).Code
	if e := iam.AsError(o.Err); e != nil && code == s3err.InternalError.Code { // S3 does not know the errors of IAM
		code = e.Code
	}
	reason = o.Err.Error()
	if quotesCredentials := strings.HasPrefix(code, "Authorization"); quotesCredentials {
		reason, _, _ = strings.Cut(reason, `"`)
	}
	return code, reason
}

// FirstRefusal returns the first key that DeleteObjects has refused, or nil. The status is 200 in both cases.
func (o *Outcome) FirstRefusal() *Deletion {
	for i, deletion := range o.Deletions {
		if deletion.Err != nil {
			return &o.Deletions[i]
		}
	}
	return nil
}

// HasFailureStatus reports whether the status is that of a failure. A HEAD that finds nothing is none: mounts ask
// whether a name exists before each new file, and the answer no would crowd out the real failures.
func (o *Outcome) HasFailureStatus() bool {
	if o.Response.Status == http.StatusNotFound && o.Request.Method == http.MethodHead {
		// An object's missing bucket is a mistake, though, which a response without a body cannot name.
		code, _ := o.Failure()
		return o.Request.Key != "" && code == s3err.NoSuchBucket.Code
	}
	return o.Response.Status >= http.StatusBadRequest
}

// IsOfConsole reports whether the request says that the web console has sent it. Any client can say so.
func (r *Request) IsOfConsole() bool { return r.Header.Get("X-Ozone-Console") != "" }

// ClientHasGone reports whether the response has broken off because the client has disconnected or stopped reading.
func (o *Outcome) ClientHasGone() bool {
	isUnheard := o.Response.Undelivered || o.Request.Context().Err() != nil
	return o.Response.Abort && isUnheard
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
