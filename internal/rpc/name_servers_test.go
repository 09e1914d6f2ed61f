package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// answerWithLoopback answers one query in the format of DNS over TCP. Every name has the address 127.0.0.1.
func answerWithLoopback(c net.Conn) { answerQuery(c, 0) }

func answerQuery(c net.Conn, responseCode byte) {
	defer c.Close()
	const header, typeAndClass = 12, 4
	query := make([]byte, 512)
	if _, err := c.Read(query); err != nil {
		return
	}
	m := query[2:]
	m = m[:header+bytes.IndexByte(m[header:], 0)+1+typeAndClass]
	copy(m[2:], []byte{0x81, 0x80 | responseCode, 0, 1, 0, 1, 0, 0, 0, 0}) // one question and one answer
	m = append(m, 0xc0, header, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
	_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(m))), m...))
}

func TestSilentNameServersDoNotPreventAConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for silent := range maxNameServers {
		c, err := new(cachingDialer).dial(t.Context(), "tcp4", "node.test.:"+port, func(skip int) *net.Resolver {
			return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
				if skip < silent {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				client, server := net.Pipe()
				go answerWithLoopback(server)
				return client, nil
			}}
		})
		if err != nil {
			t.Fatalf("with %d silent name servers: %v", silent, err)
		}
		_ = c.Close()
	}
}

// slowResolver answers after two seconds.
func slowResolver(int) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		time.AfterFunc(2*time.Second, func() { answerWithLoopback(server) })
		return client, nil
	}}
}

func TestNameServersMayBeSlowerThanEveryCaller(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	var late cachingDialer
	dial := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c, err := late.dial(ctx, "tcp4", "node.test.:"+port, slowResolver)
		if err != nil {
			return err
		}
		return c.Close()
	}
	testenv.Eventually(t, "a connection", func() bool { return dial() == nil })
	// The last dial may have begun another look-up, which would look like a leak if this test is the last to run.
	testenv.Eventually(t, "the end of the look-ups", func() bool {
		_, running := late.running.Load("node.test.:" + port)
		return !running
	})
}

func TestLastAnswerOutlastsTheNameServers(t *testing.T) {
	var late cachingDialer
	dialNewPort := func(nameServer func(net.Conn)) error {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		_, port, _ := net.SplitHostPort(l.Addr().String())
		c, err := late.dial(t.Context(), "tcp4", "node.test.:"+port, func(int) *net.Resolver {
			return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
				client, server := net.Pipe()
				go nameServer(server)
				return client, nil
			}}
		})
		if err != nil {
			return err
		}
		return c.Close()
	}
	fail := func(c net.Conn) { _ = c.Close() }
	if err := errors.Join(dialNewPort(answerWithLoopback), dialNewPort(fail)); err != nil {
		t.Fatal(err)
	}
	const noSuchName = 3
	if dialNewPort(func(c net.Conn) { answerQuery(c, noSuchName) }) == nil {
		t.Error("dialing a name that no longer exists succeeded, want an error")
	} else if dialNewPort(fail) == nil {
		t.Error("a name that no longer exists was not forgotten: dialing succeeded while the name server failed")
	}
}

func TestResolverSkipsTheFirstNameServer(t *testing.T) {
	resolver := systemResolver(1)
	for _, server := range []string{"127.0.0.1:1", "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:1"} {
		c, err := resolver.Dial(t.Context(), "udp", server)
		if errors.Is(err, errSkipped) != (server == "127.0.0.1:1") {
			t.Errorf("%s: %v", server, err)
		} else if err == nil {
			_ = c.Close()
		}
	}
}

// A server that hangs or has stopped says nothing about the other servers on its machine.
func TestOnlyAMachineWithoutAnswerIsUnreachable(t *testing.T) {
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	call := func(dialTimeout time.Duration) error {
		c := NewClient(frozen.Addr().String(),
			ClientOptions{DialTimeout: dialTimeout, PingEvery: time.Millisecond, PingTimeout: time.Millisecond})
		defer c.Close()
		return c.Call(t.Context(), "any", &emptypb.Empty{}, &emptypb.Empty{})
	}
	if err := call(-1); !IsUnreachable(err) {
		t.Errorf("no connection in time: %v", err)
	}
	if err := call(time.Minute); err == nil {
		t.Error("a frozen server: the call succeeded, want an error")
	} else if IsUnreachable(err) {
		t.Errorf("a frozen server: got %v, want an error that does not count as unreachable", err)
	}
	_ = frozen.Close()
	if err := call(time.Minute); err == nil {
		t.Error("a stopped server: the call succeeded, want an error")
	} else if IsUnreachable(err) {
		t.Errorf("a stopped server: got %v, want an error that does not count as unreachable", err)
	}
}
