package admin

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
	"github.com/mini-ozone/mini-ozone/internal/shorttext"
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

// hasFailed reports whether a request has failed, perhaps after it has sent the status of a success.
func hasFailed(o *request.Outcome) bool {
	if o.Status >= http.StatusMultipleChoices {
		return o.HasFailureStatus()
	}
	_, hasRefusedKey := o.FirstRefusal()
	return o.HasError() || o.Aborted || hasRefusedKey
}

// maxRowText is the length in bytes at which a text of a row is cut off. The longest key fits.
const maxRowText = 1100

// newTraceRow returns the row of a request that has ended.
func newTraceRow(o *request.Outcome, secure bool) *traceRow {
	row := summarize(o, secure)
	key := row.Key
	for _, text := range []*string{
		&row.Operation, &row.Bucket, &row.Key, &row.User, &row.Reason, &row.Action, &row.Resource,
	} {
		// A substring would keep the whole request line in memory.
		*text = strings.Clone(shorttext.Cut(*text, maxRowText, redact.Ellipsis))
	}
	lacksBucket := row.Bucket == "" || row.Code == s3err.NoSuchBucket.Code || row.Code == s3err.InvalidBucketName.Code
	isWholeKey := row.Key == key && !strings.HasSuffix(key, redact.Ellipsis)
	row.NamesObject = row.NamesObject && isWholeKey && !lacksBucket
	return &row
}

// missingCORSRule says what a refused preflight has asked for, which the message of AWS does not.
func missingCORSRule(o *request.Outcome) string {
	text := "No CORS rule allows " + o.Header("Access-Control-Request-Method") + " from " + o.Header("Origin")
	if names := o.Header("Access-Control-Request-Headers"); names != "" {
		text += " with the headers " + names
	}
	return text + "."
}

// summarize returns a row whose texts are not yet shortened.
func summarize(o *request.Outcome, secure bool) traceRow {
	key := o.Key()
	s := traceRow{
		ID: o.ID, Time: o.Start, Took: o.Took, Status: o.Status, Failed: hasFailed(o),
		OfConsole: o.IsOfConsole(), NamesObject: key != "",
		Operation: o.Op, Bucket: o.Bucket(), Key: cmp.Or(key, o.Prefix()), Code: o.Code(),
	}
	switch {
	case o.ClientHasGone():
		s.Code = "ClientDisconnected" // as in MinIO
		s.Reason = "The client has closed the connection, or stopped reading, before the end of the response."
	case o.ErrorHasField("StringToSign"): // for these two, the words of S3 do not help
		s.Reason = "The secret key is wrong, or the host, path or headers were changed after the request was signed."
	case o.ErrorHasField("Expires"):
		s.Reason = "The presigned link has expired."
	case o.IsErrorOfStore() && o.Status != http.StatusInternalServerError && o.Status != http.StatusServiceUnavailable:
		s.Reason = o.Message() // with those two, the client's message is always the same
	default:
		s.Reason = o.Reason()
	}
	s.LacksCORSRule = o.Method() == http.MethodOptions && s.Code == s3err.AccessForbidden.Code
	if s.LacksCORSRule {
		s.Reason = missingCORSRule(o)
	} else if method := o.Header("Access-Control-Request-Method"); method != "" && o.HasError() {
		s.Reason = "For " + method + " from " + o.Header("Origin") + ": " + s.Reason
	}
	if source := o.Header("X-Amz-Copy-Source"); source != "" && o.HasError() {
		s.Reason = "Copying from " + source + ": " + s.Reason
	}
	if d, found := o.FirstRefusal(); found && s.Code == "" {
		s.Key = d.Key
		s.NamesObject = d.Key != ""
		s.Code = d.Code
		s.Reason = d.Message
	}

	if o.IsDecided() {
		v := o.Verdict()
		s.Operation = cmp.Or(v.Op, s.Operation)
		if s.Code == s3err.AccessDenied.Code && !v.Allowed {
			s.Action = v.Action
			s.Resource = v.Resource
			s.Reason = cmp.Or(v.Reason, s.Reason)
		}
	}

	// An unknown access key may be a secret in the wrong field. Only known keys get to a comparison of signatures.
	mayShowKey := !secure || s.Code == s3err.SignatureDoesNotMatch.Code
	switch user := o.User(); {
	case user != nil:
		s.User = user.String()
	case !o.HasCredentials():
		s.User = identity.Anonymous
	case mayShowKey:
		s.User = o.AccessKey()
	}
	return s
}
