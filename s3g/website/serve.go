package website

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/cache"
	"github.com/mini-ozone/mini-ozone/s3g/objects"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Service serves the websites of buckets.
type Service struct {
	access  *access.Control
	objects *objects.Service
	configs *cache.Documents[*Config]
}

// New returns a service that sends pages with the operations of o.
func New(o *objects.Service) *Service {
	return &Service{
		access: o.Access, objects: o,
		configs: cache.NewDocuments(client.DocumentWebsite, o.Store, o.Access.CacheBytes, cache.Content(Parse)),
	}
}

// selectingHeaders select what a GET returns of an object.
var selectingHeaders = []string{"Range", "If-Range", "If-Match", "If-None-Match", "If-Modified-Since",
	"If-Unmodified-Since"}

// Endpoint describes how the gateway recognises a request for the website of a bucket, by its host name, and how errors
// are sent there, as HTML pages.
func (*Service) Endpoint() request.Endpoint {
	return request.Endpoint{
		Level: request.Site,
		Recognises: func(r *request.Request) (bool, error) {
			name := request.WebsiteBucket(r.Host)
			if name == "" {
				return false, nil
			}
			r.Bucket = name
			if !request.PlausibleBucket(name) {
				return true, s3err.NoSuchBucket.WithField("BucketName", name)
			}
			var err error
			if r.Key, err = request.Unescape(strings.TrimPrefix(r.URL.EscapedPath(), "/")); err != nil {
				return true, err
			}
			return true, request.CheckKey(r.Key)
		},
		Document: func(h http.Header, e *s3err.Error, resource, requestID string) []byte {
			h["Content-Type"] = []string{"text/html; charset=utf-8"}
			h["X-Amz-Error-Code"] = []string{e.Code}
			h["X-Amz-Error-Message"] = []string{e.Message}
			return Error(e, resource, requestID, requestID)
		},
	}
}

// Serve serves the website of a bucket. The caller is anonymous, even if the request is signed.
func (s *Service) Serve(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	b, err := s.access.BucketOf(r, on)
	if err != nil {
		return err
	}
	config, ok, err := s.configs.Of(r.Context(), b)
	if err != nil {
		return err
	}
	if !ok {
		return s3err.NoSuchWebsiteConfiguration.WithField("BucketName", r.Bucket)
	}
	asked := Request{Scheme: "http", Host: r.Host, Key: r.Key, Query: r.URL.RawQuery}
	if r.Client.TLS {
		asked.Scheme = "https"
	}
	if to, ok := config.Route(asked, beforeLookup); ok {
		return sendRedirect(w, to)
	}
	get := withKey(r, config.Page(asked.Key)) // for a folder, its index document
	page, err := s.findPage(get, b)
	if err != nil {
		return s.missingPage(w, r, b, config, asked, request.Translate(get, err))
	}
	r.Key = get.Key // the logs name the page
	return s.sendPage(w, r, page, http.StatusOK)
}

// missingPage responds to a request for a page that does not exist or is not public. It tries the same fallbacks as
// AWS, and returns lookupErr if none applies.
func (s *Service) missingPage(w http.ResponseWriter, r *request.Request, bucket client.Bucket, config *Config,
	asked Request, lookupErr *s3err.Error) error {
	isClientError := lookupErr.Status/100 == 4

	// The visitor may have typed "docs" for "docs/". Redirect if that folder has an index document.
	if isClientError && !isFolderKey(asked.Key) {
		getIndex := withKey(r, config.Folder(asked.Key)).Unrecorded() // the audit log shows only the requested page
		if _, err := s.findPage(getIndex, bucket); err == nil {
			return sendRedirect(w, Redirect{Status: http.StatusFound, Location: folderPath(asked.Key)})
		}
	}

	// A routing rule may redirect the requests that fail with this status.
	if to, ok := config.Route(asked, lookupErr.Status); ok {
		return sendRedirect(w, to)
	}

	if isClientError && config.ErrorPage() != "" {
		return s.sendErrorPage(w, withKey(r, config.ErrorPage()), bucket, lookupErr)
	}
	return lookupErr
}

// sendErrorPage sends the website's custom error page, with the HTTP status of originalErr. r is the visitor's request,
// with its key changed to that of the error page. If that page is unavailable too, the result is originalErr.
func (s *Service) sendErrorPage(w http.ResponseWriter, r *request.Request, bucket client.Bucket,
	originalErr *s3err.Error) error {
	page, err := s.findPage(r.Unrecorded(), bucket) // the audit log shows only the page that the visitor asked for
	if err != nil {
		return originalErr
	}

	// Headers such as Range were meant for the missing page, and must not apply to the error page. Delete them from a
	// clone, because the original request shares the map.
	r.Request = r.Clone(r.Context())
	for _, name := range selectingHeaders {
		delete(r.Header, name)
	}
	return s.sendPage(w, r, page, originalErr.Status)
}

// folderPath returns the path of a folder. It never begins with two slashes, because a host would
// follow them.
func folderPath(key string) string {
	path := (&url.URL{Path: "/" + key + "/"}).EscapedPath()
	if rest, ok := strings.CutPrefix(path, "//"); ok {
		return "/%2F" + rest
	}
	return path
}

// withKey returns the request for another page of the website.
func withKey(r *request.Request, key string) *request.Request {
	get := *r
	get.Key = key
	return &get
}

// findPage looks up the object that r addresses in b, if everyone may read it.
func (s *Service) findPage(r *request.Request, b client.Bucket) (*request.Resource, error) {
	page := &request.Resource{Bucket: &b}
	if err := s.access.Allow(r, page, "s3:GetObject", r.KeyRef()); err != nil {
		return nil, err
	}
	_, err := s.access.Lookup(r, page)
	return page, err
}

// sendPage sends the object that findPage has found, or the redirect that is stored with it.
func (s *Service) sendPage(w http.ResponseWriter, r *request.Request, page *request.Resource, status int) error {
	if to := page.Found.Object.Meta.Headers[request.RedirectHeader]; to != "" {
		return sendRedirect(w, Redirect{Status: http.StatusMovedPermanently, Location: request.HeaderValue(to)})
	}
	return s.objects.SendObject(w, r, page, status)
}

func sendRedirect(w http.ResponseWriter, to Redirect) error {
	w.Header()["Location"] = []string{to.Location}
	w.Header()["Content-Length"] = request.ZeroLength
	w.WriteHeader(to.Status)
	return nil
}
