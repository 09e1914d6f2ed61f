package withstore

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/certs"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// A flood of large documents waits for memory, also if they are read before their signature is known. Small requests
// are served meanwhile, and in the end every document gets its answer.
func TestLargeDocumentsWaitAndLeaveMemoryForSmallRequests(t *testing.T) {
	testenv.Medium(t)
	const flood, size = 20, 200_000
	for _, head := range []string{"POST /bucket?delete HTTP/1.1\r\nContent-MD5: 1B2M2Y8AsgTpgAmY7PhCfg==",
		"POST / HTTP/1.1\r\nContent-Type: application/x-www-form-urlencoded"} {
		s := listening(t, func(c *s3g.Config) { c.Memory = 16 << 20 }) // for two such documents
		url := "http://" + s.HTTPAddr() + "/bucket"
		ask(t, "PUT", url, "")
		var slow []net.Conn
		for range flood {
			slow = append(slow, raw(t, s.HTTPAddr(),
				fmt.Sprintf("%s\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", head, size, strings.Repeat("x", size/4))))
		}
		testenv.Eventually(t, "all documents but two wait", func() bool {
			return metric(t, s, `ozone_s3g_queue_waiting{datanode="",queue="request_memory"} 18`)
		})
		for _, content := range []string{"small", strings.Repeat("l", 2<<20)} {
			ask(t, "PUT", url+"/k", content)
			if status, _, body := ask(t, "GET", url+"/k", ""); status != 200 {
				t.Errorf("status = %v, want 200: %.200s", status, body)
			} else if body != content {
				t.Errorf("body = %.200q, want the object of %d bytes", body, len(content))
			}
		}
		var sending sync.WaitGroup
		for _, c := range slow {
			sending.Go(func() { _, _ = io.WriteString(c, strings.Repeat("x", size-size/4)) })
		}
		for _, c := range slow {
			if status, _, body := answerOf(t, c); status/100 != 4 {
				t.Errorf("want the invalid document to be read and rejected, got %d %.200s", status, body)
			}
		}
		sending.Wait()
		testenv.Eventually(t, "the memory comes back", func() bool {
			return metric(t, s, `ozone_s3g_queue_used_bytes{datanode="",queue="request_memory"} 0`)
		})
	}
}

// One connection too many closes the one that has been idle longest. If none is idle, the new one
// gets SlowDown.
func TestConnectionLimit(t *testing.T) {
	s := listening(t, func(c *s3g.Config) { c.MaxConnections = 2 })
	ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket", "", "Connection", "close")
	testenv.Eventually(t, "that connection is closed", func() bool { return metric(t, s, "ozone_s3g_connections 0") })
	const get = "GET /absent HTTP/1.1\r\nHost: x\r\n\r\n"
	idle := func() net.Conn {
		c := raw(t, s.HTTPAddr(), get)
		if status, _, _ := answerOf(t, c); status != 404 {
			t.Fatalf("status %d", status)
		}
		return c
	}
	first := idle()
	testenv.Eventually(t, "the first is idle", func() bool { return metric(t, s, "ozone_s3g_connections_idle 1") })
	second := idle()
	testenv.Eventually(t, "both are idle", func() bool { return metric(t, s, "ozone_s3g_connections_idle 2") })
	third := idle()
	_ = first.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := first.Read(make([]byte, 1)); err == nil || strings.Contains(err.Error(), "timeout") {
		t.Errorf("the first connection lives: error = %v, want that of a closed connection", err)
	}
	testenv.Eventually(t, "the third is idle, too", func() bool { return metric(t, s, "ozone_s3g_connections_idle 2") })
	for _, c := range []net.Conn{second, third} { // both handle a request now
		_, _ = io.WriteString(c, "PUT /bucket/k HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nx")
	}
	testenv.Eventually(t, "both are in work", func() bool { return metric(t, s, "ozone_s3g_connections_idle 0") })
	status, h, body := answerOf(t, raw(t, s.HTTPAddr(), ""))
	switch {
	case status != 503:
		t.Errorf("one too many: status = %v, want 503: %.300s", status, body)
	case !strings.Contains(body, "<Code>SlowDown</Code>"):
		t.Errorf("one too many: the body lacks %q: %s", "<Code>SlowDown</Code>", body)
	case h.Get("Retry-After") == "":
		t.Error("one too many: Retry-After is empty, want a value")
	}
	_ = second.Close()
	testenv.Eventually(t, "a connection slot is free again", func() bool { return metric(t, s, "ozone_s3g_connections 1") })
	idle()
}

// Clients that connect but send nothing, or only part of a request, do not block other clients,
// with or without TLS.
func TestConnectionsWithoutRequests(t *testing.T) {
	cert, key := certs.Write(t, t.TempDir(), 1)
	s := listening(t, func(c *s3g.Config) {
		c.MaxConnections, c.ReadHeaderTimeout = 4, time.Hour
		c.HTTPSAddress, c.CertFile, c.KeyFile = "127.0.0.1:0", cert, key
	})
	for range 3 {
		raw(t, s.HTTPAddr(), "")
		raw(t, s.HTTPAddr(), "GET /bucket HT")
		raw(t, s.HTTPSAddr(), "")
		raw(t, s.HTTPSAddr(), "\x16\x03\x01")
	}
	testenv.Eventually(t, "the clients are connected", func() bool {
		return metric(t, s, "ozone_s3g_connections 4") && metric(t, s, "ozone_s3g_shed_total 8")
	})
	if status, _, body := ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket", ""); status != 200 {
		t.Errorf("%d %s", status, body)
	}
}

// Requests that exceed a limit are refused quickly, with an S3 error.
func TestAbusiveRequests(t *testing.T) {
	testenv.Medium(t)
	s := listening(t, func(*s3g.Config) {})
	url := "http://" + s.HTTPAddr()
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket/k", "value")
	parts := strings.Repeat("<Part><PartNumber>1</PartNumber><ETag>e</ETag></Part>", 1_000_000)
	_, _, upload := ask(t, "POST", url+"/bucket/k?uploads", "")
	_, id, _ := strings.Cut(upload, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	for _, tc := range []struct {
		name, text string
		status     int
		code       string
	}{
		{"1 MB of header", "GET /bucket HTTP/1.1\r\nHost: x\r\nX-Big: " + strings.Repeat("h", 1<<20) + "\r\n\r\n", 431, "RequestHeaderSectionTooLarge"},
		{"10,000 headers", "GET /bucket HTTP/1.1\r\nHost: x\r\n" + strings.Repeat("X-Many: h\r\n", 10_000) + "\r\n", 431, "RequestHeaderSectionTooLarge"},
		{"401 headers", "GET /bucket HTTP/1.1\r\nHost: x\r\n" + strings.Repeat("a:\n", 400) + "\r\n", 431,
			"RequestHeaderSectionTooLarge"},
		{"a head of short lines that never ends", "GET /bucket HTTP/1.1\r\nHost: x\r\n" + strings.Repeat("a:\n", 1000), 431, "RequestHeaderSectionTooLarge"},
		{"a body of short lines", "PUT /bucket/lines HTTP/1.1\r\nHost: x\r\nContent-Length: 30000\r\n\r\n" + strings.Repeat("a:\n", 10_000), 200, ""},
		{"a key of 100 KB", "GET /bucket/" + strings.Repeat("k", 100_000) + " HTTP/1.1\r\nHost: x\r\n\r\n", 431, "RequestHeaderSectionTooLarge"},
		{"a key of 2 KB", "PUT /bucket/" + strings.Repeat("k", 2000) + " HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", 400, "KeyTooLongError"},
		{"no HTTP", "\x00\x01\x02 hello\r\n\r\n", 400, "BadRequest"},
		{"max-keys of 2^31", "GET /bucket?max-keys=2147483648 HTTP/1.1\r\nHost: x\r\n\r\n", 400, "InvalidArgument"},
		{"max-keys of 2^31-1", "GET /bucket?max-keys=2147483647 HTTP/1.1\r\nHost: x\r\n\r\n", 200, ""},
		{"3 MB of XML", post("/bucket?delete", "<Delete>"+strings.Repeat("<Object><Key>k</Key></Object>", 110_000)+"</Delete>"), 400, ""},
		{"deep XML", post("/bucket/k?uploadId="+id, strings.Repeat("<CompleteMultipartUpload>", 30_000)), 400, "MalformedXML"},
		{"an entity", post("/bucket/k?uploadId="+id, `<!DOCTYPE d [<!ENTITY e "1">]><CompleteMultipartUpload><Part><PartNumber>&e;</PartNumber><ETag>e</ETag></Part></CompleteMultipartUpload>`), 400, "MalformedXML"},
		{"a million parts", post("/bucket/k?uploadId="+id, "<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>"), 400, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := raw(t, s.HTTPAddr(), "")
			var sent sync.WaitGroup
			sent.Go(func() { _, _ = io.WriteString(c, tc.text) }) // the server may close the connection before it has read everything
			status, h, body := answerOf(t, c)
			_ = c.Close()
			sent.Wait()
			if status != tc.status {
				t.Errorf("status = %v, want %v: %.200s", status, tc.status, body)
			}
			if tc.code != "" && !strings.Contains(body, "<Code>"+tc.code+"</Code>") {
				t.Errorf("body = %q, want the code %s", body, tc.code)
			}
			if status >= 300 {
				if h.Get("Content-Type") != "application/xml" {
					t.Errorf("not S3's form: Content-Type = %q, want application/xml", h.Get("Content-Type"))
				}
				if h.Get("X-Amz-Request-Id") == "" {
					t.Errorf("not S3's form: X-Amz-Request-Id = %q, want one", h.Get("X-Amz-Request-Id"))
				}
			}
		})
	}
	if status, _, body := ask(t, "GET", url+"/bucket/k", ""); status != 200 {
		t.Errorf("afterwards: status = %v, want 200: %s", status, body)
	} else if body != "value" {
		t.Errorf("afterwards: body = %q, want %q", body, "value")
	}
}

func post(path, body string) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
}

// Idle connections do not use up the process's limit on open files: S3 and the health pages still
// respond.
func TestConnectionsLeaveFiles(t *testing.T) {
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Setrlimit(unix.RLIMIT_NOFILE, &before) }()
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 500, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	s := listening(t, func(*s3g.Config) {})
	for range 220 { // the clients' ends are files of this process, too
		raw(t, s.HTTPAddr(), "")
	}
	testenv.Eventually(t, "the longest idle ones are closed", func() bool {
		return metric(t, s, "ozone_s3g_connections 200") && metric(t, s, "ozone_s3g_shed_total 20")
	})
	if status, _, body := ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket", ""); status != 200 {
		t.Errorf("%d %s", status, body)
	}
}
