package connlimit

import (
	"errors"
	"io"
	"net"
	"net/http"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func socketPair(t *testing.T) (client, server net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	server, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	return client, server
}

// closeUnread closes a connection of c whose client has yet to read the bytes that were sent.
func closeUnread(t *testing.T, c *Connections) (client net.Conn, sent int) {
	client, server := socketPair(t)
	place := PlaceOf(c.Add(t.Context(), server))
	for unsentBytes(server.(*net.TCPConn)) < 16*weightlessBytes {
		n, err := server.Write(make([]byte, weightlessBytes))
		if err != nil {
			t.Fatal(err)
		}
		sent += n
	}
	place.CloseWhenSent()
	c.Changed(server, http.StateClosed)
	return client, sent
}

func TestAnUnreadResponseKeepsItsPlace(t *testing.T) {
	for _, serverStops := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := NewConnections(8, nil)
			client, sent := closeUnread(t, c)
			time.Sleep(4 * time.Minute) // at 1 KiB/s, the client needs longer
			if open, _ := c.Counts(); open != 1 {
				t.Fatalf("%d connections are counted, want 1", open)
			}
			if serverStops {
				c.Close()
			}
			if got, err := io.ReadAll(client); len(got) != sent {
				t.Errorf("received %d bytes, %v, want %d", len(got), err, sent)
			}
			c.closers.Wait()
			if open, _ := c.Counts(); open != 0 {
				t.Errorf("%d connections are counted at the end, want 0", open)
			}
		})
	}
}

func TestUnsentOutputDoesNotOutliveAReplacedStranger(t *testing.T) {
	c := NewConnections(1, nil)
	defer c.Close()
	client, _ := closeUnread(t, c)
	addActive(t, c)
	if _, err := io.Copy(io.Discard, client); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client's error = %v, want a reset", err)
	}
}
