package buckets

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// SetExpiration sets x-amz-expiration if a rule of the bucket will delete o, the current version.
// It contains the earliest time and the id of the rule.
func (s *Service) SetExpiration(h http.Header, r *request.Request, o *client.Object) {
	c := s.lifecycleOf(r, o.Bucket)
	if c == nil {
		return
	}
	v := expiration.Judge(c, &expiration.Version{
		Key: o.Key, Size: uint64(o.Size), Tags: o.Meta.Tags, Modified: o.Modified, Latest: true,
	}, expiration.Calendar{})
	if v.Action == expiration.Expire {
		h["X-Amz-Expiration"] = []string{fmt.Sprintf(`expiry-date="%s", rule-id="%s"`,
			v.Due.UTC().Format(http.TimeFormat), ruleID(v.Rule))}
	}
}

// ruleID returns the id of a rule, escaped for a header. All clients decode %20.
func ruleID(id string) string { return strings.ReplaceAll(url.QueryEscape(id), "+", "%20") }

// SetAbortDate sets x-amz-abort-date and x-amz-abort-rule-id if a rule will abort the upload.
func (s *Service) SetAbortDate(h http.Header, r *request.Request, up *client.Upload) {
	c := s.lifecycleOf(r, up.Bucket)
	if c == nil {
		return
	}
	if due, rule := expiration.AbortDue(c, up.Key, up.Initiated, expiration.Calendar{}); !due.IsZero() {
		h["X-Amz-Abort-Date"] = []string{due.UTC().Format(http.TimeFormat)}
		h["X-Amz-Abort-Rule-Id"] = []string{ruleID(rule)}
	}
}

// lifecycleOf returns the rules of b, nil if it has none or they cannot be read. They are only used
// for informational headers, so an error does not fail the request.
func (s *Service) lifecycleOf(r *request.Request, b client.Bucket) *expiration.Config {
	c, ok, err := s.lifecycle.Of(r.Context(), b)
	if err != nil {
		s.log.Warn().Err(err).Str("request_id", r.ID).Str("bucket", r.Bucket).Msg("lifecycle rules can't be read")
	}
	if !ok {
		return nil
	}
	return c
}
