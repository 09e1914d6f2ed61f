package table

import (
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4"
)

// pendingWrite is a commit whose rows badger is still inserting. That takes about as long as applying the requests did,
// so it runs while the next entry is logged and applied. The entry is durable already, in the raft log.
//
// Invariant: badger has all rows of every commit but the last one. A transaction at the index of the last commit either
// looks for a row in the pendingWrite before it asks badger, or waits until done is closed. So it does not matter which
// of these rows badger has at any time.
//
// This relies on Commit, which waits for the write before its own, and on Barrier, which waits for the write at its
// position. The rejected alternative is to give badger each row as soon as a request has written it. A crash could then
// leave a value that a later request of the batch has replaced, and the replay relies on there being none.
type pendingWrite struct {
	buffer // read-only
	done   chan struct{}
	err    error // set before done is closed
}

// wait returns when badger has all rows, or has failed. w may be nil.
func (w *pendingWrite) wait() error {
	if w == nil {
		return nil
	}
	<-w.done
	return w.err
}

// awaitWrite waits until badger has the rows of all commits so far.
func (db *DB) awaitWrite() error { return db.pending().wait() }

// pending returns the commit whose rows badger is inserting, or nil.
func (db *DB) pending() *pendingWrite {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.lastWrite
}

// publish makes a commit visible to new transactions, and starts writing its rows to badger in the background. Until
// that write has finished, transactions find the rows in db.lastWrite. The previous write must have succeeded.
func (db *DB) publish(rows buffer, applied position) {
	write := &pendingWrite{buffer: rows, done: make(chan struct{})}

	// Update the two caches before a transaction can read at the new position: the frequently read rows, and the key
	// ranges that are known to be empty.
	db.hot.commit(rows.writes, applied.index)
	db.gaps.commit(rows.writes, applied.index)

	db.mu.Lock()
	defer db.mu.Unlock()
	db.applied = applied
	db.lastWrite = write

	go func() {
		defer close(write.done)
		if err := db.store(db.badger, rows.writes, applied.index); err != nil {
			// The failed write stays in db.lastWrite, so that every later Commit and Barrier returns its error.
			write.err = fmt.Errorf("commit at index %d: %w", applied.index, err)
			return
		}
		db.mu.Lock()
		defer db.mu.Unlock()
		db.lastWrite = nil
	}()
}

// storeRows writes the rows of a commit to badger, with the commit's raft index as their timestamp. A nil value deletes
// the row.
//
// A large commit is split into several badger transactions. A crash between them is harmless, because Open ignores
// everything after the last checkpoint.
func storeRows(db *badger.DB, rows map[string][]byte, index uint64) error {
	const writable = true
	tx := db.NewTransactionAt(index, writable)
	defer func() { tx.Discard() }()

	// put writes one row. If the transaction is full, put commits it and continues in a new one.
	put := func(key string, value []byte) error {
		if err := setOrDelete(tx, key, value); !errors.Is(err, badger.ErrTxnTooBig) {
			return err
		}
		if err := tx.CommitAt(index, nil); err != nil {
			return err
		}
		tx = db.NewTransactionAt(index, writable)
		return setOrDelete(tx, key, value)
	}

	// Open also checks that the disk has not lost the end of the checkpoint's own commit. It does so by reading the row
	// with the applied raft position, so that row must be the last of every commit.
	lastKey := string(appliedRowKey)
	for key, value := range rows {
		if key == lastKey {
			continue
		}
		if err := put(key, value); err != nil {
			return err
		}
	}
	if err := put(lastKey, rows[lastKey]); err != nil {
		return err
	}
	return tx.CommitAt(index, nil)
}

// setOrDelete writes a row, or deletes it if value is nil.
func setOrDelete(tx *badger.Txn, key string, value []byte) error {
	if value == nil {
		return tx.Delete([]byte(key))
	}
	return tx.Set([]byte(key), value)
}
