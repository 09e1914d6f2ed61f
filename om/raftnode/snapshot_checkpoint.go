package raftnode

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/table"
)

const (
	checkpointTick         = time.Second
	longestCheckpointRetry = 30 * time.Second
	spoolKept              = 10 * time.Minute
)

// checkpointLoop writes a checkpoint whenever one is due, until the node stops. A checkpoint makes the table durable
// and shortens the log, which limits the replay after a crash. Two small periodic chores run on the same tick.
func (n *Node) checkpointLoop() {
	lastCheckpoint := activity{at: time.Now()}
	dropSpoolAt := time.Now().Add(spoolKept)
	var retryAt time.Time
	retries := ticks.Backoff{First: checkpointTick, Longest: longestCheckpointRetry}
	for range ticks.Every(n.ctx, checkpointTick) {
		current := n.activity() // the time, and the counters of entries, requests and bytes

		// First chore: now and then, delete the export of the table that is kept for lagging followers (the spool).
		if current.at.After(dropSpoolAt) {
			dropSpoolAt = current.at.Add(spoolKept)
			n.dropSnapshotSpool()
		}
		// Second chore: note how far the log reaches, so that the next start can tell if the log has lost its end.
		n.recordLogProgress(current.applied)

		if current.at.Before(retryAt) || !n.isCheckpointDue(lastCheckpoint, current) {
			continue
		}
		switch err := n.Checkpoint(); {
		case err == nil:
			lastCheckpoint = current
			retries.Reset()
			ballast.Keep(n.cfg.Dir) // sets space aside again for a time when the disk is full
		case n.cfg.Journal != nil && n.fsm.db.Failed():
			// A node with a journal has several disks. Exit, so that the next start can rebuild the failed table from
			// the journal on another disk.
			n.cfg.Fatal(err)
			return
		default:
			n.log.Warn().Err(err).Msg("could not write a checkpoint, will retry")
			retryAt = current.at.Add(retries.Next())
		}
	}
}

// dropSnapshotSpool deletes the last snapshot that was exported for a follower. The file was only kept in case the
// transfer had to be repeated.
func (n *Node) dropSnapshotSpool() {
	if err := n.snaps.dropSpool(); err != nil {
		n.log.Warn().Err(err).Msg("drop snapshot spool")
	}
}

// recordLogProgress durably notes that the log reaches at least to the applied index, so that the next start notices if
// the log has lost its end. The log's last index would not do, because a new leader may delete uncommitted entries.
func (n *Node) recordLogProgress(applied uint64) {
	if err := n.logs.recordReached(applied); err != nil {
		n.log.Warn().Err(err).Msg("could not record the end of the raft log, will retry")
	}
}

// activity is a reading of the counters that make a checkpoint due.
type activity struct {
	at       time.Time
	applied  uint64 // a raft index
	requests uint64 // since Open
	logBytes int64  // since Open
}

func (n *Node) activity() activity {
	return activity{time.Now(), n.fsm.applied.get(), n.fsm.requests.Load(), n.logBytes.Load()}
}

// isCheckpointDue reports whether enough entries, requests, bytes or time have accumulated since the last checkpoint.
// last and now are the counters at that checkpoint and at present.
func (n *Node) isCheckpointDue(last, now activity) bool {
	// last.applied starts at zero after a restart, so take the index from the stored checkpoint instead.
	checkpointIndex := n.snaps.index()
	var entries uint64
	if now.applied > checkpointIndex { // applied can be lower, because it skips raft's internal entries
		entries = now.applied - checkpointIndex
	}
	requests := now.requests - last.requests
	switch {
	case entries == 0:
		return false
	case entries >= n.cfg.CheckpointEntries:
		return true
	case n.cfg.CheckpointRequests > 0 && requests >= n.cfg.CheckpointRequests:
		return true
	case now.logBytes-last.logBytes >= n.cfg.Memory.Log(): // some nodes keep their whole log in memory
		return true
	}
	// A checkpoint needs disk space. If only time has passed, it is not worth the last free bytes.
	return now.at.Sub(last.at) >= n.cfg.CheckpointPeriod && !n.isDiskAlmostFull()
}

// isDiskAlmostFull reports whether the disk is known to have less than 1 MiB free, which a checkpoint might use up.
func (n *Node) isDiskAlmostFull() bool {
	free, err := freeBytes(n.cfg.Dir)
	return err == nil && free < 1<<20
}

// Checkpoint makes everything applied durable and shortens the log. raft calls this a snapshot.
func (n *Node) Checkpoint() error {
	if err := n.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return n.trimLog()
}

// index returns the index of the checkpoint, 0 if there is none.
func (s *snapshots) index() uint64 { return s.logs.checkpointIndex.Load() }

// Snapshot returns a snapshot that makes everything applied so far durable.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	index, _ := f.db.Applied()
	return &pendingCheckpoint{fsm: f, index: index}, nil
}

// pendingCheckpoint is a snapshot without content: the durable table itself is the snapshot.
type pendingCheckpoint struct {
	fsm   *fsm
	index uint64 // applied when the snapshot was taken
}

// Persist makes the table durable, and then records that fact as a checkpoint. It implements raft.FSMSnapshot, but
// writes no content to the sink, because the table on disk serves as the snapshot. Entries continue to be applied
// meanwhile.
func (c *pendingCheckpoint) Persist(target raft.SnapshotSink) error {
	// Flush the table to disk, which the table calls a barrier. The flush must cover all entries of the snapshot,
	// because the checkpoint allows them to be deleted from the log.
	durableIndex, err := c.fsm.makeDurable()
	if err != nil {
		return fmt.Errorf("barrier: %w", err)
	}
	if durableIndex < c.index {
		return fmt.Errorf("barrier at %d, below the snapshot's index %d", durableIndex, c.index)
	}

	failpoint.Hit("om/before-checkpoint")
	defer failpoint.Hit("om/after-checkpoint")
	return target.(*sink).setCheckpoint(c.index)
}

// makeDurable flushes the table to disk, and returns the index of the last entry that is now durable there.
func (f *fsm) makeDurable() (index uint64, err error) {
	err = f.use(func(db *table.DB) (err error) {
		index, _, err = db.Barrier()
		return err
	})
	return index, err
}

// Release implements raft.FSMSnapshot.
func (c *pendingCheckpoint) Release() {}

// setCheckpoint finishes a snapshot that this node takes of its own state. Such a snapshot is stored as a checkpoint: a
// small file which says that the table on disk is durable up to tableIndex. raft's index for the snapshot may be higher
// than tableIndex, because some log entries do not concern the table.
func (k *sink) setCheckpoint(tableIndex uint64) error {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	lastLogIndex, err := k.store.logs.LastIndex()
	if err != nil {
		return err
	}
	return k.store.setCheckpoint(&checkpoint{
		Meta:       k.meta,
		TableIndex: tableIndex,
		// If the log reaches the snapshot's index now, but not at the next start, then it has lost entries.
		LogReaches: lastLogIndex >= k.meta.Index,
	})
}

// checkpoint is the content of marker.json.
type checkpoint struct {
	Meta raft.SnapshotMeta
	// TableIndex is the index up to which the table was durable. Meta.Index may be higher,
	// because some entries do not concern the table.
	TableIndex uint64
	// LogReaches is true if the log had the checkpoint's entry when the checkpoint was written. It is
	// false for a received snapshot.
	LogReaches bool `json:",omitempty"`
}

// checkedCheckpoint is the content of marker.json: the checkpoint and its checksum.
type checkedCheckpoint struct {
	CRC32C     uint32
	Checkpoint json.RawMessage `json:"Marker"`
}

// use makes m the current checkpoint. It must be on disk already.
func (s *snapshots) use(m *checkpoint) {
	s.checkpoint = m
	s.logs.checkpointIndex.Store(m.Meta.Index)
}

// setCheckpoint makes m durable, unless there is a newer checkpoint: this node may finish one while a
// received snapshot is installed. The caller holds s.mu.
func (s *snapshots) setCheckpoint(m *checkpoint) error {
	if s.checkpoint != nil && m.Meta.Index < s.checkpoint.Meta.Index {
		return nil
	}
	if err := writeCheckpoint(filepath.Join(s.dir, checkpointFile), m); err != nil {
		return fmt.Errorf("write checkpoint: %w", err)
	}
	s.use(m)
	return nil
}

func writeCheckpoint(path string, m *checkpoint) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	checked, err := json.Marshal(checkedCheckpoint{CRC32C: crc32c.Sum(body), Checkpoint: body})
	if err != nil {
		return err
	}
	return atomicfile.ReplaceFile(path, checked, atomicfile.Sync)
}

// readCheckpoint returns nil if there is no checkpoint yet.
func readCheckpoint(path string) (*checkpoint, error) {
	b, err := uncached.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var checked checkedCheckpoint
	if err := json.Unmarshal(b, &checked); err != nil {
		return nil, fmt.Errorf("raftnode: checkpoint %s is damaged: %w", path, err)
	}
	if crc32c.Sum(checked.Checkpoint) != checked.CRC32C {
		return nil, fmt.Errorf("raftnode: checkpoint %s is damaged: checksum differs", path)
	}
	m := new(checkpoint)
	return m, json.Unmarshal(checked.Checkpoint, m)
}
