package buckets

import (
	"context"
	"errors"
	"net/http"
	"slices"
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

// corsTimeout is how long AddVaryHeaderIfCORS waits for the bucket.
const corsTimeout = 2 * time.Second

// AddVaryHeaderIfCORS makes sure that the response has the header "Vary: Origin" if the bucket has CORS rules, so that
// caches do not reuse the response for another origin.
//
// Most operations get the header as a side effect of looking up their bucket. This method is for cacheable responses
// that may need no such lookup: listings, and reads of missing objects.
func (s *Service) AddVaryHeaderIfCORS(r *request.Request, on *request.Resource) {
	alreadyLookedUp := on.Bucket != nil
	alreadyHasHeader := r.Writer.Vary != nil
	if alreadyLookedUp || alreadyHasHeader {
		return
	}

	// If om is down, the operation's own call will time out. Give up early, so that the client does not wait twice.
	ctx, cancel := context.WithTimeout(r.Context(), corsTimeout)
	defer cancel()
	bucket, err := s.store.GetBucket(ctx, r.BucketRef(), anyOwner)
	if err != nil {
		return // the operation runs into the same error, and reports it
	}
	r.NoteCORS(bucket)
}

// RulesOf returns the CORS rules that apply to a request: the bucket's own rules if it has any, and otherwise the
// gateway's default rules. found is false if no rules apply.
func (s *Service) RulesOf(r *request.Request, on *request.Resource) (rules cors.Rules, found bool, err error) {
	if r.Bucket != "" {
		rules, found, err = s.bucketCORS(r, on)
		switch {
		case found:
			return rules, true, err
		case errors.Is(err, ozerr.BucketNotFound) && s.defaultCORS != nil:
			// Go on with the default rules, because a web page may be about to create the bucket.
		case err != nil:
			return rules, false, err
		}
	}

	if s.withholdsDefaultRules(r) {
		return nil, false, nil
	}
	return s.defaultCORS, s.defaultCORS != nil, nil
}

// withholdsDefaultRules reports whether the gateway has default rules, but only for other pages than that of r.
func (s *Service) withholdsDefaultRules(r *request.Request) bool {
	isLimited := s.defaultCORS != nil && s.cfg.LocalPagesOnly
	return isLimited && browser.CrossSiteOrigin(r.Header, r.Host) != ""
}

// bucketCORS returns the CORS rules that are stored with the bucket of r, and whether there are any.
func (s *Service) bucketCORS(r *request.Request, on *request.Resource) (rules cors.Rules, ok bool, err error) {
	b, err := s.access.BucketOf(r, on)
	if err != nil {
		return nil, false, err
	}
	return s.cors.Of(r.Context(), b)
}

// AllowOrigin sets the CORS headers that let a web page read the response, if the CORS rules allow the page's origin.
// The headers are sent whether or not the operation succeeds.
func (s *Service) AllowOrigin(w *frontend.Writer, r *request.Request, on *request.Resource) {
	// With CORS rules for the whole gateway, every response depends on the Origin header. Caches must be told so even
	// if this request has no such header.
	if s.defaultCORS != nil {
		w.Vary = request.CORSVary
	}

	origin := r.Header.Get("Origin")
	isPreflight := r.Method == http.MethodOptions // preflight requests have their own handler
	if origin == "" || isPreflight {
		return
	}
	if r.Bucket == "" && s.defaultCORS == nil { // no rules can apply
		return
	}
	rules, found, err := s.RulesOf(r, on)
	if err != nil || !found { // the operation will run into the same error, and report it
		return
	}

	// AWS honors this header even outside a preflight request.
	method := r.Header.Get("Access-Control-Request-Method")
	if method == "" {
		method = r.Method
	}
	rules.Answer(cors.Request{Origin: origin, Method: method}, w.Header())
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
	case !cors.IsValidMethod(q.Method):
		return s3err.BadRequest.With("Invalid Access-Control-Request-Method: " + request.Text(q.Method))
	}
	forbidden := s3err.AccessForbidden.WithField("Method", q.Method).WithField("ResourceType", resourceType(r))
	isConsoleHeader := func(name string) bool { return strings.EqualFold(name, browser.ConsoleHeader) }
	if slices.ContainsFunc(q.Headers, isConsoleHeader) {
		return forbidden.With("CORSResponse: Only the store's own console may send " + browser.ConsoleHeader + ".")
	}
	if r.Bucket == "" && s.defaultCORS == nil {
		return forbidden.With("CORSResponse: CORS is not enabled for this resource.")
	}
	rules, ok, err := s.RulesOf(r, on)
	switch {
	case err != nil:
		return err
	case !ok && s.withholdsDefaultRules(r):
		return forbidden.With("CORSResponse: This store has a well-known password, so only pages on localhost can " +
			"use it. Choose another password, add a CORS rule to the bucket, or set mini.s3g.cors.origins.")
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
