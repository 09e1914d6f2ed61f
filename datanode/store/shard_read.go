package store

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// maxShardCall is the largest payload with which a shard is read or written.
const maxShardCall = 4 << 20

// ErrElsewhere means that a shard cannot answer a read alone.
var ErrElsewhere = errors.New("other shards are needed")

// Stream reads the blocks of an encoded container from all its shards, see package shardfile.
type Stream interface {
	// ReadAt fills buf with the bytes from offset off on. With verify, it uses only bytes that match the
	// checksums of their shards, which costs more.
	ReadAt(ctx context.Context, buf []byte, off uint64, verify bool) error
}

// blockRange is a range of a block that consists of whole units.
type blockRange struct {
	shardfile.Block
	from, to uint64
}

func (sh *Shard) rangeOf(req *dnpb.ReadRequest) (r blockRange, err error) {
	if r.Block, err = sh.lookup(req.GetBlock().GetLocal()); err == nil {
		r.from, r.to, err = alignRange(req.GetOffset(), req.GetLength(), r.Length)
	}
	return r, err
}

// manifest returns the length and the checksums of a block.
func (sh *Shard) manifest(file io.ReaderAt, b shardfile.Block) (format.Manifest, error) {
	return sh.disk.manifest(manifestKey{sh.key, b.Local}, b.Length, func() (format.Manifest, error) {
		sums, err := shardfile.BlockSums(file, sh.header, b)
		return format.Manifest{Length: b.Length, CRC: b.CRC, Sums: sums}, err
	})
}

// Read is like Set.Read, for bytes in this shard. The error is ErrElsewhere if they are not all
// there, or may be damaged.
func (sh *Shard) Read(ctx context.Context, req *dnpb.ReadRequest, mem []byte) (Response, error) {
	r, err := sh.rangeOf(req)
	if err != nil {
		return Response{}, err
	}
	begin := uint64(sh.header.Number) * sh.header.ShardLen // of the shard in the stream
	end := begin + sh.header.ShardLen
	if r.Offset+r.from < begin || r.Offset+r.to > end || sh.damaged.Load() {
		return Response{}, ErrElsewhere
	}
	var m format.Manifest
	var buf *buffer
	err = sh.s.attempt(ctx, sh.id.container, req.GetProgressMs(), func(ctx context.Context) (err error) {
		buf, err = sh.read(ctx, sh.disk.buffers, mem, r.to-r.from, func(file io.ReaderAt, data []byte) (err error) {
			if m, err = sh.manifest(file, r.Block); err != nil {
				return err
			}
			return shardfile.ReadAt(file, data, shardfile.HeaderSize+r.Offset+r.from-begin)
		})
		return err
	})
	if isDamage(err) {
		err = ErrElsewhere
	}
	if err != nil {
		return Response{}, err
	}
	response := sh.newResponse(req, r, m, buf)
	if req.GetWantLocation() {
		from, to := max(r.Offset, begin), min(r.End(), end)
		own := &dnpb.BlockPiece{Offset: shardfile.HeaderSize + from - begin, Length: uint32(to - from)}
		response.Location = &dnpb.BlockLocation{
			Key: sh.key[:], Pieces: []*dnpb.BlockPiece{own}, BlockOffset: from - r.Offset,
		}
	}
	return response, nil
}

// Gather is like Read, but gets the bytes from the stream, and verifies them.
func (sh *Shard) Gather(ctx context.Context, req *dnpb.ReadRequest, mem []byte, stream Stream) (Response, error) {
	r, err := sh.rangeOf(req)
	if err != nil {
		return Response{}, err
	}
	var m format.Manifest
	buf, err := sh.read(ctx, sh.disk.forShards, nil, 0, func(file io.ReaderAt, _ []byte) (err error) {
		m, err = sh.manifest(file, r.Block)
		return err
	})
	if err != nil {
		return Response{}, err
	}
	buf.release() // it has no bytes
	if buf, err = sh.s.gathered.orMemory(ctx, mem, int(r.to-r.from)); err != nil {
		return Response{}, err
	}
	response := sh.newResponse(req, r, m, buf)
	for _, verify := range []bool{false, true} { // the second time leaves out bad units
		if err = stream.ReadAt(ctx, response.Payload, r.Offset+r.from, verify); err != nil {
			continue
		}
		if got := unitSums(response.Payload); slices.Equal(got, m.Sums[r.from/format.Unit:][:len(got)]) {
			return response, nil
		}
		err = ozerr.New(ozerr.ChecksumMismatch, "block %d of container %d differs from its checksums", r.Local,
			sh.id.container)
	}
	buf.release()
	return Response{}, err
}

func (sh *Shard) newResponse(req *dnpb.ReadRequest, r blockRange, m format.Manifest, buf *buffer) Response {
	response := newResponse(req, m, r.from, r.to, buf)
	response.NextShard = new(uint32(sh.header.ShardAt(r.Offset + r.to)))
	return response
}

// ReadShard answers a request for a range of the file of a shard. It is like Read, but the response has no
// ReadResponse.
func (s *Set) ReadShard(ctx context.Context, req *dnpb.ReadShardRequest, mem []byte) (Response, error) {
	sh, off, n := s.Shard(req.GetShard()), req.GetOffset(), req.GetLength()
	switch {
	case sh == nil:
		return Response{}, ozerr.New(ozerr.ContainerNotFound, "%v is not here", keyOf(req.GetShard()))
	case n > maxShardCall || off > sh.size || n > sh.size-off:
		return Response{}, ozerr.New(ozerr.InvalidArgument, "%d bytes from offset %d of %v", n, off, sh.id)
	case sh.index == nil && req.GetVerify():
		return Response{}, sh.errUnreadable()
	case req.GetVerify() && off >= shardfile.HeaderSize && off+n <= sh.header.MetaAt():
		return sh.readVerified(ctx, off-shardfile.HeaderSize, n)
	}
	buf, err := sh.read(ctx, sh.disk.forShards, mem, n, func(file io.ReaderAt, data []byte) error {
		return shardfile.ReadAt(file, data, off)
	})
	if err != nil {
		return Response{}, err
	}
	return Response{Payload: buf.bytes[:n], Release: buf.release}, nil
}

// readVerified returns n bytes of the shard from offset off on, if their units match their checksums.
func (sh *Shard) readVerified(ctx context.Context, off, n uint64) (Response, error) {
	from, to, err := alignRange(off, max(n, 1), sh.header.ShardLen)
	if err != nil {
		return Response{}, err
	}
	buf, err := sh.read(ctx, sh.disk.forShards, nil, max(to, off)-from, func(file io.ReaderAt, data []byte) error {
		return shardfile.ReadVerified(file, sh.header, from, data)
	})
	if err != nil {
		return Response{}, err
	}
	return Response{Payload: buf.bytes[off-from:][:n], Release: buf.release}, nil
}

// read calls f with the shard's file and n bytes of memory, which it returns. Like container.read, it first
// tries the page cache and mem. After an error, f may still be running.
func (sh *Shard) read(ctx context.Context, pool *buffers, mem []byte, n uint64,
	f func(file io.ReaderAt, data []byte) error) (*buffer, error) {
	if err := sh.disk.responds(); err != nil {
		return nil, err
	}
	buf, err := pool.orMemory(ctx, mem, int(n))
	if err != nil {
		return nil, err
	}
	if err = f(cached{sh.file}, buf.bytes[:n]); err == nil {
		return buf, nil
	}
	if buf.release(); err != vfs.ErrNotCached {
		return nil, sh.readError(err)
	}
	buf, err = sh.disk.fill(ctx, pool, int(n), func(data []byte) error { return f(sh.file, data) })
	return buf, sh.readError(err)
}
