package s3g

import (
	"net/http"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/security/browser"
	"github.com/mini-ozone/mini-ozone/s3g/buckets/cors"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// admitsAnybody reports whether every web page knows credentials for the store.
func (c *Config) admitsAnybody() bool {
	return !c.Secure || c.RootSecretKey == identity.MinIOSecret || c.RootSecretKey == identity.FixtureSecret
}

// checkBrowser refuses requests with which a malicious web page could abuse the store through a visitor's browser.
func (g *gateway) checkBrowser(w *frontend.Writer, r *request.Request, resource *request.Resource) error {
	// A stored script that became a service worker at the console's address could replace what the console shows.
	atConsoleAddress := w.Isolate
	if atConsoleAddress && r.Header.Get("Service-Worker") != "" {
		return s3err.AccessDenied.With("Objects at the address of the web console cannot be service workers.")
	}

	// The other attacks need credentials, which a page has only in open mode or with a published password.
	if !g.cfg.admitsAnybody() {
		return nil
	}
	isPreflight := r.Method == http.MethodOptions
	if isPreflight || !browser.IsBrowserRequest(r.Header) {
		return nil
	}

	// A website can point its own host name at the store (DNS rebinding). With TLS, the certificate prevents that.
	refusal := browser.RefuseHost(r.Header, r.Host, slices.Concat(g.cfg.WebHosts, g.cfg.Domains))
	if refusal != "" && !r.Client.TLS {
		return s3err.AccessForbidden.With(refusal)
	}
	return g.checkCrossSite(r, resource)
}

// checkCrossSite protects a store without secret credentials from cross-site requests. It refuses a browser's request
// if a page of another website could use it to read or change data, unless the CORS rules allow that page.
func (g *gateway) checkCrossSite(r *request.Request, resource *request.Resource) error {
	if r.Target.Level == request.Site { // the static website of a bucket is meant for the public
		return nil
	}
	isGetOrHead := r.Method == http.MethodGet || r.Method == http.MethodHead
	if isGetOrHead && r.Target.Level == request.IAM { // in IAM even a GET, and thus a mere link, can make changes
		return s3err.AccessForbidden.With("Browsers must send requests to IAM and STS with POST.")
	}

	origin := browser.CrossSiteOrigin(r.Header, r.Host)
	if origin == "" { // the request is not cross-site
		return nil
	}
	// A link or an image is harmless, because the browser does not let the page read the response. So is the form that
	// downloads a zip file, to which the console cannot add its header.
	onlyReads := isGetOrHead || r.Target == request.Target{Level: request.Bucket, Sub: "ozone-zip"}
	harmlessRead := onlyReads && !exposedToPage(r.Header)
	if harmlessRead || g.allowsPage(r, resource, origin) {
		return nil
	}
	return s3err.AccessForbidden.Withf("This store is in open mode or has a well-known password, "+
		"so only its own pages and those on localhost can use it. "+
		"To allow it for pages from %s, add a CORS rule to the bucket, or set mini.s3g.cors.origins.", origin)
}

// exposedToPage reports whether the response becomes part of a page, which can then read it. Browsers do not
// show a page what else it requests from others, such as links, downloads and images.
func exposedToPage(h http.Header) bool {
	to := h.Get("Sec-Fetch-Dest")
	return to == "script" || to == "style"
}

// allowsPage reports whether the CORS rules allow r to pages of that origin.
func (g *gateway) allowsPage(r *request.Request, on *request.Resource, origin string) bool {
	rules, _, err := g.buckets.RulesOf(r, on)
	return err == nil && rules.Answer(cors.Request{Origin: origin, Method: r.Method}, http.Header{})
}
