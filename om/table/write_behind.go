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

// publish makes rows the state at p, and begins to write them. The write before must have succeeded. If this one fails,
// it stays in db.lastWrite, so that every later Commit and Barrier returns its error.
func (db *DB) publish(rows buffer, p position) {
	w := &pendingWrite{buffer: rows, done: make(chan struct{})}
	db.hot.commit(rows.writes, p.index)
	db.gaps.commit(rows.writes, p.index)
	db.mu.Lock()
	defer db.mu.Unlock()
	db.applied = p
	db.lastWrite = w
	go func() {
		defer close(w.done)
		if err := db.store(db.b, rows.writes, p.index); err != nil {
			w.err = fmt.Errorf("commit at index %d: %w", p.index, err)
			return
		}
		db.mu.Lock()
		defer db.mu.Unlock()
		db.lastWrite = nil
	}()
}

// storeRows writes rows at the timestamp index, the applied row last. It may use several badger transactions. This is
// safe, because after a crash the database returns to the checkpoint.
func storeRows(db *badger.DB, rows map[string][]byte, index uint64) error {
	b := db.NewTransactionAt(index, true)
	defer func() { b.Discard() }()
	put := func(key, value []byte) error {
		if value == nil {
			return b.Delete(key)
		}
		return b.Set(key, value)
	}
	// putOrSplit begins another badger transaction if the current one is full.
	putOrSplit := func(key string, value []byte) error {
		err := put([]byte(key), value)
		if errors.Is(err, badger.ErrTxnTooBig) {
			if err := b.CommitAt(index, nil); err != nil {
				return err
			}
			b = db.NewTransactionAt(index, true)
			err = put([]byte(key), value)
		}
		return err
	}
	last := string(appliedRowKey)
	for key, value := range rows {
		if key == last {
			continue
		}
		if err := putOrSplit(key, value); err != nil {
			return err
		}
	}
	if err := putOrSplit(last, rows[last]); err != nil {
		return err
	}
	return b.CommitAt(index, nil)
}
