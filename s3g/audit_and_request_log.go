package s3g

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// audit writes the line of the audit log for a request in secure mode: who did what to which
// names, and why that was allowed or not. Administrative changes, and a limited number of the
// denials of users, are recorded at every log level.
func (g *gateway) audit(o *request.Outcome) {
	if !g.cfg.Secure {
		return
	}
	// Operations such as CORS preflights are recorded only if a permission was decided.
	if o.Verdict == nil && g.auditedOnlyIfDecided[o.Request.Op] {
		return
	}
	r := o.Request
	v := completeVerdict(o)
	decision := auditDecision(o)
	if decision == "denied" && r.Client.UntrustedProxy {
		g.proxyWarning.Do(func() {
			g.log.Warn().Str("remote", r.Remote()).Msg("a denied request came from a proxy that is not in " +
				"mini.s3g.proxies.trusted: conditions on aws:SourceIp refuse all its clients")
		})
	}
	user := identity.Anonymous
	caller := cmp.Or(v.Caller, r.Caller)
	if caller != nil {
		user = caller.String()
	}
	isRefusedStranger := !v.Allowed && user == identity.Anonymous
	// Anyone can send these, so their rate is limited.
	if isRefusedStranger && !g.strangerLogLimit.Allow(time.Now(), g.log) {
		return
	}
	log := g.auditLog
	if g.auditsAtAnyLevel(r, v, caller != nil, user, decision) {
		log = log.Level(zerolog.InfoLevel) // the level of the records
	}
	line := log.Info().Str("log", "audit").Str("user", user)
	if caller != nil && caller.WebIdentity != "" {
		line.Str("web_identity", caller.WebIdentity).Str("person", caller.Actor())
	}
	// Only an access key that exists is logged: an unknown one may be a secret that was typed into the wrong field.
	if r.Caller != nil || v.Reason == s3err.SignatureDoesNotMatch.Code {
		line.Str("access_key", r.Auth.AccessKey)
	}
	line.Str("op", cmp.Or(v.Op, r.Operation())).Str("action", v.Action).Str("resource", v.Resource)
	if id := r.Query.Get("versionId"); id != "" {
		line.Str("version_id", id)
	}
	if names := o.Names(); len(names) > 0 {
		line.Strs("names", names)
	}
	line.Str("decision", decision).Str("reason", v.Reason).Int("status", o.Response.Status).
		Str("remote", r.Remote()).Str("request_id", r.ID).Msg("audit")
}

// auditsAtAnyLevel reports whether a request must be recorded even if the log level hides the audit log. That holds
// for administrative operations, and for the denials of users up to a rate limit, which this call counts against.
func (g *gateway) auditsAtAnyLevel(r *request.Request, v *request.Verdict, callerIsKnown bool,
	user, decision string) bool {
	isKnownOrAllowed := callerIsKnown || v.Allowed
	if isKnownOrAllowed && g.rowOf[r.Op].administrative(r, v) {
		return true
	}
	if user == identity.Anonymous { // scanners of the internet would fill the default log
		return false
	}
	isHiddenDenial := decision == "denied" && g.auditLog.GetLevel() > zerolog.InfoLevel
	return isHiddenDenial && g.denialLogLimit.Allow(time.Now(), g.log)
}

// completeVerdict returns the verdict on a request, or a substitute if the request failed before the decision. A
// verdict without a reason gets the code of the request's error.
func completeVerdict(o *request.Outcome) *request.Verdict {
	r := o.Request
	v := o.Verdict
	if v == nil {
		v = &request.Verdict{Resource: r.Bucket}
		if r.Key != "" {
			v.Resource += "/" + r.Key
		}
	}
	if v.Reason == "" && o.Err != nil {
		v.Reason = request.Translate(r, o.Err).Code
	}
	return v
}

// auditDecision returns "allowed" or "denied", or "failed" for a request that ended before its authorization although
// nothing was wrong with its credentials.
func auditDecision(o *request.Outcome) string {
	if o.Verdict != nil {
		if o.Verdict.Allowed {
			return "allowed"
		}
		return "denied"
	}
	unverifiedKey := o.Request.Auth.AccessKey != "" && o.Request.Caller == nil
	if unverifiedKey || o.Response.Status == http.StatusForbidden {
		return "denied"
	}
	return "failed"
}

// administrative reports whether the audit log records a request for this row, which may be nil, at every log level.
func (row *row) administrative(r *request.Request, v *request.Verdict) bool {
	if row == nil || row.handle == nil { // the operation is unknown or not implemented
		return false
	}
	return row.routine == nil || !row.routine(r, v)
}

// changesNoIdentity reports whether a request to IAM or STS only reads, or begins a session.
func changesNoIdentity(_ *request.Request, v *request.Verdict) bool {
	name, ofIAM := strings.CutPrefix(v.Action, "iam:")
	if !ofIAM {
		return true
	}
	reads := strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "List")
	return reads || strings.HasPrefix(name, "Simulate")
}

// readsWithoutExport reports whether a request to MinIO's admin API neither changes nor exports anything.
func readsWithoutExport(r *request.Request, v *request.Verdict) bool {
	return r.Method == http.MethodGet && !strings.HasPrefix(v.Op, "export-")
}

// noteUse records the use of the access key that signed the request.
func (g *gateway) noteUse(o *request.Outcome) {
	r := o.Request
	hasPermanentKey := r.Caller != nil && !r.Caller.Temporary
	if g.cfg.Secure && hasPermanentKey {
		g.access.IAM.Used(r.Auth.AccessKey, r.Start)
	}
}

// logRequest writes a line of the access log. With AccessLog, or at debug level, it logs every
// request, otherwise only server errors, whose repetitions the logger counts.
func (g *gateway) logRequest(o *request.Outcome) {
	r := o.Request
	w := o.Response
	e := g.log.Debug()
	switch {
	case storeFailed(o):
		e = g.log.Warn()
	case g.cfg.AccessLog:
		e = g.log.Info()
	}
	if !e.Enabled() {
		return
	}
	e = e.Str("request_id", r.ID).Str("op", r.Operation()).Str("method", r.Method).
		Str("path", r.URL.Path).Int("status", w.Status).Int64("bytes", w.Bytes).Dur("took", o.Took).
		Str("remote", r.Remote()).Str("caller", r.Auth.AccessKey)
	if g.cfg.AccessLog {
		e = e.Str("log", "access")
	}
	if r.URL.RawQuery != "" {
		e = e.Str("query", redact.Query(r.URL.RawQuery))
	}
	if w.Abort {
		e = e.Bool("broken", true)
	}
	if o.Err != nil {
		e = e.Str("error", o.Err.Error())
	}
	e.Msg("request")
}

// storeFailed reports whether a request has failed without a fault of the client. A download that the store cannot
// complete has the status 200.
func storeFailed(o *request.Outcome) bool {
	w := o.Response
	if w.Abort {
		clientHasGone := w.Undelivered || o.Request.Context().Err() != nil
		return !clientHasGone
	}
	return w.Status >= http.StatusInternalServerError && w.Status != http.StatusNotImplemented
}

// endSpan completes the trace of the request. As is usual for servers, client errors are not marked
// as failures.
func endSpan(o *request.Outcome) {
	r := o.Request
	w := o.Response
	o.Span.Rename(r.Operation())
	o.Span.Set("http.request.method", r.Method)
	o.Span.SetInt("http.response.status_code", w.Status)
	o.Span.Set("aws.s3.bucket", r.Bucket)
	o.Span.Set("aws.request_id", r.ID)
	if w.Status >= http.StatusInternalServerError || w.Abort {
		o.Span.End(cmp.Or(o.Err, errBroken))
		return
	}
	o.Span.End(nil)
}

// errBroken is the error of a response that is not complete.
var errBroken = errors.New("the response was interrupted")
