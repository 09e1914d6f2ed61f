package table

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"testing"

	"github.com/dgraph-io/badger/v4"
	badgertable "github.com/dgraph-io/badger/v4/table"
)

// Folders with the names of the next tables keep a compaction from creating them, until the guard has tried three times.
// Without the guard, rows are lost.
func TestCompactionWaitsUntilItCanCreateFiles(t *testing.T) {
	const tables = 7
	dir := t.TempDir()
	options := badgerOptions(dir, Options{}).WithNumCompactors(0)
	session := func(o badger.Options, use func(*badger.Txn) error) {
		t.Helper()
		db, err := badger.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(db.Update(use), db.Close()); err != nil {
			t.Fatal(err)
		}
	}
	for i := range tables {
		session(options, func(tx *badger.Txn) error { return tx.Set(fmt.Append(nil, i), nil) })
	}
	nextTables := func(change func(path string) error) (err error) {
		for id := range uint64(10) {
			err = errors.Join(err, change(badgertable.NewFilename(tables+1+id, dir)))
		}
		return err
	}
	guard, tries := options.Logger.(compactionGuard), 0
	var mu sync.Mutex
	try := guard.try
	guard.try = func() error {
		mu.Lock()
		defer mu.Unlock()
		if tries++; tries <= 2 {
			return &os.PathError{Op: "open", Path: dir, Err: []error{syscall.ENOSPC, syscall.EIO}[tries-1]}
		} else if tries == 3 {
			return nextTables(os.Remove)
		}
		return try()
	}
	session(options.WithLogger(guard).WithCompactL0OnClose(true), func(*badger.Txn) error {
		return nextTables(func(path string) error { return os.Mkdir(path, 0o700) })
	})
	if tries < 3 {
		t.Fatalf("the guard has tried %d times: has badger's message changed?", tries)
	}
	session(options, func(tx *badger.Txn) error {
		for i := range tables {
			if _, err := tx.Get(fmt.Append(nil, i)); err != nil {
				t.Errorf("row %d: %v", i, err)
			}
		}
		return nil
	})
}
