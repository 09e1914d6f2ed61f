package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
	running     ticks.Mutex
	buf         []byte
	unsaved     uint64
	lastSavedAt time.Time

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

// Due returns when the next pass should begin, which is normally one period after the last pass began. The zero time
// means immediately.
func (x *Scrubber) Due(period time.Duration) time.Time {
	var immediately time.Time
	last := x.State()
	switch {
	case last.Started.IsZero(): // there has been no pass yet
		return immediately
	case last.Started.After(x.s.opt.Now()): // the clock was wrong, so we cannot tell how old the last pass is
		return immediately
	case last.Running: // the last pass was interrupted, and has to be resumed
		return immediately
	}
	return last.Started.Add(period)
}

// Pass verifies all blocks of the disk, or the remaining ones if the previous pass was interrupted. It stops early if
// ctx ends or the disk fails. Damage is not an error: bad blocks go to Options.OnBadBlock, and a damaged log or index
// makes its container unhealthy.
func (x *Scrubber) Pass(ctx context.Context) error {
	x.update(func(state *ScrubState) {
		if wasInterrupted := state.Running; !wasInterrupted {
			*state = ScrubState{Started: x.s.opt.Now(), Finished: state.Finished, Running: true}
		}
	})

	passErr := x.runExclusive(ctx, func() error { return x.verifyRemaining(ctx) })
	if passErr == nil {
		x.update(func(state *ScrubState) {
			state.Running = false
			state.Finished = x.s.opt.Now()
		})
	}

	// Save the progress even if ctx has ended, so that the pass can resume after a restart.
	if x.disk.hangErr() != nil {
		return passErr // the progress file is on the same disk, so saving would hang too
	}
	saveErr := x.runExclusive(context.WithoutCancel(ctx), x.save)
	return errors.Join(passErr, saveErr)
}

// runExclusive runs f, and waits for it until ctx ends or the disk hangs. In those cases f continues in the background,
// so a lock keeps it from overlapping with the scrubber's next task.
func (x *Scrubber) runExclusive(ctx context.Context, f func() error) error {
	return x.disk.do(ctx, func() error {
		x.running.Lock()
		defer x.running.Unlock()
		return f()
	})
}

// verifyRemaining verifies the containers of the disk in the order of their ids. It skips what the current pass has
// already verified before an interruption.
func (x *Scrubber) verifyRemaining(ctx context.Context) error {
	x.lastSavedAt = time.Now() // starts the interval until the progress is next saved
	resumeAt := x.State()
	for _, c := range x.s.containers() {
		if c.disk != x.disk || c.id < resumeAt.Container {
			continue
		}
		if diskFailure := x.disk.isolationErr(); diskFailure != nil {
			return diskFailure
		}
		// Reading would not reveal that another program has deleted the file, because we hold it open.
		if err := x.verifyFileExists(ctx, c); err != nil {
			return err
		}

		// The saved offset applies only to the log in which the pass was interrupted. Each shard has its own log.
		verifiedUpTo := int64(0)
		if c.id == resumeAt.Container && c.name.Shard == resumeAt.Shard {
			verifiedUpTo = resumeAt.Offset
		}
		if err := x.verifyContainer(ctx, c, verifiedUpTo); err != nil {
			return err
		}
	}
	return nil
}

// verifyFileExists checks that no other program has deleted the log file of c. If the file is gone, others may be gone
// too, so it checks all logs of the disk, and marks the missing ones as damaged.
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
	x.lastSavedAt = time.Now()
	return vfs.WriteFile(x.disk.FS, path.Join(x.disk.Dir, scrubFile), b)
}

// verifyContainer verifies one container for the current pass. verifiedUpTo is the log offset at which the pass was
// interrupted, or 0. An error ends the whole pass.
func (x *Scrubber) verifyContainer(ctx context.Context, c *container, verifiedUpTo int64) error {
	isUnverified := func(block row) bool { return block.off() > verifiedUpTo }
	blocks, err := c.selectAllRows(ctx, isUnverified)
	switch {
	case isFileClosed(err):
		return nil // the log was removed, or replaced by one that was verified while it was written
	case errors.Is(err, ozerr.DiskFailed):
		if x.disk.hangErr() != nil {
			return err // the whole disk hangs
		}
		// This container's index is unreadable, but the disk responds, so the pass can go on with the next container.
		c.markDamaged(err)
		return nil
	case err != nil:
		return err
	}
	return x.verifyLog(ctx, c, blocks, verifiedUpTo)
}

// verifyLog verifies the given blocks in one sequential walk through the log of c, and then the log's metadata. Blocks
// up to the file offset resumeAfter have been verified earlier, so their payloads are skipped.
func (x *Scrubber) verifyLog(ctx context.Context, c *container, blocks []row, resumeAfter int64) error {
	inFileOrder := func(a, b row) int { return cmp.Compare(a.location, b.location) }
	slices.SortFunc(blocks, inFileOrder)

	c.mu.RLock()
	durableEnd := c.durable
	c.mu.RUnlock()
	// We want to verify the disk, not the page cache. Dropping the cache is best effort.
	_ = c.file.DropCache(0, durableEnd)

	logWalk := x.newWalk(c, resumeAfter)
	if logIsGone, err := x.verifyBlocks(ctx, logWalk, blocks); err != nil || logIsGone {
		return err
	}
	// The records that follow the last block, such as deletions, must be readable too.
	lastDurableByte := durableEnd - 1
	if err := logWalk.advanceThrough(ctx, lastDurableByte); err != nil {
		return err
	}

	_ = c.file.DropCache(0, durableEnd) // no client needs the pages that we have just read
	// If the walk has hit a bad record, verifyMetadata also checks whether a restart could still replay the log.
	return x.verifyMetadata(ctx, c, logWalk.hitBadRecord)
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
	if x.unsaved >= scrubSaveStep || time.Since(x.lastSavedAt) > scrubSaveTime {
		return x.save()
	}
	return nil
}

// verifyBlock reads a block and checks its checksums. A block that fails twice in a row is reported as bad, which is
// not an error. logIsGone means that the whole log was removed or replaced in the meantime.
func (x *Scrubber) verifyBlock(ctx context.Context, c *container, block row) (logIsGone bool, err error) {
	// Wait for the throttle before reading the first chunk. readAndJudge does so for the later chunks.
	firstChunkSize := int(min(copyStep, block.length))
	if err := x.throttle(ctx, firstChunkSize); err != nil {
		return false, err
	}

	verdict, cause := x.readAndJudge(ctx, c, block)
	if verdict == verdictDamaged { // the failure may be transient
		verdict, cause = x.readAndJudge(ctx, c, block)
	}

	switch verdict {
	case verdictLogGone:
		return true, nil
	case verdictInterrupted:
		return false, cause
	case verdictDamaged:
		c.opt.reportBadBlock(c.id, block.blockID, cause)
		x.update(func(state *ScrubState) { state.Bad++ })
	}
	return false, nil
}

// scrubVerdict is the outcome of one attempt to verify a block.
type scrubVerdict int

const (
	verdictIntact scrubVerdict = iota
	verdictDamaged
	verdictObsolete    // the block was deleted or repaired during the read
	verdictLogGone     // the whole log was removed or replaced
	verdictInterrupted // the read failed for a reason that says nothing about the block
)

// readAndJudge makes one attempt to read and verify a block. It returns the error of the read, if any, together with a
// verdict on what that error means.
func (x *Scrubber) readAndJudge(ctx context.Context, c *container, block row) (scrubVerdict, error) {
	throttleNextChunk := func(_ uint64, justRead []byte) error {
		if len(justRead) < copyStep {
			return nil // a short chunk is the last one
		}
		return x.throttle(ctx, len(justRead))
	}
	readErr := c.verify(ctx, block, x.buf, throttleNextChunk)
	suggestsDamage := errors.Is(readErr, ozerr.ChecksumMismatch) || errors.Is(readErr, ozerr.DiskFailed)

	// A failed read shows damage only if the index still points to the same bytes.
	current, lookupErr := c.lookup(block.blockID, fromDisk)
	switch {
	case readErr == nil:
		return verdictIntact, nil
	case isFileClosed(readErr) || isFileClosed(lookupErr):
		return verdictLogGone, readErr
	case ctx.Err() != nil || !suggestsDamage:
		return verdictInterrupted, readErr
	case errors.Is(lookupErr, ozerr.BlockNotFound): // deleted in the meantime
		return verdictObsolete, readErr
	case lookupErr == nil && current != block: // rewritten by a repair in the meantime
		return verdictObsolete, readErr
	}
	return verdictDamaged, readErr
}

// verifyMetadata checks that a closed container could be loaded after a restart. A damaged log makes the container
// unhealthy, whereas a damaged checkpoint is simply rewritten. Containers in other states are skipped.
//
// hitBadRecord says that the scrubber has failed to read a record. Only then is it worth scanning the whole log again.
func (x *Scrubber) verifyMetadata(ctx context.Context, c *container, hitBadRecord bool) error {
	if c.report().State != dnpb.ContainerState_CLOSED {
		return nil
	}

	_, logErr := c.readHeader()
	if logErr == nil && hitBadRecord {
		logErr = c.checkLog(ctx)
	}
	if ctx.Err() != nil {
		return ozerr.Wrap(ozerr.Canceled, ctx.Err(), "verifying container %d", c.id)
	}
	// A compaction or a removal may have closed the file descriptor under us. Such a failure is no sign of damage.
	if logErr != nil && !c.wasClosedDuringRead(logErr) {
		c.markDamaged(logErr)
		return nil
	}

	_, err := c.repairCheckpoint(ctx)
	return err
}

// wasClosedDuringRead reports whether a read has failed merely because we closed the log file, for example to replace
// it. Such a failure is no sign of damage.
func (c *container) wasClosedDuringRead(readErr error) bool {
	classified := c.readError(readErr)
	return isFileClosed(classified)
}

// checkLog scans all records of the log, and returns an error if any part of the log is corrupt.
func (c *container) checkLog(ctx context.Context) error {
	stopIfCanceled := func(format.Found) error { return ctx.Err() }
	result, err := format.Scan(c.file, c.salt, format.FileHeaderSize, stopIfCanceled)
	if err != nil {
		return err
	}
	if len(result.Corrupt) > 0 {
		return fmt.Errorf("%w: damage at %v of %d bytes", format.ErrInvalid, result.Corrupt, result.Size)
	}
	return nil
}
