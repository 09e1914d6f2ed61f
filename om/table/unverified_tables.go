package table

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"
	badgertable "github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"golang.org/x/sys/unix"
)

// unverified are the tables that Open has found in a large database, until all of them have been verified.
//
// Invariant: meanwhile badger runs no compaction, and no read returns before the blocks that it depends on have been
// read a second time here, where a wrong checksum is an error. So damage can neither hide a row nor be copied.
type unverified struct {
	runs [][]*badgertable.Table // each sorted and without overlaps: a level, or one table of level 0
	maps [][]byte
}

func openUnverified(dir string, manifest badger.Manifest) (*unverified, error) {
	u := &unverified{runs: make([][]*badgertable.Table, len(manifest.Levels))}
	for id, listed := range manifest.Tables {
		var t *badgertable.Table
		if err := verified(func() (err error) { t, err = u.mapTable(dir, id); return err }); err != nil {
			return nil, errors.Join(err, u.close())
		}
		if listed.Level == 0 {
			u.runs = append(u.runs, []*badgertable.Table{t})
		} else {
			u.runs[listed.Level] = append(u.runs[listed.Level], t)
		}
	}
	for _, run := range u.runs {
		slices.SortFunc(run, func(a, b *badgertable.Table) int { return y.CompareKeys(a.Biggest(), b.Biggest()) })
	}
	return u, nil
}

func (u *unverified) mapTable(dir string, id uint64) (*badgertable.Table, error) {
	f, err := os.Open(badgertable.NewFilename(id, dir))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	b, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map table %d of %d bytes: %w", id, info.Size(), err)
	}
	u.maps = append(u.maps, b)
	return parseTable(b, id)
}

func (u *unverified) close() (err error) {
	if u != nil {
		for _, b := range u.maps {
			err = errors.Join(err, unix.Munmap(b))
		}
	}
	return err
}

// check reads the blocks that decide which rows there are from first to last, at an index.
func (u *unverified) check(first, last []byte, index uint64) error {
	from, to, one := y.KeyWithTs(first, index), y.KeyWithTs(last, index), bytes.Equal(first, last)
	for _, run := range u.runs {
		at, _ := slices.BinarySearchFunc(run, from, func(t *badgertable.Table, key []byte) int {
			return y.CompareKeys(t.Biggest(), key)
		})
		for ; at < len(run) && bytes.Compare(y.ParseKey(run[at].Smallest()), last) <= 0; at++ {
			if t := run[at]; !(one && t.DoesNotHave(y.Hash(first))) && !reaches(t, from, to) {
				return fmt.Errorf("table %d has a damaged block", t.ID())
			}
		}
	}
	return nil
}

// reaches reports whether an iterator gets from one key to another, or to the end of the table. It stops at damage.
func reaches(t *badgertable.Table, from, to []byte) bool {
	it := t.NewIterator(0)
	defer it.Close()
	for it.Seek(from); it.Valid(); it.Next() {
		if y.CompareKeys(it.Key(), to) >= 0 || bytes.Equal(it.Key(), t.Biggest()) {
			return true
		}
	}
	return false
}

// intact reports whether badger's answer about the rows from first to last can be trusted. If not, t fails.
func (t *Txn) intact(first, last []byte) bool {
	if t.unverified != nil {
		if err := verified(func() error { return t.unverified.check(first, last, t.index) }); err != nil {
			t.Fail(t.db.damaged(err))
		}
	}
	return t.err == nil
}

// Unverified reports whether Open has left the verification for later. The caller must then Verify all Files, and call
// StartCompactions.
func (db *DB) Unverified() bool {
	t := db.View()
	defer t.Discard()
	return t.unverified != nil
}

// StartCompactions opens badger again, which is the only way to turn them on. New transactions wait meanwhile. It does
// nothing if the open ones do not end within a moment: see Unverified. After an error, the DB cannot be used.
func (db *DB) StartCompactions() error {
	resumed := make(chan struct{})
	pause := func(until chan struct{}) (idle bool) {
		db.mu.Lock()
		defer db.mu.Unlock()
		db.paused = until
		return len(db.views) == 0
	}
	defer close(resumed)
	defer pause(nil)
	for waited := 0; !pause(resumed); waited++ {
		if waited == 100 {
			return nil
		}
		time.Sleep(time.Millisecond)
	}
	db.barrier.Lock()
	defer db.barrier.Unlock()
	if err := errors.Join(db.awaitWrite(), db.damage()); err != nil || db.unverified == nil {
		return err
	}
	err := errors.Join(db.b.Close(), db.unverified.close())
	if db.unverified = nil; err != nil {
		return err
	}
	b, err := badger.OpenManaged(db.options)
	if err != nil {
		return err
	}
	db.b = b
	return clearSuspect(db.dir)
}
