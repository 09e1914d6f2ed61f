package request

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// The methods in this file are the only way in which a log, a trace or a page gets a text that a client has sent. They
// cut it, because it may contain a presigned link. They compute nothing until a record is written.

// Method returns the method of HTTP.
func (o *Outcome) Method() string { return redact.Text(o.request.Method) }

// Host returns the host that the client has addressed.
func (o *Outcome) Host() string { return redact.Text(o.request.Host) }

// ReceivedHost returns the host in the request that has arrived, which a proxy may have changed.
func (o *Outcome) ReceivedHost() string { return redact.Text(o.request.Received.Host) }

// Path returns the decoded path of the URL.
func (o *Outcome) Path() string { return redact.Text(o.request.Received.URL.Path) }

// Query returns the query, still encoded. Only harmless parameters have their values.
func (o *Outcome) Query() string { return redact.Query(o.request.Received.URL.RawQuery) }

// URI returns the path and the query as in the request line.
func (o *Outcome) URI() string {
	path, query, hasQuery := strings.Cut(o.request.Received.RequestURI, "?")
	if !hasQuery {
		return redact.Text(path)
	}
	return redact.Text(path) + "?" + redact.Query(query)
}

// Bucket returns the addressed bucket.
func (o *Outcome) Bucket() string { return redact.Text(o.request.Bucket) }

// Key returns the addressed key.
func (o *Outcome) Key() string { return redact.Text(o.request.Key) }

// Prefix returns the parameter prefix.
func (o *Outcome) Prefix() string { return redact.Value(o.request.Query.Get("prefix")) }

// VersionID returns the parameter versionId.
func (o *Outcome) VersionID() string { return redact.Value(o.request.Query.Get("versionId")) }

// AccessKey returns the access key that the request names. Unless it is known to exist, it may be a secret that was
// typed into the wrong field.
func (o *Outcome) AccessKey() string { return redact.Text(o.request.Auth.AccessKey) }

// Header returns a header of the request.
func (o *Outcome) Header(name string) string { return redact.Header(name, o.request.Header.Get(name)) }

// Headers returns the headers of the request as they have arrived.
func (o *Outcome) Headers() http.Header { return redact.Headers(o.request.Received.Header) }

// ResponseHeader returns a header of the response.
func (o *Outcome) ResponseHeader(name string) string {
	return o.cutMessage(redact.Header(name, o.request.Writer.Header().Get(name)))
}

// ResponseHeaders returns the headers of the response.
func (o *Outcome) ResponseHeaders() http.Header {
	shown := redact.Headers(o.request.Writer.Header())
	for _, values := range shown {
		for i := range values {
			values[i] = o.cutMessage(values[i]) // the response to a HEAD has its error in a header
		}
	}
	return shown
}

// Verdict returns the first denial or, without one, the first decision. If the request has ended before a decision, it
// has only the addressed resource.
func (o *Outcome) Verdict() Verdict {
	if o.verdict == nil {
		resource := o.Bucket()
		if key := o.Key(); key != "" {
			resource += "/" + key
		}
		return Verdict{Resource: resource}
	}
	v := o.verdict
	return Verdict{
		Op: redact.Text(v.Op), Action: redact.Text(v.Action), Resource: redact.Text(v.Resource), Caller: v.Caller,
		Allowed: v.Allowed, Reason: redact.Text(v.Reason), IsUnexpected: v.IsUnexpected,
	}
}

// Names returns what the request is about besides the resource of its Verdict: the other resources that it was
// allowed to use, and the users, groups, policies and access keys in its parameters.
func (o *Outcome) Names() []string {
	names := make([]string, len(o.names))
	for i, name := range o.names {
		names[i] = redact.Text(name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// DeletedKey is what a record shows of a Deletion.
type DeletedKey struct {
	Key, VersionID string
	// Status, Code and Message are those of the error, if the key was refused.
	Status        int
	Code, Message string
}

// Deletions returns the result for each key of DeleteObjects.
func (o *Outcome) Deletions() []DeletedKey {
	shown := make([]DeletedKey, len(o.deletions))
	for i := range o.deletions {
		shown[i] = o.deletions[i].shown()
	}
	return shown
}

// FirstRefusal returns the first key that DeleteObjects has refused. The status is 200 all the same.
func (o *Outcome) FirstRefusal() (_ DeletedKey, found bool) {
	return o.firstDeletion(func(d Deletion) bool { return d.Err != nil })
}

// FirstDeniedKey is like FirstRefusal, but only for the error AccessDenied.
func (o *Outcome) FirstDeniedKey() (_ DeletedKey, found bool) {
	return o.firstDeletion(func(d Deletion) bool { return d.Err != nil && d.Err.Code == s3err.AccessDenied.Code })
}

func (o *Outcome) firstDeletion(matches func(Deletion) bool) (DeletedKey, bool) {
	if i := slices.IndexFunc(o.deletions, matches); i >= 0 {
		return o.deletions[i].shown(), true
	}
	return DeletedKey{}, false
}

func (d *Deletion) shown() DeletedKey {
	shown := DeletedKey{Key: redact.Text(d.Key), VersionID: redact.Text(d.VersionID)}
	if d.Err != nil {
		shown.Status = d.Err.Status
		shown.Code = d.Err.Code
		shown.Message = redact.Text(d.Err.Message)
	}
	return shown
}

// Code returns the code of the request's error, or "" after a success.
func (o *Outcome) Code() string {
	if o.err == nil {
		return ""
	}
	code := Translate(o.request, o.err).Code
	if e := iam.AsError(o.err); e != nil && code == s3err.InternalError.Code { // S3 does not know the errors of IAM
		return e.Code
	}
	return code
}

// Reason returns the text of the request's error with its causes, or "" after a success.
func (o *Outcome) Reason() string {
	if o.err == nil {
		return ""
	}
	reason := o.err.Error()
	if quotesCredentials := strings.HasPrefix(o.Code(), "Authorization"); quotesCredentials {
		reason, _, _ = strings.Cut(reason, `"`)
	}
	return o.cutMessage(reason)
}

// Message returns the message that the client has got with its error, or "" after a success.
func (o *Outcome) Message() string {
	if o.err == nil {
		return ""
	}
	return o.cutMessage(Translate(o.request, o.err).Message)
}

// ErrorHasField reports whether the request's error document has an element. That tells errors with one code apart.
func (o *Outcome) ErrorHasField(name string) bool {
	e, ok := errors.AsType[*s3err.Error](o.err)
	return ok && slices.ContainsFunc(e.Fields, func(f s3err.Field) bool { return f.Name == name })
}

// IsErrorOfStore reports whether the error comes from om or a datanode, so that Reason has their words.
func (o *Outcome) IsErrorOfStore() bool {
	_, ok := errors.AsType[*ozerr.Error](o.err)
	return ok
}

// cutMessage cuts a text that may quote the request. A quoted name or value of the query has no question mark in front
// of it, and yet holds the rest of the query if the client has spoiled the separators.
func (o *Outcome) cutMessage(message string) string {
	cutQuote := func(sent, shown string) {
		if sent != shown {
			message = strings.ReplaceAll(message, strconv.Quote(sent), strconv.Quote(shown))
			message = strings.ReplaceAll(message, sent, shown)
		}
	}
	for name, values := range o.request.Query {
		cutQuote(name, redact.Name(name))
		for _, value := range values {
			cutQuote(value, redact.Value(value))
		}
	}
	return redact.Text(message)
}
