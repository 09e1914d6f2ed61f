// Package browser protects servers in open mode, which need no credentials, from web pages. A browser
// sends the requests of any page to any address, also to a server on the same machine. It does not show
// the page the response, unless the server allows it or both have the same origin. Two dangers remain:
//
//   - The request may change something. Page finds these requests.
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

// Sends reports whether a browser sent a request with these headers. Pages can change Accept-Language, but
// not remove it. Programs do not send it.
func Sends(h http.Header) bool { return h["Accept-Language"] != nil || h["Sec-Fetch-Site"] != nil }

// Page detects a request to host that a foreign website has made a browser send. It returns the site's origin, such as
// "https://example.com", or "null" if the browser hides it.
//
// It returns "" for requests of programs and of people, and for pages on host, this machine or the local network.
func Page(h http.Header, host string) string {
	site := h.Get("Sec-Fetch-Site")
	page := cmp.Or(h.Get("Origin"), h.Get("Referer"))
	// Over plain HTTP, browsers send Sec-Fetch-Site only to localhost. Without it, the host of the page decides below.
	onlyPageKnown := site == "" && page != ""
	mayBeCrossSite := site == "cross-site" || onlyPageKnown
	if !Sends(h) || !mayBeCrossSite {
		return ""
	}
	u, err := url.Parse(page)
	if err != nil || u.Host == "" {
		return "null"
	}
	if from := hostname(u.Host); from == hostname(host) || !public(from) {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// RefuseHost protects against DNS rebinding, in which a website points its own host name at this server. A browser may
// use a public host name only if it is in known, or below a domain in known. The result is the reason for a refusal, or
// "" if the request is fine.
func RefuseHost(h http.Header, host string, known []string) string {
	name := hostname(host)
	if _, err := netip.ParseAddr(name); err == nil {
		return "" // DNS rebinding needs a name
	}
	if !Sends(h) || !public(name) {
		return ""
	}
	if slices.ContainsFunc(known, func(domain string) bool { return within(name, domain) }) {
		return ""
	}
	origin, err := url.Parse(h.Get("Origin"))
	hasOrigin := err == nil && origin.Host != ""
	if hasOrigin && hostname(origin.Host) != name {
		return "" // a page with another origin, to which the browser does not show the response
	}
	return fmt.Sprintf("This server is in open mode or has the default password, and does not know the host name %s. "+
		"A website could use it to read everything here. If the name belongs to this server, add it to mini.web.hosts.",
		name)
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
