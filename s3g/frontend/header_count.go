// net/http limits the bytes of a head, but keeps short headers in a map that is twenty times as large. It fills the map
// before any handler runs, so only the connection can limit their number.

package frontend

import (
	"bytes"
	"errors"
	"io"
)

// maxHeadLines is more than the signed headers that fit into the 8 KiB of S3.
const maxHeadLines = 400

// net/http reads ahead into a buffer of readAheadBytes. The scan misses the part of a pipelined head that is in this
// buffer, so the buffer gets at most readAheadLines at once. Longer reads bypass the buffer, and are for a body.
const (
	readAheadBytes = 4 << 10
	readAheadLines = 40
)

var errTooManyHeaders = errors.New("too many headers")

// read reads and scans the next bytes of a request. It fails for good once the head has too many lines.
func (f *framing) read(from io.Reader, p []byte) (int, error) {
	if f.hasTooManyLines() {
		return 0, errTooManyHeaders
	}
	n, err := f.readFewLines(from, p)
	f.scan(p[:n])
	if f.hasTooManyLines() {
		return 0, errTooManyHeaders
	}
	return n, err
}

// readFewLines reads from source into buf, but hands out at most readAheadLines lines per call. It withholds the rest
// for the following calls.
//
// The connection limits the number of headers by counting lines as they are read, but starts counting for a request
// only after the previous response. If a client sends two requests back to back, net/http may already have buffered the
// start of the second request by then. Short reads keep the number of these uncounted lines small.
func (f *framing) readFewLines(source io.Reader, buf []byte) (int, error) {
	if len(f.withheld) > 0 {
		n := copy(buf, firstLines(f.withheld))
		f.withheld = f.withheld[n:]
		return n, nil
	}
	f.withheld = nil // an empty slice would keep its array in memory

	n, err := source.Read(buf)
	if err != nil {
		return n, err
	}

	// Headers always pass through net/http's buffer, which has readAheadBytes. A larger buf must therefore belong to a
	// handler that reads a body, whose lines need no limit.
	if len(buf) > readAheadBytes {
		return n, nil
	}

	handedOut := len(firstLines(buf[:n]))
	f.withheld = bytes.Clone(buf[handedOut:n])
	return handedOut, nil
}

// firstLines returns at most readAheadLines of text.
func firstLines(text []byte) []byte {
	rest := text
	for i := 0; i < readAheadLines && len(rest) > 0; i++ {
		_, rest, _ = bytes.Cut(rest, []byte("\n"))
	}
	return text[:len(text)-len(rest)]
}

func (f *framing) hasTooManyLines() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lines > maxHeadLines
}

// endHead ends the scan. The scan may have missed the head of a pipelined request, and must not count its body.
func (f *framing) endHead() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.handled = true
}
