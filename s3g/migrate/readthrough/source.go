package readthrough

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// Options describe the other store.
type Options struct {
	URL                  string // http://host:port
	AccessKey, SecretKey string
	Buckets              []string // that are being imported; none: all
}

// Source is the other store.
type Source struct {
	buckets []string
	store   *s3client.Client
}

// responseTimeout is how long the other store may take until it begins to respond.
const responseTimeout = 20 * time.Second

// New returns the store that o describes. It does not connect yet.
func New(o Options) (*Source, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.ResponseHeaderTimeout = responseTimeout
	transport.MaxIdleConnsPerHost = 64
	transport.DisableCompression = true // objects with Content-Encoding: gzip stay as they are
	e := s3client.Endpoint{URL: o.URL, AccessKey: o.AccessKey, SecretKey: o.SecretKey, Transport: transport}
	store, err := s3client.New(e, minio.BucketLookupAuto, 0)
	if err != nil {
		return nil, err
	}
	return &Source{buckets: o.Buckets, store: store}, nil
}

// Has reports whether the bucket is being imported.
func (s *Source) Has(bucket string) bool {
	return s != nil && (len(s.buckets) == 0 || slices.Contains(s.buckets, bucket))
}

// Close closes the connections that are not in use.
func (s *Source) Close() { s.store.Close() }

// do sends a request without a body and returns the response, whatever its status. The caller
// closes the body.
func (s *Source) do(ctx context.Context, method, bucket, key string, query url.Values,
	h http.Header) (*http.Response, error) {
	resp, err := s.store.Do(ctx, s3client.Request{Method: method, Bucket: bucket, Key: key, Query: query, Header: h})
	if resp == nil {
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "read from the source of the import")
	}
	return resp, nil
}

// failed returns the error for a response with an unexpected status.
func failed(resp *http.Response) error {
	return ozerr.New(ozerr.Unavailable, "the source of the import responds with status %d", resp.StatusCode)
}

// listing is a response to ListObjectsV2.
type listing struct {
	IsTruncated bool
	Contents    []struct {
		Key, ETag    string
		LastModified time.Time
		Size         int64
	}
	CommonPrefixes []struct{ Prefix string }
}

// List returns a page of a bucket, as client.Client.ListObjects does. A bucket that does not exist
// is empty.
func (s *Source) List(ctx context.Context, bucket string, o client.ListOptions) (page client.Listing, err error) {
	after := o.After
	if rest, ok := strings.CutPrefix(after, o.Prefix); ok && o.Delimiter != "" {
		if _, more, found := strings.Cut(rest, o.Delimiter); found && more == "" {
			after += "\U0010FFFF" // it is a common prefix: continue after all of its keys
		}
	}
	resp, err := s.do(ctx, http.MethodGet, bucket, "", url.Values{
		"list-type": {"2"}, "encoding-type": {"url"}, "prefix": {o.Prefix}, "delimiter": {o.Delimiter},
		"start-after": {after}, "max-keys": {strconv.Itoa(o.Limit)},
	}, http.Header{})
	if err != nil {
		return page, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode == http.StatusNotFound {
		return page, nil
	}
	if resp.StatusCode != http.StatusOK {
		return page, failed(resp)
	}
	var doc listing
	if err := xml.NewDecoder(io.LimitReader(resp.Body, 16<<20)).Decode(&doc); err != nil {
		return page, ozerr.Wrap(ozerr.Unavailable, err, "read a listing of the source of the import")
	}
	return doc.page()
}

// page converts a response.
func (l *listing) page() (page client.Listing, err error) {
	page.Truncated = l.IsTruncated
	for _, c := range l.Contents {
		key, err := url.QueryUnescape(c.Key)
		if err != nil {
			return page, err
		}
		page.Objects = append(page.Objects, client.ObjectInfo{Key: key, ETag: strings.Trim(c.ETag, `"`), Size: c.Size,
			Modified: c.LastModified})
		page.Next = max(page.Next, key)
	}
	for _, c := range l.CommonPrefixes {
		prefix, err := url.QueryUnescape(c.Prefix)
		if err != nil {
			return page, err
		}
		page.CommonPrefixes = append(page.CommonPrefixes, prefix)
		page.Next = max(page.Next, prefix)
	}
	return page, nil
}
