package table

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
)

// ErrCorrupt means that the files are damaged, or lack data that the checkpoint covers. The om
// must not vote with them. It must start with an empty directory and rejoin its group.
var ErrCorrupt = errors.New("the metadata is corrupt")

// ErrLocked means that another process (or DB) uses the directory.
var ErrLocked = errors.New("the metadata directory is in use")

// position is a location in the raft log.
type position struct{ index, term uint64 }

// DB is om's metadata store. There can be any number of Views, but only one Update at a time. All
// methods are safe for concurrent use.
type DB struct {
	dir      string
	b        *badger.DB
	readOnly bool
	sync     func(path string) error // atomicfile.Sync; tests make it fail
	hot      *hotRows
	gaps     gaps
	walk     walkLimits                                                     // tests change it
	store    func(b *badger.DB, rows map[string][]byte, index uint64) error // storeRows; tests hold it up

	readDisk  func(path string) ([]byte, error) // uncached.ReadFile; tests damage the result
	rewritten atomic.Uint64                     // see Rewritten

	unverified bool // Open has left the blocks of the tables to Verify
	failure    failure

	writer  sync.Mutex     // held by the Update transaction; guards the next two
	sum     Sum            // of the last commit
	results map[string]Sum // of recent rows of Results, see sumAfterWrites

	barrier sync.Mutex // one Barrier at a time; guards the next three
	note    []byte     // content of MANIFEST.NOTE
	failed  error      // of an fsync, after which the content of the disk is unknown

	mu        sync.Mutex // guards the rest
	applied   position
	durable   position
	views     map[uint64]int // open views by index
	lastWrite *pendingWrite  // the commit at applied, until badger has all its rows
}

// Open opens or creates the database in dir. It completes or undoes an interrupted Replace, and verifies the files; for
// a large database, a part of that is left to Verify. The state is that of the checkpoint, and the raft log must be
// replayed from there. Applied returns that position, or 0 for a new database.
func Open(dir string, o Options) (*DB, error) {
	if err := atomicfile.RecoverDir(dir); err != nil {
		return nil, err
	}
	checkpoint, err := readCheckpoint(dir)
	if err != nil {
		return nil, err
	}
	if err := checkManifest(dir); err != nil {
		return nil, err
	}
	unverified, err := verifyTables(dir, o)
	// From verifyTables to openBadger, the first error skips the remaining steps. openError then finds out whether the
	// real reason is that another process has the directory.
	if err == nil && !o.ReadOnly {
		err = errors.Join(atomicfile.MkdirAll(dir, 0o700), removeEmptyLogs(dir))
	}
	db := &DB{
		dir:      dir,
		readOnly: o.ReadOnly,
		sync:     atomicfile.Sync,
		applied:  checkpoint,
		durable:  checkpoint,
		views:    make(map[uint64]int),
		hot:      newHotRows(checkpoint.index),
		gaps:     gaps{index: checkpoint.index},
		walk:     walkLimits{seekAfter: 32, minGap: 2000},
		store:    storeRows,

		readDisk:   uncached.ReadFile,
		results:    make(map[string]Sum),
		unverified: unverified,
	}
	if err == nil {
		err = db.openBadger(o)
	}
	if err != nil {
		return nil, openError(dir, err)
	}
	if err = db.checkCheckpoint(); err == nil {
		err = db.verifyRows()
	}
	if err == nil {
		err = db.reportFailures(o.Failed)
	}
	if err != nil {
		return nil, errors.Join(err, db.b.Close())
	}
	// Compactions may drop the old versions of rows that the checkpoint no longer shows.
	db.b.SetDiscardTs(checkpoint.index)
	return db, nil
}

// openError explains why Open has failed: with ErrLocked if somebody else has the directory open, or else with err.
func openError(dir string, err error) error {
	if f, lockErr := os.Open(dir); lockErr == nil { // badger locks the directory itself
		defer f.Close()
		if heldByOther := lockAttemptConflicts(f); heldByOther {
			return fmt.Errorf("%w: %s", ErrLocked, dir)
		}
	}
	return fmt.Errorf("open metadata in %s: %w", dir, err)
}

// checkCheckpoint verifies that badger has the commit that the checkpoint names, and loads db.sum. Each commit ends by
// writing the applied row, with its position and the Sum of all rows. So if badger's log has lost its end, that row
// shows another position.
func (db *DB) checkCheckpoint() error {
	if db.applied.index == 0 {
		return nil
	}
	t := db.View()
	defer t.Discard()
	var got position
	got, db.sum = t.appliedRow()
	if t.err != nil {
		return t.err
	}
	if got != db.applied {
		return fmt.Errorf("%w: checkpoint says index %d term %d, rows say %d and %d",
			ErrCorrupt, db.applied.index, db.applied.term, got.index, got.term)
	}
	return nil
}

// Close makes a Barrier and closes the database. The caller must discard all transactions first.
func (db *DB) Close() error {
	err := db.awaitWrite()
	if err == nil && !db.readOnly {
		_, _, err = db.Barrier()
	}
	return errors.Join(err, db.b.Close())
}

// Applied returns index and term of the last committed transaction.
func (db *DB) Applied() (index, term uint64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.applied.index, db.applied.term
}

// Newest returns the highest index of any row, including rows after the checkpoint, which are invisible
// until they are applied again. The raft log must reach this index.
func (db *DB) Newest() uint64 {
	index, _ := db.Applied()
	return max(index, db.b.MaxVersion())
}

// Size returns the bytes of badger's tables. That leaves out the newest rows, which are in memory.
func (db *DB) Size() (bytes uint64) {
	for _, level := range db.b.Levels() {
		bytes += uint64(level.Size)
	}
	return bytes
}

// View returns a read-only transaction at the applied index. The caller must Discard it, because the
// versions that it sees are kept until then.
func (db *DB) View() *Txn {
	db.mu.Lock()
	defer db.mu.Unlock()
	at := db.applied.index
	db.views[at]++
	return &Txn{db: db, index: at, b: db.b.NewTransactionAt(at, false), lastWrite: db.lastWrite, err: db.Err()}
}

// Update returns a transaction that can write. Its reads see the applied state and its own writes.
// A second Update waits for Commit or Discard of the first one.
func (db *DB) Update() *Txn {
	db.writer.Lock()
	t := db.View()
	t.writes = make(map[string][]byte)
	t.reads = make(map[string][]byte)
	t.decoded = make(map[decodedName]decodedRow)
	return t
}

// release ends a view, so that compaction can remove versions that only this view needed.
func (db *DB) release(at uint64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.views[at]--
	if db.views[at] == 0 {
		delete(db.views, at)
	}
	db.discard()
}

// discard sets the timestamp below which badger can remove old versions. No open view and no Open
// after a crash reads below it. The caller holds mu.
func (db *DB) discard() {
	low := db.durable.index
	for at := range db.views {
		low = min(low, at)
	}
	db.b.SetDiscardTs(low)
}

// encodeApplied returns the value of the applied row.
func encodeApplied(p position, sum Sum) []byte {
	v := []byte{format}
	for _, field := range [...]uint64{p.index, p.term, sum.Rows, sum.Hash} {
		v = binary.BigEndian.AppendUint64(v, field)
	}
	return v
}

// decodeApplied decodes the value of the applied row, without the format byte.
func decodeApplied(v []byte) (position, Sum, error) {
	if len(v) != 32 {
		return position{}, Sum{}, fmt.Errorf("%w: the applied row has %d bytes", ErrCorrupt, len(v))
	}
	field := binary.BigEndian.Uint64
	return position{field(v), field(v[8:])}, Sum{field(v[16:]), field(v[24:])}, nil
}
