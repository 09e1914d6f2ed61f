package store

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"syscall"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// SendCached answers a read request on conn, with the delimited response and then the payload, which may have any
// length, and returns how much of that it has sent. The payload is not copied: the socket refers to the page cache.
// SendCached stops with an error at anything that is not in memory. It waits for the receiver until conn's deadline.
//
// It reports no damage, and does not notice a deletion that erases bytes on their way. The receiver verifies them, and
// repeats the request with Read if they are wrong.
func (s *Set) SendCached(ctx context.Context, req *dnpb.ReadRequest, conn *net.UnixConn) (sent int, err error) {
	c, err := s.findResponding(logFor(req))
	if err != nil {
		return 0, err
	}
	c.noteClient()
	block, err := c.lookupForRead(ctx, req, withoutWaiting)
	if err != nil {
		return 0, err
	}
	from, to, err := alignRange(req.GetOffset(), req.GetLength(), uint64(block.length), math.MaxInt)
	if err != nil {
		return 0, err
	}
	manifest, err := c.cachedManifest(pageCacheOnly{c.file}, block)
	if err != nil {
		return 0, err
	}

	if _, err := protodelim.MarshalTo(conn, newResponse(req, manifest, from, to)); err != nil {
		return 0, err
	}
	socket, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	err = forEachRange(manifest.Pieces, from, int(to-from), func(off int64, n int) error {
		if err := sendRange(socket, c.file, off, n); err != nil {
			return err
		}
		sent += n
		return nil
	})
	return sent, err
}

// sendRange sends n cached bytes of a file. It waits for the receiver between the operations on the file, so a slow
// receiver neither looks like a slow disk, nor keeps the space of a log that has been removed.
func sendRange(socket syscall.RawConn, file vfs.File, off int64, n int) (err error) {
	waitErr := socket.Write(func(fd uintptr) (done bool) {
		for n > 0 {
			var sent int
			if sent, err = file.SendCached(int(fd), off, n); err != nil {
				return !errors.Is(err, syscall.EAGAIN)
			}
			if sent == 0 {
				err = io.ErrUnexpectedEOF
				break
			}
			off += int64(sent)
			n -= sent
		}
		return true
	})
	return errors.Join(waitErr, err)
}
