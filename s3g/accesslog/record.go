package accesslog

import (
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Record is one request to a bucket, with the fields of
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html. Fields without a value are
// written as "-".
type Record struct {
	Bucket           string
	Time             time.Time // when the request arrived
	RemoteIP         string
	Requester        string // canonical id or ARN
	RequestID        string
	Operation        string // see Operation
	Key              string // of the object, not escaped
	Request          string // method, URI and protocol
	Status           int    // 0: the connection was broken before the response
	ErrorCode        string
	Sent             int64 // bytes of the response's body
	ObjectSize       int64
	Total            time.Duration // until the end of the response
	TurnAround       time.Duration // until the start of the response
	Referer          string
	UserAgent        string
	VersionID        string
	SignatureVersion string // SigV2 or SigV4
	CipherSuite      string
	Authentication   string // AuthHeader or QueryString
	Host             string
	TLSVersion       string
}

const timeFormat = "[02/Jan/2006:15:04:05 -0700]"

// appendTo appends the line of r without the first field, the owner of the bucket. Clients cannot add
// fields or lines: what they send is escaped.
func (r *Record) appendTo(b []byte) []byte {
	b = appendField(b, r.Bucket)
	b = append(r.Time.UTC().AppendFormat(b, timeFormat), ' ')
	for _, s := range [...]string{r.RemoteIP, r.Requester, r.RequestID, r.Operation,
		(&url.URL{Path: r.Key}).EscapedPath()} {
		b = appendField(b, s)
	}
	b = appendQuoted(b, r.Request)
	b = appendNumber(b, int64(r.Status))
	b = appendField(b, r.ErrorCode)
	b = appendNumber(b, r.Sent)
	b = appendNumber(b, r.ObjectSize)
	b = appendMilliseconds(b, r.Total)
	b = appendMilliseconds(b, r.TurnAround)
	b = appendQuoted(b, r.Referer)
	b = appendQuoted(b, r.UserAgent)
	// The request id also serves as AWS's host id, as in the header x-amz-id-2.
	for _, s := range [...]string{r.VersionID, r.RequestID, r.SignatureVersion, r.CipherSuite, r.Authentication, r.Host,
		r.TLSVersion} {
		b = appendField(b, s)
	}
	return append(b, "- - -\n"...) // access point, whether an ACL was needed, region of the client
}

func appendNumber(b []byte, n int64) []byte {
	if n == 0 {
		return append(b, "- "...)
	}
	return append(strconv.AppendInt(b, n, 10), ' ')
}

func appendMilliseconds(b []byte, d time.Duration) []byte {
	if d == 0 {
		return append(b, "- "...)
	}
	return append(strconv.AppendInt(b, d.Milliseconds(), 10), ' ')
}

func appendField(b []byte, s string) []byte {
	if s == "" {
		return append(b, "- "...)
	}
	return append(appendEscaped(b, s, ' '), ' ')
}

func appendQuoted(b []byte, s string) []byte {
	if s == "" {
		s = "-"
	}
	return append(appendEscaped(append(b, '"'), s, '"'), `" `...)
}

// appendEscaped appends s. It percent-encodes quotes, control characters, bytes that are not ASCII,
// and the delimiter that ends the field.
func appendEscaped(b []byte, s string, delimiter byte) []byte {
	const digits = "0123456789ABCDEF"
	for i := range len(s) {
		c := s[i]
		printable := c >= ' ' && c <= '~'
		endsField := c == '"' || c == delimiter
		if !printable || endsField {
			b = append(b, '%', digits[c>>4], digits[c&15])
		} else {
			b = append(b, c)
		}
	}
	return b
}

// resources holds the names of sub-resources in operations that are not those of the query parameter.
var resources = map[string]string{
	"list-type":         "BUCKET",
	"versions":          "BUCKETVERSIONS",
	"policy":            "BUCKETPOLICY",
	"logging":           "LOGGING_STATUS",
	"delete":            "MULTI_OBJECT_DELETE",
	"policyStatus":      "POLICY_STATUS",
	"publicAccessBlock": "PUBLIC_ACCESS_BLOCK",
	"ownershipControls": "OWNERSHIP_CONTROLS",
	"object-lock":       "OBJECT_LOCK_CONFIGURATION",
	"requestPayment":    "REQUEST_PAYMENT",
	"uploadId":          "UPLOAD",
}

// Operation returns AWS's name of an operation, such as REST.GET.OBJECT. sub is the query parameter
// that selects it.
func Operation(method, sub string, ofObject, isCopy bool) string {
	resource := resourceName(method, sub, ofObject)
	if isCopy {
		return "REST.COPY." + resource
	}
	return "REST." + method + "." + resource
}

// resourceName returns the last part of AWS's name of an operation, such as OBJECT in REST.GET.OBJECT. sub is the
// query parameter that selects the operation.
func resourceName(method, sub string, ofObject bool) string {
	aboutObject := ofObject || method == "POST" // forms are sent to the bucket
	needsObjectPrefix := sub == "tagging" || sub == "attributes"
	switch {
	case method == "OPTIONS":
		return "PREFLIGHT"
	case sub == "uploadId" && method == "PUT":
		return "PART"
	case sub == "" && aboutObject:
		return "OBJECT"
	case sub == "":
		return "BUCKET"
	case ofObject && needsObjectPrefix:
		return "OBJECT_" + strings.ToUpper(sub)
	}
	if name, irregular := resources[sub]; irregular {
		return name
	}
	return strings.ToUpper(strings.ReplaceAll(sub, "-", "_"))
}
