// This file serves short-circuit reads: a gateway on the same machine gets cached bytes through a Unix socket.
// dnclient.Node.OpenShortCircuit describes the protocol.

package datanode

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	maxShortCircuitRequest = 16 << 10 // bytes
	// shortCircuitBuffer lets the socket take several chunks at once, which saves waking the datanode. They are not
	// copies: the socket only refers to the page cache.
	shortCircuitBuffer = 2 << 20
)

// startShortCircuit serves short-circuit reads until ctx ends, if they are configured. The datanode also works without.
func (s *Server) startShortCircuit(ctx context.Context) {
	if s.cfg.SocketPath == "" {
		return
	}
	l, err := listenPrivately(dnclient.SocketOf(s.cfg.SocketPath, s.ID()))
	if err != nil {
		s.log.Warn().Err(err).Msg("short-circuit reads are off: check ozone.domain.socket.path")
		return
	}
	context.AfterFunc(ctx, func() { _ = l.Close() })
	s.wg.Go(func() {
		for ctx.Err() == nil {
			conn, err := l.AcceptUnix()
			if err != nil { // the listener is closed, or there are no file descriptors
				ticks.Sleep(ctx, time.Second)
				continue
			}
			s.wg.Go(func() {
				if err := s.readShortCircuit(ctx, conn); err != nil {
					s.log.Debug().Err(err).Msg("short-circuit read")
				}
			})
		}
	})
}

// listenPrivately opens a socket for the datanode's own user, who can read the logs anyway. That takes the place of the
// admin key, which callers need on the network.
func listenPrivately(path string) (*net.UnixListener, error) {
	_ = os.Remove(path) // left by a kill. If it stays, listening fails.
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// readShortCircuit answers the request on conn, and closes it. An error is neither sent nor counted, because the
// gateway repeats the request over the network.
func (s *Server) readShortCircuit(ctx context.Context, conn *net.UnixConn) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	_ = conn.SetWriteBuffer(shortCircuitBuffer) // a hint

	req := new(dnpb.ReadRequest)
	limited := protodelim.UnmarshalOptions{MaxSize: maxShortCircuitRequest}
	if err := limited.UnmarshalFrom(bufio.NewReader(conn), req); err != nil {
		return err
	}
	if err := s.guard.allow(ctx, req.GetToken(), blocktoken.Use{Block: req.GetBlock()}); err != nil {
		return err
	}
	sent, err := s.store.SendCached(ctx, req, conn)
	s.metrics.reads.bytes.Add(float64(sent))
	s.metrics.shortCircuit.Add(float64(sent))
	return err
}
