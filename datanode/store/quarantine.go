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

// writeQuarantine saves a container's list of quarantined blocks in its .quar file. startTimes maps each block's id to
// the Unix time at which its quarantine began. An empty list removes the file.
func writeQuarantine(d *disk, id LogID, startTimes map[uint64]int64) error {
	if len(startTimes) == 0 {
		return removeFiles(d, id, ".quar")
	}
	le := binary.LittleEndian
	content := make([]byte, quarantineHeader, quarantineHeader+quarantineRow*len(startTimes))
	// The header consists of a preamble and the container's id. One row for each block follows.
	const preambleSize = 16
	le.PutUint64(content[preambleSize:], id.Container)
	for _, blockID := range slices.Sorted(maps.Keys(startTimes)) {
		content = le.AppendUint64(content, blockID)
		content = le.AppendUint64(content, uint64(startTimes[blockID]))
	}
	// Put fills in the preamble, now that the rest of the content is known.
	return vfs.WriteFile(d.FS, fileName(d, id, ".quar"), quarantinePreamble.Put(content))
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

// loadQuarantine restores the list of quarantined blocks from the .quar file at startup. These blocks are kept on the
// disk, but do not count as live.
func (c *container) loadQuarantine() error {
	timeByBlock, err := readQuarantine(c.disk, c.name)
	if isDamage(err) {
		// It is safe to go on without the list. A repair will quarantine the blocks again, or the scrubber will find
		// their damage.
		c.opt.Log.Warn().Err(err).Uint64("container", c.id).
			Msg("quarantine file is unreadable, its blocks count as live again")
		return nil
	}
	if err != nil {
		return err
	}

	// The index needs the rows of these blocks in memory, to subtract them from its totals.
	blockIDs := slices.Collect(maps.Keys(timeByBlock))
	if err := c.pinRows(blockIDs...); err != nil {
		return err
	}
	c.index.quarantine(timeByBlock)
	return nil
}

// setQuarantine replaces the list of quarantined blocks, which are kept but do not count as live. timeByBlock maps the
// id of each block to the Unix time at which its quarantine began.
func (c *container) setQuarantine(ctx context.Context, timeByBlock map[uint64]int64) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()

	c.mu.RLock()
	isUnchanged := maps.Equal(c.index.quarantined, timeByBlock)
	c.mu.RUnlock()
	if isUnchanged {
		return nil
	}

	// The index needs the rows of these blocks in memory, to subtract them from its totals.
	blockIDs := slices.Collect(maps.Keys(timeByBlock))
	if err := c.pinRows(blockIDs...); err != nil {
		return err
	}

	// Save the list, unless a repair or a compaction is still building this log. In that case finishLog saves it.
	if !c.isNewLog() {
		if err := writeQuarantine(c.disk, c.name, timeByBlock); err != nil {
			return c.readError(err) // a failed write gets the same error code as a failed read
		}
	}

	c.mu.Lock()
	c.index.quarantine(timeByBlock)
	c.mu.Unlock()
	c.reportSoon()
	return nil
}

// quarantinedBlocks returns the blocks in quarantine, and when they were put there.
func (c *container) quarantinedBlocks() map[uint64]int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.index.quarantined == nil {
		return map[uint64]int64{}
	}
	return maps.Clone(c.index.quarantined)
}

// KeepQuarantine sets whether blocks stay in quarantine when their time is over.
func (s *Set) KeepQuarantine(keep bool) { s.keepQuarantine.Store(keep) }

// expireQuarantine deletes the blocks of c that have been in quarantine for at least Options.Quarantine.
//
// There is no need to ask om first. Before a block was quarantined, om confirmed that no object uses it, and that no
// object ever can. DESIGN.md has the details.
func (s *Set) expireQuarantine(ctx context.Context, c *container, now time.Time) error {
	var expired []uint64
	c.mu.RLock()
	isWritable := c.state.isWritable()
	for local, since := range c.index.quarantined {
		if now.Sub(time.Unix(since, 0)) >= s.opt.Quarantine {
			expired = append(expired, local)
		}
	}
	c.mu.RUnlock()

	if len(expired) == 0 || !isWritable {
		return nil
	}
	if s.keepQuarantine.Load() { // om has stopped all deletions
		return nil
	}

	slices.Sort(expired)
	s.opt.Log.Info().Uint64("container", c.id).Int("blocks", len(expired)).
		Msg("removing blocks whose quarantine has expired")
	// The quarantine file can stay as it is, because deleted blocks are ignored when it is loaded.
	return s.deleteFromLog(ctx, c.name, expired)
}
