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

// CrossSiteOrigin detects a request that another website on the internet has made a browser send to host. It returns
// the origin of that website, such as "https://example.com", or "null" if the browser hides the origin. For all other
// requests it returns "".
func CrossSiteOrigin(header http.Header, host string) string {
	if !IsBrowserRequest(header) {
		return ""
	}

	// Sec-Fetch-Site says whether the request comes from another site. Over plain HTTP, however, browsers send that
	// header only to localhost. Without the header, any request that comes from a page may be cross-site.
	fetchSite := header.Get("Sec-Fetch-Site")
	pageURL := cmp.Or(header.Get("Origin"), header.Get("Referer"))
	mayBeCrossSite := fetchSite == "" && pageURL != ""
	if fetchSite != "cross-site" && !mayBeCrossSite {
		return "" // for example, the user has typed the address
	}

	page, err := url.Parse(pageURL)
	if err != nil || page.Host == "" {
		return "null"
	}
	pageHost := hostname(page.Host)
	if pageHost == hostname(host) || !public(pageHost) {
		return "" // the page is on this server, or in the local network
	}
	return page.Scheme + "://" + page.Host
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
	if slices.ContainsFunc(knownDomains, func(domain string) bool { return within(name, domain) }) {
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
	if a, err := netip.ParseAddr(name); err == nil {
		inLocalNetwork := a.IsPrivate() || a.IsLinkLocalUnicast()
		return !a.IsLoopback() && !inLocalNetwork
	}
	return strings.Contains(name, ".") && !slices.ContainsFunc(private,
		func(domain string) bool { return within(name, domain) })
}

// within reports whether name is domain or below it.
func within(name, domain string) bool {
	return name == domain || strings.HasSuffix(name, "."+domain)
}

// hostname returns a Host header in lower case without the port, the brackets of IPv6 and a final dot.
func hostname(host string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: host}).Hostname()), ".")
}
