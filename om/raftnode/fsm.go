package raftnode

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Meta rows of the table that belong to this package.
const (
	metaConfiguration = "raft.configuration" // index (8 bytes), raft's encoding
	// metaTime holds the time stamp of the last applied request in ns, followed by the earliest possible time
	// if that differs.
	metaTime = "raft.time"
)

// maxTxnBytes cuts a batch between two entries, so that a transaction stays far
// below badger's limit however much raft hands over at once.
const maxTxnBytes = 2 << 20

// fsm applies committed entries to the table. raft calls ApplyBatch, Snapshot and Restore from
// one goroutine. raft accepts no error here, and an om that skips an entry would differ from the
// others. So damage or a retired request halts the fsm, and other storage errors panic.
type fsm struct {
	dir     string
	opts    table.Options
	snaps   *snapshots
	release ompb.Release

	changed  func([]*ompb.EventInfo) // Config.Changed
	advanced func()                  // called after each change of the table
	failed   func(error)             // Config.TableFailed

	mu    sync.RWMutex // Restore changes db under the readers
	db    *table.DB
	ended bool

	// halted is set when damage has prevented an entry from being applied. raft counts that entry as applied, so no
	// later entry, read or checkpoint may succeed.
	halted atomic.Bool

	sums     recentSums
	applied  progress
	lastTime atomic.Int64
	earliest atomic.Int64  // of the last applied request; equal to lastTime if the time was certain
	requests atomic.Uint64 // applied requests, for metrics
	level    atomic.Uint32 // feature level
	recovery atomic.Uint64 // id of the last recovery, 0 if there was none
	cluster  atomic.Value  // string: id of the cluster, see Node.Identity
}

func openFSM(dir string, opts table.Options, release ompb.Release) (*fsm, error) {
	db, err := table.Open(dir, opts)
	if err != nil {
		return nil, fmt.Errorf("open table %s: %w", dir, err)
	}
	opts.VerifyLaterAbove = 0 // for received snapshots: the scrub completes only this Open
	f := &fsm{dir: dir, opts: opts, release: release, db: db, advanced: func() {}}
	return f, f.loadFromTable()
}

// loadFromTable reads time, cluster, last recovery, feature level and applied index from a table that was just opened.
// It fails if this version does not support the level.
func (f *fsm) loadFromTable() error {
	tx := f.db.View()
	defer tx.Discard()
	if b := tx.Meta(metaTime); len(b) >= 8 { // two times of 8 bytes each, or only one if they are equal
		f.lastTime.Store(int64(binary.BigEndian.Uint64(b)))
		f.earliest.Store(int64(binary.BigEndian.Uint64(b[len(b)-8:])))
	}
	f.level.Store(state.FeatureLevel(tx))
	f.learnClusterID(tx)
	f.learnRecovery(state.Recovery(tx))
	index, _ := f.db.Applied()
	f.applied.set(index)
	return checkLevel(f.release, f.level.Load())
}

// position returns index and term of the newest entry in the table.
func (f *fsm) position() (index, term uint64) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.db.Applied()
}

// close waits for the current readers, then makes the table durable and closes it.
func (f *fsm) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = true
	return f.db.Close()
}

// use calls do with the table, which is neither replaced nor closed meanwhile.
func (f *fsm) use(do func(*table.DB) error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.ended || f.halted.Load() {
		return errClosed()
	}
	return do(f.db)
}

// view calls read with a transaction at the applied index.
func (f *fsm) view(read func(*table.Txn) error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.ended || f.halted.Load() {
		return errClosed()
	}
	tx := f.db.View()
	defer tx.Discard()
	err := read(tx)
	if tx.Err() == nil {
		return err
	}
	// The error of read may only be a result of this one, such as "not found".
	if f.db.Err() != nil { // this om is exiting, and the next one can answer
		return ozerr.Wrap(ozerr.Unavailable, tx.Err(), "read the table")
	}
	return ozerr.Wrap(ozerr.Internal, tx.Err(), "read the table")
}

// Apply is ApplyBatch of one entry.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. If the fsm has halted, the result for each entry is an error.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	if !f.halted.Load() {
		out, err := f.applyEntries(logs)
		if err == nil {
			return out
		}
		if !errors.Is(err, table.ErrCorrupt) && !errors.Is(err, errRetired) {
			panic(err) // raft accepts no error here, and no entry may be skipped
		}
		f.halted.Store(true)
		f.failed(err) // tells the operator what to do
	}
	return slices.Repeat([]any{errClosed()}, len(logs))
}

// applyEntries applies the entries in as few transactions as possible. Each commit records the index and term of its
// last entry. Entries that the table already has are skipped, because raft replays from an older checkpoint. The result
// for an entry is []*ompb.Response.
func (f *fsm) applyEntries(logs []*raft.Log) ([]any, error) {
	out := make([]any, len(logs))
	applied, _ := f.db.Applied()
	var tx *table.Txn
	var last *raft.Log
	for i, l := range logs {
		if l.Index <= applied {
			continue
		}
		if tx != nil && tx.Size() > maxTxnBytes {
			if err := f.commit(tx, last); err != nil {
				return nil, err
			}
			tx = nil
		}
		if tx == nil {
			tx = f.db.Update()
		}
		responses, err := f.applyEntry(tx, l)
		if err != nil {
			tx.Discard()
			return nil, err
		}
		out[i] = responses
		last = l
		if l.Index%sumInterval == 0 { // all oms commit at these entries, so that they can compare their rows
			if err := f.commit(tx, last); err != nil {
				return nil, err
			}
			f.sums.note(f.db)
			tx = nil
		}
	}
	if tx != nil {
		return out, f.commit(tx, last)
	}
	return out, nil
}

// applyEntry applies the membership or the requests of one entry to tx, and returns a response for each request.
func (f *fsm) applyEntry(tx *table.Txn, l *raft.Log) ([]*ompb.Response, error) {
	if l.Type == raft.LogConfiguration {
		row := binary.BigEndian.AppendUint64(nil, l.Index)
		tx.SetMeta(metaConfiguration, append(row, l.Data...))
		return nil, nil
	}
	var out []*ompb.Response
	err := eachRequest(tx, f.release, l.Data, func(req *ompb.Request) {
		out = append(out, state.Apply(tx, l.Index, req))
		f.learnRecovery(req.GetResumeFromCopy().GetId()) // any other request gives 0, which changes nothing
		f.lastTime.Store(req.TimeNs)
		f.earliest.Store(cmp.Or(req.EarliestNs, req.TimeNs))
	})
	// For a request that only an earlier version can apply, the error tells the operator what to do. Any other entry
	// that cannot be decoded ends the process, because no entry may be skipped.
	if errors.Is(err, errRetired) {
		return nil, err
	} else if err != nil {
		panic(fmt.Errorf("raftnode: entry %d: %w", l.Index, err))
	}
	f.requests.Add(uint64(len(out)))
	f.level.Store(state.FeatureLevel(tx))
	f.learnClusterID(tx)
	return out, nil
}

// learnRecovery records a recovery, unless a later one is known.
func (f *fsm) learnRecovery(id uint64) {
	if id > f.recovery.Load() {
		f.recovery.Store(id)
	}
}

// learnClusterID records the id of the cluster as soon as the table has it.
func (f *fsm) learnClusterID(tx *table.Txn) {
	if f.cluster.Load() != nil {
		return
	}
	if id := state.ClusterID(tx); id != "" {
		f.cluster.Store(id)
	}
}

// commit commits the entries up to last, with their time (see metaTime), and then tells those who wait for them.
func (f *fsm) commit(tx *table.Txn, last *raft.Log) error {
	stamped := f.lastTime.Load()
	earliest := f.earliest.Load()
	times := binary.BigEndian.AppendUint64(nil, uint64(stamped))
	// The earliest possible time differs from the stamp only while clocks disagree, and is stored only then.
	if earliest != stamped {
		times = binary.BigEndian.AppendUint64(times, uint64(earliest))
	}
	tx.SetMeta(metaTime, times)
	failpoint.Hit("om/fsm-before-txn")
	if err := tx.Commit(last.Index, last.Term); err != nil {
		return fmt.Errorf("raftnode: commit up to entry %d: %w", last.Index, err)
	}
	failpoint.Hit("om/fsm-after-txn")
	if changes := tx.Changes(); f.changed != nil && len(changes) > 0 {
		f.changed(changes)
	}
	f.advanced() // writes a new identity to its file before the entries count as applied
	f.applied.set(last.Index)
	return nil
}

// configuration returns the raft membership that the table has applied, and its log index.
func configuration(tx *table.Txn) (raft.Configuration, uint64) {
	row := tx.Meta(metaConfiguration)
	if len(row) < 8 {
		return raft.Configuration{}, 0
	}
	return raft.DecodeConfiguration(row[8:]), binary.BigEndian.Uint64(row)
}
