package browser

import (
	"net/http"
	"strings"
	"testing"
)

// header returns headers from lines such as "Origin: null".
func header(lines string) http.Header {
	h := http.Header{}
	for line := range strings.SplitSeq(lines, "\n") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			h.Add(name, value)
		}
	}
	return h
}

func TestPage(t *testing.T) {
	for _, c := range []struct{ host, header, want string }{
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: https://evil.example", "https://evil.example"},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nReferer: https://evil.example/a?b", "https://evil.example"},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: null", "null"},
		{"localhost:9878", "Sec-Fetch-Site: cross-site", "null"},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: http://8.8.8.8", "http://8.8.8.8"},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: http://127.0.0.1:3000", ""},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: http://[::1]:3000", ""},
		{"10.0.0.7:9878", "Accept-Language: en\nOrigin: http://app.localhost:3000", ""},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: https://app.test", "https://app.test"},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: http://192.168.1.9", "http://192.168.1.9"},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: http://printer", "http://printer"},
		{"localhost:9878", "Sec-Fetch-Site: cross-site\nOrigin: http://printer\nX-Ozone-Console: 1", "http://printer"},
		{"s3.corp.example", "Sec-Fetch-Site: same-site\nOrigin: https://wiki.corp.example", "https://wiki.corp.example"},
		{"s3.corp.example", "Sec-Fetch-Site: same-site\nOrigin: null", "null"},
		{"localhost:9878", "Sec-Fetch-Site: same-site\nOrigin: null", ""},
		{"10.0.0.7:9878", "Accept-Language: en\nOrigin: http://10.0.0.7:8080", "http://10.0.0.7:8080"},
		{"s3g:9878", "Accept-Language: en\nOrigin: http://nas.lan\nX-Ozone-Console: 1", ""}, // a proxy has changed the host
		{"localhost:9878", "Sec-Fetch-Site: same-site\nOrigin: http://localhost:3000", ""},
		{"localhost:9878", "Sec-Fetch-Site: same-origin\nOrigin: https://name-9878.tunnel.example", ""}, // through a tunnel
		{"localhost:9878", "Sec-Fetch-Site: none", ""},
		{"10.0.0.7:9878", "Accept-Language: en\nOrigin: http://evil.example:81", "http://evil.example:81"},
		{"10.0.0.7:9878", "Accept-Language: en\nOrigin: null", "null"},
		{"10.0.0.7:9878", "Accept-Language: en\nOrigin: http://10.0.0.7:9878", ""},
		{"S3.example.com", "Accept-Language: en\nOrigin: http://s3.example.com", ""},
		{"10.0.0.7:9878", "Accept-Language: en", ""},
		{"10.0.0.7:9878", "Origin: http://evil.example", ""}, // not a browser
	} {
		if got := CrossSiteOrigin(header(c.header), c.host); got != c.want {
			t.Errorf("%s %q: %q, want %q", c.host, c.header, got, c.want)
		}
	}
}

func TestRefuseHost(t *testing.T) {
	known := []string{"s3.example.com"}
	for host, ok := range map[string]bool{
		"localhost:9878": true, "bucket.localhost": true, "127.0.0.1:9878": true, "[::1]:9878": true, "8.8.8.8": true, "": true,
		"minio:9000": true, "ozone.default.svc": true, "ozone.default.svc.cluster.local": true, "nas.local": true, "laptop.home.arpa": true,
		"s3.example.com": true, "Bucket.S3.example.com.:9878": true,
		"evil.example": false, "evil.example.:9878": false, "evils3.example.com": false, "localhost.evil.example": false, "127.0.0.1.evil.example": false,
	} {
		for _, browser := range []string{"Accept-Language: ", "Sec-Fetch-Site: same-origin", "Accept-Language: en\nOrigin: http://" + host, "Accept-Language: en\nOrigin: null"} {
			if why := RefuseHost(header(browser), host, known); (why == "") != ok {
				t.Errorf("%s %q: %v", host, browser, why)
			}
		}
	}
	for _, other := range []string{"User-Agent: aws-cli", "Accept-Language: en\nOrigin: https://app.example"} {
		if why := RefuseHost(header(other), "evil.example", known); why != "" {
			t.Errorf("%q: %v", other, why)
		}
	}
}
