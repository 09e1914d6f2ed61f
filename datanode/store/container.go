package store

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// container is an append-only log, its index, and the blocks being written to it.
//
// appendLock is held while a request is checked against the log's state and its records are
// written. It is a channel, so that a caller can stop waiting for it. mu guards the state
// that readers and the sync loop share, and is never held during disk access. appendLock is
// taken before mu.
type container struct {
	id   uint64 // name.Container
	name LogID
	salt uint64
	// loadErr is the error of all lookups in conditionUnread, and otherwise nil. Only the start sets it.
	loadErr error
	born    uint64 // see format.FileHeader
	// cacheKey is random, and distinguishes this file from all others in the disk's cache of manifests.
	cacheKey [16]byte
	disk     *disk
	file     vfs.File
	opt      *Options
	pages    pageCache // of the set

	appendLock  chan struct{} // capacity 1
	rebuildLock chan struct{} // capacity 1; held during a repair or a compaction
	logPath     string        // where the next start looks for the log
	sizeStale   atomic.Bool   // allocated may be out of date

	// checkpointHasBadSector says that a read of the checkpoint has found one since that file was written. This is no
	// part of the state: it can happen in any state, and a log stays healthy without its checkpoint.
	checkpointHasBadSector atomic.Bool

	borrowLimit      int64       // the size up to which a new log may lie in the reserve, in bytes
	fenced           atomic.Bool // see Options.IsFenced
	checkpointFailed time.Time   // see checkpointIfDue; guarded by appendLock
	compactionFailed atomic.Bool // a compaction of this log has failed
	lastBadBlock     *row        // the bad block at which a compaction has ended; guarded by rebuildLock

	clock   *atomic.Uint64 // of the set
	changed atomic.Uint64  // the clock at the last change to report

	mu            sync.RWMutex
	state         containerState // once the log is loaded or created, only the table of transitions changes it
	writeErr      error          // what writers are told if the state is not writable; otherwise nil
	stopCause     error          // why the state is stopped; otherwise nil
	index         index
	pending       map[uint64]*pending
	writerHeard   time.Time     // of the last request for a pending block
	committing    []*commit     // in log order, waiting for a sync
	end           int64         // offset of the next record
	durable       int64         // bytes that are synced
	markedDurable int64         // bytes that the log itself says are durable
	checkpointed  int64         // bytes that the checkpoint file covers
	writebackEnd  int64         // bytes for which writeback has started
	cached        cachedWrites  // large writes
	allocated     int64         // bytes on the disk, when last measured
	measuredEnd   int64         // end at that time
	syncTarget    int64         // a caller waits for durable to reach this
	syncing       bool          // the sync loop is running
	dead          []deadRange   // to be punched
	syncDone      chan struct{} // closed after each sync
	loops         sync.WaitGroup
}

// pending is a block that is being written.
type pending struct {
	blockID uint64
	length  uint64
	sums    []uint32
	pieces  []format.Piece
	run     []*record // see runs.go
	lastOff uint64    // of the last chunk
	lastLen uint32
	lastCRC uint32
	touched *time.Time     // of the last write or probe; guarded by container.mu
	commit  *commit        // the commit record is in the log
	excess  []format.Piece // cut off by a truncation
}

// commit is a commit record that may not be durable yet.
type commit struct {
	row    row
	end    int64
	repair bool // replaces a committed block
}

// newContainer returns the in-memory state for an open log file, initialized as if the log had no blocks. A log holds
// either a whole replica of a container or one of its erasure-coded shards. Clients cannot find the result until the
// caller adds it to the Set.
func (s *Set) newContainer(header format.FileHeader, disk *disk, file vfs.File) *container {
	name := logOf(header)
	c := &container{
		id: header.Container, name: name, disk: disk, file: file, opt: &s.opt, clock: s.clock, pages: s.pages,
		logPath:     fileName(disk, name, ".log"),
		appendLock:  make(chan struct{}, 1),
		rebuildLock: make(chan struct{}, 1),
		pending:     map[uint64]*pending{},
		syncDone:    make(chan struct{}),

		// In an empty log, all offsets point just past the header.
		end:           format.NewLogSize,
		durable:       format.NewLogSize,
		markedDurable: format.NewLogSize,
		checkpointed:  format.NewLogSize,
		writebackEnd:  format.NewLogSize,
	}
	c.setHeader(header)
	c.index.isShard = header.Shard != 0

	// Logs are keyed by container id and shard number. To find all logs of a container, the Set tries each shard number
	// that it has ever seen, so add this one.
	s.seenShardNumbers.Store(name.Shard, nil)

	// The logs of a disk share a cache. A random key keeps this file's entries apart from those of any other file, even
	// an earlier log of the same container.
	_, _ = rand.Read(c.cacheKey[:]) // never fails
	return c
}

func (c *container) setHeader(h format.FileHeader) {
	c.salt = h.Salt
	c.born = h.Born
	c.state.condition = conditionOpen
	if h.State == uint32(dnpb.ContainerState_CLOSED) {
		c.state.condition = conditionClosed
	}
}

// fileName returns the path of one of a container's files.
func fileName(d *disk, id LogID, suffix string) string {
	return path.Join(d.containersDir(), id.fileName()+suffix)
}

// replicaFiles are the suffixes of the files of a replica.
var replicaFiles = []string{".log", ".idx", ".bad", ".quar"}

// removeFiles removes files of a container, as far as they exist, and returns when that is durable.
func removeFiles(d *disk, id LogID, suffixes ...string) error {
	for _, suffix := range suffixes {
		if err := d.FS.Remove(fileName(d, id, suffix)); err != nil && !notExist(err) {
			return err
		}
	}
	return d.FS.SyncDir(d.containersDir())
}

func notExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }
