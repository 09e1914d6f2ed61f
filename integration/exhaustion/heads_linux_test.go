package exhaustion

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/certs"
)

// TestHeads fills all connections with what is held for a stranger, before any charge to the budget.
func TestHeads(t *testing.T) {
	testenv.Long(t)
	const request = "GET /healthz HTTP/1.1\r\nHost: x\r\n"
	pipelined := request + "\r\n" + request + shortHeaders(1350) + "Long: " + fill(32_000)
	longest := request + shortHeaders(390) + "Long: " + fill(33_000)
	form := "POST /nosuch HTTP/1.1\r\nHost: x\r\nContent-Type: multipart/form-data; boundary=x\r\n" +
		"Content-Length: 900000\r\n" + shortHeaders(390) + "Long: " + fill(30_000) + "\r\n\r\n"
	for _, tc := range []struct{ name, protocol, text string }{
		{"pipelined", "plain", pipelined},
		{"longest", "plain", longest},
		{"pipelined with TLS", "http/1.1", pipelined},
		{"longest with TLS", "http/1.1", longest},
		{"form with many headers", "plain", form + "--x\r\n" + shortHeaders(9900)},
		{"form with many fields", "plain", form + formFields(1100, "")},
		{"longest form", "http/1.1", form + formFields(250, fill(70)) + "--x\r\n" + shortHeaders(75) + "Long: " + fill(1500)},
		{"largest frame", "h2", http2Preface() + frame(dataFrame, 0, 1, fill(1<<20))[:1<<20]},
		{"blocked streams", "h2", blockedStreams()},
		{"long for pages", "pages", request + shortHeaders(13_500)},
		{"longest for pages", "pages", request + "\r\n" + request + shortHeaders(2600)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cert, key := certs.Write(t, t.TempDir(), 1)
			ports := harness.Ports(t, 2)
			secure := fmt.Sprint("127.0.0.1:", ports[0])
			pages := fmt.Sprint("127.0.0.1:", ports[1])
			s := startStore(t, "", map[string]string{
				"mini.s3g.tls.cert.file": cert, "mini.s3g.tls.key.file": key, "ozone.s3g.https-address": secure,
				"ozone.om.http-address": pages,
			})
			s.fillConnections(tc.text, func() (net.Conn, error) {
				switch tc.protocol {
				case "plain":
					return net.Dial("tcp", strings.TrimPrefix(s.Endpoint, "http://"))
				case "pages":
					return net.Dial("tcp", pages)
				}
				return tls.Dial("tcp", secure, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{tc.protocol}})
			})
		})
	}
}

// fillConnections sends text on more connections than the server keeps.
func (s *server) fillConnections(text string, dial func() (net.Conn, error)) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	memory := &gauge{}
	running.Go(func() { memory.watch(ctx, s.Server, cancel) })
	for range 1500 {
		conn, err := dial()
		if err != nil {
			s.t.Error(err)
			break
		}
		defer conn.Close()
		s.check(conn.SetDeadline(time.Now().Add(10 * time.Second)))
		_, _ = io.WriteString(conn, text) // the server may refuse the rest
	}
	s.serveAnotherUser()
	s.t.Logf("peak %d MiB", memory.peak.Load()>>20)
	if memory.peak.Load() > memoryLimit {
		s.t.Errorf("the server has exceeded %d MiB", memoryLimit>>20)
	}
}

// shortHeaders returns n different headers without values.
func shortHeaders(n int64) string {
	var lines strings.Builder
	for i := range n {
		lines.WriteString(strconv.FormatInt(i, 36) + ":\n")
	}
	return lines.String()
}

// formFields returns n different fields of a form with the boundary x.
func formFields(n int, value string) string {
	var fields strings.Builder
	for i := range n {
		fmt.Fprintf(&fields, "--x\r\nContent-Disposition:form-data;name=A%d\r\n\r\n%s\r\n", i, value)
	}
	return fields.String()
}

// The types of frames of HTTP/2.
const (
	dataFrame     = 0
	headersFrame  = 1
	settingsFrame = 4
)

func frame(kind, flags, stream byte, payload string) string {
	n := len(payload)
	return string([]byte{byte(n >> 16), byte(n >> 8), byte(n), kind, flags, 0, 0, 0, stream}) + payload
}

// http2Preface begins a connection on which the server cannot send the body of any response.
func http2Preface() string {
	const emptyWindow = "\x00\x04\x00\x00\x00\x00"
	return "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settingsFrame, 0, 0, emptyWindow)
}

// blockedStreams returns many requests with many headers.
func blockedStreams() string {
	const endOfRequest = 5
	head := "\x82\x87\x84\x01\x01x" // GET https://x/ in HPACK
	for i := range 900 {
		head += fmt.Sprintf("\x00\x03%03d\x00", i)
	}
	text := http2Preface()
	for i := range byte(100) {
		text += frame(headersFrame, endOfRequest, 2*i+1, head)
	}
	return text
}
