package rpc

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// slowConn receives 128 KiB a second, so a MiB takes 8 seconds.
type slowConn struct{ net.Conn }

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 16<<10)])
	time.Sleep(time.Duration(n) * time.Second / (128 << 10))
	return n, err
}

// slowListener accepts the connections of its own dial method.
type slowListener struct {
	conns chan net.Conn
	once  sync.Once
}

func (l *slowListener) dial(context.Context, string) (net.Conn, error) {
	client, server := net.Pipe()
	l.conns <- slowConn{server}
	return slowConn{client}, nil
}

func (l *slowListener) Accept() (net.Conn, error) {
	if conn, open := <-l.conns; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l *slowListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l *slowListener) Close() error {
	l.once.Do(func() { close(l.conns) })
	return nil
}

func overSlowLink(t *testing.T, test func(*testing.T, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		l := &slowListener{conns: make(chan net.Conn)}
		ts := newTestServer().serve(l)
		defer ts.Close()
		test(t, startClient(t, ts.addr, ClientOptions{Conns: 1, Dial: l.dial}))
	})
}

func writeMiB(ctx context.Context, c *Client) error {
	_, err := c.CallBulk(ctx, "write", &dnpb.WriteRequest{BlockLength: 1 << 20}, make([]byte, 1<<20), nil, nil)
	return err
}

func readMiB(ctx context.Context, c *Client) error {
	_, err := c.CallBulk(ctx, "read", &dnpb.ReadRequest{Length: 1 << 20}, nil, nil, make([]byte, 1<<20))
	return err
}

func TestLongUploadIsNotMistakenForAFrozenServer(t *testing.T) {
	overSlowLink(t, func(t *testing.T, c *Client) {
		if err := writeMiB(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	})
}

// Of five abandoned calls, only the one whose transfer has begun may use the link.
func TestAbandonedCallsDoNotHarmTheNextCall(t *testing.T) {
	for name, call := range map[string]func(context.Context, *Client) error{"read": readMiB, "write": writeMiB} {
		overSlowLink(t, func(t *testing.T, c *Client) {
			var abandoned sync.WaitGroup
			defer abandoned.Wait()
			for range 5 {
				abandoned.Go(func() { _ = call(within(t, 2*time.Second), c) })
			}
			time.Sleep(time.Second)
			if err := call(within(t, 20*time.Second), c); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// Each payload takes a minute, which is longer than any time limit of the connection.
func TestSlowPayloadsShowTheirProgress(t *testing.T) {
	large := make([]byte, MaxPayload)
	for name, call := range map[string]func(context.Context, *Client) ([]byte, error){
		"write": func(ctx context.Context, c *Client) ([]byte, error) {
			return c.CallBulk(ctx, "write", &dnpb.WriteRequest{BlockLength: MaxPayload}, large, nil, nil)
		},
		"read": func(ctx context.Context, c *Client) ([]byte, error) {
			return c.CallBulk(ctx, "read", &dnpb.ReadRequest{Length: MaxPayload}, nil, nil, large)
		},
	} {
		overSlowLink(t, func(t *testing.T, c *Client) {
			_, err := call(t.Context(), c)
			silent := time.Since(c.LastSlowTransfer())
			if err != nil {
				t.Errorf("%s: got %v, want no error", name, err)
			}
			if silent > 2*time.Second {
				t.Errorf("%s: the last progress was %v ago, want at most 2s", name, silent)
			}
			time.Sleep(time.Minute)
			if silent := time.Since(c.LastSlowTransfer()); silent < time.Minute {
				t.Errorf("%s: an idle link showed progress %v ago", name, silent)
			}
		})
	}
}
