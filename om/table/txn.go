package table

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// format is the first byte of every value.
const format = 1

var appliedRowKey = []byte{'M'}

// Txn is a view of the tables at an index. A Txn from Update also has buffered writes. It is not
// safe for concurrent use.
//
// Reads do not return errors. Err returns the first error, later reads find nothing, and Commit
// fails. A storage error must always stop the om, so the state machine does not have to handle
// it.
type Txn struct {
	db        *DB
	b         *badger.Txn
	index     uint64
	buffer                  // its maps are nil in a view
	lastWrite *pendingWrite // the commit at index, if badger did not have all its rows when the transaction began
	// reads has the rows that Update has read from badger, because the requests of a batch often read the same ones.
	// nil value: no such row. Body rows are left out, because they are large and read only once.
	reads   map[string][]byte
	decoded map[decodedName]decodedRow // of Update: the rows of Decoded tables that were read or changed
	pieces  *[2]ompb.KeyInfo           // KeyTable.put uses them for one row after the other
	size    int
	err     error
	done    bool

	entry   entryCounters
	changes []*ompb.EventInfo
}

// buffer holds the writes of a transaction.
type buffer struct {
	writes   map[string][]byte   // nil value: deleted
	versions map[string][]string // names of the version rows in writes, by VersionsKey with the table's byte
}

// Scratch returns a transaction on top of a view that can write, but not commit. It ends with the view, and does not
// wait for Update.
func (t *Txn) Scratch() *Txn {
	s := *t
	s.writes = map[string][]byte{}
	s.reads = map[string][]byte{}
	s.decoded = map[decodedName]decodedRow{}
	s.done = true // so Commit fails, and Discard leaves the view alone
	return &s
}

// Index returns the applied index at which this transaction reads.
func (t *Txn) Index() uint64 { return t.index }

// Term returns the raft term of the entry at Index.
func (t *Txn) Term() uint64 {
	p, _ := t.appliedRow()
	return p.term
}

// Err returns the first storage error (I/O or corruption). After an error, the results of reads
// must not be used, and the transaction cannot commit.
func (t *Txn) Err() error { return t.err }

// Fail records err as Err, if it is the first.
func (t *Txn) Fail(err error) {
	if t.err == nil {
		t.err = err
	}
}

// Corrupt is Fail with ErrCorrupt, for a row that is damaged or missing.
func (t *Txn) Corrupt(what string) { t.Fail(errors.Join(ErrCorrupt, errors.New(what))) }

// Size returns the approximate size of the buffered writes in bytes. Callers use it to limit batches.
func (t *Txn) Size() int { return t.size }

// entryCounters are those of the raft entry that is being applied. An entry is never split between transactions,
// so they are the same on every om.
type entryCounters struct {
	index   uint64
	ordinal uint32
	charge  int
	entered bool
}

func (t *Txn) entryAt(index uint64) *entryCounters {
	if t.entry.index != index {
		t.entry = entryCounters{index: index}
	}
	return &t.entry
}

// Ordinal returns 0, 1, 2, … for calls with the same raft index, for rows named (index, ordinal).
func (t *Txn) Ordinal(index uint64) uint32 {
	e := t.entryAt(index)
	e.ordinal++
	return e.ordinal - 1
}

// Charge adds n to the cost of the raft entry at index and returns the sum. Callers use it to limit
// the work per entry.
func (t *Txn) Charge(index uint64, n int) int {
	e := t.entryAt(index)
	e.charge += n
	return e.charge
}

// Enter reports whether this is the first call with this raft index.
func (t *Txn) Enter(index uint64) bool {
	e := t.entryAt(index)
	first := !e.entered
	e.entered = true
	return first
}

// NoteChange adds an event to Changes. It is not stored.
func (t *Txn) NoteChange(e *ompb.EventInfo) { t.changes = append(t.changes, e) }

// Changes returns the changes of objects in this transaction, for clients that listen to them.
func (t *Txn) Changes() []*ompb.EventInfo { return t.changes }

// Commit makes the writes the state at index, which becomes the applied index. It must be higher than the current one.
// badger receives the rows in the background; if that fails, the next Commit or Barrier returns the error. Commit
// always ends the transaction. After an error, the DB must be closed and reopened.
func (t *Txn) Commit(index, term uint64) error {
	defer t.Discard()
	switch {
	case !t.intact():
		return t.err
	case t.done:
		return errors.New("commit of a finished transaction")
	case t.writes == nil:
		return errors.New("commit of a view")
	case index <= t.index:
		return fmt.Errorf("commit at index %d, applied is %d", index, t.index)
	}
	t.writeDecoded()
	sum := t.sumAfterWrites()
	// badger must have all rows of the previous commit before it gets the next one.
	t.Fail(t.lastWrite.wait())
	if t.err != nil {
		// sumAfterWrites has cached the Sums of rows that now will not be written.
		clear(t.db.results)
		return t.err
	}
	p := position{index, term}
	t.writes[string(appliedRowKey)] = encodeApplied(p, sum)
	t.db.sum = sum
	t.db.publish(t.buffer, p)
	return nil
}

// Discard ends the transaction and drops its writes. After Commit, it does nothing.
func (t *Txn) Discard() {
	if t.done {
		return
	}
	t.done = true
	t.b.Discard()
	t.db.release(t.index)
	// Only an Update transaction has writes, and it holds the lock that admits one writer.
	if t.writes != nil {
		t.db.writer.Unlock()
	}
}

// get calls f with the row's value (without the format byte; valid only inside f) and
// reports whether the row exists.
func (t *Txn) get(key []byte, f func(value []byte) error) bool {
	if t.err != nil {
		return false
	}
	// Ask the writes that badger lacks first, where nil is a deletion; then the caches; and badger last.
	if value, ok := t.unstored(string(key)); ok {
		return value != nil && t.decode(key, value, f)
	}
	if isHot(key[0]) {
		return t.getHot(key, f)
	}
	// An Update transaction caches what it reads, except for body rows, which are large and read only once.
	if t.reads != nil && key[0] != bodyRows.prefix {
		return t.getCached(key, f)
	}
	item, err := t.b.Get(key)
	if !t.intact() || errors.Is(err, badger.ErrKeyNotFound) {
		return false
	}
	if err == nil {
		err = item.Value(func(v []byte) error {
			t.decode(key, v, f) // records a failure in t.err
			return nil
		})
	}
	if err != nil {
		t.Fail(fmt.Errorf("read row %q: %w", key, err))
	}
	return t.err == nil
}

// unstored returns a row that this transaction or the pending write has changed. value is nil if it was deleted.
func (t *Txn) unstored(key string) (value []byte, ok bool) {
	if value, ok = t.writes[key]; !ok && t.lastWrite != nil {
		value, ok = t.lastWrite.writes[key]
	}
	return value, ok
}

// getHot is get for rows of hotTables that have no buffered write.
func (t *Txn) getHot(key []byte, f func([]byte) error) bool {
	row, ok := t.db.hot.get(key, t.index)
	if !ok {
		if row.value, ok = t.load(key); !ok {
			return false
		}
		t.db.hot.add(key, row.value, t.index)
	}
	return row.value != nil && t.decode(key, row.value, f)
}

// getCached is get for rows without a buffered write in an Update transaction. There is no other
// writer, so it reads each row from badger only once.
func (t *Txn) getCached(key []byte, f func([]byte) error) bool {
	value, ok := t.reads[string(key)]
	if !ok {
		if value, ok = t.load(key); !ok {
			return false
		}
		t.reads[string(key)] = value
	}
	return value != nil && t.decode(key, value, f)
}

// load returns a copy of a row in badger, nil if it does not exist. ok is false after an error.
func (t *Txn) load(key []byte) (value []byte, ok bool) {
	item, err := t.b.Get(key)
	if err == nil {
		value, err = item.ValueCopy(nil)
	}
	if err != nil && !errors.Is(err, badger.ErrKeyNotFound) {
		t.Fail(fmt.Errorf("read row %q: %w", key, err))
		return nil, false
	}
	return value, t.intact()
}

// decode calls f, which may be nil, with the value of a row, and reports whether the row is intact.
func (t *Txn) decode(key, value []byte, f func([]byte) error) bool {
	switch {
	case len(value) == 0 || value[0] != format:
		t.Fail(fmt.Errorf("%w: row %q has an unknown format", ErrCorrupt, key))
	case f != nil:
		if err := f(value[1:]); err != nil {
			t.Fail(fmt.Errorf("%w: row %q: %v", ErrCorrupt, key, err))
		}
	}
	return t.err == nil
}

// put stores value, which must start with the format byte. It does not copy value.
func (t *Txn) put(key, value []byte) {
	if len(value) > MaxValue {
		t.Fail(fmt.Errorf("row %q of %d bytes is too big", key[:min(len(key), 64)], len(value)))
		return
	}
	t.write(key, value)
}

// del removes a row. It writes a tombstone even if the row was created in this transaction, because
// an earlier run with other batches may have left the row in the files.
func (t *Txn) del(key []byte) { t.write(key, nil) }

// write buffers a row until the commit. A nil value deletes the row.
func (t *Txn) write(key, value []byte) {
	if t.writes == nil {
		t.Fail(errors.New("write in a view"))
		return
	}
	if t.err != nil {
		return
	}
	if key[0] == versionRows {
		t.noteVersion(string(key))
	}
	t.writes[string(key)] = value
	t.size += len(key) + len(value)
}

// noteVersion adds a version row to an index by key. The deletion of a newest version looks for the
// next one, up to a thousand times in a request. Without the index, it would search all writes each
// time.
func (t *Txn) noteVersion(row string) {
	if _, known := t.writes[row]; known {
		return
	}
	if t.versions == nil {
		t.versions = map[string][]string{}
	}
	of := row[:len(row)-orderSize]
	t.versions[of] = append(t.versions[of], row)
}

// names returns the names of the buffered rows under a prefix, in any order.
func (b buffer) names(prefix string) (names []string) {
	// The version rows of one object are looked up often, so b.versions indexes them. Other prefixes need a search.
	const shortest = 1 + 8 + 1 + 2 // the table's byte, the bucket id, a key of one byte, and the end of esc(key)
	mayNameKey := prefix[0] == versionRows && len(prefix) >= shortest
	if mayNameKey && strings.HasSuffix(prefix, "\x00\x01") {
		// The prefix names exactly one object, because an escaped key has these two bytes only at its end.
		return slices.Clone(b.versions[prefix])
	}
	for key := range b.writes {
		if strings.HasPrefix(key, prefix) {
			names = append(names, key)
		}
	}
	return names
}

// appliedRow returns the position and the Sum at t's index. Both are zero in an empty database.
func (t *Txn) appliedRow() (p position, sum Sum) {
	t.get(appliedRowKey, func(v []byte) (err error) { p, sum, err = decodeApplied(v); return err })
	return p, sum
}

// Meta returns a small named row of package raftnode, such as raft's configuration, or nil.
// Exports include these rows, but they are not part of the state.
func (t *Txn) Meta(name string) []byte {
	value, _ := Extra.Get(t, []byte(name))
	return value
}

// SetMeta stores a Meta row.
func (t *Txn) SetMeta(name string, value []byte) { Extra.Put(t, []byte(name), value) }

// All returns every row of the state, in order of keys. The applied row and the Extra rows are not part
// of the state. A value is valid for one iteration.
func (t *Txn) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		// Each table is named by a letter, which is the first byte of its row keys.
		for table := byte('A'); table <= 'z'; table++ {
			if table == appliedRowKey[0] || table == Extra.prefix {
				continue
			}
			for key, value := range (Raw{table}).Scan(t, nil, nil) {
				if !yield(append([]byte{table}, key...), value) {
					return
				}
			}
		}
	}
}
