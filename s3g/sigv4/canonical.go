package sigv4

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// dialect is a way in which a signer differs from the SDK for Java.
type dialect struct {
	keepsTabs       bool // tabs in the value of a header are not treated as spaces
	keepsValueOrder bool // parameters with the same name are not sorted by value, as in minio-go
	foldsUnicode    bool // all of Unicode's spaces count as spaces, as in botocore and minio-go
}

// canonicalRequest returns the "canonical request" of Signature Version 4: the text whose hash is signed. Clients
// differ slightly in how they build it, and d selects the variant.
func (a Auth) canonicalRequest(r *http.Request, path string, d dialect) string {
	var b strings.Builder
	b.Grow(384) // enough for most requests
	b.WriteString(r.Method)
	b.WriteByte('\n')
	b.WriteString(path)
	b.WriteByte('\n')
	isPresigned := a.Kind == QueryV4
	writeQuery(&b, r.URL.RawQuery, isPresigned, d.keepsValueOrder)
	b.WriteByte('\n')
	for _, name := range a.SignedHeaders {
		name = strings.ToLower(name)
		b.WriteString(name)
		b.WriteByte(':')
		writeHeader(&b, r, name, d)
		b.WriteByte('\n')
	}
	b.WriteByte('\n')
	b.WriteString(strings.ToLower(strings.Join(a.SignedHeaders, ";")))
	b.WriteByte('\n')
	b.WriteString(a.PayloadHash)
	return b.String()
}

// writeHeader writes the values of a header as they are signed: trimmed, with single spaces, and joined by commas.
// net/http keeps Host, Content-Length and Transfer-Encoding in fields of the request, so r.Header may lack them.
func writeHeader(b *strings.Builder, r *http.Request, name string, d dialect) {
	values := r.Header.Values(name)
	switch {
	case name == "host":
		values = []string{r.Host}
	case name == "content-length" && len(values) == 0:
		if r.ContentLength >= 0 {
			values = []string{strconv.FormatInt(r.ContentLength, 10)}
		}
	case name == "transfer-encoding" && len(values) == 0:
		values = r.TransferEncoding
	}
	for i, v := range values {
		if i > 0 {
			b.WriteByte(',')
		}
		if d.foldsUnicode && mayFold(name, v) {
			v = strings.Join(strings.Fields(v), " ")
		}
		writeTrimmed(b, v, d.keepsTabs)
	}
}

// mayFold reports whether it is harmless that a signature does not cover the Unicode spaces in a header. The holder of
// a presigned URL could otherwise spoil a condition or a content type, or name another source.
func mayFold(name, value string) bool {
	if strings.HasPrefix(name, "x-amz-meta-") {
		return true
	}
	return name != "x-amz-copy-source" && value == strings.TrimSpace(value)
}

// writeTrimmed writes a header value in the form that is signed: without white space at its ends, and with each run of
// spaces collapsed into one. Tabs inside the value count as spaces, unless keepTabs is set.
func writeTrimmed(b *strings.Builder, v string, keepTabs bool) {
	space := false // the previous byte was a space
	for _, c := range []byte(strings.Trim(v, " \t")) {
		if !keepTabs && c == '\t' {
			c = ' '
		}
		if c != ' ' || !space {
			b.WriteByte(c)
		}
		space = c == ' '
	}
}

// pathForms returns the forms of the path that a client may have signed: escaped as AWS
// documents, and as sent, if that is different.
func pathForms(u *url.URL) []string {
	sent := cmp.Or(u.EscapedPath(), "/")
	decoded, err := url.PathUnescape(sent)
	if err != nil {
		return []string{sent}
	}
	canonical := Escape(decoded, "-._~/")
	if canonical == sent {
		return []string{sent}
	}
	return []string{canonical, sent}
}

// writeQuery writes the query as it is signed: sorted by name, and escaped as AWS documents. The values of a repeated
// name are sorted too, so "a=2&a=1" becomes "a=1&a=2", unless keepValueOrder is set.
func writeQuery(b *strings.Builder, raw string, presigned, keepValueOrder bool) {
	if raw == "" {
		return
	}
	type pair struct{ name, value string }
	var pairs []pair
	for p := range strings.SplitSeq(raw, "&") {
		name, value, _ := strings.Cut(p, "=")
		name = canonicalPart(name)
		value = canonicalPart(value)
		isSignature := presigned && name == "X-Amz-Signature" // a signature cannot cover itself
		if p == "" || isSignature {
			continue
		}
		pairs = append(pairs, pair{name, value})
	}
	slices.SortStableFunc(pairs, func(a, b pair) int {
		if c := strings.Compare(a.name, b.name); c != 0 || keepValueOrder {
			return c
		}
		return strings.Compare(a.value, b.value)
	})
	for i, p := range pairs {
		if i > 0 {
			b.WriteByte('&')
		}
		b.WriteString(p.name)
		b.WriteByte('=')
		b.WriteString(p.value)
	}
}

// canonicalPart decodes a name or value and escapes it again. If it cannot be decoded, it is used
// literally.
func canonicalPart(s string) string {
	if d, err := url.QueryUnescape(s); err == nil {
		s = d
	}
	return Escape(s, "-._~")
}

func isLetterOrDigit(c byte) bool {
	isLower := 'a' <= c && c <= 'z'
	isUpper := 'A' <= c && c <= 'Z'
	isDigit := '0' <= c && c <= '9'
	return isLower || isUpper || isDigit
}

// Escape percent-encodes everything but letters, digits and the characters in keep.
func Escape(s, keep string) string {
	const digits = "0123456789ABCDEF"
	b := make([]byte, 0, len(s)+16)
	for i := range len(s) {
		c := s[i]
		if isLetterOrDigit(c) || strings.IndexByte(keep, c) >= 0 {
			b = append(b, c)
		} else {
			b = append(b, '%', digits[c>>4], digits[c&15])
		}
	}
	return string(b)
}
