package s3g

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/console"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// consolePage returns a handler that serves the web console or redirects to it, or nil if r is not meant for the
// console.
func (g *gateway) consolePage(r *http.Request) http.Handler {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if !g.cfg.Console || !reads {
		return nil
	}
	// Any client may fetch the console's files, but only browsers are redirected from other URLs, unless they ask.
	isConsoleFile := strings.HasPrefix(r.URL.Path, console.Path)
	if !isConsoleFile && !fromBrowser(r) && !asksForPage(r) {
		return nil
	}

	host := g.cfg.Proxies.Client(r).Host
	if request.WebsiteBucket(host) != "" { // all paths belong to the bucket's static website
		return nil
	}
	bucket := request.VirtualBucket(r.Context(), host, g.cfg.Domains)
	if bucket == "" {
		return g.consolePageByPath(r, host, isConsoleFile)
	}

	// The host is BUCKET.DOMAIN, where every path except "/" is an object key. The console is served at DOMAIN.
	if r.URL.Path != "/" {
		return nil
	}
	domain := host[len(bucket)+len("."):]
	return g.bucketPageIfRequested(r, "//"+domain, bucket)
}

// consolePageByPath returns the console, or a redirect to it, for a request whose host name has no bucket. It returns
// nil if the request is for S3.
func (g *gateway) consolePageByPath(r *http.Request, host string, isConsoleFile bool) http.Handler {
	wantsConsole := isConsoleFile || r.URL.RequestURI() == "/"
	atWrongPort := g.cfg.ConsoleAddress != "" && !frontend.AtConsoleAddress(r.Context())
	switch {
	case atWrongPort && wantsConsole:
		return g.toConsoleAddress(r, host)
	case isConsoleFile:
		return g.console
	case r.URL.Path == iam.CallbackPath && g.cfg.SingleSignOn.ConfigURL != "":
		// The browser returns from single sign-on, and the console needs the provider's answer in the query.
		return redirect(console.Path + "?" + r.URL.RawQuery)
	case r.URL.Path == "/" && r.URL.RawQuery == "":
		return redirect(console.Path)
	}
	return g.bucketPageIfRequested(r, "", strings.Trim(r.URL.Path, "/")) // nil except for /BUCKET?browser
}

// bucketPageIfRequested redirects a request for a bucket with Ozone's parameter ?browser to the bucket's page in the
// console. It returns nil for other requests. service is "//HOST" if the console has another host name than r, else "".
func (g *gateway) bucketPageIfRequested(r *http.Request, service, bucket string) http.Handler {
	query := r.URL.Query()
	if !request.PlausibleBucket(bucket) || !query.Has("browser") {
		return nil
	}
	page := url.Values{"bucket": {bucket}, "prefix": {query.Get("prefix")}}
	location := service + console.Path + "?" + page.Encode()
	isConsoleHere := service == "" && (g.cfg.ConsoleAddress == "" || frontend.AtConsoleAddress(r.Context()))
	if fromBrowser(r) || !isConsoleHere || len(location) > maxHead {
		return redirect(location)
	}
	// Clients such as curl follow no redirect, and get the page itself, as in Ozone. Refresh is for a browser that we
	// have not recognized, because the page takes the bucket from its URL.
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Refresh", "0; url="+location)
		r = r.Clone(r.Context())
		r.URL.Path = console.Path
		g.console.ServeHTTP(w, r)
	})
}

// asksForPage reports whether r has the parameter ?browser and no signature, which only a request for S3 would have.
func asksForPage(r *http.Request) bool {
	if r.Header["Authorization"] != nil || !strings.Contains(r.URL.RawQuery, "browser") {
		return false
	}
	query := r.URL.Query()
	return query.Has("browser") && !query.Has("X-Amz-Credential") && !query.Has("AWSAccessKeyId")
}

// toConsoleAddress returns the handler for a browser that looks for the console on the S3 port. Like MinIO, it
// redirects to the console's own port. If the console's address is unknown, it responds with an explanation instead.
func (g *gateway) toConsoleAddress(r *http.Request, host string) http.Handler {
	_, consolePort, _ := net.SplitHostPort(g.cfg.ConsoleAddress) // valid, since the gateway listens there
	isConsolePortKnown := consolePort != "0"                     // 0 stands for any free port

	// A host without a port is usually a proxy, and we cannot know where the proxy offers the console.
	if name, _, err := net.SplitHostPort(host); err == nil && isConsolePortKnown {
		page := url.URL{Host: net.JoinHostPort(name, consolePort), Path: console.Path, RawQuery: r.URL.RawQuery}
		return redirect(page.String())
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "This is the address of S3. The web console has its own port (--console-address).",
			http.StatusNotFound)
	})
}

// fromBrowser reports whether a person has opened the URL in a browser. Only browsers accept HTML
// and call themselves Mozilla: Java's HTTP client accepts HTML too.
func fromBrowser(r *http.Request) bool {
	if r.Header["Authorization"] != nil {
		return false
	}
	return strings.Contains(r.Header.Get("Accept"), "text/html") && strings.HasPrefix(r.UserAgent(), "Mozilla/")
}

// hasConsole reports whether browsers may get the console at that host name. The buckets at this address have
// the same origin as the console, so their objects must not run scripts that could use the keys of a
// user who signs in there. A bucket or website with a host name of its own has an origin of its own.
func (g *gateway) hasConsole(ctx context.Context, host string) bool {
	if !g.cfg.Console {
		return false
	}
	return request.WebsiteBucket(host) == "" && request.VirtualBucket(ctx, host, g.cfg.Domains) == ""
}

// redirect is like http.RedirectHandler, but holds no multiple of a long URL for a client that does not read.
func redirect(location string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(location) > maxHead {
			w.WriteHeader(http.StatusRequestURITooLong)
			return
		}
		w.Header().Set("Content-Type", "text/plain") // Redirect then does not repeat the location in a body
		http.Redirect(w, r, location, http.StatusSeeOther)
	})
}
