package accesslog

import (
	"crypto/tls"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

const maxLogHost = 255 // no host name is longer

// AddRequest adds the request to the access log of its bucket, if there is one.
func (s *Service) AddRequest(o *request.Outcome) {
	if !isLoggable(o) || !s.Wants(o.Bucket()) {
		return
	}
	host := o.Host()
	line := &Record{
		Bucket: o.Bucket(), Time: o.Start, Requester: requester(o), RequestID: o.ID, Key: o.Key(),
		Operation: Operation(o.Method(), o.Target.Sub, o.Target.Level == request.Object, o.Target.Copy),
		Status:    o.Status, ErrorCode: o.Code(), Sent: o.Sent, ObjectSize: o.Size, Total: o.Took,
		Referer: o.Header("Referer"), UserAgent: o.Header("User-Agent"),
		VersionID: o.ResponseHeader("X-Amz-Version-Id"),
		Host:      host[:min(len(host), maxLogHost)],
	}
	if line.ErrorCode == s3err.NoSuchBucket.Code { // a missing bucket has no log
		return
	}
	if o.Target.Level == request.Site {
		line.Operation = "WEBSITE." + o.Method() + ".OBJECT"
	}
	if o.Addr.IsValid() {
		line.RemoteIP = o.Addr.String()
	}
	if o.ContentLength == 0 { // with a body, this time would include the client's upload
		line.TurnAround = o.UntilResponse
	}
	line.Request = o.Method() + " " + o.URI() + " " + o.Proto
	line.SignatureVersion, line.Authentication = signatureFields(o.Signature)
	if o.TLS != nil {
		line.CipherSuite = cipherName(o.TLS.CipherSuite)
		line.TLSVersion = strings.Replace(tls.VersionName(o.TLS.Version), "TLS ", "TLSv", 1)
	}
	s.Add(line)
	s.addDeletions(line, o.Deletions())
}

// addDeletions adds a line for each key of DeleteObjects, based on the line of the request. These lines omit the URL
// and the headers, whose repetition would let one small request fill the log.
func (s *Service) addDeletions(line *Record, deletions []request.DeletedKey) {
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
		if d.Code != "" {
			one.Status = d.Status
			one.ErrorCode = d.Code
		}
		s.Add(&one)
	}
}

// isLoggable reports whether the request is a known operation on a bucket, on one of its objects, or on its website.
func isLoggable(o *request.Outcome) bool {
	switch o.Target.Level {
	case request.Bucket, request.Object, request.Site:
		return o.Op != request.UnknownOperation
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
func requester(o *request.Outcome) string {
	// Users and roles of IAM act on behalf of the account, whereas any other user is an owner in its own right.
	isIAMIdentity := o.Caller != nil && o.Caller.Owner == identity.Account
	if isIAMIdentity {
		return o.Caller.ARN
	}
	return o.OwnerID()
}
