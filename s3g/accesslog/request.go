package accesslog

import (
	"crypto/tls"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

const maxLogHost = 255 // no host name is longer

// AddRequest adds the request to the access log of its bucket, if there is one.
func (s *Service) AddRequest(o *request.Outcome) {
	r := o.Request
	w := o.Response
	if !isLoggable(r) || !s.Wants(r.Bucket) {
		return
	}
	line := &Record{
		Bucket: r.Bucket, Time: r.Start, Requester: requester(r), RequestID: r.ID, Key: r.Key,
		Operation: Operation(r.Method, r.Target.Sub, r.Target.Level == request.Object, r.Target.Copy),
		Status:    w.Status, Sent: w.Bytes, ObjectSize: o.Size, Total: o.Took,
		Referer: redact.URL(r.Header.Get("Referer")), UserAgent: r.Header.Get("User-Agent"),
		VersionID: w.Header().Get("X-Amz-Version-Id"),
		Host:      r.Host[:min(len(r.Host), maxLogHost)],
	}
	if r.Target.Level == request.Site {
		line.Operation = "WEBSITE." + r.Method + ".OBJECT"
	}
	if o.Err != nil {
		e := request.Translate(r, o.Err)
		if e.Is(s3err.NoSuchBucket) { // a missing bucket has no log
			return
		}
		line.ErrorCode = e.Code
	}
	if r.Client.Addr.IsValid() {
		line.RemoteIP = r.Client.Addr.String()
	}
	if !w.Started.IsZero() && r.ContentLength == 0 { // with a body, this time would include the client's upload
		line.TurnAround = w.Started.Sub(r.Start)
	}
	line.Request = r.Method + " " + redact.URL(r.Received.RequestURI) + " " + r.Proto
	line.SignatureVersion, line.Authentication = signatureFields(r.Auth.Kind)
	if r.TLS != nil {
		line.CipherSuite = cipherName(r.TLS.CipherSuite)
		line.TLSVersion = strings.Replace(tls.VersionName(r.TLS.Version), "TLS ", "TLSv", 1)
	}
	s.Add(line)
	s.addDeletions(line, o.Deletions)
}

// addDeletions adds a line for each key of DeleteObjects, based on the line of the request. These lines omit the URL
// and the headers, whose repetition would let one small request fill the log.
func (s *Service) addDeletions(line *Record, deletions []request.Deletion) {
	for _, d := range deletions {
		one := *line
		one.Operation = "BATCH.DELETE.OBJECT"
		one.Key = d.Key
		one.VersionID = d.VersionID
		one.Request = ""
		one.Referer = ""
		one.UserAgent = ""
		one.Status = http.StatusNoContent
		one.Sent = 0
		if d.Err != nil {
			one.Status = d.Err.Status
			one.ErrorCode = d.Err.Code
		}
		s.Add(&one)
	}
}

// isLoggable reports whether r is a known operation on a bucket, on one of its objects, or on its website.
func isLoggable(r *request.Request) bool {
	switch r.Target.Level {
	case request.Bucket, request.Object, request.Site:
		return r.Op != ""
	}
	return false
}

// cipherName returns the name of a cipher suite. Those of TLS 1.2 use OpenSSL's names, as on AWS.
func cipherName(id uint16) string {
	name := tls.CipherSuiteName(id)
	if !strings.Contains(name, "_WITH_") { // TLS 1.3
		return name
	}
	// For example, TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 becomes ECDHE-RSA-AES128-GCM-SHA256.
	return strings.NewReplacer("TLS_", "", "_WITH_", "-", "AES_128", "AES128", "AES_256", "AES256", "_", "-").
		Replace(name)
}

// signatureFields returns the version and the location of a signature as access logs name them.
func signatureFields(k sigv4.Kind) (version, location string) {
	switch k {
	case sigv4.HeaderV4:
		return "SigV4", "AuthHeader"
	case sigv4.HeaderV2:
		return "SigV2", "AuthHeader"
	case sigv4.QueryV4:
		return "SigV4", "QueryString"
	case sigv4.QueryV2:
		return "SigV2", "QueryString"
	}
	return "", ""
}

// requester returns the Requester field of an access log: the ARN for a user or role of IAM, the canonical id for any
// other user, and "" for an anonymous request.
func requester(r *request.Request) string {
	// Users and roles of IAM act on behalf of the account, whereas any other user is an owner in its own right.
	isIAMIdentity := r.Caller != nil && r.Caller.Owner == identity.Account
	if isIAMIdentity {
		return r.Caller.ARN
	}

	userName := client.Caller(r.Context()) // the name under which the request acts in the store
	if userName == "" {
		return ""
	}
	return identity.CanonicalID(userName)
}
