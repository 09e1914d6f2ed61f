package s3g

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// maxHead is AWS's limit on the total size of the headers.
const maxHead = 8 << 10

// headSize returns the size of the headers in HTTP/1.1.
func headSize(h http.Header) (n int) {
	for name, values := range h {
		for _, v := range values {
			n += len(name) + len(": \r\n") + len(v)
		}
	}
	return n
}

// locate parses the URL: bucket, key, query and the router's target. It splits the escaped path
// and decodes it once. Therefore an escaped slash belongs to a name, and ".." and "//" have no
// special meaning.
func (g *gateway) locate(r *request.Request) error {
	if headSize(r.Header) > maxHead {
		return s3err.RequestHeaderSectionTooLarge.WithField("MaxSizeAllowed", strconv.Itoa(maxHead))
	}
	// Other APIs, such as websites and IAM, share the address of S3. Each recognises its own requests.
	for i := range g.endpoints {
		e := &g.endpoints[i]
		if found, err := e.Recognises(r); found {
			r.Target.Level = e.Level
			r.Endpoint = e
			if err != nil || e.Level == request.Site { // websites have no parameters
				return err
			}
			return r.ReadQuery()
		}
	}
	path, err := g.bucketPath(r.Request)
	if err != nil {
		return err
	}
	if r.Bucket, r.Key, err = request.SplitPath(path); err != nil {
		return err
	}
	switch {
	case r.Bucket == "":
		r.Target.Level = request.Service
	case r.Key == "":
		r.Target.Level = request.Bucket
	default:
		r.Target.Level = request.Object
	}
	// A CORS preflight has the URL of the request that the browser wants to send next, so its query selects nothing.
	if r.Method == http.MethodOptions {
		return nil
	}
	if err := r.ReadQuery(); err != nil {
		return err
	}
	if r.Target.Sub, err = g.selector(r.Query); err != nil {
		return err
	}
	r.Target.Copy = isCopy(r)
	return nil
}

// isCopy reports whether r is CopyObject or UploadPartCopy. Other operations ignore x-amz-copy-source.
func isCopy(r *request.Request) bool {
	if r.Method != http.MethodPut || r.Target.Level != request.Object {
		return false
	}
	_, hasSource := r.Header["X-Amz-Copy-Source"]
	writesObjectOrPart := r.Target.Sub == "" || r.Target.Sub == "uploadId"
	return hasSource && writesObjectOrPart
}

// bucketPath returns the escaped path in path style, with the bucket from the host name if there
// is one.
func (g *gateway) bucketPath(r *http.Request) (string, error) {
	// The caller will decode the result, but r.URL.Path is decoded already. If it has no percent sign, decoding it
	// twice is harmless, and saves the work of escaping it.
	path := r.URL.Path
	if r.URL.RawPath != "" || strings.IndexByte(path, '%') >= 0 {
		path = r.URL.EscapedPath()
	}
	if !strings.HasPrefix(path, "/") { // OPTIONS *
		return "", s3err.InvalidURI
	}
	if b := request.VirtualBucket(r.Context(), r.Host, g.cfg.Domains); b != "" {
		return "/" + url.PathEscape(b) + path, nil
	}
	return path, nil
}

// selector returns the query parameter that selects the operation, "" if there is none.
func (g *gateway) selector(q url.Values) (string, error) {
	var found []string
	for name := range q {
		if g.selectors[name] {
			found = append(found, name)
		}
	}
	switch len(found) {
	case 0:
		return "", nil
	case 1:
		return found[0], nil
	}
	slices.Sort(found)
	return "", s3err.Argument("ResourceType", found[0],
		"Conflicting query string parameters: "+strings.Join(found, ", "))
}

// checkParams refuses query parameters that the operation does not accept. Reads ignore them, as
// on AWS, because web pages add parameters to bypass caches. A write must not ignore the name of
// an operation that AWS adds in the future.
func (row *row) checkParams(q url.Values, r *http.Request) error {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	isOtherAPI := row.level == request.Query || row.level == request.MinIOAdmin // one row for many operations
	ignoresUnknown := reads || isOtherAPI
	for name, values := range q {
		switch {
		case name == row.sub, slices.Contains(row.params, name), ignoredParam(name):
			continue
		case name == "versionId":
			tolerated := ignoresUnknown || acceptsVersion(r)
			// Only objects have versions, so for anything else even a read is refused.
			if row.level != request.Object || !tolerated {
				return s3err.Argument(name, values[0], "This operation does not accept a version-id.")
			}
		case !ignoresUnknown:
			return s3err.NotImplemented.Withf("The query parameter %q of %s is not implemented.", name, row.op)
		}
	}
	if v, ok := q["versionId"]; ok {
		return request.CheckVersion(v[0])
	}
	return nil
}

// ignoredParam reports whether every operation ignores a query parameter: those of signatures,
// and x-*, which AWS reserves for users' logs.
func ignoredParam(name string) bool {
	switch name {
	case "AWSAccessKeyId", "Signature", "Expires":
		return true
	}
	return len(name) > 2 && strings.EqualFold(name[:2], "x-")
}
