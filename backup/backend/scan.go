package backend

import (
	"context"
	"io"
)

// scanSegments is how many segments Scan fetches with one request.
const scanSegments = 8

// Scan is like ReadAll, but passes the content to consume as a stream, and holds only a few segments. consume must
// return the errors of the stream. If a version of the file is damaged, consume is called again for the next version.
func (be *Backend) Scan(ctx context.Context, name string, size int64, consume func(io.Reader) error) error {
	_, err := be.read(ctx, name, size, func(id string, size int64) ([]byte, error) {
		fetch := func(first, end int64) ([]byte, error) { return be.readSegments(ctx, name, id, size, first, end) }
		return nil, consume(&segmentReader{fetch: fetch, segmentCount: segments(size)})
	})
	return err
}

type segmentReader struct {
	fetch                     func(first, end int64) ([]byte, error)
	nextSegment, segmentCount int64 // segments
	buffered                  []byte
}

// Read implements io.Reader. Whenever its buffer is empty, it fetches up to scanSegments more segments of the file.
func (r *segmentReader) Read(to []byte) (n int, err error) {
	for len(r.buffered) == 0 {
		if r.nextSegment == r.segmentCount {
			return 0, io.EOF
		}
		end := min(r.nextSegment+scanSegments, r.segmentCount)
		r.buffered, err = r.fetch(r.nextSegment, end)
		if err == io.EOF { // a connection has ended, but the file has not
			return 0, io.ErrUnexpectedEOF
		}
		if err != nil {
			return 0, err
		}
		r.nextSegment = end
	}
	n = copy(to, r.buffered)
	r.buffered = r.buffered[n:]
	return n, nil
}
