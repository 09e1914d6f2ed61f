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

// readFewLines reads into p, but returns at most readAheadLines lines. It keeps the rest for the next call. This
// protects the limit on the number of headers: net/http reads ahead into the next request on a connection, and those
// lines are not counted.
func (f *framing) readFewLines(from io.Reader, p []byte) (int, error) {
	if len(f.withheld) > 0 {
		n := copy(p, firstLines(f.withheld))
		f.withheld = f.withheld[n:]
		return n, nil
	}
	f.withheld = nil // frees the bytes
	n, err := from.Read(p)
	// net/http reads headers into a buffer of at most readAheadBytes. A larger p is for a body, whose lines do not
	// matter.
	if err != nil || len(p) > readAheadBytes {
		return n, err
	}
	passed := len(firstLines(p[:n]))
	f.withheld = bytes.Clone(p[passed:n])
	return passed, nil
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
