package s3g

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// The decisions in the audit log.
const (
	auditAllowed = "allowed"
	auditDenied  = "denied"
	auditFailed  = "failed" // the request ended before its authorization, although its credentials were not wrong
)

// audit records a finished request in the audit log: who did what to which resource, and why that was allowed or
// denied.
func (g *gateway) audit(o *request.Outcome) {
	if !g.isAudited(o) {
		return
	}
	decision := auditDecision(o)
	if decision == auditDenied && o.UntrustedProxy {
		g.proxyWarning.Do(func() {
			g.log.Warn().Str("remote", o.Remote()).Msg("a denied request came from a proxy that is not in " +
				"mini.s3g.proxies.trusted: conditions on aws:SourceIp refuse all its clients")
		})
	}

	if g.cfg.Audit.Discards() { // or the rate limit would warn of omitted records that nobody reads
		return
	}

	// Anyone could flood the log with refused anonymous requests, and internet scanners do. So their records are
	// rate-limited, and the log level may hide them. The exception is a public ACL without effect, because an
	// application that relies on it gets no other hint.
	isRefusedStranger := decision != auditAllowed && o.User() == nil
	if isRefusedStranger && !g.strangerLogLimit.Allow(time.Now(), g.log) {
		return
	}

	log := g.auditLog
	if (!isRefusedStranger || o.Verdict().IsUnexpected) && g.shouldOverrideLogLevel(o, decision) {
		log = log.Level(zerolog.InfoLevel)
	}
	if event := log.Info(); event.Enabled() {
		writeAuditRecord(event, o, decision)
	}
}

// isAudited reports whether a request gets an audit record. Only secure mode has an audit log, and operations such as
// CORS preflights are recorded only if they have led to a permission check.
func (g *gateway) isAudited(o *request.Outcome) bool {
	isExempt := !o.IsDecided() && g.auditedOnlyIfAccessChecked[o.Op]
	return g.cfg.Secure && !isExempt
}

// auditDecision returns the decision that the audit log shows for a request.
func auditDecision(o *request.Outcome) string {
	isForbidden := o.Status == http.StatusForbidden
	if !o.IsDecided() {
		hasUnverifiedKey := o.Caller == nil && o.AccessKey() != ""
		if hasUnverifiedKey || isForbidden {
			return auditDenied
		}
		return auditFailed
	}
	// The permission check is not the last word: om still refuses what a lock forbids, for example.
	_, hasDeniedKey := o.FirstDeniedKey()
	isDeniedLater := hasDeniedKey || (isForbidden && o.Code() == s3err.AccessDenied.Code)
	if o.IsAllowed() && !isDeniedLater {
		return auditAllowed
	}
	return auditDenied
}

// writeAuditRecord adds the fields of a request's record to a log event, and sends the event.
func writeAuditRecord(event *zerolog.Event, o *request.Outcome, decision string) {
	verdict := o.Verdict()
	verdict.Reason = cmp.Or(verdict.Reason, o.Code())
	versionID := o.VersionID()
	names := o.Names()
	if decision == auditDenied && verdict.Allowed { // show what was refused later, and why
		verdict.Reason = o.Message()
		if key, found := o.FirstDeniedKey(); found {
			refused := o.Bucket() + "/" + key.Key
			names = append(names, verdict.Resource)
			names = slices.DeleteFunc(names, func(name string) bool { return name == refused })
			verdict.Resource = refused
			verdict.Reason = key.Message
			versionID = key.VersionID
		}
	}

	event.Str("log", "audit")
	if user := o.User(); user == nil {
		event.Str("user", identity.Anonymous)
	} else {
		event.Str("user", user.String())
		if user.WebIdentity != "" {
			event.Str("web_identity", user.WebIdentity).Str("person", user.Actor())
		}
	}
	// An unknown access key is not logged, because it may be a secret that was typed into the wrong field. Signatures
	// are compared only after the access key has been found, so even a mismatch proves that the key exists.
	accessKeyExists := o.Caller != nil || verdict.Reason == s3err.SignatureDoesNotMatch.Code
	if accessKeyExists {
		event.Str("access_key", o.AccessKey())
	}

	event.Str("op", cmp.Or(verdict.Op, o.Op)).Str("action", verdict.Action).Str("resource", verdict.Resource)
	if versionID != "" {
		event.Str("version_id", versionID)
	}
	if len(names) > 0 {
		event.Strs("names", names)
	}
	event.Str("decision", decision).Str("reason", verdict.Reason).Int("status", o.Status).
		Str("remote", o.Remote()).Str("request_id", o.ID).Msg("audit")
}

// shouldOverrideLogLevel reports whether the caller should override the log level to make sure that a record is
// written. Administrative operations get the override. Denied requests get it only if the level would hide them, and
// only up to a rate limit.
func (g *gateway) shouldOverrideLogLevel(o *request.Outcome, decision string) bool {
	if g.routeOf[o.Op].administrative(o) {
		return true
	}
	if decision != auditDenied {
		return false
	}

	// Allow uses up a part of the rate limit, so do not call it for a record that is logged anyway.
	hiddenByLevel := g.auditLog.GetLevel() > zerolog.InfoLevel
	return hiddenByLevel && g.denialLogLimit.Allow(time.Now(), g.log)
}

// administrative reports whether the audit log records a request for this route, which may be nil, at every log level.
func (route *route) administrative(o *request.Outcome) bool {
	if route == nil || route.handle == nil { // the operation is unknown or not implemented
		return false
	}
	return route.auditAsRoutine == nil || !route.auditAsRoutine(o)
}

// changesNoIdentity reports whether a request to IAM or STS only reads, or begins a session.
func changesNoIdentity(o *request.Outcome) bool {
	name, ofIAM := strings.CutPrefix(o.Verdict().Action, "iam:")
	if !ofIAM {
		return true
	}
	reads := strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "List")
	return reads || strings.HasPrefix(name, "Simulate")
}

// readsWithoutExport reports whether a request to MinIO's admin API neither changes nor exports anything.
func readsWithoutExport(o *request.Outcome) bool {
	return o.Method() == http.MethodGet && !strings.HasPrefix(o.Verdict().Op, "export-")
}
