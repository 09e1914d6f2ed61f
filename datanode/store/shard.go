package store

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Shard is a shard of an encoded container. It is safe for concurrent use.
//
// Its file never changes: the bytes of deleted blocks are needed to calculate those of other shards. Which
// blocks are deleted is only kept in memory. om's list says it again after a start, see Retain.
type Shard struct {
	s    *Set
	id   shardKey
	disk *disk
	file vfs.File
	size uint64   // of the file
	key  [16]byte // see dnpb.BlockLocation

	// If the header or the index is unreadable, index is nil and the others are zero.
	header    shardfile.Header
	index     *shardfile.Index
	first     []uint64 // see commonpb.Encoding
	continued []uint64
	total     uint64 // bytes of all blocks
	digest    uint64 // of all blocks

	damaged atomic.Bool

	mu           sync.RWMutex
	changed      uint64   // the clock at the last change to report
	deleted      []uint64 // a bit for each row of the index
	blocks, live uint64   // number and bytes of the others
	lacking      []uint64 // see dnpb.ShardReport; replaced, never changed
}

// maxLacking is how many blocks a shard reports as lacking.
const maxLacking = 1000

// newShard returns the shard in an open file. index is nil if that is unreadable.
func (s *Set) newShard(id shardKey, d *disk, f vfs.File, size uint64, h shardfile.Header,
	index *shardfile.Index) *Shard {
	sh := &Shard{s: s, id: id, disk: d, file: f, size: size}
	_, _ = rand.Read(sh.key[:]) // never fails
	if index == nil {
		sh.damaged.Store(true)
		return sh
	}
	sh.header, sh.index = h, index
	sh.first, sh.continued = index.Boundaries(h)
	for b := range index.After(0) {
		sh.total += b.Length
		sh.digest += row{local: b.Local, length: uint32(b.Length), crc: b.CRC}.digest()
	}
	sh.deleted, sh.blocks, sh.live = make([]uint64, (index.Len()+63)/64), uint64(index.Len()), sh.total
	return sh
}

// Container returns the id of the shard's container.
func (sh *Shard) Container() uint64 { return sh.id.container }

// Epoch returns the epoch of the encoding, see commonpb.Encoding.
func (sh *Shard) Epoch() uint64 { return sh.id.epoch }

// Number returns which shard of the encoding this is.
func (sh *Shard) Number() int { return int(sh.id.number) }

// ShardLen returns how many bytes of the stream each data shard has; 0 if the header is unreadable.
func (sh *Shard) ShardLen() uint64 { return sh.header.ShardLen }

// lookup returns the row of a block that is not deleted.
func (sh *Shard) lookup(local uint64) (shardfile.Block, error) {
	if sh.index == nil {
		return shardfile.Block{}, sh.errUnreadable()
	}
	b, ok := sh.index.Find(local)
	if !ok || sh.isDeleted(b) {
		return b, ozerr.New(ozerr.BlockNotFound, "block %d of container %d", local, sh.id.container)
	}
	return b, nil
}

func (sh *Shard) errUnreadable() error {
	return ozerr.New(ozerr.DiskFailed, "the header or the index of %v is unreadable", sh.id)
}

func (sh *Shard) isDeleted(b shardfile.Block) bool {
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	return sh.deleted[b.Row/64]&(1<<(b.Row%64)) != 0
}

// delete marks blocks as deleted. Unknown ids are ignored.
func (sh *Shard) delete(locals []uint64) {
	for _, local := range locals {
		if b, err := sh.lookup(local); err == nil {
			sh.setDeleted(b, true)
		}
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if len(sh.lacking) == 0 {
		return
	}
	sorted := slices.Sorted(slices.Values(locals))
	sh.setLacking(slices.DeleteFunc(slices.Clone(sh.lacking), func(local uint64) bool {
		_, found := slices.BinarySearch(sorted, local)
		return found
	}))
}

// SetLacking sets which blocks the shard reports as lacking, in order.
func (sh *Shard) SetLacking(locals []uint64) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.setLacking(slices.Clone(locals))
}

// setLacking is SetLacking for a caller that holds mu.
func (sh *Shard) setLacking(locals []uint64) {
	if !slices.Equal(locals, sh.lacking) {
		sh.lacking, sh.changed = locals, sh.s.clock.Add(1)
	}
}

// Lacks reports whether a block was not encoded, or is marked as deleted. It is false if the index is unreadable.
func (sh *Shard) Lacks(local uint64) bool {
	_, err := sh.lookup(local)
	return err != nil && sh.index != nil
}

// Undelete removes the mark of a deleted block. It returns false if the index does not contain the block.
func (sh *Shard) Undelete(local uint64) bool {
	if sh.index == nil {
		return false
	}
	b, ok := sh.index.Find(local)
	if ok {
		sh.setDeleted(b, false)
	}
	return ok
}

// setDeleted marks a block as deleted, or removes the mark.
func (sh *Shard) setDeleted(b shardfile.Block, deleted bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	word, bit := &sh.deleted[b.Row/64], uint64(1)<<(b.Row%64)
	switch was := *word&bit != 0; {
	case was == deleted:
		return
	case deleted:
		sh.blocks, sh.live = sh.blocks-1, sh.live-b.Length
	default:
		sh.blocks, sh.live = sh.blocks+1, sh.live+b.Length
	}
	*word, sh.changed = *word^bit, sh.s.clock.Add(1)
}

// Retain marks the blocks with ids in (after, last] as deleted, except those in listed, which is sorted.
func (sh *Shard) Retain(after, last uint64, listed []uint64) {
	if sh.index == nil {
		return
	}
	for b := range sh.index.After(after) {
		if b.Local > last {
			return
		}
		if _, ok := slices.BinarySearch(listed, b.Local); !ok {
			sh.setDeleted(b, true)
		}
	}
}

// List is like Set.List, for the blocks of all shards of the encoding.
func (sh *Shard) List(req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	if sh.index == nil {
		return nil, sh.errUnreadable()
	}
	resp := &dnpb.ListBlocksResponse{}
	for b := range sh.index.After(req.GetAfterLocal()) {
		if sh.isDeleted(b) {
			continue
		}
		if resp.Truncated = len(resp.Blocks) == pageSize(req); resp.Truncated {
			break
		}
		resp.Blocks = append(resp.Blocks, &dnpb.StoredBlock{Local: b.Local, Length: b.Length, Crc32C: b.CRC})
	}
	return resp, nil
}

// Verify reads the whole shard from the disk, and records whether it is damaged. throttle is called before
// bytes are read.
func (sh *Shard) Verify(ctx context.Context, throttle func(context.Context, int) error) error {
	if err := sh.disk.usable(); err != nil {
		return err
	}
	return sh.disk.do(ctx, func() error { return sh.verify(ctx, throttle) })
}

func (sh *Shard) verify(ctx context.Context, throttle func(context.Context, int) error) error {
	if sh.index == nil {
		return sh.errUnreadable()
	}
	if _, _, err := verifyFile(sh.file, sh.size, func(n int) error { return throttle(ctx, n) }); err != nil {
		return sh.readError(err)
	}
	if sh.damaged.Swap(false) {
		sh.markChanged()
	}
	return nil
}

// verifyFile verifies what is on the disk, not what is in memory, and leaves nothing in the page cache.
func verifyFile(f vfs.File, size uint64, before func(n int) error) (shardfile.Header, *shardfile.Index, error) {
	drop := func() { _ = f.DropCache(0, int64(size)) } // a hint
	drop()
	defer drop()
	return shardfile.Verify(f, size, before)
}

// readError turns an error of the file into one for the caller, and records damage.
func (sh *Shard) readError(err error) error {
	if _, coded := errors.AsType[*ozerr.Error](err); coded || err == nil {
		return err
	}
	if errors.Is(err, fs.ErrClosed) {
		return ozerr.New(ozerr.ContainerNotFound, "%v was removed", sh.id)
	}
	if !sh.damaged.Swap(true) {
		sh.s.opt.Log.Error().Err(err).Stringer("shard", sh.id).Str("dir", sh.disk.Dir).Msg("shard is damaged")
		sh.markChanged()
		sh.s.opt.OnChange()
	}
	return shardError(err, "reading", sh.id)
}

// shardError gives an error of the file of a shard its code.
func shardError(err error, doing string, id shardKey) error {
	code := diskCode(err)
	if errors.Is(err, format.ErrInvalid) {
		code = ozerr.ChecksumMismatch
	}
	return ozerr.Wrap(code, err, "%s %v", doing, id)
}

// isDamage reports whether err means that stored bytes are bad or unreadable.
func isDamage(err error) bool {
	return errors.Is(err, ozerr.ChecksumMismatch) || errors.Is(err, ozerr.DiskFailed)
}
