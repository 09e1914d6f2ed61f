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
	return !c.Secure || c.RootSecretKey == identity.DefaultCredential
}

// checkBrowser keeps pages of other websites from using the store through the browser of a visitor. They could do so
// if the store is in open mode or has the default password.
func (g *gateway) checkBrowser(w *frontend.Writer, r *request.Request, on *request.Resource) error {
	// w.Isolate is set at the console's address. A service worker there could replace what the console shows.
	if w.Isolate && r.Header.Get("Service-Worker") != "" {
		return s3err.AccessDenied.With("Objects at the address of the web console cannot be service workers.")
	}
	if !g.cfg.admitsAnybody() { // other websites do not know the credentials
		return nil
	}
	if r.Method == http.MethodOptions || !browser.Sends(r.Header) { // a CORS preflight, or no browser
		return nil
	}
	// A website can point its own host name at the store (DNS rebinding). With TLS, the certificate prevents that.
	why := browser.RefuseHost(r.Header, r.Host, slices.Concat(g.cfg.WebHosts, g.cfg.Domains))
	if why != "" && !r.Client.TLS {
		return s3err.AccessForbidden.With(why)
	}
	if r.Target.Level == request.Site { // other pages may use a website
		return nil
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if reads && r.Target.Level == request.Query { // a link could change something
		return s3err.AccessForbidden.With("Browsers must send requests to IAM and STS with POST.")
	}
	page := browser.Page(r.Header, r.Host)
	if page == "" { // no other website has sent the request
		return nil
	}
	// A link or an image is harmless, because the browser does not let the page read the response.
	harmlessRead := reads && !exposedToPage(r.Header)
	if harmlessRead || g.allowsPage(r, on, page) {
		return nil
	}
	return s3err.AccessForbidden.Withf("This store is in open mode or has the default password, "+
		"so pages of other websites cannot use it. "+
		"To allow it for pages from %s, add a CORS rule to the bucket, or set mini.s3g.cors.origins.", page)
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
