package admin

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// traceSummary is what the console shows about a request, beyond the fields of MinIO's trace.
type traceSummary struct {
	Operation string `json:"operation"`
	Bucket    string `json:"bucket"`
	Key       string `json:"key"`
	User      string `json:"user"` // "": the credentials were not verified
	Code      string `json:"code,omitempty"`
	Reason    string `json:"reason,omitempty"`
	// Action and Resource are what was denied.
	Action   string `json:"action,omitempty"`
	Resource string `json:"resource,omitempty"`
}

// hidesCause reports whether the message that a client gets with this status is always the same.
func hidesCause(status int) bool {
	return status == http.StatusInternalServerError || status == http.StatusServiceUnavailable
}

func summarize(o *request.Outcome, secure bool) traceSummary {
	r := o.Request
	s := traceSummary{Operation: r.Operation(), Bucket: r.Bucket, Key: cmp.Or(r.Key, r.Query.Get("prefix"))}
	s.Code, s.Reason = o.Failure()
	if _, isInternal := errors.AsType[*ozerr.Error](o.Err); isInternal && !hidesCause(o.Response.Status) {
		s.Reason = request.Translate(r, o.Err).Message
	}
	if o.ClientHasGone() {
		s.Code = "ClientDisconnected" // as in MinIO
		s.Reason = "The client has closed the connection, or stopped reading, before the end of the response."
	}
	if method := r.Header.Get("Access-Control-Request-Method"); method != "" && o.Err != nil {
		s.Reason = "For " + method + " from " + r.Header.Get("Origin") + ": " + s.Reason
	}
	if source := r.Header.Get("X-Amz-Copy-Source"); source != "" && o.Err != nil {
		s.Reason = "Copying from " + source + ": " + s.Reason
	}
	for _, d := range o.Deletions { // DeleteObjects responds with 200 even if it refuses keys
		if s.Code == "" && d.Err != nil {
			s.Key = d.Key
			s.Code = d.Err.Code
			s.Reason = d.Err.Message
		}
	}

	caller := r.Caller
	if v := o.Verdict; v != nil {
		caller = cmp.Or(v.Caller, caller)
		s.Operation = cmp.Or(v.Op, s.Operation)
		if s.Code == s3err.AccessDenied.Code && !v.Allowed {
			s.Action = v.Action
			s.Resource = v.Resource
			s.Reason = v.Reason
		}
	}

	// An unknown access key may be a secret in the wrong field. Only known keys get to a comparison of signatures.
	mayShowKey := !secure || s.Code == s3err.SignatureDoesNotMatch.Code
	isPresigned := r.Query.Has("X-Amz-Credential") || r.Query.Has("AWSAccessKeyId")
	hasCredentials := r.Auth.AccessKey != "" || r.Header.Get("Authorization") != "" || isPresigned
	switch {
	case caller != nil:
		s.User = caller.String()
	case !hasCredentials:
		s.User = identity.Anonymous
	case mayShowKey:
		s.User = r.Auth.AccessKey
	}
	return s
}
