// Short-circuit reads: a gateway on the same machine gets the open log of a container and reads blocks
// from the page cache, without the network.

package datanode

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/fdpass"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	// shareTimeout limits a request for a file. Clients connect first, then ask where the
	// block is, and send the request with the response.
	shareTimeout = 10 * time.Second
	maxShares    = 256 // requests at the same time; further ones are refused
)

// shareFiles opens the socket where clients on this machine get the logs of containers. Without
// it they read over the network.
func (s *Server) shareFiles(ctx context.Context) {
	if s.cfg.FileSocket == "" || s.cfg.Address == "" {
		return
	}
	l, err := fdpass.Listen(fdpass.Address(s.cfg.FileSocket, s.ID()))
	if err != nil {
		s.log.Info().Err(err).Msg("clients on this machine cannot read files directly")
		return
	}
	s.wg.Go(func() { s.serveFiles(ctx, l) })
}

func (s *Server) serveFiles(ctx context.Context, l *net.UnixListener) {
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	places := make(chan struct{}, maxShares)
	for {
		c, err := l.AcceptUnix()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of file descriptors, most likely
			ticks.Sleep(ctx, time.Second)
			continue
		}
		select {
		case places <- struct{}{}:
			s.wg.Go(func() {
				if err := s.serveFile(ctx, c); err != nil {
					s.log.Debug().Err(err).Msg("sharing a file")
				}
				<-places
			})
		default:
			_ = c.Close()
		}
	}
}

// serveFile answers one request: see dnpb.BlockLocation.
func (s *Server) serveFile(ctx context.Context, c *net.UnixConn) error {
	ctx, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	defer c.Close()
	var req [24]byte
	if _, err := io.ReadFull(c, req[:]); err != nil {
		return err
	}
	f, err := s.set.Log(ctx, binary.BigEndian.Uint64(req[:]), req[8:])
	if err != nil {
		return err
	}
	return errors.Join(fdpass.Send(c, f), f.Close())
}
