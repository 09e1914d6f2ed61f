package buckets

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/browser"
	"github.com/mini-ozone/mini-ozone/s3g/buckets/cors"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// corsTimeout is how long FindCORS waits for the bucket.
const corsTimeout = 2 * time.Second

// FindCORS looks up whether the addressed bucket has CORS rules, because the response then needs the header "Vary:
// Origin". It is only for operations that do not look up the bucket anyway, and whose responses a browser or a CDN may
// cache. In open mode, these are listings and reads of missing objects. The timeout is short: if om does not respond,
// the operation fails anyway, and this lookup must not double the time until then.
func (s *Service) FindCORS(r *request.Request, on *request.Resource) {
	if on.Bucket != nil || r.Writer.Vary != nil { // the Vary header has been decided already
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), corsTimeout)
	defer cancel()
	// An error is ignored, because the operation will meet it too.
	if b, err := s.store.GetBucket(ctx, r.BucketRef(), anyOwner); err == nil {
		r.NoteCORS(b)
	}
}

// RulesOf returns the CORS rules for the addressed resource, and whether there are any. If the bucket has no rules, it
// returns those from the gateway's configuration, s.defaultCORS.
func (s *Service) RulesOf(r *request.Request, on *request.Resource) (rules cors.Rules, ok bool, err error) {
	if r.Bucket != "" {
		rules, ok, err = s.bucketCORS(r, on)
		if ok {
			return rules, true, err
		}
		// The default rules also apply to a bucket that does not exist, such as one that a page wants to create.
		defaultApplies := errors.Is(err, ozerr.BucketNotFound) && s.defaultCORS != nil
		if err != nil && !defaultApplies {
			return rules, false, err
		}
	}
	if s.cfg.LocalPagesOnly && browser.Page(r.Header, r.Host) != "" { // a page of the internet
		return nil, false, nil
	}
	return s.defaultCORS, s.defaultCORS != nil, nil
}

// bucketCORS returns the CORS rules that are stored with the bucket of r, and whether there are any.
func (s *Service) bucketCORS(r *request.Request, on *request.Resource) (rules cors.Rules, ok bool, err error) {
	b, err := s.access.BucketOf(r, on)
	if err != nil {
		return nil, false, err
	}
	return s.cors.Of(r.Context(), b)
}

// AllowOrigin sets the CORS headers of the response to a request of a web page, whether it
// succeeds or not. Like AWS, it uses the method in Access-Control-Request-Method if there is one.
// Requests without Origin return at once.
func (s *Service) AllowOrigin(w *frontend.Writer, r *request.Request, on *request.Resource) {
	q := cors.Request{Origin: r.Header.Get("Origin"), Method: r.Method}
	// With CORS rules for the whole gateway, every response depends on Origin, and caches must know that.
	if s.defaultCORS != nil {
		w.Vary = request.CORSVary
	}
	if q.Origin == "" || r.Method == http.MethodOptions { // Preflight answers OPTIONS
		return
	}
	if r.Bucket == "" && s.defaultCORS == nil { // no rules can apply
		return
	}
	rules, ok, err := s.RulesOf(r, on)
	if err != nil || !ok { // the operation will meet the same error, and report it
		return
	}
	if m := r.Header.Get("Access-Control-Request-Method"); m != "" {
		q.Method = m
	}
	rules.Answer(q, w.Header())
}

// Preflight handles OPTIONS: whether a page may send a request. It does not authenticate the
// caller, because browsers send no credentials.
func (s *Service) Preflight(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	q := cors.Request{
		Origin:  r.Header.Get("Origin"),
		Method:  r.Header.Get("Access-Control-Request-Method"),
		Headers: conf.ParseList(strings.Join(r.Header["Access-Control-Request-Headers"], ",")),
	}
	switch {
	case q.Origin == "":
		return s3err.BadRequest.With("Insufficient information. Origin request header needed.")
	case q.Method == "":
		return s3err.BadRequest.With("Invalid Access-Control-Request-Method: null")
	case !cors.Method(q.Method):
		return s3err.BadRequest.With("Invalid Access-Control-Request-Method: " + request.Text(q.Method))
	}
	forbidden := s3err.AccessForbidden.WithField("Method", q.Method).WithField("ResourceType", resourceType(r))
	if r.Bucket == "" && s.defaultCORS == nil {
		return forbidden.With("CORSResponse: CORS is not enabled for this resource.")
	}
	rules, ok, err := s.RulesOf(r, on)
	switch {
	case err != nil:
		return err
	case !ok:
		return forbidden.With("CORSResponse: CORS is not enabled for this bucket.")
	}
	h := w.Header()
	if !rules.Answer(q, h) {
		return forbidden.With("CORSResponse: This CORS request is not allowed. " +
			"This is usually because the evalution of Origin, request method / Access-Control-Request-Method or " +
			"Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.")
	}
	return request.WriteEmpty(w)
}

func resourceType(r *request.Request) string {
	switch r.Target.Level {
	case request.Service:
		return "SERVICE"
	case request.Bucket:
		return "BUCKET"
	}
	return "OBJECT"
}
