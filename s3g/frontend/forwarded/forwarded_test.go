package forwarded

import (
	"crypto/tls"
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

func TestClient(t *testing.T) {
	for _, tc := range []struct {
		name, family, peer string
		header             string // lines "Name: value"
		want               Client
	}{
		{"an untrusted proxy", XForwarded, "203.0.113.9:1234", "X-Forwarded-For: 10.0.0.1\nX-Forwarded-Proto: https\nX-Forwarded-Host: evil", Client{Addr: netip.MustParseAddr("203.0.113.9"), Host: "inner:9878", UntrustedProxy: true}},
		{"a proxy that says nothing", XForwarded, "10.0.0.1:1234", "", Client{Addr: netip.MustParseAddr("10.0.0.1"), Host: "inner:9878", Proxied: true}},
		{"a proxy", XForwarded, "10.0.0.1:1234", "X-Forwarded-For: 198.51.100.7\nX-Forwarded-Proto: https\nX-Forwarded-Host: s3.example.com", Client{Addr: netip.MustParseAddr("198.51.100.7"), Host: "s3.example.com", TLS: true, Proxied: true}},
		{"a made-up start", XForwarded, "10.0.0.1:1234", "X-Forwarded-For: 1.1.1.1, 198.51.100.7\nX-Forwarded-Proto: https, http", Client{Addr: netip.MustParseAddr("198.51.100.7"), Host: "inner:9878", Proxied: true}},
		{"two proxies, two lines", XForwarded, "10.0.0.1:1234", "X-Forwarded-For: 1.1.1.1, 198.51.100.7\nX-Forwarded-For: 10.2.3.4:555", Client{Addr: netip.MustParseAddr("198.51.100.7"), Host: "inner:9878", Proxied: true}},
		{"only proxies", XForwarded, "10.0.0.1:1234", "X-Forwarded-For: 10.0.0.9, 10.2.3.4", Client{Addr: netip.MustParseAddr("10.0.0.9"), Host: "inner:9878", Proxied: true}},
		{"an unknown client", XForwarded, "10.0.0.1:1234", "X-Forwarded-For: 10.0.0.9, unknown", Client{Host: "inner:9878", Proxied: true}},
		{"the port apart", XForwarded, "[::ffff:10.0.0.1]:1234", "X-Forwarded-Host: s3.example.com\nX-Forwarded-Port: 8443", Client{Addr: netip.MustParseAddr("10.0.0.1"), Host: "s3.example.com:8443", Proxied: true}},
		{"the same host", XForwarded, "10.0.0.1:1234", "X-Forwarded-Host: Inner", Client{Addr: netip.MustParseAddr("10.0.0.1"), Host: "inner:9878", Proxied: true}},
		{"the other family", XForwarded, "10.0.0.1:1234", "Forwarded: for=1.1.1.1;proto=https;host=evil", Client{Addr: netip.MustParseAddr("10.0.0.1"), Host: "inner:9878", Proxied: true}},
		{"RFC 7239", Forwarded, "[2001:db8::1]:1234", "Forwarded: for=1.1.1.1, For=\"[2001:db9::17]:4711\"; Proto=HTTPS;host=\"s3.example.com:8443\"\nX-Forwarded-For: 2.2.2.2", Client{Addr: netip.MustParseAddr("2001:db9::17"), Host: "s3.example.com:8443", TLS: true, Proxied: true}},
		{"RFC 7239, hidden", Forwarded, "10.0.0.1:1234", "Forwarded: for=10.0.0.1, proto=https;for=_hidden", Client{Host: "inner:9878", TLS: true, Proxied: true}},
		// A proxy adds its part to the line that the client sent.
		{"an open quote", XForwarded, "10.0.0.1:1234", "X-Forwarded-For: 10.0.0.9, \", 198.51.100.7\nX-Forwarded-Proto: https, \", http", Client{Addr: netip.MustParseAddr("198.51.100.7"), Host: "inner:9878", Proxied: true}},
		{"RFC 7239, an open quote", Forwarded, "10.0.0.1:1234", "Forwarded: for=1.1.1.1;x=\", for=198.51.100.7;proto=http", Client{Addr: netip.MustParseAddr("198.51.100.7"), Host: "inner:9878", Proxied: true}},
		{"RFC 7239, made-up protocol and host", Forwarded, "10.0.0.1:1234", "Forwarded: for=1.1.1.1;proto=https;host=evil, for=198.51.100.7", Client{Addr: netip.MustParseAddr("198.51.100.7"), Host: "inner:9878", Proxied: true}},
		{"RFC 7239, a host like a list", Forwarded, "10.0.0.1:1234", "Forwarded: for=198.51.100.7;host=\"a,for=1.1.1.1;proto=https\"", Client{Addr: netip.MustParseAddr("198.51.100.7"), Host: "a,for=1.1.1.1;proto=https", Proxied: true}},
		{"RFC 7239, TLS ends at the first of two proxies", Forwarded, "10.0.0.1:1234", "Forwarded: for=198.51.100.7;proto=https;host=s3.example.com, for=10.0.0.2;proto=http;host=inner", Client{Addr: netip.MustParseAddr("198.51.100.7"), Host: "s3.example.com", TLS: true, Proxied: true}},
	} {
		p, err := Parse([]string{"10.0.0.0/8", "2001:db8::1"}, tc.family)
		if err != nil {
			t.Fatal(err)
		}
		r := &http.Request{RemoteAddr: tc.peer, Host: "inner:9878", Header: http.Header{}}
		for line := range strings.Lines(tc.header) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
			r.Header.Add(name, value)
		}
		if got := p.Client(r); got != tc.want {
			t.Errorf("%s: %+v, want %+v", tc.name, got, tc.want)
		}
	}
	r := &http.Request{RemoteAddr: "10.0.0.1:1", TLS: &tls.ConnectionState{}, Header: http.Header{"X-Forwarded-For": {"1.1.1.1"}}}
	if got := (Proxies{}).Client(r); got != (Client{Addr: netip.MustParseAddr("10.0.0.1"), TLS: true, UntrustedProxy: true}) {
		t.Errorf("without proxies: %+v", got)
	}
}

func TestParse(t *testing.T) {
	for _, bad := range []string{"proxy.example.com", "10.0.0.0/33", "10.0.0.1:80", ""} {
		if _, err := Parse([]string{bad}, XForwarded); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
	if _, err := Parse(nil, "X-Real-IP"); err == nil {
		t.Error("Parse accepts the unknown header family X-Real-IP, want an error")
	}
}
