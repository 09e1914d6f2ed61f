package frontend

import (
	"bytes"
	"net/http"
	"sync"
)

// framing records which headers of a request give the length of its body. net/http removes
// Content-Length from a request that also carries Transfer-Encoding, but a proxy in front of the
// gateway may have used it, and take the rest of the body for another client's request.
type framing struct {
	withheld []byte // see readFewLines; needs no lock, because reads do not overlap

	mu       sync.Mutex // net/http reads ahead while a handler runs
	line     [len(transferEncoding)]byte
	n        int  // bytes of line
	lines    int  // of the head, see read
	handled  bool // the handler has the request
	started  bool // the request line has ended
	complete bool // the head has ended
	length   bool // there is a Content-Length
	encoding bool // there is a Transfer-Encoding
}

const (
	contentLength    = "content-length:"
	transferEncoding = "transfer-encoding:"
)

func (f *framing) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.n = 0
	f.started = false
	f.complete = false
	f.length = false
	f.encoding = false
	f.lines = 0
	f.handled = false
}

// scan reads the next bytes of a head, and ignores what follows the head.
func (f *framing) scan(p []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.handled {
		return
	}
	for !f.complete && len(p) > 0 {
		line, rest, ended := bytes.Cut(p, []byte("\n"))
		// A line can arrive in several reads. Only its start is kept, which is enough to recognise the header's name.
		f.n += copy(f.line[f.n:], line)
		if !ended {
			return
		}
		f.endLine(f.line[:f.n])
		f.n = 0
		p = rest
	}
}

// endLine is called at the end of each line of a head, with the first bytes of that line.
func (f *framing) endLine(line []byte) {
	switch {
	case len(line) == 0 || line[0] == '\r':
		// An empty line ends the head, but net/http also accepts empty lines before the request line.
		f.complete = f.started
		return
	case bytes.EqualFold(line, []byte(transferEncoding)):
		f.encoding = true
	case len(line) >= len(contentLength) && bytes.EqualFold(line[:len(contentLength)], []byte(contentLength)):
		f.length = true
	}
	f.started = true
	f.lines++
}

// ambiguous reports whether another server could see a body of another length in r:
// Transfer-Encoding beside Content-Length, or in HTTP/1.0. A pipelined request may have been
// read together with the one before, so its head is unknown: if it is chunked or of HTTP/1.0,
// where net/http drops Transfer-Encoding, it counts as ambiguous.
func (f *framing) ambiguous(r *http.Request) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(r.TransferEncoding) > 0 {
		sawWholeHead := f.encoding && f.complete
		return f.length || !sawWholeHead
	}
	return f.encoding || !r.ProtoAtLeast(1, 1)
}
