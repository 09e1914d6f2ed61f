package request

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// ReadConditions returns the conditions of a GET or, with the prefix X-Amz-Copy-Source-, those on the
// source of a copy. As on AWS, an If-Modified-Since in the future is ignored.
func ReadConditions(h http.Header, prefix string, now time.Time) client.Condition {
	c := Conditions(h, prefix)
	if c.IfModifiedSince.After(now) {
		c.IfModifiedSince = time.Time{}
	}
	return c
}

// conditionsOfHTTP returns the names of the headers that Conditions reads.
func conditionsOfHTTP() []string {
	return []string{"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"}
}

// Conditions returns the conditions of HTTP whose headers have that prefix. As RFC 9110 says, an invalid date is
// ignored. For a write, CheckWriteConditions has refused it.
func Conditions(h http.Header, prefix string) client.Condition {
	c := client.Condition{IfMatch: Etags(h[prefix+"If-Match"]), IfNoneMatch: Etags(h[prefix+"If-None-Match"])}
	if t, ok := ConditionTime(h.Get(prefix + "If-Modified-Since")); ok {
		c.IfModifiedSince = t
	}
	if t, ok := ConditionTime(h.Get(prefix + "If-Unmodified-Since")); ok {
		c.IfUnmodifiedSince = t
	}
	return c
}

// FailedCondition returns the name of the first condition that does not hold for o, "" if all do. As
// RFC 9110 says, If-Match takes precedence over If-Unmodified-Since, and If-None-Match over
// If-Modified-Since.
func FailedCondition(c client.Condition, o *client.Object) string {
	modified := o.Modified.Truncate(time.Second) // the precision of HTTP dates
	tooNew := !c.IfUnmodifiedSince.IsZero() && modified.After(c.IfUnmodifiedSince)
	tooOld := !c.IfModifiedSince.IsZero() && !modified.After(c.IfModifiedSince)
	switch {
	case c.IfMatch != nil && !matchesAny(c.IfMatch, o.ETag):
		return "If-Match"
	case c.IfMatch == nil && tooNew:
		return "If-Unmodified-Since"
	case c.IfNoneMatch != nil && matchesAny(c.IfNoneMatch, o.ETag):
		return "If-None-Match"
	case c.IfNoneMatch == nil && tooOld:
		return "If-Modified-Since"
	}
	return ""
}

// WriteCondition reads the conditions of PUT, of the requests of a multipart upload, and of the destination of a copy.
// AWS has no dates there, and its If-None-Match must be "*"; other stores accept entity tags.
func WriteCondition(h http.Header) (client.Condition, error) {
	c := Conditions(h, "")
	// A list is nil without the header, and empty if the header has no entity tag.
	switch {
	case c.IfMatch != nil && c.IfNoneMatch != nil:
		return c, s3err.InvalidRequest.With("If-Match and If-None-Match cannot be given together")
	case c.IfMatch != nil && len(c.IfMatch) != 1:
		return c, s3err.InvalidRequest.With("If-Match must be one entity tag")
	case c.IfNoneMatch != nil && len(c.IfNoneMatch) == 0:
		return c, s3err.InvalidRequest.With("If-None-Match must not be empty")
	}
	return c, nil
}

// DeleteCondition parses the conditional headers of DeleteObject. Besides those of HTTP, they can demand a size and a
// modification time (to the second). AWS supports these only in directory buckets; here they work in every bucket.
func DeleteCondition(header http.Header) (condition client.Condition, err error) {
	condition = Conditions(header, "")
	ifMatch := header["If-Match"]
	if len(ifMatch) == 1 && ifMatch[0] == `""` {
		// Etags would discard an empty ETag. For a deletion it is meaningful, because it matches a delete marker.
		condition.IfMatch = []string{""}
	} else if ifMatch != nil && len(condition.IfMatch) != 1 {
		return condition, s3err.InvalidRequest.With("If-Match must be one entity tag")
	}

	if value := header.Get("X-Amz-If-Match-Size"); value != "" {
		size, err := strconv.ParseInt(value, 10, 64)
		if err != nil || size < 0 {
			return condition, s3err.Argument("x-amz-if-match-size", Text(value),
				"The size must be a number that is not negative.")
		}
		condition.IfSize = &size
	}

	if value := header.Get("X-Amz-If-Match-Last-Modified-Time"); value != "" {
		var ok bool
		if condition.IfModified, ok = ConditionTime(value); !ok {
			return condition, s3err.Argument("x-amz-if-match-last-modified-time", Text(value),
				"The time must be a date of HTTP or of ISO 8601.")
		}
	}
	return condition, nil
}

// conditionsOfOM returns the names of the conditional headers that om evaluates for an operation. The conditions of
// reads and of a copy's source are not among them, because the gateway evaluates those.
func conditionsOfOM(op string) []string {
	switch op {
	case "PutObject", "CopyObject", "CompleteMultipartUpload":
		return conditionsOfHTTP()
	case "DeleteObject":
		return append(conditionsOfHTTP(), "x-amz-if-match-size", "x-amz-if-match-last-modified-time")
	case "RenameObject":
		return append(conditionsOfHTTP(),
			"X-Amz-Rename-Source-If-Match", "X-Amz-Rename-Source-If-None-Match",
			"X-Amz-Rename-Source-If-Modified-Since", "X-Amz-Rename-Source-If-Unmodified-Since")
	}
	return nil
}

// onlyCondition returns the name of the condition that om has refused, or "" if r has none or several. AWS names it
// in a 412, and clients such as s3fs and Mountpoint for S3 choose their error by it.
func onlyCondition(r *Request) string {
	given := slices.DeleteFunc(conditionsOfOM(r.Op), func(name string) bool { return r.Header.Get(name) == "" })
	if len(given) != 1 {
		return ""
	}
	return given[0]
}

// ConditionTime parses the date of a condition. It accepts more than HTTP's formats, because clients end dates with UTC
// or +0000.
func ConditionTime(v string) (time.Time, bool) {
	if v == "" { // most requests have no condition, and each format that fails allocates an error
		return time.Time{}, false
	}
	t, ok := sigv4.ParseDate(v)
	return epochIfZero(t), ok
}

// epochIfZero returns t, or 1970 for the zero time, which means "no condition" in client.Condition.
// Some clients send a date in the year 1.
func epochIfZero(t time.Time) time.Time {
	if t.IsZero() {
		return time.Unix(0, 0)
	}
	return t
}

// Etags returns the bare entity tags in the values of a header such as If-Match: `"a", W/"b"` gives a and b.
// It returns nil if the header is absent. An empty header still counts as a condition, and gives an empty, non-nil
// slice.
func Etags(headers []string) []string {
	if headers == nil {
		return nil
	}
	out := make([]string, 0, len(headers))
	for _, h := range headers {
		for tag := range strings.SplitSeq(h, ",") {
			tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
			if tag = Text(Unquote(tag)); tag != "" {
				out = append(out, tag)
			}
		}
	}
	return out
}

// Unquote removes the quotes around an entity tag, if it has any.
func Unquote(tag string) string {
	inner, opens := strings.CutPrefix(tag, `"`)
	inner, closes := strings.CutSuffix(inner, `"`)
	if opens && closes {
		return inner
	}
	return tag
}

func matchesAny(tags []string, etag string) bool {
	return slices.ContainsFunc(tags, func(t string) bool { return t == "*" || t == etag })
}

// Quote puts an entity tag in quotes.
func Quote(etag string) string { return `"` + etag + `"` }
