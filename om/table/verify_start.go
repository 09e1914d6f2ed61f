package table

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	badgerutil "github.com/dgraph-io/badger/v4/y"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
)

// VerifyStart makes sure that the running database could be opened again after a crash. It verifies the files that only
// Open reads, and lets badger rewrite its manifest if that file has been replaced.
//
// An error does not make the database fail. badger may change the files while they are read, so only an error that
// repeats means damage.
func (db *DB) VerifyStart() error {
	db.barrier.Lock()
	defer db.barrier.Unlock()
	applied, durable, lastWrite := db.progress()
	if err := lastWrite.wait(); err != nil {
		return err
	}

	// Evicting a file from the page cache makes the next read see what the disk has.
	checkpointErr := verifyCheckpointFile(db.dir, durable.index)
	uncached.Evict(filepath.Join(db.dir, manifestName))
	uncached.Evict(filepath.Join(db.dir, badger.KeyRegistryFileName))
	_, manifestParseErr := readManifest(db.dir, Options{})
	_, registryErr := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: db.dir, ReadOnly: true})
	logsErr := db.verifyLogs(applied.index)      // the next checkpoint will rely on all that is applied
	manifestChecksumErr := checkManifest(db.dir) // a truncated manifest still parses
	if err := cmp.Or(checkpointErr, manifestChecksumErr, manifestParseErr, registryErr, logsErr); err != nil {
		return err
	}

	// Somebody may have replaced the manifest with an identical copy, which passes all the checks. But badger would
	// keep appending to the old file that it has open, and the next Open would miss those changes.
	return db.repairManifest()
}

// verifyCheckpointFile checks that the checkpoint file in dir is intact, and is not behind durableIndex.
func verifyCheckpointFile(dir string, durableIndex uint64) error {
	stored, err := readCheckpoint(dir)
	if err != nil {
		return err
	}
	if stored.index < durableIndex {
		return fmt.Errorf("the checkpoint in %s is at entry %d instead of %d", dir, stored.index, durableIndex)
	}
	return nil
}

// logHeaderSize is the size of the header of badger's logs. Without encryption, its first eight bytes are zero.
const logHeaderSize = 20

// verifyLogs verifies the headers of badger's logs. It also verifies that a log or a table reaches the raft index.
func (db *DB) verifyLogs(index uint64) error {
	entries, err := os.ReadDir(db.dir)
	if err != nil {
		return err
	}
	var reached uint64
	for _, e := range entries {
		var limit int64 // bytes to read
		switch filepath.Ext(e.Name()) {
		case ".vlog":
			// No row is large enough for the value log, so only its header matters.
			limit = logHeaderSize
		case ".mem":
			limit = math.MaxInt64
		default:
			continue
		}
		log, err := uncached.ReadStart(filepath.Join(db.dir, e.Name()), limit)
		switch {
		case err != nil && !errors.Is(err, fs.ErrNotExist): // badger deletes a log when a table has its rows
			return err
		case len(log) < logHeaderSize: // the log is gone, or has no header yet
		case binary.BigEndian.Uint64(log) != 0:
			// Without encryption, the first eight bytes of the header are zero.
			return fmt.Errorf("%s in %s has a bad header", e.Name(), db.dir)
		default:
			reached = max(reached, lastCommit(log[logHeaderSize:]))
		}
	}
	inTable := func(t badger.TableInfo) bool { return t.MaxVersion >= index }
	if reached < index && !slices.ContainsFunc(db.badger.Tables(), inTable) {
		return fmt.Errorf("the write-ahead files in %s end before entry %d", db.dir, index)
	}
	return nil
}

// inTransaction is the flag of the records that badger's replay ignores until a record without it ends the transaction.
const inTransaction = 1 << 6

// lastCommit returns the raft index of the last complete commit in one of badger's write-ahead logs, or 0 if there is
// none. It reads up to the first invalid record.
//
// Each of our commits ends by writing the row appliedRowKey, and uses its raft index as badger's timestamp. The commit
// is complete once the badger transaction with that row has ended.
func lastCommit(log []byte) uint64 {
	var lastSeen, lastComplete uint64
	for {
		record, ok := parseLogRecord(log)
		if !ok {
			return lastComplete
		}
		if bytes.Equal(record.key, appliedRowKey) {
			lastSeen = record.timestamp
		}
		if record.endsTransaction {
			lastComplete = max(lastComplete, lastSeen)
		}
		log = log[record.size:]
	}
}

// logRecord describes a record in one of badger's write-ahead logs.
type logRecord struct {
	key             []byte
	timestamp       uint64
	endsTransaction bool
	size            int // of the encoded record
}

// parseLogRecord parses the first record of a badger write-ahead log. ok is false if it is incomplete or damaged.
//
// A record consists of two bytes of flags, three varints (key length, value length, expiry), the key followed by its
// timestamp, the value, and a CRC32C of all these.
func parseLogRecord(log []byte) (record logRecord, ok bool) {
	const flagsSize, timestampSize, crcSize = 2, 8, 4

	var varints [3]uint64
	headerSize := flagsSize
	for i := range varints {
		value, width := binary.Uvarint(log[min(headerSize, len(log)):])
		if width <= 0 || value > uint64(len(log)) { // no length exceeds the log, and our rows have no expiry
			return logRecord{}, false
		}
		varints[i] = value
		headerSize += width
	}
	keyLength := varints[0]
	valueLength := varints[1]

	crcOffset := headerSize + int(keyLength+valueLength)
	isComplete := keyLength > timestampSize && crcOffset+crcSize <= len(log)
	if !isComplete || crc32c.Sum(log[:crcOffset]) != binary.BigEndian.Uint32(log[crcOffset:]) {
		return logRecord{}, false
	}

	keyWithTimestamp := log[headerSize:][:keyLength]
	return logRecord{
		key:             badgerutil.ParseKey(keyWithTimestamp),
		timestamp:       badgerutil.ParseTs(keyWithTimestamp),
		endsTransaction: log[0]&inTransaction == 0,
		size:            crcOffset + crcSize,
	}, true
}
