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
	badger    *badger.Txn
	index     uint64
	buffer                  // its maps are nil in a view
	lastWrite *pendingWrite // the commit at index, if badger did not have all its rows when the transaction began
	// reads has the rows that Update has read from badger, because the requests of a batch often read the same ones.
	// nil value: no such row. Body rows are left out, because they are large and read only once.
	reads        map[string][]byte
	decoded      map[decodedName]decodedRow // of Update: the rows of Decoded tables that were read or changed
	scratchInfos *[2]ompb.KeyInfo           // KeyTable.put uses them for one row after the other
	size         int
	rowsRead     uint64
	err          error
	done         bool

	entry   entryCounters
	changes []*ompb.EventInfo
}

// buffer holds the writes of a transaction.
type buffer struct {
	writes   map[string][]byte   // nil value: deleted
	versions map[string][]string // names of the written rows of Versions and Past, by table and VersionsKey
}

// Scratch returns a throwaway transaction for trying out changes. It reads the same state as the view t, and accepts
// writes, but can never commit them. It is valid until the view is discarded.
//
// Unlike DB.Update, Scratch does not take the lock that admits only one writer at a time.
func (t *Txn) Scratch() *Txn {
	scratch := *t
	scratch.writes = map[string][]byte{}
	scratch.reads = map[string][]byte{}
	scratch.decoded = map[decodedName]decodedRow{}
	scratch.done = true // so that Commit fails, and Discard leaves the view alone
	return &scratch
}

// isView reports whether the transaction is read-only.
func (t *Txn) isView() bool { return t.writes == nil }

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

// RowsReadByAll returns how many rows the finished transactions of the database have looked up or iterated over. Unlike
// time, this measure of cost does not depend on the machine.
func (t *Txn) RowsReadByAll() uint64 { return t.db.rowsRead.Load() }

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

// AddEventForListeners adds an event to Changes. It is not stored.
func (t *Txn) AddEventForListeners(e *ompb.EventInfo) { t.changes = append(t.changes, e) }

// Changes returns the changes of objects in this transaction, for clients that listen to them.
func (t *Txn) Changes() []*ompb.EventInfo { return t.changes }

// Commit makes the transaction's writes visible, and advances the applied raft position to index and term. It always
// ends the transaction. After an error, the DB must be closed and reopened.
//
// badger receives the rows in the background. If that fails, the next Commit or Barrier returns the error.
func (t *Txn) Commit(index, term uint64) error {
	defer t.Discard()
	switch {
	case !t.checkHealthy():
		return t.err
	case t.done:
		return errors.New("commit of a finished transaction")
	case t.isView():
		return errors.New("commit of a view")
	case index <= t.index:
		return fmt.Errorf("commit at index %d, applied is %d", index, t.index)
	}

	checksum, err := t.prepareCommit()
	if err != nil {
		return err
	}

	// Store the position and the checksum of the whole database with the rows, so that Open can detect lost data.
	applied := position{index, term}
	t.buffer.writes[string(appliedRowKey)] = encodeApplied(applied, checksum)
	t.db.sum = checksum
	t.db.publish(t.buffer, applied)
	return nil
}

// prepareCommit completes the transaction's buffered writes, and waits until badger is ready for them. It returns the
// checksum that the whole database will have after the commit.
func (t *Txn) prepareCommit() (Sum, error) {
	// Rows that change often have been kept as decoded messages so far. They must be encoded to count in the checksum.
	t.encodeChangedRows()
	checksum := t.sumAfterWrites()

	// badger must have all rows of the previous commit before it gets the next one.
	if err := t.lastWrite.wait(); err != nil {
		t.Fail(err)
	}
	// t.err also holds any failure of the encoding or of the checksum.
	if t.err != nil {
		// sumAfterWrites has cached checksums of new rows for later commits. Those rows will now never exist.
		clear(t.db.resultSums)
		return Sum{}, t.err
	}
	return checksum, nil
}

// Discard ends the transaction and drops its writes. After Commit, it does nothing.
func (t *Txn) Discard() {
	if t.done {
		return
	}
	t.done = true
	t.db.rowsRead.Add(t.rowsRead)
	t.badger.Discard()
	t.db.release(t.index)
	// Only an Update transaction has writes, and it holds the lock that admits one writer.
	if t.writes != nil {
		t.db.writer.Unlock()
	}
}

// get looks up a row, passes its value to use, and reports whether the row exists. The value lacks the leading format
// byte, and is valid only during the call. Any error is recorded in t.err, and get then returns false.
func (t *Txn) get(key []byte, use func(value []byte) error) bool {
	if t.err != nil {
		return false
	}

	t.rowsRead++

	// A write that has not reached badger yet is newer than anything else. A nil value is a deletion.
	if value, ok := t.bufferedWrite(string(key)); ok {
		return value != nil && t.decode(key, value, use)
	}

	// The small tables that nearly every request reads have a cache that all transactions share.
	table := key[0]
	if isHot(table) {
		return t.getHot(key, use)
	}
	// An Update transaction also has a cache of its own. The block lists in bodyRows are large and read only once, so
	// they are not worth caching.
	hasOwnCache := t.reads != nil
	if hasOwnCache && table != bodyRows.prefix {
		return t.getCached(key, use)
	}
	return t.getUncached(key, use)
}

// getUncached reads a row from badger, and passes its value to use without copying it. It returns false if the row does
// not exist, or after an error, which is recorded in t.err.
func (t *Txn) getUncached(key []byte, use func(value []byte) error) bool {
	item, err := t.badger.Get(key)
	// badger reports a damaged block to the DB rather than through err, so check for such a failure first.
	if !t.checkHealthy() || errors.Is(err, badger.ErrKeyNotFound) {
		return false
	}

	if err == nil {
		err = item.Value(func(value []byte) error {
			t.decode(key, value, use) // records a failure in t.err
			return nil
		})
	}
	if err != nil {
		t.Fail(fmt.Errorf("read row %q: %w", key, err))
	}
	return t.err == nil
}

// bufferedWrite returns a row that this transaction or the pending write has changed. value is nil if it was deleted.
func (t *Txn) bufferedWrite(key string) (value []byte, ok bool) {
	if value, ok = t.writes[key]; !ok && t.lastWrite != nil {
		value, ok = t.lastWrite.writes[key]
	}
	return value, ok
}

// getHot reads a row through the cache of frequently used rows, which all transactions share, and passes its value to
// use. It returns false if the row does not exist, or after an error, which is recorded in t.err.
func (t *Txn) getHot(key []byte, use func(value []byte) error) bool {
	row, isCached := t.db.hot.get(key, t.index)
	if !isCached {
		loaded, ok := t.load(key)
		if !ok {
			return false
		}
		t.db.hot.add(key, loaded, t.index)
		row.value = loaded
	}

	exists := row.value != nil // the absence of a row is cached too
	return exists && t.decode(key, row.value, use)
}

// getCached reads a row through the transaction's own cache, and passes its value to use. It returns false if the row
// does not exist, or after an error, which is recorded in t.err. The cache cannot go stale: there is no other writer,
// and the caller looks at the transaction's own writes first.
func (t *Txn) getCached(key []byte, use func(value []byte) error) bool {
	value, isCached := t.reads[string(key)]
	if !isCached {
		loaded, ok := t.load(key)
		if !ok {
			return false
		}
		t.reads[string(key)] = loaded
		value = loaded
	}

	exists := value != nil // the absence of a row is cached too
	return exists && t.decode(key, value, use)
}

// load returns a copy of a row in badger, nil if it does not exist. ok is false after an error.
func (t *Txn) load(key []byte) (value []byte, ok bool) {
	item, err := t.badger.Get(key)
	if err == nil {
		value, err = item.ValueCopy(nil)
	}
	if err != nil && !errors.Is(err, badger.ErrKeyNotFound) {
		t.Fail(fmt.Errorf("read row %q: %w", key, err))
		return nil, false
	}
	return value, t.checkHealthy()
}

// decode checks the format byte that begins a row's value, and passes the remaining bytes to f, unless f is nil. A
// wrong format or an error from f fails the transaction. decode returns false if the transaction has failed, now or
// earlier.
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
	if t.isView() {
		t.Fail(errors.New("write in a view"))
		return
	}
	if t.err != nil {
		return
	}

	// Requests often scan the versions of one object. Index these rows, so that a scan need not search all writes.
	if suffixSize := versionSuffixSize(key[0]); suffixSize > 0 {
		t.trackVersionRow(string(key), suffixSize)
	}
	t.writes[string(key)] = value
	t.size += len(key) + len(value)
}

// versionSuffixSize returns how many bytes follow VersionsKey in the row keys of a table, or 0 if the table has no
// such row keys.
func versionSuffixSize(table byte) int {
	switch table {
	case versionRows:
		return orderSize
	case pastRows:
		return positionSize
	}
	return 0
}

// trackVersionRow adds a row of the table Versions or Past to t.versions, which groups the written rows by object. It
// must be called before the row is added to t.writes.
//
// A deletion looks for an object's next version, and an undo for its past ones, up to a thousand times in a request.
// Without t.versions, each of these lookups would search all writes of the transaction.
func (t *Txn) trackVersionRow(rowKey string, suffixSize int) {
	if _, writtenBefore := t.writes[rowKey]; writtenBefore {
		return // the first write has added the row
	}
	if t.versions == nil {
		t.versions = map[string][]string{}
	}

	objectPrefix := rowKey[:len(rowKey)-suffixSize]
	t.versions[objectPrefix] = append(t.versions[objectPrefix], rowKey)
}

// keysWithPrefix returns the row keys of the buffered writes that begin with prefix, in any order.
func (b buffer) keysWithPrefix(prefix string) (rowKeys []string) {
	// The versions of one object are looked up so often that they have an index.
	if selectsVersionsOfOneObject(prefix) {
		return slices.Clone(b.versions[prefix])
	}

	for rowKey := range b.writes {
		if strings.HasPrefix(rowKey, prefix) {
			rowKeys = append(rowKeys, rowKey)
		}
	}
	return rowKeys
}

// selectsVersionsOfOneObject reports whether a prefix of row keys selects the versions of exactly one object. Such a
// prefix consists of the id of the table Versions or Past, a bucket id, the object's name, and a terminator. Names are
// escaped so that they never contain the terminator.
func selectsVersionsOfOneObject(prefix string) bool {
	const (
		tableIDSize  = 1
		bucketIDSize = 8
		minNameSize  = 1
		terminator   = "\x00\x01"
	)
	if versionSuffixSize(prefix[0]) == 0 {
		return false
	}
	// In a shorter prefix, the end of the bucket id could be mistaken for the terminator.
	hasName := len(prefix) >= tableIDSize+bucketIDSize+minNameSize+len(terminator)
	return hasName && strings.HasSuffix(prefix, terminator)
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

// All yields every row of the replicated state, in the order of the row keys. A value is valid only until the next row.
func (t *Txn) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		// Each table is named by a letter, which is the first byte of its row keys.
		for table := byte('A'); table <= 'z'; table++ {
			// Two tables hold bookkeeping rather than state: the position of the last applied raft entry, and raft's
			// own data, such as its configuration.
			if table == appliedRowKey[0] || table == Extra.prefix {
				continue
			}
			for key, value := range (Raw{table}).Scan(t, nil /* prefix */, nil /* from */) {
				if !yield(append([]byte{table}, key...), value) {
					return
				}
			}
		}
	}
}
