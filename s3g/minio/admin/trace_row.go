package admin

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// traceRow is what the console shows about a request. It has neither the headers nor the query.
type traceRow struct {
	ID            string        `json:"id"`
	Time          time.Time     `json:"time"`
	Took          time.Duration `json:"nanoseconds"`
	Status        int           `json:"status"`
	Failed        bool          `json:"failed"`
	OfConsole     bool          `json:"ofConsole,omitempty"`
	NamesObject   bool          `json:"namesObject,omitempty"` // Bucket and Key are the exact name of an object
	LacksCORSRule bool          `json:"lacksCORSRule,omitempty"`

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

// hasFailed reports whether a request has failed, perhaps after it has sent the status of a success.
func hasFailed(o *request.Outcome) bool {
	if o.Response.Status >= http.StatusMultipleChoices {
		return o.HasFailureStatus()
	}
	return o.Err != nil || o.Response.Abort || o.FirstRefusal() != nil
}

// maxRowText is the length in bytes at which a text of a row is cut off. The longest key fits.
const maxRowText = 1100

// rowText returns a short copy of text without secrets. A substring would keep the whole request line in memory.
func rowText(text string) string {
	if len(text) > maxRowText {
		text = text[:maxRowText] + "…"
	}
	return strings.Clone(redact.Text(strings.ToValidUTF8(text, "?")))
}

// newTraceRow returns the row of a request that has ended.
func newTraceRow(o *request.Outcome, secure bool) *traceRow {
	row := summarize(o, secure)
	key := row.Key
	for _, text := range []*string{
		&row.Operation, &row.Bucket, &row.Key, &row.User, &row.Reason, &row.Action, &row.Resource,
	} {
		*text = rowText(*text)
	}
	lacksBucket := row.Bucket == "" || row.Code == s3err.NoSuchBucket.Code || row.Code == s3err.InvalidBucketName.Code
	row.NamesObject = row.NamesObject && row.Key == key && !lacksBucket
	return &row
}

// missingCORSRule says what a refused preflight has asked for, which the message of AWS does not.
func missingCORSRule(h http.Header) string {
	text := "No CORS rule allows " + h.Get("Access-Control-Request-Method") + " from " + h.Get("Origin")
	if names := h.Get("Access-Control-Request-Headers"); names != "" {
		text += " with the headers " + names
	}
	return text + "."
}

// summarize returns a row whose texts are not yet shortened and redacted.
func summarize(o *request.Outcome, secure bool) traceRow {
	r := o.Request
	s := traceRow{
		ID: r.ID, Time: r.Start, Took: o.Took, Status: o.Response.Status, Failed: hasFailed(o),
		OfConsole: r.IsOfConsole(), NamesObject: r.Key != "",
		Operation: r.Operation(), Bucket: r.Bucket, Key: cmp.Or(r.Key, r.Query.Get("prefix")),
	}
	s.Code, s.Reason = o.Failure()
	if _, isInternal := errors.AsType[*ozerr.Error](o.Err); isInternal && !hidesCause(o.Response.Status) {
		s.Reason = request.Translate(r, o.Err).Message
	}
	if o.ClientHasGone() {
		s.Code = "ClientDisconnected" // as in MinIO
		s.Reason = "The client has closed the connection, or stopped reading, before the end of the response."
	}
	s.LacksCORSRule = r.Method == http.MethodOptions && s.Code == s3err.AccessForbidden.Code
	if s.LacksCORSRule {
		s.Reason = missingCORSRule(r.Header)
	} else if method := r.Header.Get("Access-Control-Request-Method"); method != "" && o.Err != nil {
		s.Reason = "For " + method + " from " + r.Header.Get("Origin") + ": " + s.Reason
	}
	if source := r.Header.Get("X-Amz-Copy-Source"); source != "" && o.Err != nil {
		s.Reason = "Copying from " + source + ": " + s.Reason
	}
	if d := o.FirstRefusal(); d != nil && s.Code == "" {
		s.Key = d.Key
		s.NamesObject = d.Key != ""
		s.Code = d.Err.Code
		s.Reason = d.Err.Message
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
