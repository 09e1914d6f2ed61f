package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime/debug"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/tracing"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// maxRead is the largest payload of a response, as in internal/rpc.
const maxRead = 8 << 20

// Response is the response to a read request.
type Response struct {
	*dnpb.ReadResponse
	Payload []byte // valid until Release; in the caller's memory if that was possible
	Release func() // frees the memory of Payload; to be called once
}

// Read answers a read request: see client.Blocks. It returns soon after ctx ends, even if the
// disk hangs. mem is memory for the payload, and may be empty.
func (s *Set) Read(ctx context.Context, req *dnpb.ReadRequest, mem []byte) (r Response, err error) {
	// Most reads come from the page cache, and need no timer. Only one that must wait is repeated with a time limit.
	if r, err = s.read(ctx, req, mem, withoutWaiting); err != errMustWait {
		return r, err
	}
	err = s.callWithLimit(ctx, logFor(req), req.GetProgressMs(), func(ctx context.Context) (err error) {
		r, err = s.read(ctx, req, mem, withWaiting)
		return err
	})
	return r, err
}

// errMustWait says that a read needs the disk, or memory of the datanode.
var errMustWait = errors.New("the read has to wait")

// Values of the parameter mayWait.
const (
	withWaiting    = true
	withoutWaiting = false
)

// read makes one attempt at a request on behalf of Read. The first attempt may not wait for the disk, and fails with
// errMustWait unless the bytes are in memory. Read then makes a second attempt, with mayWaitForDisk and a time limit.
func (s *Set) read(ctx context.Context, req *dnpb.ReadRequest, mem []byte, mayWaitForDisk bool) (Response, error) {
	// Background reads pause to let clients go first. Under a time limit, such a pause would look like a hanging disk.
	hasTimeLimit := mayWaitForDisk
	mayPauseForClients := !hasTimeLimit
	for {
		c, err := s.findResponding(logFor(req))
		if err != nil {
			return Response{}, err
		}
		if err := c.prioritizeClients(ctx, req, mayPauseForClients); err != nil {
			return Response{}, err
		}
		response, err := c.read(ctx, req, mem, mayWaitForDisk)
		if errors.Is(err, errReplaced) {
			continue // a repair or a compaction has replaced the log, so read from the new one
		}
		return response, err
	}
}

// prioritizeClients is called before a read, to give clients priority over background work on the same disk. A client's
// read marks the disk as in use. A background read of such a disk pauses until it is the turn of background work.
//
// The caller clears mayPause if the read has a time limit, under which a pause would look like a hanging disk.
func (c *container) prioritizeClients(ctx context.Context, req *dnpb.ReadRequest, mayPause bool) error {
	if senderThrottlesItself := req.GetThrottled(); senderThrottlesItself {
		return nil // background work that already makes its own pauses for clients
	}
	if isFromClient := !req.GetBackground(); isFromClient {
		c.noteClient()
		return nil
	}
	if !mayPause {
		return nil
	}

	// Clients move the disk's head between our reads. Loading several chunks at once saves seeking back for each one.
	c.prefetchRun(ctx, req)
	return c.disk.yieldToClients(ctx)
}

// read answers a read request, from the page cache if possible and otherwise from the disk. callerMem is optional
// memory for the payload. If mayWait is false, read returns errMustWait wherever it might otherwise block.
func (c *container) read(ctx context.Context, req *dnpb.ReadRequest, callerMem []byte, mayWait bool) (Response, error) {
	block, err := c.lookupForRead(ctx, req, mayWait)
	if err != nil {
		return Response{}, err
	}
	from, to, err := alignRange(req.GetOffset(), req.GetLength(), uint64(block.length), maxRead)
	if err != nil {
		return Response{}, err
	}
	size := int(to - from)

	// Use the caller's memory if it is large enough. Otherwise we need a buffer from the pool, which can block.
	if len(callerMem) < size && !mayWait {
		return Response{}, errMustWait
	}
	buf, err := c.disk.buffers.wrapOrGet(ctx, callerMem, size)
	if err != nil {
		return Response{}, err
	}

	// Try the page cache first. The manifest describes the block, and supplies the checksums for the response.
	manifest, err := c.readBlock(pageCacheOnly{c.file}, block, from, buf.bytes[:size])
	if err == vfs.ErrNotCached {
		// A read from a hanging disk can outlive this call, so it must not write to the caller's memory.
		// readFromDisk takes a buffer of its own.
		buf.release()
		if !mayWait {
			return Response{}, errMustWait
		}
		buf, manifest, err = c.readFromDisk(ctx, req, block, from, size)
	}
	if err != nil {
		buf.release() // safe on a nil buffer
		return Response{}, err
	}

	response := Response{ReadResponse: newResponse(req, manifest, from, to), Payload: buf.bytes[:size],
		Release: buf.release}
	// A throttled read comes from a background check, which pauses between its reads while clients use the disk. Tell
	// the check whether that is the case.
	response.DiskHasClients = req.GetThrottled() && c.disk.hasClients()
	return response, nil
}

// lookupForRead returns the index row of the requested block. If the row is not in memory and mayWait is false, it
// returns errMustWait.
func (c *container) lookupForRead(ctx context.Context, req *dnpb.ReadRequest, mayWait bool) (row, error) {
	local := req.GetBlock().GetLocal()
	if block, err := c.lookup(local, fromMemory); err != vfs.ErrNotCached {
		return block, err
	}
	if !mayWait {
		return row{}, errMustWait
	}

	// We have to read a page of the index file, so we queue for the disk like any other reader.
	grant, err := c.disk.awaitRead(ctx, req, pageBytes)
	if err != nil {
		return row{}, err
	}
	defer grant.Release()
	return c.awaitLookup(ctx, local)
}

// newResponse builds the response to req, whose payload is the range [from, to) of the block.
func newResponse(req *dnpb.ReadRequest, manifest format.Manifest, from, to uint64) *dnpb.ReadResponse {
	// A block has one checksum for each format.Unit bytes. Normally we send only those that cover the range.
	checksums := manifest.Sums
	if wantsAll := req.GetWantChecksums(); !wantsAll {
		firstUnit := from / format.Unit
		endUnit := (to + format.Unit - 1) / format.Unit
		checksums = checksums[firstUnit:endUnit]
	}
	return &dnpb.ReadResponse{
		PayloadOffset: from,
		BlockLength:   manifest.Length,
		Unit:          format.Unit,
		Checksums:     checksums,
	}
}

// pageCacheOnly is a file of which only the bytes in the page cache can be read.
type pageCacheOnly struct{ vfs.File }

func (f pageCacheOnly) ReadAt(p []byte, off int64) (int, error) { return f.ReadCached(p, off) }

// readFromDisk returns n bytes of the block from offset from on.
func (c *container) readFromDisk(ctx context.Context, req *dnpb.ReadRequest, r row, from uint64,
	n int) (*buffer, format.Manifest, error) {
	grant, err := c.disk.awaitRead(ctx, req, n)
	if err != nil {
		return nil, format.Manifest{}, err
	}
	defer grant.Release()
	ctx, span := tracing.Start(ctx, "disk read")
	var m format.Manifest
	buf, err := c.disk.fill(ctx, c.disk.buffers, n, func(data []byte) (err error) {
		m, err = c.readBlock(c.file, r, from, data)
		return err
	})
	span.End(err)
	if err != nil { // after a timeout the function above may still be running, so m must not be read
		return nil, format.Manifest{}, err
	}
	return buf, m, nil
}

// readBlock fills buf with the bytes of a block, starting at offset, and returns the block's manifest. A block that
// proves unreadable is reported to om.
//
// file may be a view of the log that is restricted to the page cache. In that case readBlock never touches the disk,
// not even for the index, and returns vfs.ErrNotCached if it would have to.
func (c *container) readBlock(file io.ReaderAt, block row, offset uint64,
	buf []byte) (manifest format.Manifest, err error) {
	defer func() {
		if p := recover(); p != nil { // fail this read, and not the whole datanode
			c.opt.Log.Error().Interface("panic", p).Bytes("stack", debug.Stack()).Msg("read panicked")
			err = ozerr.New(ozerr.Internal, "the read of block %d in container %d panicked", block.blockID, c.id)
		}
	}()

	manifest, readErr := c.cachedManifest(file, block)
	if readErr == nil {
		readErr = readPieces(file, manifest.Pieces, offset, buf)
	}
	if readErr == vfs.ErrNotCached {
		return manifest, readErr
	}

	// A concurrent deletion may have erased the bytes under us, in which case neither buf nor readErr means anything. A
	// deletion updates the index first, so we can trust both if the index still has the block.
	if _, err := c.lookup(block.blockID, indexSourceFor(file)); err != nil {
		return manifest, err
	}
	if readErr != nil {
		return manifest, c.reportBad(block.blockID, readErr)
	}
	return manifest, nil
}

// indexSourceFor says whether index lookups may use the disk during a read of file. A read that is restricted to the
// page cache must not block, so its lookups are restricted to memory.
func indexSourceFor(file io.ReaderAt) source {
	if _, isCached := file.(pageCacheOnly); isCached {
		return fromMemory
	}
	return fromDisk
}

// alignRange widens a read of n bytes at off to whole checksum units, because only whole units can be verified. length
// is the size of the block. The result [from, to) never extends beyond it, and has at most limit bytes.
func alignRange(off, n, length, limit uint64) (from, to uint64, err error) {
	if off > length {
		return 0, 0, ozerr.New(ozerr.InvalidArgument, "offset %d in a block of %d bytes", off, length)
	}
	n = min(n, length-off)
	from = off / format.Unit * format.Unit
	if n == 0 {
		return from, from, nil
	}
	to = min((off+n+format.Unit-1)/format.Unit*format.Unit, length)
	if to-from > limit {
		return 0, 0, ozerr.New(ozerr.InvalidArgument, "read of %d bytes, at most %d", to-from, limit)
	}
	return from, to, nil
}

func (c *container) blockNotFound(local uint64) error {
	return ozerr.New(ozerr.BlockNotFound, "block %d of container %d", local, c.id)
}

// readManifest returns the manifest of a block, which lists where the block's bytes are in the log, and their
// checksums.
func (c *container) readManifest(file io.ReaderAt, block row) (format.Manifest, error) {
	isSingleRecord := block.whole()
	hasSingleChecksum := block.length <= format.Unit
	if isSingleRecord && hasSingleChecksum {
		return manifestOfSmallBlock(block), nil // saves a read
	}

	commitRecord, err := format.ReadRecord(file, c.salt, block.off())
	if err != nil {
		return format.Manifest{}, err
	}
	manifest, err := commitRecord.Manifest(block.off())
	if err != nil {
		return manifest, err
	}

	hasSameContent := manifest.CRC == block.crc && manifest.Length == uint64(block.length)
	if !hasSameContent || commitRecord.Local != block.blockID {
		return manifest, fmt.Errorf("%w: the record at %d is of another block", format.ErrInvalid, block.off())
	}
	return manifest, nil
}

// manifestOfSmallBlock derives a manifest from the index row alone. The block must be stored as a single record with a
// single checksum, which has this layout:
//
//	header | checksum | payload
func manifestOfSmallBlock(block row) format.Manifest {
	manifest := format.Manifest{Length: uint64(block.length), CRC: block.crc}
	if block.length == 0 {
		return manifest // there is no payload to locate or verify
	}

	const checksumSize = 4
	payloadOffset := block.off() + format.RecordHeaderSize + checksumSize
	manifest.Sums = []uint32{block.crc}
	manifest.Pieces = []format.Piece{{Off: payloadOffset, Length: block.length}}
	return manifest
}

// maxManifests is how many manifests of large blocks a disk remembers. A manifest takes 7 KiB for 256 MiB.
const maxManifests = 256

// manifestKey names a block in a log.
type manifestKey struct {
	file     [16]byte // container.cacheKey
	location uint64   // that of the row
}

// cachedManifest returns the manifest of a block from the disk's cache of manifests, or reads it from file on a miss.
func (c *container) cachedManifest(file io.ReaderAt, r row) (format.Manifest, error) {
	return c.disk.manifest(manifestKey{c.cacheKey, r.location}, uint64(r.length), func() (format.Manifest, error) {
		return c.readManifest(file, r)
	})
}

// manifest returns a block's manifest, which has the location and checksums of its bytes. It calls read unless the
// manifest is cached. length is the length of the block.
//
// The cache exists for blocks that are read in several chunks. The manifest is stored after the block's bytes, so
// rereading it for each chunk would look like random access, and the kernel would read ahead much less. A block of a
// single checksum unit is read in one go, and bypasses the cache.
func (d *disk) manifest(key manifestKey, length uint64, read func() (format.Manifest, error)) (format.Manifest, error) {
	if length <= format.Unit {
		return read()
	}
	m, ok := d.manifests.Get(key)
	if !ok {
		var err error
		if m, err = read(); err != nil {
			return m, err
		}
		d.manifests.Add(key, m)
	}
	m.Sums = slices.Clone(m.Sums) // the caller must not share memory with the cache
	return m, nil
}

// readPieces fills buf with a block's bytes, skipping the first from bytes of the block.
func readPieces(file io.ReaderAt, pieces []format.Piece, from uint64, buf []byte) error {
	return forEachRange(pieces, from, len(buf), func(off int64, n int) error {
		part := buf[:n]
		buf = buf[n:]
		return format.ReadFull(file, part, off)
	})
}

// forEachRange calls visit for the ranges of the log that hold size bytes of a block, skipping the first from bytes of
// the block. A block need not be contiguous in the log: pieces lists the ranges that make it up, in order.
func forEachRange(pieces []format.Piece, from uint64, size int, visit func(off int64, n int) error) error {
	for _, p := range pieces {
		if size == 0 {
			return nil
		}
		length := uint64(p.Length)
		if from >= length {
			from -= length
			continue
		}
		n := min(size, int(length-from))
		if err := visit(p.Off+int64(from), n); err != nil {
			return err
		}
		size -= n
		from = 0
	}
	if size > 0 {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// readError gives the error of a read its code: ChecksumMismatch if the stored bytes are invalid or cut short, and
// DiskFailed otherwise. For a file that was closed meanwhile, it returns the reason for that.
func (c *container) readError(err error) error {
	if errors.Is(err, fs.ErrClosed) {
		return c.closedError()
	}
	code := ozerr.DiskFailed
	if errors.Is(err, format.ErrInvalid) || errors.Is(err, io.ErrUnexpectedEOF) {
		code = ozerr.ChecksumMismatch
	}
	return ozerr.Wrap(code, err, "reading container %d", c.id)
}

// closedError returns why the container's file is closed.
func (c *container) closedError() error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if errors.Is(c.writeErr, errReplaced) {
		return errReplaced
	}
	if errors.Is(c.stopCause, ozerr.Unavailable) {
		return errStopping
	}
	return ozerr.New(ozerr.ContainerNotFound, "container %d was removed", c.id)
}

// isFileClosed reports whether err is a result of closedError, and so says nothing about the stored bytes.
func isFileClosed(err error) bool {
	return errors.Is(err, errReplaced) || errors.Is(err, errStopping) || errors.Is(err, ozerr.ContainerNotFound)
}

// reportBad is like readError, for a committed block. It reports the block to om if the disk or
// the stored bytes are at fault. The container stays healthy: one bad block says nothing about
// the others.
func (c *container) reportBad(local uint64, err error) error {
	err = c.readError(err)
	if !isFileClosed(err) {
		c.opt.reportBadBlock(c.id, local, err)
	}
	return err
}
