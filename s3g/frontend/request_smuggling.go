package frontend

import (
	"bytes"
	"net/http"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/connlimit"
)

// framing records which headers of a request give the length of its body. net/http removes
// Content-Length from a request that also carries Transfer-Encoding, but a proxy in front of the
// gateway may have used it, and take the rest of the body for another client's request.
type framing struct {
	place    *connlimit.Place // is told what the request holds
	withheld []byte           // see readFewLines; needs no lock, because reads do not overlap

	mu             sync.Mutex // net/http reads ahead while a handler runs
	line           [len(transferEncoding)]byte
	lineLength     int  // bytes of line
	bodyBytes      int  // that memoryFor has counted
	handled        bool // the handler has the request
	sawRequestLine bool // the request line has ended
	headEnded      bool // the head has ended
	hasLength      bool // there is a Content-Length
	hasEncoding    bool // there is a Transfer-Encoding
}

const (
	contentLength    = "content-length:"
	transferEncoding = "transfer-encoding:"
)

// reset forgets the head of the previous request, so that the next one on the connection can be scanned.
func (f *framing) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lineLength = 0
	f.sawRequestLine = false
	f.headEnded = false
	f.hasLength = false
	f.hasEncoding = false
	f.bodyBytes = 0
	f.handled = false
}

// scan takes the next bytes of a request, and passes each line of its head (the request line and the headers) to
// endLine. It ignores the body.
func (f *framing) scan(p []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.handled { // the handler has the request, so the head is over
		return
	}
	for !f.headEnded && len(p) > 0 {
		line, rest, ended := bytes.Cut(p, []byte("\n"))
		// A line can arrive in several reads. Only its start is kept, which is enough to recognise the header's name.
		f.lineLength += copy(f.line[f.lineLength:], line)
		if !ended {
			return
		}
		f.endLine(f.line[:f.lineLength])
		f.lineLength = 0
		p = rest
	}
}

// endLine takes one line of a request's head (the request line and the headers), and notes whether it is a
// Transfer-Encoding or a Content-Length header. line is truncated to the length of "transfer-encoding:".
func (f *framing) endLine(line []byte) {
	switch {
	case len(line) == 0 || line[0] == '\r':
		// An empty line ends the head only after the request line. net/http skips empty lines before that.
		f.headEnded = f.sawRequestLine
		return
	case bytes.EqualFold(line, []byte(transferEncoding)):
		// The truncation has left exactly the header's name.
		f.hasEncoding = true
	case len(line) >= len(contentLength) && bytes.EqualFold(line[:len(contentLength)], []byte(contentLength)):
		// This name is shorter, so the start of the value may follow it.
		f.hasLength = true
	}
	f.sawRequestLine = true
}

// ambiguous reports whether a proxy could disagree with net/http about where the body of r ends. net/http removes
// conflicting headers from r, so the answer relies on f, which has scanned the raw headers. That scan can miss headers
// of a pipelined request, because they may have been read together with the previous request.
func (f *framing) ambiguous(r *http.Request) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	isChunked := len(r.TransferEncoding) > 0
	if isChunked {
		if f.hasLength { // a proxy may have used Content-Length instead
			return true
		}
		// A complete scan would have seen Transfer-Encoding and the end of the headers. An incomplete scan may have
		// missed a Content-Length too.
		scanIsComplete := f.hasEncoding && f.headEnded
		return !scanIsComplete
	}

	if f.hasEncoding { // net/http has ignored a Transfer-Encoding that a proxy may have used
		return true
	}
	// In HTTP/1.0, net/http always ignores Transfer-Encoding, and the scan may have missed that header.
	return !r.ProtoAtLeast(1, 1)
}
