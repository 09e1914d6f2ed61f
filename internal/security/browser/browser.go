// Package browser protects servers in open mode, which need no credentials, from web pages. A browser
// sends the requests of any page to any address, also to a server on the same machine. It does not show
// the page the response, unless the server allows it or both have the same origin. Two dangers remain:
//
//   - The request may change something. CrossSiteOrigin finds these requests.
//   - The host name of the page may now resolve to the address of the server (DNS rebinding). Then both have the
//     same origin, and the page can read everything. RefuseHost finds such names.
package browser

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// IsBrowserRequest reports whether a browser sent a request with these headers. Pages can change Accept-Language, but
// not remove it. Programs do not send it.
func IsBrowserRequest(h http.Header) bool {
	return h["Accept-Language"] != nil || h["Sec-Fetch-Site"] != nil
}

// ConsoleHeader marks the requests of the web console. Pages of other origins cannot send it, as long as no response
// to a CORS preflight allows it.
const ConsoleHeader = "X-Ozone-Console"

// CrossSiteOrigin detects a request that a page has made a browser send to host, although the page is neither from this
// server nor on loopback. It returns the origin of that page, such as "https://example.com", or "null" if the browser
// hides the origin. For all other requests it returns "".
func CrossSiteOrigin(header http.Header, host string) string {
	if !IsBrowserRequest(header) {
		return ""
	}

	fetchSite := header.Get("Sec-Fetch-Site")
	pageURL := cmp.Or(header.Get("Origin"), header.Get("Referer"))
	switch fetchSite {
	case "same-origin", "none": // "none": the user has typed the address
		return ""
	case "":
		// Over plain HTTP, browsers send Sec-Fetch-Site only to localhost. The console's own header tells its requests
		// apart even behind a proxy that changes the host or the port.
		if pageURL == "" || header.Get(ConsoleHeader) != "" {
			return ""
		}
	}

	page, err := url.Parse(pageURL)
	if err != nil || page.Host == "" {
		if fetchSite == "same-site" && loopback(hostname(host)) { // then so is the page
			return ""
		}
		return "null"
	}
	isOwnPage := fetchSite == "" && strings.EqualFold(page.Host, host)
	if isOwnPage || loopback(hostname(page.Host)) {
		return ""
	}
	return page.Scheme + "://" + page.Host
}

// loopback reports whether a host name always means the browser's own machine.
func loopback(name string) bool {
	if a, err := netip.ParseAddr(name); err == nil {
		return a.IsLoopback()
	}
	return Within(name, "localhost")
}

// RefuseHost returns the reason to refuse a request as a possible DNS rebinding attack, or "" if the request is fine.
//
// In that attack, a website points its own host name at this server. The browser then takes the website and the server
// for the same origin, and lets the website read all responses. So a browser may use a public host name only if the
// name is within one of knownDomains.
func RefuseHost(header http.Header, host string, knownDomains []string) string {
	name := hostname(host)
	if _, err := netip.ParseAddr(name); err == nil {
		return "" // an IP address cannot be rebound
	}
	if !IsBrowserRequest(header) || !public(name) {
		return ""
	}
	if slices.ContainsFunc(knownDomains, func(domain string) bool { return Within(name, domain) }) {
		return ""
	}

	// In the attack, the page and the request have the same host name. If the names differ, this is an ordinary
	// cross-origin request, and the browser itself hides the response from the page.
	origin, err := url.Parse(header.Get("Origin"))
	hasOrigin := err == nil && origin.Host != ""
	if hasOrigin && hostname(origin.Host) != name {
		return ""
	}
	return fmt.Sprintf("This server is in open mode or has a well-known password, and does not know the host "+
		"name %s. A website could use it to read everything here. If the name belongs to this server, add it to "+
		"mini.web.hosts.", name)
}

// private are the domains without websites on the internet: RFC 6761, RFC 6762 (appendix G), RFC 8375, and
// svc for the services of Kubernetes.
var private = []string{"localhost", "test", "local", "intranet", "internal", "private", "corp", "home", "lan",
	"home.arpa", "svc"}

// public reports whether a website on the internet can have that host name.
func public(name string) bool {
	return strings.Contains(name, ".") && !slices.ContainsFunc(private,
		func(domain string) bool { return Within(name, domain) })
}

// Within reports whether name is domain or below it.
func Within(name, domain string) bool {
	return name == domain || strings.HasSuffix(name, "."+domain)
}

// hostname returns a Host header in lower case without the port, the brackets of IPv6 and a final dot.
func hostname(host string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: host}).Hostname()), ".")
}
