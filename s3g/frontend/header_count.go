// net/http limits the bytes of a head, but keeps short headers in a map that is twenty times as large. It fills the map
// before any handler runs, so only the connection can limit their number.

package frontend

import (
	"errors"
	"io"
)

// maxHeadLines is more than the signed headers that fit into the 8 KiB of S3.
const maxHeadLines = 400

var errTooManyHeaders = errors.New("too many headers")

// read reads and scans the next bytes of a request. It fails for good once the head has too many lines.
func (f *framing) read(from io.Reader, p []byte) (int, error) {
	if f.hasTooManyLines() {
		return 0, errTooManyHeaders
	}
	n, err := from.Read(p)
	f.scan(p[:n])
	if f.hasTooManyLines() {
		return 0, errTooManyHeaders
	}
	return n, err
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
