package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	// aheadShare is the part of the cache that is fetched after a read. With ample memory that is enough for 100 MB/s
	// with 100 ms of delay.
	aheadShare = 12
	// maxRead is the largest payload, as in a datanode.
	maxRead = 8 << 20
	// damagedFor is how long a segment counts as damaged before it is fetched again.
	damagedFor = 10 * time.Second
)

// datanode answers reads from the packs of a point, like a datanode that has all its containers.
type datanode struct {
	ctx     context.Context // of the downloads
	repo    *backend.Backend
	catalog atomic.Pointer[Catalog]
	ahead   int                   // how many segments after a read are fetched too
	failure atomic.Pointer[error] // of the last download, unless the file was only damaged

	mu        sync.Mutex // guards the start of downloads
	cache     *lru.Cache[segmentID, *segment]
	downloads sync.WaitGroup
}

type segmentID struct {
	pack   *backuppb.Pack
	number int64
}

type segment struct {
	used     atomic.Bool
	failedAt atomic.Pointer[time.Time]
	done     chan struct{}
	data     []byte
	err      error
}

// newDatanode returns a datanode with a cache of cacheSize bytes. Each datanode with a shard of a container reads all
// of the container, and the cache makes that one download.
func newDatanode(ctx context.Context, repo *backend.Backend, catalog *Catalog, cacheSize int64) *datanode {
	segments := int(cacheSize / backend.Segment)
	cache, _ := lru.New[segmentID, *segment](segments) // fails only for a size of 0
	d := &datanode{ctx: ctx, repo: repo, cache: cache, ahead: segments / aheadShare}
	d.catalog.Store(catalog)
	return d
}

// wait blocks until the datanode's context is done and all downloads have finished.
func (d *datanode) wait() {
	<-d.ctx.Done()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.downloads.Wait()
}

// read answers a dnpb.ReadRequest. It returns ozerr.BlockNotFound only for missing or damaged data,
// because that error makes om treat the block as lost.
func (d *datanode) read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	id := req.GetBlock()
	from := req.Offset / unit * unit // a response consists of whole checksum units
	at, found := d.catalog.Load().find(id.GetContainer(), id.GetLocal(), from/pieceSize)
	if !found || req.Shard != 0 { // the backup has whole blocks, and no shards
		return nil, nil, ozerr.New(ozerr.BlockNotFound, "the backup lacks block %d/%d", id.GetContainer(),
			id.GetLocal())
	}
	end := req.Offset + min(req.Length, maxRead)
	alignedEnd := (end + unit - 1) / unit * unit
	to := min(alignedEnd, at.blockLength, from+maxRead)
	resp := &dnpb.ReadResponse{PayloadOffset: from, BlockLength: at.blockLength, Unit: unit}
	var sums []byte
	var err error
	if req.WantChecksums { // those of the whole block are stored in front of each piece
		sums, err = d.appendStored(ctx, nil, at, 0, at.sumsLength())
	}
	data := buf[:0]
	for from < to && err == nil {
		if from/pieceSize != at.number { // the range continues in the next piece
			if at, found = d.catalog.Load().find(at.container, at.local, from/pieceSize); !found {
				return nil, nil, ozerr.New(ozerr.BlockNotFound, "the backup lacks a piece of a block")
			}
		}
		n := min(to-from, pieceSize-from%pieceSize)
		data, err = d.appendStored(ctx, data, at, at.sumsLength()+from%pieceSize, n)
		from += n
	}
	if len(sums) == 0 { // they were not wanted, or the block has only one unit
		resp.Checksums = crc32c.Units(nil, data, unit)
	}
	for ; len(sums) >= 4; sums = sums[4:] {
		resp.Checksums = append(resp.Checksums, binary.BigEndian.Uint32(sums))
	}
	return resp, data, err
}

// appendStored appends n bytes of a piece as it is stored, from an offset on.
func (d *datanode) appendStored(ctx context.Context, to []byte, at located, offset, n uint64) ([]byte, error) {
	offset += at.offset // from here on, it is an offset in the pack
	for n > 0 {
		s := d.segment(segmentID{at.pack, int64(offset / backend.Segment)})
		if isFirstUse := !s.used.Swap(true); isFirstUse {
			// The next segments are probably wanted soon if the block is large, or if the container is read in order.
			if at.blockLength > backend.Segment || d.isScanned(at, offset) {
				d.readAhead(at, offset)
			}
		}
		if err := await(ctx, s.done); err != nil {
			return nil, err
		}
		if errors.Is(s.err, backend.ErrDamaged) {
			return nil, ozerr.New(ozerr.BlockNotFound, "%v", s.err)
		} else if s.err != nil {
			return nil, ozerr.New(ozerr.Unavailable, "%v", s.err)
		}
		part := s.data[offset%backend.Segment:]
		part = part[:min(n, uint64(len(part)))]
		to = append(to, part...)
		offset += uint64(len(part))
		n -= uint64(len(part))
	}
	return to, nil
}

// isScanned reports whether the container is being read sequentially, that is, whether the preceding segment was
// read recently. Small blocks trigger read-ahead only then, so that one small GET does not fetch many megabytes.
func (d *datanode) isScanned(at located, offset uint64) bool {
	preceding := segmentID{at.pack, int64(offset/backend.Segment) - 1}
	beginsRun := offset/backend.Segment == at.runs[at.run].Offset/backend.Segment
	if beginsRun { // the container's preceding bytes end its previous run, which may be in another pack
		previous := at.runs[max(at.run-1, 0)]
		lastByte := previous.Offset + previous.Size - 1
		preceding = segmentID{previous.pack, int64(lastByte / backend.Segment)}
	}
	s, ok := d.cache.Peek(preceding)
	return ok && s.used.Load()
}

// readAhead begins to fetch the segments of the container that follow an offset in the pack of a piece.
func (d *datanode) readAhead(at located, offset uint64) {
	left := d.ahead
	last := segmentID{}
	for i, r := range at.runs[at.run:] {
		if i > 0 { // the first run is read from the given offset, and the later runs from their starts
			offset = r.Offset
		}
		for n := offset / backend.Segment; n*backend.Segment < r.Offset+r.Size; n++ {
			id := segmentID{r.pack, int64(n)}
			if id == last { // neighbouring runs can share a segment
				continue
			}
			if left <= 0 {
				return
			}
			left--
			last = id
			d.segment(id) // starts the download, unless the segment is cached
		}
	}
}

// segment returns a segment from the cache, or begins to fetch it. The download continues even if its
// reader is cancelled.
func (d *datanode) segment(id segmentID) *segment {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s, ok := d.cache.Get(id); ok {
		// A damaged segment is cached too, but only for a short time, because a good file may be put back.
		if at := s.failedAt.Load(); at == nil || time.Since(*at) < damagedFor {
			return s
		}
	}
	s := &segment{done: make(chan struct{})}
	if s.err = d.ctx.Err(); s.err != nil {
		close(s.done)
		return s
	}
	d.cache.Add(id, s)
	d.downloads.Go(func() {
		defer close(s.done)
		s.data, s.err = d.repo.Read(d.ctx, id.pack.Name, int64(id.pack.Size), id.number)
		if s.err != nil {
			s.failedAt.Store(new(time.Now()))
		}
		if s.err == nil || errors.Is(s.err, backend.ErrDamaged) {
			d.failure.Store(nil)
			return
		}
		// Unlike damage, an outage is not cached, so that the next read tries again.
		d.failure.Store(&s.err)
		d.cache.Remove(id)
	})
	return s
}

// trouble returns why the last download has failed, or nil.
func (d *datanode) trouble() error { return *cmp.Or(d.failure.Load(), new(error)) }
