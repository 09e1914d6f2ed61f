// Package frontend receives requests for the S3 gateway. It provides the listeners, TLS, and the limits
// that protect the gateway from overload and from slow clients. It passes the requests to an
// http.Handler. Apart from the form of error responses, it does not depend on S3.
package frontend

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	stdlog "log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/connlimit"
	"github.com/mini-ozone/mini-ozone/internal/system/openfiles"
)

// Server runs the S3 listeners, with and without TLS.
type Server struct {
	cfg          Config
	log          zerolog.Logger
	linger       *linger
	connections  *connlimit.Connections
	http2        *connlimit.Connections // those of the connections that speak HTTP/2
	certificates certificates           // none without TLS

	plain, tls          *http.Server
	httpAddr, httpsAddr string
	consoleAddr         string
	listeners           sync.WaitGroup
}

// Open starts the listeners, which pass requests to h. a is the Admission that h uses. The server calls shed for each
// connection that it closes because there are too many. isNew is true for a connection that has just arrived, and false
// for one that is replaced.
func Open(cfg Config, a *Admission, h http.Handler, shed func(isNew bool), log zerolog.Logger) (*Server, error) {
	s := &Server{cfg: cfg, log: log, linger: a.linger}
	s.connections = connlimit.NewConnections(connectionLimit(cfg, log), func(c net.Conn, isNew bool) {
		shed(isNew)
		refuse(c)
	})
	// HTTP/2 connections also count against a limit of their own.
	s.http2 = connlimit.NewConnections(cfg.http2Connections(), func(_ net.Conn, isNew bool) { shed(isNew) })
	h = startRequest(limitTrailers(h))
	s.plain = s.httpServer(h)
	s.tls = s.httpServer(h)
	if err := s.listenAll(); err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

// crowded reports whether so many connections are open that the memory cannot hold a batch of TLS records on each.
func (s *Server) crowded() bool {
	open, _ := s.connections.Counts()
	return open > s.cfg.Memory.Connections()/16
}

// addConn is the hook http.Server.ConnContext. It applies the connection limits, and lets requests find the connection.
func (s *Server) addConn(ctx context.Context, c net.Conn) context.Context {
	if _, isHTTP2 := c.(*tls.Conn); isHTTP2 {
		ctx = s.http2.Add(ctx, c)
	}
	ctx = s.connections.Add(ctx, c)
	place := connlimit.PlaceOf(ctx)
	switch c := c.(type) {
	case *conn:
		c.place = place
		c.framing.place = place
	case *tlsConn:
		connBelow(c.Conn).place = place
		c.framing.place = place
	case *tls.Conn: // HTTP/2 has its own limits for input
		connBelow(c).place = place
	}
	return context.WithValue(ctx, connKey{}, c)
}

// connChanged is the hook http.Server.ConnState. It keeps the counts behind the connection limits up to date. When an
// HTTP/1 connection becomes idle, it also resets the scanner that checks the headers of each request.
func (s *Server) connChanged(c net.Conn, state http.ConnState) {
	// The listeners use a different type of connection for each protocol.
	switch c := c.(type) {
	case *conn: // HTTP/1 without TLS
		if state == http.StateIdle {
			c.expectRequest()
		}
	case *tlsConn: // HTTP/1 over TLS
		if state == http.StateIdle {
			c.framing.reset()
		}
	case *tls.Conn: // HTTP/2, which has an additional limit of its own
		s.http2.Changed(c, state)
	}
	s.connections.Changed(c, state)
}

// connectionLimit returns the largest number of S3 connections, and logs if that is less than configured.
func connectionLimit(cfg Config, log zerolog.Logger) int {
	n := cfg.connections()
	if n < cfg.MaxConnections {
		files, _ := openfiles.Limit()
		log.Info().Int("connections", n).Int("configured", cfg.MaxConnections).Uint64("open_files", files).
			Int64("memory", int64(cfg.Memory)).
			Msg("fewer S3 connections than mini.s3g.connections.max: more need more memory or open files (ulimit -n)")
	}
	return n
}

func (s *Server) httpServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler:             h,
		BaseContext:         listenerContext,
		ConnContext:         s.addConn,
		ConnState:           s.connChanged,
		ReadHeaderTimeout:   s.cfg.ReadHeaderTimeout,
		IdleTimeout:         s.cfg.IdleTimeout,
		MaxHeaderBytes:      s.cfg.MaxHeaderBytes,
		MaxHeaderValueCount: maxHeaderLines,
		ErrorLog:            stdlog.New(debugWriter{s.log}, "", 0),
		HTTP2:               s.cfg.http2(),

		DisableGeneralOptionsHandler: true, // it waits for the body of OPTIONS * without a deadline
	}
}

// debugWriter logs the messages of net/http at debug level, because they are about failures of
// clients.
type debugWriter struct{ log zerolog.Logger }

func (d debugWriter) Write(p []byte) (int, error) {
	d.log.Debug().Str("from", "net/http").Msg(string(p))
	return len(p), nil
}

// listenAll opens the configured listeners: S3, S3 over TLS, and the console. The console uses TLS if S3 is served only
// over TLS.
func (s *Server) listenAll() (err error) {
	const ofS3, ofConsole = false, true
	if s.httpAddr, err = s.listen(s.plain, s.cfg.HTTPAddress, ofS3); err != nil {
		return err
	}
	if s.cfg.CertFile != "" && s.cfg.HTTPSAddress != "" {
		if s.certificates, err = newCertificates(s.cfg.CertFile, s.cfg.KeyFile, s.log); err != nil {
			return err
		}
		s.tls.TLSConfig = s.certificates.config()
		if !s.cfg.HTTP2 {
			s.tls.TLSConfig.NextProtos = []string{"http/1.1"}
		}
		if s.httpsAddr, err = s.listen(s.tls, s.cfg.HTTPSAddress, ofS3); err != nil {
			return err
		}
	}
	console := s.plain
	if s.httpAddr == "" && s.httpsAddr != "" {
		console = s.tls
	}
	s.consoleAddr, err = s.listen(console, s.cfg.ConsoleAddress, ofConsole)
	return err
}

// listen serves h on addr, over TLS if h is s.tls. It returns the address of the listener.
// It does nothing if addr is empty.
func (s *Server) listen(h *http.Server, addr string, ofConsole bool) (string, error) {
	if addr == "" {
		return "", nil
	}
	l, err := s.cfg.Network.Listen(addr)
	if err != nil {
		return "", fmt.Errorf("s3g: %w", err)
	}
	l = &listener{
		Listener: l, stall: s.cfg.StallTimeout, plain: h == s.plain, linger: s.linger,
		unsent: s.cfg.Memory.Unsent(),
	}
	if h == s.tls {
		l = tlsListener{Listener: l, server: h, buffers: new(sync.Pool), crowded: s.crowded}
	}
	if ofConsole {
		l = consoleListener{l}
	}
	s.listeners.Go(func() {
		if err := h.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error().Err(err).Str("address", addr).Msg("S3 listener failed")
		}
	})
	return l.Addr().String(), nil
}

// HTTPAddr returns the address of S3, "" without a listener.
func (s *Server) HTTPAddr() string { return s.httpAddr }

// HTTPSAddr returns the address of S3 over TLS, "" without a listener.
func (s *Server) HTTPSAddr() string { return s.httpsAddr }

// ConsoleAddr returns the additional address for browsers, "" without a listener.
func (s *Server) ConsoleAddr() string { return s.consoleAddr }

// Connections returns how many connections are open, and how many of them are idle.
func (s *Server) Connections() (open, idle int) { return s.connections.Counts() }

// CertificateExpires returns the file of the TLS certificate that expires first, or has an issuer that does,
// and when. The file is "" without TLS.
func (s *Server) CertificateExpires() (file string, end time.Time) {
	for _, c := range s.certificates {
		if e := c.expires(); file == "" || e.Before(end) {
			file = c.certFile
			end = e
		}
	}
	return file, end
}

// CheckCertificates logs once that a TLS certificate is about to expire, and once that it has expired.
func (s *Server) CheckCertificates() {
	for _, c := range s.certificates {
		c.checkExpiry()
	}
}

// Close stops accepting requests, waits up to DrainTimeout for those in progress, and then
// closes their connections.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.DrainTimeout)
	defer cancel()
	var closing errgroup.Group // both at once, or the second would accept requests for which no time is left
	for _, h := range []*http.Server{s.plain, s.tls} {
		closing.Go(func() error {
			if h.Shutdown(ctx) == nil {
				return nil
			}
			s.log.Warn().Msg("requests are cut off, because they have not finished within mini.s3g.drain.timeout")
			return h.Close()
		})
	}
	err := closing.Wait()
	s.listeners.Wait()
	s.connections.Close()
	return err
}
