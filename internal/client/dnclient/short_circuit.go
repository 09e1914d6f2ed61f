package dnclient

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

var _ client.ShortCircuitBlocks = (*Node)(nil)

// SocketOf returns the socket of one datanode, given ozone.domain.socket.path. Several datanodes can share the folder.
func SocketOf(path, nodeID string) string { return path + "." + nodeID }

// OpenShortCircuit implements client.ShortCircuitBlocks.
//
// Each read has its own connection to the datanode's Unix socket. It carries the request, and then the response and the
// payload. Each message follows its length, as a varint. A datanode that cannot go on just closes the connection.
func (n *Node) OpenShortCircuit(ctx context.Context, req *dnpb.ReadRequest,
	patience time.Duration) (*dnpb.ReadResponse, io.ReadCloser, error) {
	if n.socketPath == "" {
		return nil, nil, errors.ErrUnsupported
	}
	// This never waits: it fails if the socket is missing or stale, or if its backlog is full.
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: SocketOf(n.socketPath, n.id), Net: "unix"})
	if err != nil {
		return nil, nil, err
	}
	s := &stream{conn: conn, patience: patience, unwatch: context.AfterFunc(ctx, func() { _ = conn.Close() })}
	answer := bufio.NewReader(s)
	resp := new(dnpb.ReadResponse)
	if _, err = protodelim.MarshalTo(conn, req); err == nil { // a request fits into the socket's buffer
		err = protodelim.UnmarshalFrom(answer, resp)
	}
	if err != nil {
		return nil, nil, errors.Join(err, s.Close())
	}
	return resp, struct {
		io.Reader
		io.Closer
	}{answer, s}, nil
}

// stream is the connection of a short-circuit read.
type stream struct {
	conn     net.Conn
	patience time.Duration // of each Read
	unwatch  func() bool
}

func (s *stream) Read(p []byte) (int, error) {
	if err := s.conn.SetReadDeadline(time.Now().Add(s.patience)); err != nil {
		return 0, err
	}
	return s.conn.Read(p)
}

func (s *stream) Close() error {
	s.unwatch()
	return s.conn.Close()
}
