package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	indexHeader  = 48
	rowSize      = 24
	maxIndexFile = 4 << 30
)

var checkpointPreamble = format.Preamble{Of: "an index checkpoint", Magic: "mOzIndx\n", Version: 1}

// checkpoint is the content of an .idx file.
type checkpoint struct {
	format.FileHeader
	covered int64
	state   dnpb.ContainerState
	rows    []row
}

func (c *checkpoint) encode() []byte {
	le := binary.LittleEndian
	b := make([]byte, indexHeader, indexHeader+rowSize*len(c.rows))
	le.PutUint64(b[16:], c.Container)
	le.PutUint64(b[24:], c.Salt)
	le.PutUint64(b[32:], uint64(c.covered))
	le.PutUint32(b[40:], uint32(c.state))
	for _, r := range c.rows {
		b = le.AppendUint64(b, r.local)
		b = le.AppendUint64(b, r.place)
		b = le.AppendUint32(b, r.length)
		b = le.AppendUint32(b, r.crc)
	}
	return checkpointPreamble.Put(b)
}

func parseCheckpoint(b []byte) (checkpoint, error) {
	le := binary.LittleEndian
	if err := checkpointPreamble.Check(b); err != nil {
		return checkpoint{}, err
	}
	if len(b) < indexHeader || (len(b)-indexHeader)%rowSize != 0 {
		return checkpoint{}, fmt.Errorf("%w: index checkpoint of %d bytes", format.ErrInvalid, len(b))
	}
	c := checkpoint{
		FileHeader: format.FileHeader{Container: le.Uint64(b[16:]), Salt: le.Uint64(b[24:])},
		covered:    int64(le.Uint64(b[32:])),
		state:      dnpb.ContainerState(le.Uint32(b[40:])),
		rows:       make([]row, (len(b)-indexHeader)/rowSize),
	}
	for i := range c.rows {
		r := b[indexHeader+i*rowSize:]
		c.rows[i] = row{le.Uint64(r), le.Uint64(r[8:]), le.Uint32(r[16:]), le.Uint32(r[20:])}
	}
	if c.covered < format.FileHeaderSize || c.covered%8 != 0 ||
		!slices.IsSortedFunc(c.rows, func(a, b row) int { return cmp.Compare(a.local, b.local) }) {
		return checkpoint{}, fmt.Errorf("%w: inconsistent index checkpoint", format.ErrInvalid)
	}
	return c, nil
}

// checkpoint makes the whole log durable and writes the index file. The caller holds appendLock.
func (c *container) checkpoint(ctx context.Context, state dnpb.ContainerState) error {
	if err := c.syncAll(ctx); err != nil {
		return err
	}
	c.mu.RLock()
	cp := checkpoint{
		FileHeader: format.FileHeader{Container: c.id, Salt: c.salt},
		covered:    c.durable, state: state, rows: slices.Clone(c.index.rows),
	}
	c.mu.RUnlock()
	name := fileName(c.disk, c.name, ".idx")
	if err := vfs.WriteFile(c.disk.FS, name, cp.encode()); err != nil {
		return ozerr.Wrap(ozerr.DiskFailed, err, "checkpoint of container %d", c.id)
	}
	c.mu.Lock()
	c.checkpointed = cp.covered
	c.mu.Unlock()
	return nil
}

func (c *container) readCheckpoint() (checkpoint, error) {
	b, err := vfs.ReadFile(c.disk.FS, fileName(c.disk, c.name, ".idx"), maxIndexFile)
	if err != nil {
		return checkpoint{}, err
	}
	return parseCheckpoint(b)
}

// loadCheckpoint returns the checkpoint if it belongs to this log.
func (c *container) loadCheckpoint() (checkpoint, error) {
	cp, err := c.readCheckpoint()
	if err == nil && (cp.Container != c.id || cp.Salt != c.salt) {
		err = fmt.Errorf("%w: checkpoint of another log", format.ErrInvalid)
	}
	return cp, err
}

// repairCheckpoint writes the checkpoint again if it is damaged, or if a closed container lacks it.
// It reports whether it has done that.
func (c *container) repairCheckpoint(ctx context.Context) (repaired bool, err error) {
	if err := c.lockAppend(ctx); err != nil {
		return false, err
	}
	defer c.unlockAppend()
	c.mu.RLock()
	state := c.state
	closed := state == dnpb.ContainerState_CLOSED
	idle := state == dnpb.ContainerState_OPEN && len(c.pending) == 0 // a checkpoint has no unfinished blocks
	fine := (closed || idle) && c.writeErr == nil && !c.stopped
	c.mu.RUnlock()
	if !fine {
		return false, nil
	}
	c.evictCheckpoint()
	_, err = c.loadCheckpoint()
	if err == nil || (!errors.Is(err, format.ErrInvalid) && !(closed && notExist(err))) {
		return false, nil // readable, or the disk fails, which other checks will find
	}
	c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("replacing a damaged checkpoint")
	err = c.checkpoint(ctx, state)
	return err == nil, err
}

// evictCheckpoint makes the next read of the checkpoint come from the disk. It is a hint.
func (c *container) evictCheckpoint() {
	if f, err := c.disk.FS.Open(fileName(c.disk, c.name, ".idx")); err == nil {
		_ = errors.Join(f.DropCache(0, maxIndexFile), f.Close())
	}
}
