package admin

import (
	"errors"
	"net/http"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// metricsPaths are the paths at which MinIO serves metrics. Here they all serve the same ones.
var metricsPaths = map[string]bool{
	"/minio/v2/metrics/cluster": true, "/minio/v2/metrics/node": true, "/minio/v2/metrics/bucket": true,
	"/minio/v2/metrics/resource": true,
	"/minio/prometheus/metrics":  true, "/minio/metrics/v3": true,
}

const (
	bearer = "Bearer "
	// scraper is the issuer of tokens for Prometheus.
	scraper = "prometheus"
)

// MetricsEndpoint is the endpoint of the metrics.
func (s *Service) MetricsEndpoint() request.Endpoint {
	return request.Endpoint{
		Level:      request.Scrape,
		Recognises: func(r *request.Request) (bool, error) { return s.isScrape(r.Request), nil },
		Document:   errorDocument,
	}
}

// isScrape reports whether r asks for metrics at one of MinIO's paths. Such a path can also be the name of an object,
// so requests that look like S3 requests do not count.
func (s *Service) isScrape(r *http.Request) bool {
	path := r.URL.Path
	if !metricsPaths[path] && !strings.HasPrefix(path, "/minio/metrics/v3/") {
		return false
	}

	// Prometheus sends a bearer token or no credentials at all, whereas S3 clients sign their requests.
	auth := r.Header.Get("Authorization")
	signedInHeader := auth != "" && !strings.HasPrefix(auth, bearer)
	if signedInHeader || request.Presigned(r) {
		return false
	}
	if r.Method != http.MethodGet {
		return false
	}

	// If the host name selects a bucket, as in photos.s3.example.com, the path is a key in that bucket.
	return request.VirtualBucket(r.Context(), r.Host, s.Domains) == ""
}

// GetMetrics responds with the metrics of all servers in this process.
func (s *Service) GetMetrics(w http.ResponseWriter, r *request.Request, _ *request.Resource) error {
	s.Metrics.ServeHTTP(w, r.Request)
	return nil
}

// IdentifyScraper verifies the token of a request for metrics. As on MinIO, it is signed with the secret of
// the access key that it names.
func (s *Service) IdentifyScraper(r *request.Request) error {
	if !s.Access.Secure {
		return nil
	}
	raw, ok := strings.CutPrefix(r.Header.Get("Authorization"), bearer)
	if !ok {
		return s3err.AccessDenied.With(`Metrics need a token: "mc admin prometheus generate" prints one.`)
	}
	// The unverified subject only says whose secret has to verify the token.
	claims := new(jwt.RegisteredClaims)
	_, _, err := jwt.NewParser().ParseUnverified(raw, claims)
	if err == nil {
		r.Auth.AccessKey = claims.Subject
		err = s.Access.Identify(r, "", func(secret string) error { return verifyScraper(raw, secret) })
	}
	if omFailure, ok := errors.AsType[*ozerr.Error](err); ok { // says nothing about the token
		return omFailure
	}
	if err != nil {
		return s3err.AccessDenied.Wrap(err).With("The token for metrics is invalid or has expired.")
	}
	r.PutCallerInContext()
	return nil
}

func verifyScraper(token, secret string) error {
	_, err := jwt.Parse(token, func(*jwt.Token) (any, error) { return []byte(secret), nil },
		jwt.WithValidMethods([]string{jwt.SigningMethodHS512.Name}), jwt.WithIssuer(scraper),
		jwt.WithExpirationRequired())
	return err
}
