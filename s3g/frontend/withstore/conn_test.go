package withstore

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// An object may contain the text of net/http's own error responses, at any position and in any
// request of a connection.
func TestObjectLikeAnAnswer(t *testing.T) {
	s := listening(t, func(*s3g.Config) {})
	url := "http://" + s.HTTPAddr()
	ask(t, "PUT", url+"/bucket", "")
	for i, status := range []string{"400 Bad Request", "431 Request Header Fields Too Large", "417 Expectation Failed", "501 Not Implemented"} {
		text := "HTTP/1.1 " + status + "\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"
		content := strings.Repeat("a", 1<<20) + text + strings.Repeat("b", 1<<20) + text
		ask(t, "PUT", fmt.Sprintf("%s/bucket/%d", url, i), content)
		ask(t, "PUT", fmt.Sprintf("%s/bucket/small%d", url, i), text)
		c := raw(t, s.HTTPAddr(), "")
		r := bufio.NewReader(c)
		for range 2 {
			if _, body := exchange(t, c, r, fmt.Sprintf("GET /bucket/%d HTTP/1.1\r\nHost: x\r\n\r\n", i)); body != content {
				t.Errorf("%s: %d of %d bytes, or others", status, len(body), len(content))
			}
			if _, body := exchange(t, c, r, fmt.Sprintf("GET /bucket/small%d HTTP/1.1\r\nHost: x\r\n\r\n", i)); body != text {
				t.Errorf("%s: small: %q", status, body)
			}
		}
	}
}

// Requests that net/http itself refuses get S3 errors too, also after other requests on the
// connection.
func TestRefusedByHTTP(t *testing.T) {
	s := listening(t, func(*s3g.Config) {})
	for _, tc := range []struct {
		request string
		status  int
		code    string
	}{
		{"GET / HTTP/1.1\r\nHost: x\r\nExpect: a miracle\r\n\r\n", 417, "InvalidRequest"},
		{"PUT /b/k HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", 501, "NotImplemented"},
		{"GET / HTTP/1.1\r\n\r\n", 400, "BadRequest"},
		{"GET / HTTP/3.0\r\nHost: x\r\n\r\n", 505, "InvalidRequest"},
		{"GET / HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("h", 64<<10) + "\r\n\r\n", 431, "RequestHeaderSectionTooLarge"},
	} {
		for _, before := range []string{"", "GET /absent HTTP/1.1\r\nHost: x\r\n\r\n"} {
			c := raw(t, s.HTTPAddr(), "")
			r := bufio.NewReader(c)
			if before != "" {
				exchange(t, c, r, before)
			}
			resp, body := exchange(t, c, r, tc.request)
			switch {
			case resp.StatusCode != tc.status:
				t.Errorf("%.60q: status = %v, want %v: %.300s", tc.request, resp.StatusCode, tc.status, body)
			case !strings.Contains(body, "<Code>"+tc.code+"</Code>"):
				t.Errorf("%.60q: the body lacks %q: %s", tc.request, "<Code>"+tc.code+"</Code>", body)
			case resp.Header.Get("X-Amz-Request-Id") == "":
				t.Errorf("%.60q: X-Amz-Request-Id is empty, want a value", tc.request)
			case !resp.Close:
				t.Errorf("%.60q: resp.Close = false, want true", tc.request)
			}
			_ = c.Close()
		}
	}
}

// HTTP/1.0 has no interim responses.
func TestNoContinueForHTTP10(t *testing.T) {
	s := listening(t, func(*s3g.Config) {})
	for _, length := range []string{"", "Content-Length: 0\r\n"} {
		c := raw(t, s.HTTPAddr(), "")
		resp, _ := exchange(t, c, bufio.NewReader(c), "PUT /bucket HTTP/1.0\r\nHost: x\r\nExpect: 100-continue\r\n"+length+"\r\n")
		if resp.StatusCode != 200 {
			t.Errorf("%q: %d", length, resp.StatusCode)
		}
	}
}

// A connection closes after a request whose length another server may interpret differently: the
// next bytes could be another client's request for that server.
func TestAmbiguousLengthCloses(t *testing.T) {
	s := listening(t, func(*s3g.Config) {})
	ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket", "")
	const chunked, body = "Transfer-Encoding: chunked\r\n", "\r\n5\r\nhello\r\n0\r\n\r\n"
	for _, tc := range []struct {
		name, request string
		closes        bool
	}{
		{"chunked", "PUT /bucket/k HTTP/1.1\r\nHost: x\r\n" + chunked + body, false},
		{"length", "PUT /bucket/k HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello", false},
		{"both", "PUT /bucket/k HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n" + chunked + body, true},
		{"both, the other way round", "PUT /bucket/k HTTP/1.1\r\nHost: x\r\n" + chunked + "content-LENGTH: 5\r\n" + body, true},
		{"both, refused", "PUT /absent/k HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n" + chunked + body, true},
		{"HTTP/1.0", "PUT /bucket/k HTTP/1.0\r\nHost: x\r\nConnection: keep-alive\r\nContent-Length: 5\r\n" + chunked + "\r\nhello", true},
	} {
		c := raw(t, s.HTTPAddr(), "")
		r := bufio.NewReader(c)
		exchange(t, c, r, "PUT /bucket/before HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\nno")
		resp, _ := exchange(t, c, r, tc.request)
		if resp.Close != tc.closes {
			t.Errorf("%s: %d %v", tc.name, resp.StatusCode, resp.Header)
		}
		if tc.closes {
			if _, err := r.ReadByte(); err != io.EOF {
				t.Errorf("%s: the connection is open: %v", tc.name, err)
			}
		} else if resp, _ := exchange(t, c, r, "GET /bucket/k HTTP/1.1\r\nHost: x\r\n\r\n"); resp.StatusCode != 200 {
			t.Errorf("%s: next: %d", tc.name, resp.StatusCode)
		}
	}
}

// Small objects are sent in one write with their headers. All of them must arrive, whatever fits
// into the buffers of net/http, and whether the connection stays open or not.
func TestSmallObjects(t *testing.T) {
	testenv.Medium(t)
	s := listening(t, func(*s3g.Config) {})
	url := "http://" + s.HTTPAddr()
	ask(t, "PUT", url+"/bucket", "")
	content := strings.Repeat("0123456789abcdef", 2<<10)
	c := raw(t, s.HTTPAddr(), "")
	r := bufio.NewReader(c)
	for size := 1; size <= len(content); size += 1 + size/16 {
		ask(t, "PUT", url+"/bucket/k", content[:size])
		for _, header := range []string{"", "Connection: close\r\n"} {
			if _, body := exchange(t, c, r, "GET /bucket/k HTTP/1.1\r\nHost: x\r\n"+header+"\r\n"); body != content[:size] {
				t.Fatalf("%q: got %d of %d bytes, or others", header, len(body), size)
			}
		}
		c = raw(t, s.HTTPAddr(), "")
		r.Reset(c)
	}
}
