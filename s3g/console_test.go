package s3g_test

import (
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// TestConsoleRedirects: browsers get to the console, and S3 clients notice no difference.
func TestConsoleRedirects(t *testing.T) {
	const mozilla, html = "Mozilla/5.0 (X11)", "text/html,application/xhtml+xml,*/*;q=0.8"
	_, url := serve(t, func(c *s3g.Config) { c.Domains = []string{"s3.example"} })
	ask(t, "PUT", url+"/bucket", "")
	follow := http.DefaultClient.CheckRedirect
	http.DefaultClient.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	t.Cleanup(func() { http.DefaultClient.CheckRedirect = follow })
	for _, c := range []struct {
		op, location string // "": S3 responds
		header       []string
	}{
		{"GET /", "/_console/", []string{"User-Agent", mozilla, "Accept", html}},
		{"HEAD /", "/_console/", []string{"User-Agent", mozilla, "Accept", html}},
		{"GET /bucket?browser=true", "/_console/?bucket=bucket&prefix=", []string{"User-Agent", mozilla, "Accept", html}},
		{"GET /bucket/?browser&prefix=a/b%26", "/_console/?bucket=bucket&prefix=a%2Fb%26", []string{"User-Agent", mozilla, "Accept", html}},
		{"GET /?browser=true", "//s3.example:9878/_console/?bucket=bucket&prefix=", []string{"User-Agent", mozilla, "Accept", html, "Host", "Bucket.s3.example:9878"}},
		{"GET /", "", nil},
		{"GET /", "", []string{"User-Agent", "Java/21", "Accept", "text/html, */*"}},
		{"GET /", "", []string{"User-Agent", mozilla, "Accept", "*/*"}},
		{"GET /", "", []string{"User-Agent", mozilla, "Accept", html, "Authorization", "AWS a:b"}},
		{"GET /?max-buckets=1", "", []string{"User-Agent", mozilla, "Accept", html}},
		{"GET /bucket", "", []string{"User-Agent", mozilla, "Accept", html}},
		{"GET /?browser=true", "//s3.example:9878/_console/?bucket=bucket&prefix=", []string{"Host", "bucket.s3.example:9878"}},
		{"GET /bucket?browser=true", "", []string{"Authorization", "AWS a:b"}},
		{"GET /bucket?browser=true&X-Amz-Credential=a", "", nil},
		{"GET /bucket?browser=true&AWSAccessKeyId=a", "", nil},
		{"GET /bucket/key?browser=true", "", nil},
		{"GET /", "", []string{"User-Agent", mozilla, "Accept", html, "Host", "bucket.s3.example"}},
		{"PUT /_console/k", "", []string{"Host", "bucket.s3.example"}},
		{"GET /_console/k", "", []string{"Host", "bucket.s3.example"}},
	} {
		method, path, _ := strings.Cut(c.op, " ")
		status, h, _ := ask(t, method, url+path, "", c.header...)
		switch {
		case (status == http.StatusSeeOther) != (c.location != ""):
			t.Errorf("%s %v: status = %d, want a redirect: %t", c.op, c.header, status, c.location != "")
		case h.Get("Location") != c.location:
			t.Errorf("%s %v: Location = %q, want %q", c.op, c.header, h.Get("Location"), c.location)
		case (c.location == "") != (h.Get("X-Amz-Request-Id") != ""):
			t.Errorf("%s %v: request id = %q, want one only without a redirect", c.op, c.header, h.Get("X-Amz-Request-Id"))
		}
	}
}

// As in Ozone, ?browser=true gives the page also to a client that is no browser and follows no redirect.
func TestBucketPageForAnyClient(t *testing.T) {
	_, url := serve(t, nil)
	r, err := http.NewRequestWithContext(t.Context(), "GET", url+"/bucket?browser=true", nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	if kind := got.Header.Get("Content-Type"); got.StatusCode != 200 || !strings.HasPrefix(kind, "text/html") {
		t.Errorf("got %d %s, want 200 text/html", got.StatusCode, kind)
	}
	if refresh, want := got.Header.Get("Refresh"), "0; url=/_console/?bucket=bucket&prefix="; refresh != want {
		t.Errorf("Refresh = %q, want %q", refresh, want)
	}
}

// TestConsolePage checks that the page only allows its own scripts, and that all of its files
// exist and are cached until they change.
func TestConsolePage(t *testing.T) {
	_, url := serve(t, nil)
	status, h, page := ask(t, "GET", url+"/_console/", "")
	policy := h.Get("Content-Security-Policy")
	nonce := regexp.MustCompile(`script-src 'nonce-(\w{20,})'`).FindStringSubmatch(policy)
	switch {
	case status != 200:
		t.Fatalf("status = %v, want 200", status)
	case nonce == nil:
		t.Fatalf("got the policy %q, want one with a nonce", policy)
	case !strings.HasPrefix(policy, "default-src 'none'"):
		t.Fatalf("got %q, want the prefix %q", policy, "default-src 'none'")
	case strings.Contains(policy, "unsafe"):
		t.Fatalf("the policy must not contain %q: %s", "unsafe", policy)
	}
	if _, again, _ := ask(t, "GET", url+"/_console/", ""); again.Get("Content-Security-Policy") == policy {
		t.Error("two responses have the same nonce")
	}
	files := regexp.MustCompile(`(?:src|href)="(/_console/[^"]+)" nonce="(\w+)"`).FindAllStringSubmatch(page, -1)
	if len(files) < 10 {
		t.Errorf("only %d files", len(files))
	}
	for _, f := range files {
		status, h, body := ask(t, "GET", url+f[1], "")
		switch {
		case status != 200:
			t.Errorf("%s: status = %v, want 200", f[1], status)
		case f[2] != nonce[1]:
			t.Errorf("%s: nonce = %q, want %q", f[1], f[2], nonce[1])
		case body == "":
			t.Errorf("%s: the body is empty, want a value", f[1])
		case h.Get("X-Content-Type-Options") != "nosniff":
			t.Errorf("%s: X-Content-Type-Options = %q, want %q", f[1], h.Get("X-Content-Type-Options"), "nosniff")
		}
		if status, _, _ := ask(t, "GET", url+f[1], "", "If-None-Match", h.Get("Etag")); status != http.StatusNotModified {
			t.Errorf("%s again: %d", f[1], status)
		}
	}
	if status, _, _ := ask(t, "GET", url+"/_console/absent", ""); status != 404 {
		t.Errorf("an absent file: %d", status)
	}
}

// TestConsoleIsolation: whatever an object makes a browser run at the address of the console has no access
// to the keys of a user who signs in there, now or later.
func TestConsoleIsolation(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "", "x-amz-acl", "public-read-write")
	put := func(key, mediaType string) {
		w.ok("alice", "PUT /bucket/"+key, "<script>", "x-amz-acl", "public-read", "Content-Type", mediaType)
	}
	put("page", "text/html")
	put("pdf", "application/pdf")
	put("video", "video/mp4")
	put("video-list", "video/mp4;codecs=a,text/html")
	put("video-spelled", "Video/WebM ; codecs=vp8")
	put("playlist", "application/x-mpegURL")
	put("video-xml", "video/x+xml")
	put("list", "application/pdf, text/html") // HTML in browsers
	put("parameter", `application/pdf;a=", text/html"`)
	etag := `"` + fmt.Sprintf("%x", md5.Sum([]byte("<script>"))) + `"`
	const form = "application/x-www-form-urlencoded"
	for _, c := range []struct {
		op, body string
		status   int
		sandbox  bool
		header   []string
	}{
		{"GET /bucket/page", "", 200, true, nil},
		{"GET /bucket/page", "", 206, true, []string{"Range", "bytes=0-3"}},
		{"GET /bucket/page", "", 304, true, []string{"If-None-Match", etag}},
		{"GET /bucket/page", "", 412, true, []string{"If-Match", `"x"`}},
		{"GET /bucket/absent", "", 404, true, nil},
		{"GET /bucket", "", 200, true, nil},
		{"POST /bucket?ozone-zip", "key=page", 403, true, []string{"Content-Type", form}},
		{"POST /", "Action=ListUsers&Version=2010-05-08", 403, true, []string{"Content-Type", form}},
		{"GET /bucket/list", "", 200, true, nil},
		{"GET /bucket/parameter", "", 200, true, nil},
		{"GET /bucket/video", "", 206, false, []string{"Range", "bytes=0-3"}},
		{"GET /bucket/video-list", "", 200, true, nil},
		{"GET /bucket/video-spelled", "", 200, false, nil},
		{"GET /bucket/playlist", "", 200, false, nil},
		{"GET /bucket/video-xml", "", 200, true, nil},
		{"GET /bucket/pdf", "", 200, false, nil},
		{"GET /bucket/pdf", "", 304, false, []string{"If-None-Match", etag}},
		{"GET /bucket/page", "", 403, true, []string{"Service-Worker", "script"}},
		{"GET /page", "", 200, false, []string{"Host", "bucket.s3.example"}}, // an origin of its own
		{"GET /page", "", 200, false, []string{"Host", "bucket.s3.example", "Service-Worker", "script"}},
		{"GET /page", "", 404, false, []string{"Host", "bucket.s3-website.example"}},
	} {
		method, path, _ := strings.Cut(c.op, " ")
		status, h, body := ask(t, method, w.url+path, c.body, c.header...)
		policy := h.Get("Content-Security-Policy")
		switch {
		case status != c.status:
			t.Errorf("%s %v: status = %v, want %v: %.300s", c.op, c.header, status, c.status, body)
		case strings.HasPrefix(policy, "sandbox ") != c.sandbox:
			t.Errorf("%s %v: got the policy %q, want a sandbox: %t", c.op, c.header, policy, c.sandbox)
		case !c.sandbox && strings.HasPrefix(path, "/bucket/") && h.Get("X-Content-Type-Options") != "nosniff":
			t.Errorf("%s %v: without a sandbox, the browser must not guess another type: %v", c.op, c.header, h)
		case strings.Contains(policy, "allow-same-origin"):
			t.Errorf("%s %v: the policy must not contain %q: %s", c.op, c.header, "allow-same-origin", policy)
		}
	}
	archive, err := http.DefaultClient.Do(w.signers["alice"].request(w, "POST", w.url+"/bucket?ozone-zip", "key=page", nil))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Body.Close()
	if policy := archive.Header.Get("Content-Security-Policy"); archive.StatusCode != 200 {
		t.Errorf("a signed archive: status = %v, want 200", archive.StatusCode)
	} else if !strings.HasPrefix(policy, "sandbox ") {
		t.Errorf("a signed archive: policy = %q, want it to start with %q", policy, "sandbox ")
	}
	_, url := serve(t, func(c *s3g.Config) { c.Secure, c.Console = true, false })
	status, h, _ := ask(t, "GET", url+"/", "", "User-Agent", "Mozilla/5.0", "Accept", "text/html")
	if status != 403 {
		t.Errorf("without a console: status = %v, want 403", status)
	}
	if h.Get("Content-Security-Policy") != "" {
		t.Errorf("without a console: Content-Security-Policy = %q, want none", h.Get("Content-Security-Policy"))
	}
	if status, _, _ := ask(t, "GET", url+"/_console/", ""); status != 404 {
		t.Errorf("the console is off: %d", status)
	}
	_, url = serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	if _, h, _ := ask(t, "GET", url+"/bucket", ""); h.Get("Content-Security-Policy") != "" {
		t.Errorf("open mode has no keys to protect: %v", h)
	}
}

// At its own address the console has any host name, and it is not at the address of S3.
func TestConsoleAddress(t *testing.T) {
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.AdminAddress, cfg.ConsoleAddress = "127.0.0.1:0", "", "127.0.0.1:0"
	cfg.Domains = []string{"s3.example"}
	s, err := s3g.Open(t.Context(), cfg, standalone.ClientOf(ozonetest.Start(t)), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	for _, test := range [][4]string{
		{s.ConsoleAddr(), "console.s3.example", "/_console/", "<title>Mini Ozone"},
		{s.ConsoleAddr(), "console.s3.example", "/", "ListAllMyBucketsResult"},
		{s.HTTPAddr(), "console.s3.example", "/_console/", "NoSuchBucket"},
		{s.HTTPAddr(), "s3.example", "/_console/", "has its own port"},
	} {
		r := httptest.NewRequest("GET", "http://"+test[0]+test[2], nil)
		r.RequestURI, r.Host, r.Close = "", test[1], true
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if !strings.Contains(string(body), test[3]) {
			t.Errorf("%q: %.200s", test, body)
		}
	}
}
