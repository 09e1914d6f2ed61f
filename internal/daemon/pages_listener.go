package daemon

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/connlimit"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/system/openfiles"
)

// maxPageConns is the maximum number of connections to the pages of a server. It is lower if the
// process may open only a few files.
const maxPageConns = 64

// maxPageHeaderBytes allows heads of 8 KiB, because net/http adds 4 KiB. The limit is low, because short headers take
// twenty times their size in memory.
const maxPageHeaderBytes = 4 << 10

// pagesServer returns an HTTP server for debug pages, with limits for connections and timeouts.
func pagesServer(h http.Handler) *http.Server {
	connections := connlimit.NewConnections(openfiles.Connections(maxPageConns, openfiles.Pages), nil)
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       time.Minute,
		WriteTimeout:      3 * time.Minute, // a CPU profile takes long
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    maxPageHeaderBytes,
		ConnState:         connections.Changed,
		ConnContext:       connections.Add,
	}
}

// HTTP is a small HTTP server for debug pages, not for object data. nil is a valid server
// without an address.
type HTTP struct {
	listener net.Listener
	server   *http.Server
	done     chan struct{}
}

// ListenHTTP serves h on addr until Close. Port 0 picks a free port. If addr is empty, it returns nil.
func ListenHTTP(network rpc.Network, addr string, h http.Handler, log zerolog.Logger) (*HTTP, error) {
	if addr == "" {
		return nil, nil
	}
	l, err := network.Listen(addr)
	if err != nil {
		return nil, err
	}
	s := &HTTP{listener: l, server: pagesServer(h), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		if err := s.server.Serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) {
			log.Error().Err(err).Str("address", addr).Msg("http listener failed")
		}
	}()
	return s, nil
}

// Addr returns the address of the listener, or "" if there is none.
func (s *HTTP) Addr() string {
	if s == nil {
		return ""
	}
	return s.listener.Addr().String()
}

// Close stops the server. Running requests get one second to finish.
func (s *HTTP) Close() error {
	if s == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := s.server.Shutdown(ctx)
	if err != nil {
		err = s.server.Close()
	}
	<-s.done
	return err
}
