package s3g

import (
	"fmt"
	"net/http"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// logRequest logs a finished request. A failure of the store is logged as a warning, and other failures at info level,
// up to a rate limit, unless the audit log shows their reason. The rest is logged at info level if the access log is
// enabled, and otherwise at debug level.
func (g *gateway) logRequest(o *request.Outcome) {
	e := g.log.Debug()
	switch {
	case storeFailed(o):
		e = g.log.Warn()
	case g.cfg.AccessLog, g.isVisibleFailure(o) && g.failureLogLimit.Allow(time.Now(), g.log):
		e = g.log.Info()
	}
	if !e.Enabled() {
		return
	}
	e = e.Str("request_id", o.ID).Str("op", o.Op).Str("method", o.Method()).Str("path", o.Path()).
		Int("status", o.Status).Int64("bytes", o.Sent).Dur("took", o.Took).Str("remote", o.Remote())
	if !g.cfg.Secure || o.Caller != nil { // an unknown access key may be a secret in the wrong field
		e = e.Str("caller", o.AccessKey())
	}
	if g.cfg.AccessLog {
		e = e.Str("log", "access")
	}
	if query := o.Query(); query != "" {
		e = e.Str("query", query)
	}
	if o.Aborted {
		e = e.Bool("broken", true)
	}
	if code, reason := explainFailure(o); code != "" {
		e = e.Str("code", code).Str("error", reason)
	}
	e.Msg("request")
}

// isVisibleFailure reports whether the log has the level info, and should show the request as a failure.
func (g *gateway) isVisibleFailure(o *request.Outcome) bool {
	if g.log.GetLevel() != zerolog.InfoLevel {
		return false
	}
	_, hasRefusedKey := o.FirstRefusal()
	hasFailed := o.HasFailureStatus() || isDenial(o) || hasRefusedKey
	isLookupOfConsole := o.Status == http.StatusNotFound && o.IsOfConsole() // for a bucket's settings
	if !hasFailed || isLookupOfConsole {
		return false
	}
	hasAuditRecord := g.isAudited(o) && !g.cfg.Audit.Discards()
	return !hasAuditRecord || auditDecision(o) == auditAllowed // such a record lacks the reason
}

// explainFailure returns the code and the reason of a failure, or "". It also says why access was denied, which the
// client is not told, and which key DeleteObjects has refused.
func explainFailure(o *request.Outcome) (code, reason string) {
	code = o.Code()
	isOtherError := code != "" && code != s3err.AccessDenied.Code
	if isDenial(o) && !isOtherError {
		code = s3err.AccessDenied.Code
		v := o.Verdict()
		return code, fmt.Sprintf("%s: %s on %s: %s", code, v.Action, v.Resource, v.Reason)
	}
	if d, found := o.FirstRefusal(); found && code == "" {
		// A key that is too long may have megabytes.
		return d.Code, fmt.Sprintf("%s: key %.*q: %s", d.Code, request.MaxKeyBytes, d.Key, d.Message)
	}
	return code, o.Reason()
}

// isDenial reports whether a permission check has refused the request or a part of it, and has said why.
func isDenial(o *request.Outcome) bool {
	return o.IsDecided() && !o.IsAllowed() && o.Verdict().Reason != ""
}

// storeFailed reports whether a request has failed through the fault of the store, rather than of the client.
func storeFailed(o *request.Outcome) bool {
	// The status of an aborted response says nothing: a download that breaks off midway has already sent 200. The store
	// is to blame unless the client went away.
	if o.Aborted {
		return !o.ClientHasGone()
	}

	// 501 only means that the client has asked for an unsupported feature.
	return o.Status >= http.StatusInternalServerError && o.Status != http.StatusNotImplemented
}
