package table

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
)

// patchedOptions is badger.Options with the methods that patches/badger.patch adds. Programs that import this module
// get the original badger, so this package must compile with both.
type patchedOptions interface {
	WithOnFailure(func(error)) badger.Options
	WithReadTimestamps(func() []uint64) badger.Options
}

// Patched reports whether this program was built with our patch of badger. Without the patch, a damaged block or a
// failed compaction loses rows without an error. docs/badger.md has the details.
func Patched() bool {
	_, patched := any(badger.Options{}).(patchedOptions)
	return patched
}

// suspectName is a file that makes Open verify everything. It is written when the database fails.
const suspectName = "SUSPECT"

// failure holds the first error after which the rows cannot be trusted.
//
// Invariant: no transaction uses a result of badger that a failure may have changed. badger reports a block that it
// cannot read before that read returns, and a transaction asks for the failure after each read (Txn.checkHealthy).
type failure struct {
	first  atomic.Pointer[error]
	mu     sync.Mutex  // held while the failure is recorded and reported
	report func(error) // Options.Failed; nil until Open has succeeded
}

// openBadger opens badger, configured to cope with a full disk and to report its failures to db.
func (db *DB) openBadger(options Options) error {
	config := db.withFullDiskHandling(badgerOptions(db.dir, options))
	// Only our patched badger has these options. Programs that import this module get the original.
	if patched, ok := any(config).(patchedOptions); ok {
		config = patched.WithOnFailure(db.onBadgerFailure)
		config = any(config).(patchedOptions).WithReadTimestamps(db.readIndexes)
	}

	// Opening writes files, which fails on a full disk. ballast.Retry then gives up some reserved space and tries
	// again. It finds the reserve from the path of a file that is being written, such as badger's lock file.
	lockFile := filepath.Join(db.dir, "LOCK")
	return ballast.Retry(lockFile, func() (err error) {
		db.badger, err = badger.OpenManaged(config)
		return err
	})
}

// onBadgerFailure marks the database as corrupt after badger has failed to read a block or to write a table file.
func (db *DB) onBadgerFailure(err error) {
	// Closing the database aborts a write that is waiting for disk space. That loses nothing, because the rows are
	// still in older files. badger does not wrap errors, so only the text identifies this case.
	if strings.Contains(err.Error(), errClosedWhileFull.Error()) {
		return
	}
	_ = db.fail(fmt.Errorf("%w: %w", ErrCorrupt, err)) // the result only repeats the recorded failure
}

// fail puts the database into a failed state, in which all transactions fail. It also leaves a marker file that makes
// the next Open verify all data. Only the first failure is recorded, and every call returns that one.
func (db *DB) fail(err error) error {
	f := &db.failure
	f.mu.Lock()
	defer f.mu.Unlock()
	if first := db.Err(); first != nil {
		return first
	}
	// Write the marker before publishing the failure, because a transaction that sees the failure ends the process.
	if !db.readOnly {
		err = errors.Join(err, atomicfile.ReplaceFile(filepath.Join(db.dir, suspectName), nil, atomicfile.Sync))
	}
	f.first.Store(&err)
	if f.report != nil {
		f.report(err)
	}
	return err
}

// setFailureHandler registers report to be called when the database fails. If the database has failed already, it
// returns that error.
func (db *DB) setFailureHandler(report func(error)) error {
	db.failure.mu.Lock()
	defer db.failure.mu.Unlock()
	db.failure.report = report
	return db.Err()
}

// Err returns ErrCorrupt once damage was found, or a compaction could not write a table. From then on all transactions
// fail, and no compaction completes. The next Open finds out whether the files can still be used.
func (db *DB) Err() error {
	if first := db.failure.first.Load(); first != nil {
		return *first
	}
	return nil
}

// checkHealthy reports whether the results of the transaction's reads so far can be trusted. If the database has failed
// meanwhile, it records that error in the transaction.
func (t *Txn) checkHealthy() bool {
	t.Fail(t.db.Err())
	return t.err == nil
}
