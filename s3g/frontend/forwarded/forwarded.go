// Package forwarded determines the client of a request that came through a proxy: its address, the
// host that it addressed, and whether it used TLS. It only uses the headers of proxies that the
// operator trusts.
package forwarded

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// The two families of headers in which proxies describe the client. A proxy sets one of them, and
// may pass on the other one as the client sent it. Therefore only one family is read.
const (
	XForwarded = "X-Forwarded" // X-Forwarded-For, -Proto, -Host and -Port
	Forwarded  = "Forwarded"   // RFC 7239
)

// Proxies are the trusted proxies. The zero value trusts none.
type Proxies struct {
	addresses []netip.Prefix
	family    string
}

// Parse returns the trusted proxies. list has their IP addresses and CIDR ranges, and family names the headers that
// they write: XForwarded or Forwarded.
func Parse(list []string, family string) (Proxies, error) {
	p := Proxies{family: family}
	if family != XForwarded && family != Forwarded {
		return p, fmt.Errorf("%q is neither %s nor %s", family, XForwarded, Forwarded)
	}
	for _, s := range list {
		prefix, err := parseRange(s)
		if err != nil {
			return p, fmt.Errorf("%q is neither an IP address nor a CIDR range such as 10.0.0.0/8", s)
		}
		p.addresses = append(p.addresses, prefix.Masked())
	}
	return p, nil
}

func (p Proxies) trust(a netip.Addr) bool {
	return a.IsValid() && slices.ContainsFunc(p.addresses, func(prefix netip.Prefix) bool { return prefix.Contains(a) })
}

// Client is the client of a request.
type Client struct {
	Addr netip.Addr // invalid if the proxy does not specify it
	Host string     // as in its Host header
	TLS  bool
	// Proxied reports whether a trusted proxy forwarded the request.
	Proxied bool
	// UntrustedProxy reports whether the peer is not trusted, but says that it forwards the request of another client.
	// Addr is then probably not that of the client.
	UntrustedProxy bool
}

// Client returns the client of r. Without a trusted proxy, this is the other end of the connection.
// Otherwise, it is the last address in the headers that is not a trusted proxy, because the client
// can forge all addresses before it.
func (p Proxies) Client(r *http.Request) Client {
	c := Client{Addr: address(r.RemoteAddr), Host: r.Host, TLS: r.TLS != nil}
	if !p.trust(c.Addr) {
		c.UntrustedProxy = hasProxyHeader(r.Header)
		return c
	}
	c.Proxied = true
	hops, proto, host := p.read(r.Header)
	for _, hop := range slices.Backward(hops) {
		c.Addr = address(hop.from)
		proto = cmp.Or(hop.proto, proto)
		host = cmp.Or(hop.host, host)
		if !p.trust(c.Addr) {
			break
		}
	}
	if proto != "" {
		c.TLS = strings.EqualFold(proto, "https")
	}
	// If both name the same host, r.Host is kept, because it includes the port too.
	if host != "" && !strings.EqualFold(hostname(host), hostname(r.Host)) {
		c.Host = host
	}
	return c
}

// hop is how one proxy describes the request that it received: the address of the sender and, with
// Forwarded, the protocol and the host. Missing values are "".
type hop struct{ from, proto, host string }

// read returns the hops that the headers of proxies list, the nearest one last. proto and host come from
// X-Forwarded-Proto and X-Forwarded-Host. With the header Forwarded they are "", because each hop has its own.
func (p Proxies) read(h http.Header) (hops []hop, proto, host string) {
	if p.family == XForwarded {
		proto = last(h["X-Forwarded-Proto"])
		host = last(h["X-Forwarded-Host"])
		port := last(h["X-Forwarded-Port"])
		lacksPort := host != "" && hostname(host) == host
		isDefaultPort := slices.Contains([]string{"", "80", "443"}, port) // clients leave these out of Host
		if lacksPort && !isDefaultPort {
			host += ":" + port
		}
		for _, from := range elements(h["X-Forwarded-For"], ',') {
			hops = append(hops, hop{from: from})
		}
		return hops, proto, host
	}
	for _, e := range elements(h["Forwarded"], ',') {
		hops = append(hops, parseHop(e))
	}
	return hops, "", ""
}

// parseRange parses a CIDR range, or a single IP address as a range of one.
func parseRange(s string) (netip.Prefix, error) {
	address, err := netip.ParseAddr(s)
	if err != nil {
		return netip.ParsePrefix(s)
	}
	address = address.Unmap()
	return netip.PrefixFrom(address, address.BitLen()), nil
}

// hasProxyHeader reports whether h has a header with which proxies name their client.
func hasProxyHeader(h http.Header) bool {
	return len(h["X-Forwarded-For"])+len(h["X-Real-Ip"])+len(h["Forwarded"]) > 0
}

// parseHop parses one proxy's entry in a Forwarded header, such as "for=192.0.2.1;proto=https;host=example.com".
func parseHop(element string) (h hop) {
	for _, pair := range elements([]string{element}, ';') {
		name, value, _ := strings.Cut(pair, "=")
		value = strings.Trim(strings.TrimSpace(value), `"`)
		switch strings.ToLower(strings.TrimSpace(name)) {
		case "for":
			h.from = value
		case "proto":
			h.proto = value
		case "host":
			h.host = value
		}
	}
	return h
}

// elements splits the values of a header at each separator outside of quotes. It reads them from
// the end, because the nearest proxy wrote the last element. So an open quote in the part that the
// client sent cannot hide that element.
func elements(values []string, separator byte) []string {
	var out []string
	add := func(element string) {
		if trimmed := strings.TrimSpace(element); trimmed != "" {
			out = append(out, trimmed)
		}
	}
	for _, v := range slices.Backward(values) {
		end := len(v)
		quoted := false
		for i := len(v) - 1; i >= 0; i-- {
			escaped := i > 0 && v[i-1] == '\\'
			switch {
			case v[i] == separator && !quoted:
				add(v[i+1 : end])
				end = i
			case v[i] == '"' && !escaped:
				quoted = !quoted
			}
		}
		add(v[:end])
	}
	slices.Reverse(out)
	return out
}

// last returns the last element of a header, which the nearest proxy wrote.
func last(values []string) string {
	list := elements(values, ',')
	if len(list) == 0 {
		return ""
	}
	return list[len(list)-1]
}

// address parses an IP address with or without a port. It returns the invalid address for any other
// text.
func address(s string) netip.Addr {
	if a, err := netip.ParseAddrPort(s); err == nil {
		return a.Addr().Unmap().WithZone("")
	}
	a, _ := netip.ParseAddr(strings.Trim(s, "[]")) // invalid if there is an error
	return a.Unmap().WithZone("")
}

// hostname returns host without its port.
func hostname(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		return name
	}
	return host
}
