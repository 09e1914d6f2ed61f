package tlsbatch

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"sync"
	"testing"
	"time"
)

type countedWrites struct {
	net.Conn
	writes int
}

func (c *countedWrites) Write(p []byte) (int, error) {
	c.writes++
	return c.Conn.Write(p)
}

// Each echo arrives only if nothing stays behind in a batch.
func TestRecordsShareWrites(t *testing.T) {
	withCertificate := httptest.NewTLSServer(nil)
	withCertificate.Close()
	near, far := net.Pipe()
	_ = near.SetDeadline(time.Now().Add(time.Minute))
	counted := &countedWrites{Conn: near}
	batch := &Conn{Conn: counted, Buffers: new(sync.Pool)}
	client := tls.Client(batch, &tls.Config{InsecureSkipVerify: true, DynamicRecordSizingDisabled: true})
	server := tls.Server(far, withCertificate.TLS)
	sizes := []int{1, recordBytes, recordBytes + 1, batchBytes, batchBytes + 1, 1 << 20, 1}
	var echoing sync.WaitGroup
	defer echoing.Wait()
	defer near.Close()
	echoing.Go(func() {
		for _, size := range sizes {
			data, _ := io.ReadAll(io.LimitReader(server, int64(size)))
			_, _ = server.Write(data) // the client notices errors
		}
	})
	if err := client.Handshake(); err != nil {
		t.Fatal(err)
	}
	for _, size := range sizes {
		sent, echo := make([]byte, size), make([]byte, size)
		_, _ = rand.Read(sent)
		counted.writes = 0
		n, writeErr := batch.WriteRecords(client, sent)
		_, readErr := io.ReadFull(client, echo)
		switch err := errors.Join(writeErr, readErr); {
		case err != nil:
			t.Fatalf("echo of %d bytes: %v", size, err)
		case n != size:
			t.Fatalf("bytes written: got %v, want %v", n, size)
		case !bytes.Equal(sent, echo):
			t.Fatalf("the echo of %d bytes differs from what was sent", size)
		}
		if want := (size + batchBytes - 1) / batchBytes; counted.writes != want {
			t.Errorf("%d bytes took %d writes, want %d", size, counted.writes, want)
		}
	}
}

// waitingBytes is a connection whose bytes have all arrived.
type waitingBytes struct {
	net.Conn
	bytes io.Reader
	reads int
}

func (c *waitingBytes) Read(p []byte) (int, error) {
	c.reads++
	return c.bytes.Read(p)
}

func TestRecordsShareReads(t *testing.T) {
	sent := make([]byte, 64*recordBytes+1)
	_, _ = rand.Read(sent)
	socket := &waitingBytes{bytes: bytes.NewReader(sent)}
	batch := &Conn{Conn: socket, Buffers: new(sync.Pool)}
	var received bytes.Buffer
	_, err := io.CopyBuffer(struct{ io.Writer }{&received}, batch, make([]byte, recordBytes+22))
	if err != nil {
		t.Fatalf("after %d bytes: got %v, want no error", received.Len(), err)
	}
	if !bytes.Equal(received.Bytes(), sent) {
		t.Fatalf("received %d bytes that differ from the %d sent", received.Len(), len(sent))
	}
	if socket.reads > 10 {
		t.Errorf("64 records took %d reads", socket.reads)
	}
	if batch.readAhead != nil {
		t.Error("the idle connection holds a buffer, want none")
	}
	if batch.inLargeTransfer {
		t.Error("the idle connection still counts as in a large transfer")
	}
}

// Without Buffers, any batch would panic.
func TestACrowdedServerMakesNoBatches(t *testing.T) {
	withCertificate := httptest.NewTLSServer(nil)
	withCertificate.Close()
	near, far := net.Pipe()
	crowded := func() bool { return true }
	sender := &Conn{Conn: near, Crowded: crowded}
	var sending sync.WaitGroup
	defer sending.Wait()
	defer far.Close()
	sending.Go(func() { // the receiver notices errors
		_, _ = sender.WriteRecords(tls.Client(sender, &tls.Config{InsecureSkipVerify: true}), make([]byte, 1<<20))
	})
	receiver := tls.Server(&Conn{Conn: far, Crowded: crowded, inLargeTransfer: true}, withCertificate.TLS)
	if _, err := io.CopyN(io.Discard, receiver, 1<<20); err != nil {
		t.Error(err)
	}
}
