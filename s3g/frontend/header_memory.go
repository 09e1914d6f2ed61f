// net/http keeps short headers in a map that is twenty times as large as their bytes. It fills the map before any
// handler runs, so only the connection can account for that memory.

package frontend

import (
	"bytes"
	"io"
)

// maxHeaderLines is more than the signed headers that fit into the 8 KiB of S3.
const maxHeaderLines = 400

// net/http reads ahead into a buffer of readAheadBytes. The scan misses the part of a pipelined head that is in this
// buffer, so the buffer gets at most readAheadLines at once. Longer reads bypass the buffer, and are for a body.
const (
	readAheadBytes = 4 << 10
	readAheadLines = 40
)

// read reads the next bytes of a request from the connection, scans them, and accounts for their memory.
func (f *framing) read(from io.Reader, p []byte) (int, error) {
	n, err := f.readFewLines(from, p)
	if held := f.memoryFor(p[:n]); held > 0 {
		f.place.Hold(held)
	}
	f.scan(p[:n])
	return n, err
}

// memoryFor estimates the memory that the next bytes of a request take while the request is unproved.
func (f *framing) memoryFor(p []byte) int {
	const (
		headCopies   = 4        // in buffers, raw and decoded
		bodyCopies   = 2        // in a buffer that grows
		entryBytes   = 96       // in a map of headers, trailers or parameters
		maxBodyBytes = 16 << 10 // the rest is streamed, or has a reservation
	)
	f.mu.Lock()
	defer f.mu.Unlock()
	var head []byte
	body := p
	if !f.handled {
		head, body, _ = bytes.Cut(p, []byte("\r\n\r\n"))
	}
	n := min(len(body), maxBodyBytes-f.bodyBytes)
	f.bodyBytes += n
	entries := 0
	for _, separator := range []byte("\n,&;") {
		entries += bytes.Count(head, []byte{separator})
	}
	return headCopies*len(head) + entryBytes*entries + bodyCopies*n
}

// readFewLines reads from source into buf, but hands out at most readAheadLines lines per call. It withholds the rest
// for the following calls.
//
// This closes a gap in the estimate of memoryFor. net/http reads ahead, possibly into the next request, and header
// lines that are read so early escape the estimate. Short reads keep those lines few.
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

	// A body needs no limit, and net/http never reads headers with a buffer larger than readAheadBytes.
	if isBodyRead := len(buf) > readAheadBytes; isBodyRead {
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

func (f *framing) isHandled() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.handled
}

// endHead ends the scan. The scan may have missed the head of a pipelined request, and must not count its body.
func (f *framing) endHead() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.handled = true
}
