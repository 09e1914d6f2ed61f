package table

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/mini-ozone/mini-ozone/internal/memory"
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
	badger   *badger.DB
	readOnly bool
	sync     func(path string) error // atomicfile.Sync; tests make it fail
	hot      *hotRows
	gaps     gaps
	walk     walkLimits                                                     // tests change it
	store    func(b *badger.DB, rows map[string][]byte, index uint64) error // storeRows; tests hold it up

	readDisk  func(path string) ([]byte, error) // uncached.ReadFile; tests damage the result
	rewritten atomic.Uint64                     // see Rewritten
	rowsRead  atomic.Uint64                     // see Txn.RowsReadByAll

	rowStarts *memory.Cache[rowStartsKey, []RowStart]

	verifyPostponed bool // Open has left the blocks of the tables to Verify
	failure         failure

	writer     sync.Mutex     // held by the Update transaction; guards the next two
	sum        Sum            // of the last commit
	resultSums map[string]Sum // of recent rows of Results, see sumAfterWrites

	barrier sync.Mutex // one Barrier at a time; guards the next three
	note    []byte     // content of MANIFEST.NOTE
	failed  error      // of an fsync, after which the content of the disk is unknown

	mu        sync.Mutex // guards the rest
	applied   position
	durable   position
	syncing   uint64         // of the last Barrier, which may reach the disk before it returns, even if it fails
	views     map[uint64]int // open views by index
	lastWrite *pendingWrite  // the commit at applied, until badger has all its rows
}

// Open opens or creates the database in dir, and verifies its files. For a large database, part of the verification is
// postponed; see Unverified.
//
// The database returns to its checkpoint, the last raft position that was made durable. The caller must replay the raft
// log from there. Applied returns that position, or 0 for a new database.
func Open(dir string, options Options) (*DB, error) {
	// Complete or undo a Replace that a crash has interrupted.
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

	db := newDB(dir, checkpoint, options.ReadOnly)
	if err := db.openFiles(options); err != nil {
		return nil, openError(dir, err)
	}
	if err := db.finishOpen(options.Failed); err != nil {
		return nil, errors.Join(err, db.badger.Close())
	}

	// Compactions may drop the versions of rows that were replaced before the checkpoint.
	db.badger.SetDiscardTs(checkpoint.index)
	return db, nil
}

// newDB returns a DB that is positioned at the checkpoint, but has not opened any files yet.
func newDB(dir string, checkpoint position, readOnly bool) *DB {
	return &DB{
		dir:        dir,
		readOnly:   readOnly,
		applied:    checkpoint,
		durable:    checkpoint,
		views:      make(map[uint64]int),
		hot:        newHotRows(checkpoint.index),
		gaps:       gaps{lastCommitIndex: checkpoint.index},
		resultSums: make(map[string]Sum),
		rowStarts:  memory.NewCache[rowStartsKey, []RowStart](rowStartsCache),

		// Tests replace these.
		walk:     walkLimits{seekAfter: stepsBeforeSeek, minGap: minTombstonesInGap},
		sync:     atomicfile.Sync,
		store:    storeRows,
		readDisk: uncached.ReadFile,
	}
}

// openFiles verifies badger's table files, prepares the directory, and opens badger.
func (db *DB) openFiles(options Options) error {
	postponed, err := verifyTables(db.dir, options)
	if err != nil {
		return err
	}
	db.verifyPostponed = postponed

	if !options.ReadOnly {
		mkdirErr := atomicfile.MkdirAll(db.dir, 0o700)
		removeErr := removeEmptyLogs(db.dir) // a crash can leave an empty log, which badger refuses to open
		if err := errors.Join(mkdirErr, removeErr); err != nil {
			return err
		}
	}
	return db.openBadger(options)
}

// finishOpen verifies that badger has lost no durable rows, and registers onFailure for damage that is found later.
func (db *DB) finishOpen(onFailure func(error)) error {
	if err := db.checkCheckpoint(); err != nil {
		return err
	}
	if err := db.verifyRows(); err != nil {
		return err
	}
	return db.setFailureHandler(onFailure) // returns an error if the database has failed already
}

// openError explains why Open has failed: with ErrLocked if somebody else has the directory open, or else with err.
func openError(dir string, err error) error {
	if f, lockErr := os.Open(dir); lockErr == nil { // badger locks the directory itself
		defer f.Close()
		if heldByOther := tryLockDir(f); heldByOther {
			return fmt.Errorf("%w: %s", ErrLocked, dir)
		}
	}
	return fmt.Errorf("open metadata in %s: %w", dir, err)
}

// checkCheckpoint verifies, during Open, that badger still has the commit that the checkpoint file calls durable. It
// also loads db.sum, the checksum of all rows.
//
// Every commit ends by writing its raft position and that checksum to a special row, the "applied row". If badger has
// lost the end of its log, this row shows an earlier position than the checkpoint.
func (db *DB) checkCheckpoint() error {
	checkpoint := db.applied   // a database that has just been opened is positioned at its checkpoint
	if checkpoint.index == 0 { // nothing has been made durable yet
		return nil
	}

	view := db.View()
	defer view.Discard()
	lastCommit, sum := view.appliedRow()
	db.sum = sum
	if view.err != nil {
		return view.err
	}
	if lastCommit != checkpoint {
		return fmt.Errorf("%w: checkpoint says index %d term %d, rows say %d and %d",
			ErrCorrupt, checkpoint.index, checkpoint.term, lastCommit.index, lastCommit.term)
	}
	return nil
}

// Close makes a Barrier and closes the database. The caller must discard all transactions first.
func (db *DB) Close() error {
	err := db.awaitWrite()
	if err == nil && !db.readOnly {
		_, _, err = db.Barrier()
	}
	return errors.Join(err, db.badger.Close())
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
	return max(index, db.badger.MaxVersion())
}

// Size returns the bytes of badger's tables. That leaves out the newest rows, which are in memory.
func (db *DB) Size() (bytes uint64) {
	for _, level := range db.badger.Levels() {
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
	snapshot := db.badger.NewTransactionAt(at, false /* update */)
	return &Txn{db: db, index: at, badger: snapshot, lastWrite: db.lastWrite, err: db.Err()}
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
	db.badger.SetDiscardTs(low)
}

// readIndexes returns the indexes whose rows a compaction must keep, also above the discard timestamp. badger gets
// a commit only after it counts as applied, so any later rows are from before a crash, and the replay rewrites them.
func (db *DB) readIndexes() []uint64 {
	db.mu.Lock()
	defer db.mu.Unlock()
	return slices.AppendSeq([]uint64{db.durable.index, db.syncing, db.applied.index}, maps.Keys(db.views))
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
