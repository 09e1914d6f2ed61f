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

// VerifyStart makes sure that the running database could be opened again after a crash. Some files are read only by
// Open, so damage to them would otherwise go unnoticed until then. One problem, a replaced manifest, is repaired
// instead of being reported.
//
// The database stays usable after an error. badger may change the files while they are read, so only an error that
// repeats means damage.
func (db *DB) VerifyStart() error {
	db.barrier.Lock() // keeps a checkpoint from changing the files
	defer db.barrier.Unlock()

	// The last commit is written in the background, and must be in the files before they are checked.
	db.mu.Lock()
	applied, durable, lastWrite := db.applied, db.durable, db.lastWrite
	db.mu.Unlock()
	if err := lastWrite.wait(); err != nil {
		return err
	}
	if err := db.verifyStartupFiles(applied.index, durable.index); err != nil {
		return err
	}

	// Somebody may have replaced the manifest with an identical copy, which passes all the checks. But badger would
	// keep appending to the old file that it has open, and the next Open would miss those changes.
	return db.repairManifest()
}

// verifyStartupFiles checks the files that only Open reads. If several are damaged, it reports one of them. The
// arguments are the raft indexes of the last commit and of the last checkpoint.
func (db *DB) verifyStartupFiles(appliedIndex, durableIndex uint64) error {
	checkpointErr := verifyCheckpointFile(db.dir, durableIndex)

	// badger reads these two files through the page cache, which would hide damage on the disk.
	uncached.Evict(filepath.Join(db.dir, manifestName))
	uncached.Evict(filepath.Join(db.dir, badger.KeyRegistryFileName))
	_, parseErr := readManifest(db.dir, Options{})
	_, registryErr := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: db.dir, ReadOnly: true})

	// The next checkpoint will rely on the logs having every commit.
	logsErr := db.verifyLogs(appliedIndex)

	// A truncated manifest still parses, so compare it with its saved checksum too.
	manifestErr := cmp.Or(checkManifest(db.dir), parseErr)

	return cmp.Or(checkpointErr, manifestErr, registryErr, logsErr)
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

// verifyLogs checks that badger's log files have valid headers, and that the commit at a raft index could be recovered
// from the disk.
func (db *DB) verifyLogs(index uint64) error {
	entries, err := os.ReadDir(db.dir)
	if err != nil {
		return err
	}
	var lastLoggedIndex uint64
	for _, entry := range entries {
		var maxBytes int64
		switch filepath.Ext(entry.Name()) {
		case ".mem": // a write-ahead log
			maxBytes = math.MaxInt64
		case ".vlog": // a log for large values; our rows are too small for it, so only its header matters
			maxBytes = logHeaderSize
		default:
			continue
		}
		records, err := readLogRecords(db.dir, entry.Name(), maxBytes)
		if err != nil {
			return err
		}
		lastLoggedIndex = max(lastLoggedIndex, lastCommit(records))
	}
	if lastLoggedIndex >= index {
		return nil
	}

	// The commit may have been flushed from its log to a table file. badger's versions are our raft indexes.
	hasCommit := func(table badger.TableInfo) bool { return table.MaxVersion >= index }
	if !slices.ContainsFunc(db.badger.Tables(), hasCommit) {
		return fmt.Errorf("the write-ahead files in %s end before entry %d", db.dir, index)
	}
	return nil
}

// readLogRecords reads up to maxBytes of one of badger's log files, bypassing the page cache. It verifies the header,
// and returns the bytes after it. A missing file counts as empty, because badger deletes a log after flushing it.
func readLogRecords(dir, name string, maxBytes int64) ([]byte, error) {
	log, err := uncached.ReadStart(filepath.Join(dir, name), maxBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if len(log) < logHeaderSize {
		return nil, nil // the file is gone, or badger is just creating it
	}

	// The header begins with the id of an encryption key, and we do not use badger's encryption.
	if keyID := binary.BigEndian.Uint64(log); keyID != 0 {
		return nil, fmt.Errorf("%s in %s has a bad header", name, dir)
	}
	return log[logHeaderSize:], nil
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
