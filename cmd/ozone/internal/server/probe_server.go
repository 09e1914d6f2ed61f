package server

import (
	"cmp"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
)

// probeServer stands in for the gateway during a conversion: it passes the liveness probe, and answers all else with
// 503. The zero value can be stopped.
type probeServer struct {
	server  http.Server
	serving sync.WaitGroup
}

func (p *probeServer) start(c *conf.Config) error {
	const maxConnections = 256
	addressKey, _, _ := s3AddressKeys(c)
	listener, err := net.Listen("tcp", c.String(addressKey))
	if err != nil {
		return err
	}
	listener = netutil.LimitListener(listener, maxConnections)
	if certificates := c.String("mini.s3g.tls.cert.file"); certificates != "" {
		pair, err := authorities.LoadKeyPair(firstOf(certificates), firstOf(c.String("mini.s3g.tls.key.file")))
		if err != nil {
			return cmp.Or(err, listener.Close())
		}
		listener = tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{pair}})
	}
	p.server = http.Server{Handler: p, ReadTimeout: 5 * time.Second, ErrorLog: log.New(io.Discard, "", 0)}
	p.server.MaxHeaderBytes = 16 << 10
	p.server.SetKeepAlivesEnabled(false)
	p.serving.Go(func() { _ = p.server.Serve(listener) }) // until stop
	return nil
}

func firstOf(list string) string {
	first, _, _ := strings.Cut(list, ",")
	return first
}

// ServeHTTP implements http.Handler.
func (p *probeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/minio/health/live" {
		return
	}
	w.Header().Set("Content-Type", "application/xml")
	frontend.SetRetryAfter(w.Header())
	w.WriteHeader(http.StatusServiceUnavailable)
	_, _ = io.WriteString(w, "<Error><Code>ServiceUnavailable</Code>"+
		"<Message>The data of MinIO are being converted. The log shows the time left.</Message></Error>")
}

func (p *probeServer) stop() {
	_ = p.server.Close() // no client is waiting for anything
	p.serving.Wait()
}
