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
	"github.com/dgraph-io/badger/v4/y"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
)

// VerifyStart checks, while the database is running, that it could be opened again after a crash. It reads the files
// that only Open needs, and an error does not make the database fail. A change that badger makes meanwhile can cause an
// error too, so only one that repeats is damage.
func (db *DB) VerifyStart() error {
	db.barrier.Lock()
	defer db.barrier.Unlock()
	db.mu.Lock()
	applied := db.applied
	durable := db.durable
	write := db.lastWrite
	db.mu.Unlock()
	if err := write.wait(); err != nil {
		return err
	}
	stored, checkpointErr := readCheckpoint(db.dir)
	if checkpointErr == nil && stored.index < durable.index {
		checkpointErr = fmt.Errorf("the checkpoint in %s is at entry %d instead of %d",
			db.dir, stored.index, durable.index)
	}
	// Drop the files from the page cache, so that the reads below see what the disk has.
	uncached.Evict(filepath.Join(db.dir, manifestName))
	uncached.Evict(filepath.Join(db.dir, badger.KeyRegistryFileName))
	_, manifestErr := readManifest(db.dir, Options{})
	_, registryErr := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: db.dir, ReadOnly: true})
	logsErr := db.verifyLogs(applied.index) // the next checkpoint will rely on all that is applied
	if err := cmp.Or(checkpointErr, checkManifest(db.dir), manifestErr, registryErr, logsErr); err != nil {
		return err
	}
	// Even an intact manifest may be a copy that has replaced the file to which badger writes.
	return db.repairManifest()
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
	if reached < index && !slices.ContainsFunc(db.b.Tables(), inTable) {
		return fmt.Errorf("the write-ahead files in %s end before entry %d", db.dir, index)
	}
	return nil
}

// inTransaction is the flag of the records that badger's replay ignores until a record without it ends the transaction.
const inTransaction = 1 << 6

// lastCommit returns the raft index of the last complete commit in a memtable's log. It reads up to the first invalid
// record.
//
// A record has two bytes of flags, three varints (key length, value length, expiry), the key with its version, the
// value, and a CRC32C of all these.
func lastCommit(log []byte) (index uint64) {
	const flagsSize, versionSize, crcSize = 2, 8, 4
	var pending uint64 // the raft index of the last applied row, whose transaction may not have ended
	for {
		var fields [3]uint64
		at := flagsSize
		for i := range fields {
			value, width := binary.Uvarint(log[min(at, len(log)):])
			if width <= 0 || value > uint64(len(log)) {
				return index
			}
			fields[i] = value
			at += width
		}
		keyLength := fields[0]
		valueLength := fields[1]
		end := at + int(keyLength+valueLength)
		isComplete := keyLength > versionSize && end+crcSize <= len(log)
		if !isComplete || crc32c.Sum(log[:end]) != binary.BigEndian.Uint32(log[end:]) {
			return index
		}
		if key := log[at:][:keyLength]; bytes.Equal(y.ParseKey(key), appliedRowKey) {
			pending = y.ParseTs(key)
		}
		// A record without this flag ends the transaction.
		if log[0]&inTransaction == 0 {
			index = max(index, pending)
		}
		log = log[end+crcSize:]
	}
}
