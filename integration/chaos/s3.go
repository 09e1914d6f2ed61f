package chaos

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// requestTimeout limits every request. A gateway that neither responds nor closes the connection within
// this time breaks the promise of bounded waits. It is longer than any freeze of the schedule and than
// the deadlines in the servers.
const requestTimeout = 75 * time.Second

// s3 has the connections to all gateways of a cluster.
type s3 struct {
	http      *http.Client
	endpoints []string
	sign      s3raw.Signer // nil in open mode
}

func newS3(endpoints []string, clients int) *s3 {
	return &s3{endpoints: endpoints, http: &http.Client{
		Timeout:   requestTimeout,
		Transport: &http.Transport{MaxIdleConnsPerHost: clients, DisableCompression: true},
	}}
}

// request is one S3 request. query is the raw query.
type request struct {
	method, path, query string
	body                []byte
	header              map[string]string
}

// gateway returns the client for one of the gateways.
func (s *s3) gateway(n int) *s3raw.Client {
	return &s3raw.Client{Endpoint: s.endpoints[n%len(s.endpoints)], HTTP: s.http, Sign: s.sign}
}

// do sends a request to one of the gateways. In secure mode, the signature covers the body.
func (s *s3) do(ctx context.Context, gateway int, r request) s3raw.Response {
	path, headers := r.path, s3raw.Pairs(r.header)
	if r.query != "" {
		path += "?" + r.query
	}
	if s.sign != nil {
		headers = append(headers, s3raw.PayloadHash, fmt.Sprintf("%x", sha256.Sum256(r.body)))
	}
	return s.gateway(gateway).Do(ctx, r.method, path, r.body, headers...)
}

// listed is a key of a listing.
type listed struct {
	key  string
	size int64
}

// errMalformed means that a complete response is not a listing.
var errMalformed = errors.New("malformed listing")

// list gets all pages of a listing and returns the keys in that order. get sends one request.
func list(prefix string, get func(query string) s3raw.Response) ([]listed, s3raw.Response) {
	var all []listed
	for token := ""; ; {
		query := "list-type=2&max-keys=500&prefix=" + url.QueryEscape(prefix)
		if token != "" {
			query += "&continuation-token=" + url.QueryEscape(token)
		}
		a := get(query)
		if !a.OK() {
			return nil, a
		}
		p, err := a.Page()
		if err != nil {
			a.Err = fmt.Errorf("%w: %w", errMalformed, err)
			return nil, a
		}
		for _, c := range p.Contents {
			all = append(all, listed{c.Key, c.Size})
		}
		token = p.NextContinuationToken
		if !p.IsTruncated {
			return all, a
		}
	}
}
