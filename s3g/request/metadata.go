package request

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

const (
	MetaPrefix = "X-Amz-Meta-"
	// maxMetadata is the largest total size of the names (without prefix) and values of the user
	// metadata, in bytes.
	maxMetadata = 2 << 10
	// maxHeaders is the largest total size of the content headers that are stored with an object.
	maxHeaders = 8 << 10

	DefaultContentType  = "binary/octet-stream"
	DefaultStorageClass = "STANDARD"
)

// contentHeaders are stored unchanged and returned by GET and HEAD, like Content-Encoding without
// aws-chunked.
var contentHeaders = []string{
	"Cache-Control", "Content-Disposition", "Content-Language", "Content-Type", "Expires",
}

// ParseMeta reads the metadata of a new object from the headers: content headers, user metadata,
// tags and storage class.
func ParseMeta(r *Request) (client.Meta, error) {
	if r.Op != "PutObject" && r.Header.Get(WriteOffsetHeader) != "" { // others would overwrite instead of append
		return client.Meta{}, s3err.NotImplemented.WithField("Header", strings.ToLower(WriteOffsetHeader))
	}
	m := client.Meta{}
	var err error
	if m.Headers, err = storedHeaders(r.Header); err != nil {
		return m, err
	}
	if m.Metadata, err = userMetadata(r.Header); err != nil {
		return m, err
	}
	if m.Tags, err = TagsFromHeader(r.Header); err != nil {
		return m, err
	}
	m.StorageClass, err = storageClass(r.Header)
	return m, err
}

// storedHeaders returns the content headers and the website redirect that are stored with an object, or nil.
func storedHeaders(h http.Header) (map[string]string, error) {
	var out map[string]string
	size := 0
	put := func(name, value string) {
		if value == "" {
			return
		}
		if out == nil {
			out = make(map[string]string, 2)
		}
		out[name] = Text(value)
		size += len(name) + len(value)
	}
	for _, name := range contentHeaders {
		if v := h[name]; len(v) > 0 {
			put(name, strings.Join(v, ", "))
		}
	}
	if h["Content-Encoding"] != nil { // stored without aws-chunked, which describes only the upload
		put("Content-Encoding", payload.ContentEncoding(h))
	}
	if to := h.Get(RedirectHeader); to != "" {
		if err := checkRedirect(to); err != nil {
			return nil, err
		}
		put(RedirectHeader, to)
	}
	if size > maxHeaders {
		return nil, s3err.RequestHeaderSectionTooLarge
	}
	return out, nil
}

// userMetadata reads the x-amz-meta-* headers. It returns the names in lower case without the
// prefix. Several values of one name are joined by commas.
func userMetadata(h http.Header) (map[string]string, error) {
	var out map[string]string
	size := 0
	for name, values := range h {
		short, ok := strings.CutPrefix(name, MetaPrefix)
		if !ok {
			continue
		}
		short = strings.ToLower(short)
		if short == "" || short == "gdprenabled" { // Ozone reserves the latter
			continue
		}
		value := strings.Join(values, ",")
		size += len(short) + len(value)
		if out == nil {
			out = make(map[string]string)
		}
		out[short] = Text(value)
	}
	if size > maxMetadata {
		return nil, s3err.MetadataTooLarge.WithLimit("%s", s3err.Size(maxMetadata)).
			WithField("Size", strconv.Itoa(size)).WithField("MaxSizeAllowed", strconv.Itoa(maxMetadata))
	}
	return out, nil
}

// RedirectHeader is stored with objects. Their website redirects to that URL or path.
const RedirectHeader = "X-Amz-Website-Redirect-Location"

// checkRedirect checks the value of RedirectHeader.
func checkRedirect(to string) error {
	isURL := strings.HasPrefix(to, "http://") || strings.HasPrefix(to, "https://")
	if isURL || strings.HasPrefix(to, "/") {
		return nil
	}
	return s3err.InvalidRedirectLocation
}

// StorageClasses are the accepted storage classes. Classes whose objects must be restored before they can be
// read are refused.
var StorageClasses = map[string]bool{
	"STANDARD": true, "REDUCED_REDUNDANCY": true, "STANDARD_IA": true, "ONEZONE_IA": true,
	"INTELLIGENT_TIERING": true, "GLACIER_IR": true,
}

// storageClass reads x-amz-storage-class. It returns "" for the default class.
func storageClass(h http.Header) (string, error) {
	c := h.Get("X-Amz-Storage-Class")
	switch {
	case c == "" || c == DefaultStorageClass:
		return "", nil
	case !StorageClasses[c]:
		return "", s3err.InvalidStorageClass.With("The storage class you specified is not valid. Use STANDARD.").
			WithField("StorageClassRequested", Text(c))
	}
	return c, nil
}

// ClassOrDefault returns the storage class for responses.
func ClassOrDefault(class string) string { return cmp.Or(class, DefaultStorageClass) }
