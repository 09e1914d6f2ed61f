package store

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

const (
	quarantineHeader  = 24
	quarantineRow     = 16
	maxQuarantineFile = 1 << 30
)

var quarantinePreamble = format.Preamble{Of: "a list of blocks in quarantine", Magic: "mOzQuar\n", Version: 1}

// writeQuarantine replaces the .quar file of a container, or removes it if since is empty.
func writeQuarantine(d *disk, id LogID, since map[uint64]int64) error {
	if len(since) == 0 {
		return removeFiles(d, id, ".quar")
	}
	le := binary.LittleEndian
	b := make([]byte, quarantineHeader, quarantineHeader+quarantineRow*len(since))
	// The file has a preamble of 16 bytes, the container's id, and then the id and the Unix time of each block.
	le.PutUint64(b[16:], id.Container)
	for _, local := range slices.Sorted(maps.Keys(since)) {
		b = le.AppendUint64(b, local)
		b = le.AppendUint64(b, uint64(since[local]))
	}
	return vfs.WriteFile(d.FS, fileName(d, id, ".quar"), quarantinePreamble.Put(b))
}

// readQuarantine returns the blocks in a .quar file with their Unix times. The package comment specifies its bytes.
func readQuarantine(d *disk, id LogID) (map[uint64]int64, error) {
	b, err := vfs.ReadFile(d.FS, fileName(d, id, ".quar"), maxQuarantineFile)
	if err != nil {
		return nil, err
	}
	le := binary.LittleEndian
	// The file has a preamble of 16 bytes, the container's id, and then 8 bytes each for the id and the time of a
	// block.
	hasWholeRows := len(b) >= quarantineHeader && (len(b)-quarantineHeader)%quarantineRow == 0
	isIntact := hasWholeRows && quarantinePreamble.Check(b) == nil
	if !isIntact || le.Uint64(b[16:]) != id.Container {
		return nil, fmt.Errorf("%w: not a list of blocks in quarantine", format.ErrInvalid)
	}
	since := map[uint64]int64{}
	for r := range slices.Chunk(b[quarantineHeader:], quarantineRow) {
		since[le.Uint64(r)] = int64(le.Uint64(r[8:]))
	}
	return since, nil
}

// loadQuarantine reads the .quar file. If the file is damaged, its blocks count as live again, until a repair puts them
// in quarantine or the scrub finds their damage.
func (c *container) loadQuarantine() error {
	since, err := readQuarantine(c.disk, c.name)
	if isDamage(err) {
		c.opt.Log.Warn().Err(err).Uint64("container", c.id).
			Msg("quarantine file is unreadable, its blocks count as live again")
		return nil
	}
	if err != nil {
		return err
	}
	if err := c.pinRows(slices.Collect(maps.Keys(since))...); err != nil {
		return err
	}
	c.index.quarantine(since)
	return nil
}

// setQuarantine durably sets which blocks do not count as live, and since when.
func (c *container) setQuarantine(ctx context.Context, since map[uint64]int64) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()
	c.mu.RLock()
	same := maps.Equal(c.index.quarantined, since)
	c.mu.RUnlock()
	if same {
		return nil
	}
	// The index needs the rows of these blocks in memory, to take them out of its totals.
	if err := c.pinRows(slices.Collect(maps.Keys(since))...); err != nil {
		return err
	}
	if !c.isNewLog() { // a new log gets the file when it is complete
		if err := writeQuarantine(c.disk, c.name, since); err != nil {
			return c.readError(err)
		}
	}
	c.mu.Lock()
	c.index.quarantine(since)
	c.mu.Unlock()
	c.reportSoon()
	return nil
}

// quarantine returns the blocks in quarantine, and when they were put there.
func (c *container) quarantine() map[uint64]int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.index.quarantined == nil {
		return map[uint64]int64{}
	}
	return maps.Clone(c.index.quarantined)
}

// KeepQuarantine sets whether blocks stay in quarantine when their time is over.
func (s *Set) KeepQuarantine(keep bool) { s.keepQuarantine.Store(keep) }

// expireQuarantine deletes the blocks that have been in quarantine for Options.Quarantine. It need not ask om again. A
// block enters the quarantine only if one linearizable response has said that om does not know it, and that its
// container is fenced (datanode.TestReconcileInPlace). The fence means that no object can ever claim such a block
// (state.TestAFencedContainerTakesNoNewBlocks).
func (s *Set) expireQuarantine(ctx context.Context, c *container, now time.Time) error {
	c.mu.RLock()
	var expired []uint64
	isWritable := c.state.isWritable()
	for local, since := range c.index.quarantined {
		if now.Sub(time.Unix(since, 0)) >= s.opt.Quarantine {
			expired = append(expired, local)
		}
	}
	c.mu.RUnlock()
	mayDelete := isWritable && !s.keepQuarantine.Load() // set while om has stopped all deletions
	if len(expired) == 0 || !mayDelete {
		return nil
	}
	slices.Sort(expired)
	s.opt.Log.Info().Uint64("container", c.id).Int("blocks", len(expired)).
		Msg("removing blocks whose quarantine has expired")
	// The .quar file is not rewritten, because a start ignores the deleted blocks in it.
	return s.deleteIn(ctx, c.name, expired)
}
