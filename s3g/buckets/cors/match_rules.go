package cors

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// Request holds the properties of a cross-origin request.
type Request struct {
	Origin  string
	Method  string
	Headers []string // of a preflight: the headers of the request that follows
}

// Answer sets the response headers for the first rule that allows q. It returns false if there is
// none.
func (rs Rules) Answer(q Request, h http.Header) bool {
	for i := range rs {
		if origin, ok := allows(&rs[i], q); ok {
			setHeaders(&rs[i], origin, q, h)
			return true
		}
	}
	return false
}

// allows reports whether r allows q. It also returns the allowed origin: that of q, or "*".
func allows(r *s3xml.CORSRule, q Request) (origin string, ok bool) {
	origin, ok = allowedOrigin(r.AllowedOrigins, q.Origin)
	if !ok {
		return "", false
	}
	return origin, slices.Contains(r.AllowedMethods, q.Method) && allowHeaders(r.AllowedHeaders, q.Headers)
}

// allowedOrigin returns the value of Access-Control-Allow-Origin, and whether one of the patterns matches origin.
func allowedOrigin(patterns []string, origin string) (string, bool) {
	for _, pattern := range patterns {
		if pattern == "*" {
			return "*", true
		}
		if match(pattern, origin) {
			return origin, true
		}
	}
	return "", false
}

// allowHeaders reports whether every header name matches one of the patterns, ignoring case.
func allowHeaders(patterns, names []string) bool {
	for _, name := range names {
		matches := func(p string) bool { return match(strings.ToLower(p), strings.ToLower(name)) }
		if !slices.ContainsFunc(patterns, matches) {
			return false
		}
	}
	return true
}

// match compares s with a pattern, in which one * matches any text.
func match(pattern, s string) bool {
	prefix, suffix, wild := strings.Cut(pattern, "*")
	if !wild {
		return pattern == s
	}
	rest, hasPrefix := strings.CutPrefix(s, prefix)
	return hasPrefix && strings.HasSuffix(rest, suffix)
}

// setHeaders sets the CORS response headers for a request that matches rule r. origin is the origin to allow, or "*"
// for all. Browsers do not accept credentials together with "*".
func setHeaders(r *s3xml.CORSRule, origin string, q Request, h http.Header) {
	h["Access-Control-Allow-Origin"] = []string{origin}
	h["Access-Control-Allow-Methods"] = []string{strings.Join(r.AllowedMethods, ", ")}
	if origin != "*" {
		h["Access-Control-Allow-Credentials"] = []string{"true"}
	}
	if len(q.Headers) > 0 {
		h["Access-Control-Allow-Headers"] = []string{strings.ToLower(strings.Join(q.Headers, ", "))}
	}
	if len(r.ExposeHeaders) > 0 {
		h["Access-Control-Expose-Headers"] = []string{strings.Join(r.ExposeHeaders, ", ")}
	}
	if r.MaxAgeSeconds != nil {
		h["Access-Control-Max-Age"] = []string{strconv.Itoa(*r.MaxAgeSeconds)}
	}
}
