package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// ScrubState is the progress of the verification of a disk. It is stored in the file
// "scrub" of the disk's directory, so that a pass continues after a restart.
type ScrubState struct {
	Container uint64     `json:"container"` // all containers before this one were verified in this pass,
	Shard     dnpb.Shard `json:"shard"`     // and in this log of it,
	Offset    int64      `json:"offset"`    // the blocks that were committed up to here
	Started   time.Time  `json:"started"`   // of this or the last pass; zero: none yet
	Finished  time.Time  `json:"finished"`  // of the last complete pass
	Bytes     uint64     `json:"bytes"`     // verified in this or the last pass
	Bad       uint64     `json:"bad"`       // blocks found bad in that pass
	Running   bool       `json:"running"`
}

const (
	scrubFile     = "scrub"
	maxScrubFile  = 4096
	scrubSaveStep = 64 << 20 // bytes after which the position is saved
	scrubSaveTime = time.Minute
)

// Scrubber verifies every block of one disk, pass after pass.
type Scrubber struct {
	s        *Set
	disk     *disk
	throttle func(context.Context, int) error

	// running guards the next three fields and the file: a pass can end after its caller
	// has stopped waiting and saves the position.
	running ticks.Mutex
	buf     []byte
	unsaved uint64
	saved   time.Time

	mu    sync.Mutex
	state ScrubState
}

// scrubNote is the content of the file. Sum is the CRC32C of the state's bytes: a damaged
// date, such as the year 9026, would end all verification.
type scrubNote struct {
	State json.RawMessage `json:"state"`
	Sum   uint32          `json:"crc32c"`
}

// parseScrubState returns the zero state, which starts a new pass, if the file is damaged.
func parseScrubState(b []byte) (st ScrubState) {
	var note scrubNote
	if err := json.Unmarshal(b, &note); err != nil || crc32c.Sum(note.State) != note.Sum {
		return ScrubState{}
	}
	if err := json.Unmarshal(note.State, &st); err != nil {
		return ScrubState{}
	}
	return st
}

// Scrubber returns the scrubber of a disk directory, or nil if there is no such disk. The scrubber continues from its
// saved state if that is readable. throttle is called before bytes are read.
func (s *Set) Scrubber(dir string, throttle func(context.Context, int) error) *Scrubber {
	for _, d := range s.disks {
		if d.Dir != dir {
			continue
		}
		x := &Scrubber{s: s, disk: d, throttle: throttle, buf: make([]byte, copyStep)}
		if b, err := vfs.ReadFile(d.FS, path.Join(dir, scrubFile), maxScrubFile); err == nil {
			x.state = parseScrubState(b)
		}
		return x
	}
	return nil
}

// State returns the progress.
func (x *Scrubber) State() ScrubState {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.state
}

func (x *Scrubber) update(f func(*ScrubState)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f(&x.state)
}

// Bytes returns how many bytes the disk's containers hold.
func (x *Scrubber) Bytes() (n uint64) {
	for _, c := range x.s.containers() {
		if c.disk == x.disk {
			n += c.report().UsedBytes
		}
	}
	return n
}

// Due returns when the next pass should begin if one begins in each period. An interrupted
// pass continues at once, and a start in the future, when the clock was wrong, does not
// count.
func (x *Scrubber) Due(period time.Duration) time.Time {
	st := x.State()
	hasValidStart := !st.Started.IsZero() && !st.Started.After(x.s.opt.Now())
	if st.Running || !hasValidStart {
		return time.Time{}
	}
	return st.Started.Add(period)
}

// Pass continues the interrupted pass, or begins a new one. It returns at the end of the
// pass, or when ctx ends or the disk fails. Bad blocks go to Options.OnBadBlock; a damaged
// log or index makes its container unhealthy.
func (x *Scrubber) Pass(ctx context.Context) error {
	x.update(func(st *ScrubState) {
		if !st.Running {
			*st = ScrubState{Started: x.s.opt.Now(), Finished: st.Finished, Running: true}
		}
	})
	err := x.do(ctx, func() error { return x.pass(ctx) })
	if err == nil {
		x.update(func(st *ScrubState) {
			st.Running = false
			st.Finished = x.s.opt.Now()
		})
	}
	if x.disk.hangErr() != nil {
		return err
	}
	// The position is saved even if ctx has ended, so that the pass continues after a restart.
	return errors.Join(err, x.do(context.WithoutCancel(ctx), x.save))
}

// do is like disk.do, but runs one task at a time.
func (x *Scrubber) do(ctx context.Context, f func() error) error {
	return x.disk.do(ctx, func() error {
		x.running.Lock()
		defer x.running.Unlock()
		return f()
	})
}

// pass verifies the containers of the disk in the order of their ids, from the saved position on.
func (x *Scrubber) pass(ctx context.Context) error {
	x.saved = time.Now()
	from := x.State()
	for _, c := range x.s.containers() {
		if c.disk != x.disk || c.id < from.Container {
			continue
		}
		if err := x.disk.isolationErr(); err != nil {
			return err
		}
		// The open file would read well even if another program had deleted it.
		if err := x.verifyFileExists(ctx, c); err != nil {
			return err
		}
		after := int64(0)
		if c.id == from.Container && c.name.Shard == from.Shard {
			after = from.Offset
		}
		if err := x.verifyContainer(ctx, c, after); err != nil {
			return err
		}
	}
	return nil
}

// verifyFileExists checks that the open log, which the scrubber reads, is still the file on the disk.
func (x *Scrubber) verifyFileExists(ctx context.Context, c *container) error {
	if c.checkFileExists() != nil {
		return x.s.markLostLogs(ctx, x.disk)
	}
	return nil
}

// save writes the progress to the disk with a checksum, so that the pass can continue after a restart.
func (x *Scrubber) save() error {
	st, err := json.Marshal(x.State())
	if err != nil {
		return err
	}
	b, err := json.Marshal(scrubNote{State: st, Sum: crc32c.Sum(st)})
	if err != nil {
		return err
	}
	x.unsaved = 0
	x.saved = time.Now()
	return vfs.WriteFile(x.disk.FS, path.Join(x.disk.Dir, scrubFile), b)
}

// verifyContainer verifies the blocks of a container, and then its file header and checkpoint. verifiedUpTo is the log
// offset at which an interrupted pass has stopped, or 0.
//
// A log that is removed or replaced in the meantime is skipped. Its replacement was verified while it was written.
func (x *Scrubber) verifyContainer(ctx context.Context, c *container, verifiedUpTo int64) error {
	isUnverified := func(block row) bool { return block.off() > verifiedUpTo }
	blocks, err := c.selectRows(ctx, 0, math.MaxUint64, math.MaxInt, isUnverified)
	switch {
	case isFileClosed(err): // removed or replaced
		return nil
	case errors.Is(err, ozerr.DiskFailed) && x.disk.hangErr() == nil:
		c.markDamaged(err) // only this index is unreadable, so the pass goes on with the next container
		return nil
	case err != nil:
		return err
	}
	// Sort the blocks into file order, so that one sequential walk through the log covers them all.
	slices.SortFunc(blocks, func(a, b row) int { return cmp.Compare(a.location, b.location) })

	c.mu.RLock()
	durableEnd := c.durable
	c.mu.RUnlock()
	// We want to verify the disk, not the page cache. Dropping the cache is best effort.
	_ = c.file.DropCache(0, durableEnd)

	logWalk := x.newWalk(c, verifiedUpTo)
	if logIsGone, err := x.verifyBlocks(ctx, logWalk, blocks); err != nil || logIsGone {
		return err
	}
	// The records that follow the last block, such as deletions, must be readable too.
	if err := logWalk.advanceThrough(ctx, durableEnd-1); err != nil {
		return err
	}

	_ = c.file.DropCache(0, durableEnd) // no client needs the pages that we have just read
	return x.verifyFiles(ctx, c, logWalk.broken)
}

// verifyBlocks verifies the given blocks, which must be in file order, while logWalk reads their log sequentially. It
// stops with logIsGone if the log is removed or replaced in the meantime.
//
// Invariant: a block counts as verified only if the walk has found all its records intact, or verifyBlock has judged
// it.
func (x *Scrubber) verifyBlocks(ctx context.Context, logWalk *walk, blocks []row) (logIsGone bool, err error) {
	for _, block := range blocks {
		failpoint.Hit("dn/scrub-mid")
		// block.off() is the offset of the block's last record, so the walk passes all of the block's bytes.
		if err := logWalk.advanceThrough(ctx, block.off()); err != nil {
			return false, err
		}

		// A bad record does not prove that the block is bad, because a repair may have replaced that record.
		// verifyBlock decides, by reading the block through the index.
		if !logWalk.foundIntact(block) {
			if logIsGone, err := x.verifyBlock(ctx, logWalk.c, block); err != nil || logIsGone {
				return logIsGone, err
			}
		}

		if err := x.recordProgress(logWalk.c, block); err != nil {
			return false, err
		}
	}
	return false, nil
}

// recordProgress notes that a block has been verified. From time to time it saves the progress to the disk, so that the
// pass can resume after a restart.
func (x *Scrubber) recordProgress(c *container, block row) error {
	x.update(func(state *ScrubState) {
		state.Container = c.id
		state.Shard = c.name.Shard
		state.Offset = block.off() // a resumed pass verifies only blocks with a greater offset
		state.Bytes += uint64(block.length)
	})

	x.unsaved += uint64(block.length)
	if x.unsaved >= scrubSaveStep || time.Since(x.saved) > scrubSaveTime {
		return x.save()
	}
	return nil
}

// verifyBlock reads a block and checks its checksums. A block that fails twice in a row is reported as bad, which is
// not an error. logIsGone means that the whole log was removed or replaced in the meantime.
func (x *Scrubber) verifyBlock(ctx context.Context, c *container, block row) (logIsGone bool, err error) {
	// Wait for the throttle before reading the first chunk. throttleNextChunk does so for the later chunks.
	if err := x.throttle(ctx, int(min(copyStep, block.length))); err != nil {
		return false, err
	}
	throttleNextChunk := func(_ uint64, justRead []byte) error {
		if len(justRead) < copyStep {
			return nil // a short chunk is the last one
		}
		return x.throttle(ctx, len(justRead))
	}

	const attempts = 2
	var readErr error
	for range attempts {
		readErr = c.verify(ctx, block, x.buf, throttleNextChunk)
		// A failed read shows damage only if the index still points to the same bytes.
		current, lookupErr := c.lookup(block.local, fromDisk)
		wasDeleted := errors.Is(lookupErr, ozerr.BlockNotFound)
		wasRepaired := lookupErr == nil && current != block
		suggestsDamage := errors.Is(readErr, ozerr.ChecksumMismatch) || errors.Is(readErr, ozerr.DiskFailed)

		switch {
		case readErr == nil:
			return false, nil
		case isFileClosed(readErr) || isFileClosed(lookupErr):
			return true, nil
		case ctx.Err() != nil || !suggestsDamage:
			return false, readErr
		case wasDeleted || wasRepaired:
			return false, nil
		}
	}

	// Every attempt has failed, and nothing but damage explains that.
	c.opt.reportBadBlock(c.id, block.local, readErr)
	x.update(func(state *ScrubState) { state.Bad++ })
	return false, nil
}

// verifyFiles checks that the next start could read a closed container. It reads the log's header, and repairs a
// damaged checkpoint. broken says that the scrub has met an unreadable record. Then all records are checked too.
func (x *Scrubber) verifyFiles(ctx context.Context, c *container, broken bool) error {
	if r := c.report(); r.State != dnpb.ContainerState_CLOSED {
		return nil
	}
	_, err := c.readHeader()
	if err == nil && broken {
		err = c.checkLog(ctx)
	}
	if ctx.Err() != nil {
		return ozerr.Wrap(ozerr.Canceled, ctx.Err(), "verifying container %d", c.id)
	}
	// A log that was replaced or removed meanwhile has a closed file, which is no damage.
	if err != nil && !isFileClosed(c.readError(err)) {
		c.markDamaged(err)
		return nil
	}
	_, err = c.repairCheckpoint(ctx)
	return err
}

// checkLog reads the log like a start without a checkpoint, and returns what is wrong.
func (c *container) checkLog(ctx context.Context) error {
	res, err := format.Scan(c.file, c.salt, format.FileHeaderSize, func(format.Found) error { return ctx.Err() })
	if err != nil {
		return err
	}
	if len(res.Corrupt) > 0 {
		return fmt.Errorf("%w: damage at %v of %d bytes", format.ErrInvalid, res.Corrupt, res.Size)
	}
	return nil
}
