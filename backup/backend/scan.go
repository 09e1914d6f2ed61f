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
		return nil, consume(&segmentReader{fetch: fetch, count: segments(size)})
	})
	return err
}

type segmentReader struct {
	fetch       func(first, end int64) ([]byte, error)
	next, count int64 // segments
	rest        []byte
}

func (r *segmentReader) Read(to []byte) (n int, err error) {
	for len(r.rest) == 0 {
		if r.next == r.count {
			return 0, io.EOF
		}
		end := min(r.next+scanSegments, r.count)
		r.rest, err = r.fetch(r.next, end)
		if err == io.EOF { // a connection has ended, but the file has not
			return 0, io.ErrUnexpectedEOF
		}
		if err != nil {
			return 0, err
		}
		r.next = end
	}
	n = copy(to, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
