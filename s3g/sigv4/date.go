package sigv4

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// requestDate returns the time when a request was signed: x-amz-date in ISO 8601 basic format or,
// like Date, in one of HTTP's formats with any time zone. As on AWS, a date before 1970 counts as
// missing.
func requestDate(h http.Header) (time.Time, error) {
	v := h.Get("X-Amz-Date")
	if v == "" { // Date makes up for a missing X-Amz-Date, but not for an invalid one
		v = h.Get("Date")
	}
	if v != "" {
		if t, ok := ParseDate(v); ok && t.Unix() >= 0 {
			return t.UTC(), nil
		}
	}
	return time.Time{}, s3err.AccessDenied.With("AWS authentication requires a valid Date or x-amz-date header")
}

// dateFormats are tried in order; the first is what version 4 clients send.
var dateFormats = []string{
	longFormat,
	"Mon, 2 Jan 2006 15:04:05 -0700",
	"Monday, 02-Jan-06 15:04:05 -0700",
	time.ANSIC,
	"2006-01-02T15:04:05Z07:00",
}

// ParseDate parses a date in one of the formats of HTTP or ISO 8601. The day may have one digit, and the time zone may
// be an offset or a name from RFC 822. A date with any other zone is invalid.
func ParseDate(v string) (time.Time, bool) {
	v = numericZone(strings.TrimSpace(v))
	for _, f := range dateFormats {
		if t, err := time.Parse(f, v); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// zones are the time zones that RFC 822 names, in hours from UTC. Package time would accept any
// name and guess its offset.
var zones = map[string]int{
	"GMT": 0, "UTC": 0, "UT": 0, "Z": 0,
	"EST": -5, "EDT": -4, "CST": -6, "CDT": -5, "MST": -7, "MDT": -6, "PST": -8, "PDT": -7,
}

// numericZone replaces the name of a time zone at the end of v by its offset: "EST" becomes "-0500".
func numericZone(v string) string {
	i := strings.LastIndexByte(v, ' ')
	hours, ok := zones[v[i+1:]]
	if !ok || i < 0 {
		return v
	}
	sign := "+"
	if hours < 0 {
		sign = "-"
		hours = -hours
	}
	return v[:i+1] + sign + "0" + strconv.Itoa(hours) + "00"
}

// Fresh checks that the request was signed within 15 minutes of now. Presigned
// URLs have their own lifetime, which Parse has checked.
func (a Auth) Fresh(now time.Time) error {
	if a.Kind != HeaderV4 && a.Kind != HeaderV2 {
		return nil
	}
	if d := now.Sub(a.Date); d > maxSkew || d < -maxSkew {
		return s3err.RequestTimeTooSkewed.
			WithField("RequestTime", a.Date.Format(longFormat)).
			WithField("ServerTime", serverTime(now)).
			WithField("MaxAllowedSkewMilliseconds", strconv.FormatInt(maxSkew.Milliseconds(), 10))
	}
	return nil
}
