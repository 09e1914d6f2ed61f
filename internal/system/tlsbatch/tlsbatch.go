// Package tlsbatch sends and receives several TLS records with one system call. crypto/tls makes a call for each record
// of 16 KiB, which costs more than the encryption.
package tlsbatch

import (
	"bytes"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

const (
	recordBytes = 16 << 10
	batchBytes  = 7 * recordBytes // with the overhead of the records, a batch fits into 128 KiB
)

// Conn is the connection below a tls.Conn. Writes pass through unchanged, except during WriteRecords.
type Conn struct {
	net.Conn
	Buffers *sync.Pool // of *bytes.Buffer, for large transfers
	// Crowded, if it is not nil, reports that there is no memory for batches, which slow peers would hold for long.
	Crowded func() bool

	more atomic.Bool   // further records follow at once
	held *bytes.Buffer // needs no lock, because a tls.Conn makes one write at a time

	// A tls.Conn also makes one read at a time.
	streaming bool          // the last read filled a large buffer, so more records are probably waiting
	received  *bytes.Buffer // nil, or the bytes of a batch that Read has not returned yet
}

func (c *Conn) isCrowded() bool { return c.Crowded != nil && c.Crowded() }

// Read receives records. During a large transfer, it reads ahead by one batch.
func (c *Conn) Read(p []byte) (int, error) {
	if c.received == nil {
		// Reading ahead pays only if the last read suggests that more is waiting, and needs memory to spare.
		if !c.streaming || c.isCrowded() {
			return c.receive(p)
		}
		batch := c.emptyBuffer()
		spare := batch.AvailableBuffer()
		n, err := c.receive(spare[:cap(spare)])
		// An error that comes together with bytes is dropped, because the next read returns it again.
		if n == 0 {
			c.Buffers.Put(batch)
			return 0, err
		}
		batch.Write(spare[:n]) // the bytes are in the buffer's memory already, so this sets its length
		c.received = batch
	}
	n := copy(p, c.received.Next(len(p)))
	if c.received.Len() == 0 {
		c.Buffers.Put(c.received)
		c.received = nil
	}
	return n, nil
}

func (c *Conn) receive(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.streaming = n == len(p) && n >= recordBytes/2
	return n, err
}

func (c *Conn) emptyBuffer() *bytes.Buffer {
	if b, ok := c.Buffers.Get().(*bytes.Buffer); ok {
		b.Reset()
		return b
	}
	return bytes.NewBuffer(make([]byte, 0, batchBytes+recordBytes))
}

// WriteRecords writes p to secure, which must be the TLS connection over c. After an error, the count includes bytes
// that may not have been sent.
//
// The last record sends the last batch. So only a call of secure.Write ever blocks, which secure.Close can interrupt.
func (c *Conn) WriteRecords(secure *tls.Conn, p []byte) (int, error) {
	// A single record needs no batch, and a crowded server has no memory for one.
	if len(p) <= recordBytes || c.isCrowded() {
		return secure.Write(p)
	}
	// secure passes each record to c.Write, which collects records while c.more is set. So the last record is written
	// separately, without the flag, and flushes the batch.
	c.more.Store(true)
	lastRecordStart := (len(p) - 1) / recordBytes * recordBytes
	n, err := secure.Write(p[:lastRecordStart])
	c.more.Store(false)
	if err != nil {
		return n, err
	}
	last, err := secure.Write(p[n:])
	return n + last, err
}

// Write sends a record, or adds it to the batch.
func (c *Conn) Write(record []byte) (int, error) {
	more := c.more.Load() // WriteRecords has announced further records
	if c.held == nil {
		if !more {
			return c.Conn.Write(record)
		}
		c.held = c.emptyBuffer()
	}
	c.held.Write(record)
	if more && c.held.Len() < batchBytes {
		return len(record), nil
	}
	if _, err := c.held.WriteTo(c.Conn); err != nil {
		return 0, err
	}
	c.Buffers.Put(c.held)
	c.held = nil
	return len(record), nil
}
