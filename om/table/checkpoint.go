package table

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
)

// The checkpoint file consists of magic (8 bytes), index u64, term u64, and CRC32C u32 of all the above.
const (
	checkpointName  = "MARKER"
	checkpointMagic = "OZMARK\x00\x01"
	checkpointSize  = 8 + 8 + 8 + 4
)

// readCheckpoint returns the position up to which the database is durable, or zero if there is no checkpoint yet. In
// the file, the index and the term follow a magic of 8 bytes.
func readCheckpoint(dir string) (position, error) {
	b, err := uncached.ReadFile(filepath.Join(dir, checkpointName))
	if errors.Is(err, fs.ErrNotExist) {
		return position{}, nil
	}
	if err != nil {
		return position{}, err
	}
	if !isIntactFile(b, checkpointMagic, checkpointSize) {
		return position{}, fmt.Errorf("%w: bad checkpoint in %s", ErrCorrupt, dir)
	}
	return position{binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])}, nil
}

// isIntactFile reports whether content has the size, begins with the magic, and ends with the CRC32C of the rest.
func isIntactFile(content []byte, magic string, size int) bool {
	if len(content) != size || string(content[:len(magic)]) != magic {
		return false
	}
	crcOffset := size - 4
	return crc32c.Sum(content[:crcOffset]) == binary.BigEndian.Uint32(content[crcOffset:])
}

// writeCheckpoint replaces the checkpoint atomically and durably.
func writeCheckpoint(dir string, p position, sync func(string) error) error {
	b := []byte(checkpointMagic)
	b = binary.BigEndian.AppendUint64(b, p.index)
	b = binary.BigEndian.AppendUint64(b, p.term)
	b = binary.BigEndian.AppendUint32(b, crc32c.Sum(b))
	return atomicfile.ReplaceFile(filepath.Join(dir, checkpointName), b, sync)
}

// Barrier makes all commits so far durable, and returns the raft position of the last one. It records that position as
// the checkpoint, from which the raft log is replayed after a crash. Commits and views can run at the same time.
//
// Invariant: every row that was committed up to the checkpoint is on stable storage. Nothing is assumed about newer
// rows. DESIGN.md explains why the replay is correct, and why badger's own recovery is not enough.
//
// After an error, every later Barrier fails too, and om must stop.
func (db *DB) Barrier() (index, term uint64, err error) {
	if db.readOnly {
		return 0, 0, errors.New("barrier of a read-only database")
	}
	db.barrier.Lock()
	defer db.barrier.Unlock()
	if db.failed != nil {
		return 0, 0, db.failed
	}

	// Read the position before syncing, so that the sync covers every row up to it.
	db.mu.Lock()
	applied, durable, lastWrite := db.applied, db.durable, db.lastWrite
	db.syncing = applied.index
	db.mu.Unlock()
	if applied == durable {
		return applied.index, applied.term, nil
	}
	if err := db.advanceCheckpoint(applied, lastWrite); err != nil {
		// A retry would prove nothing: after a failed fsync, the next one may succeed without writing the lost pages.
		db.failed = fmt.Errorf("metadata barrier at index %d: %w", applied.index, err)
		return 0, 0, db.failed
	}

	db.mu.Lock()
	defer db.mu.Unlock()
	db.durable = applied
	db.discard() // lets compactions drop the versions that only the previous checkpoint needed
	return applied.index, applied.term, nil
}

// advanceCheckpoint makes all commits up to the raft position target durable, and only then records target in the
// checkpoint file.
//
// A commit hands its rows to badger in the background. If the last of these commits is still doing so, inFlight is its
// write. Otherwise inFlight is nil.
func (db *DB) advanceCheckpoint(target position, inFlight *pendingWrite) error {
	if inFlight != nil { // the rows must be in badger's files before these are synced
		if err := inFlight.wait(); err != nil {
			return err
		}
	}

	// syncFiles records the checksum of badger's MANIFEST, which Open will trust. Repair any damage first, or the
	// checksum would certify the damaged file.
	if err := db.repairManifest(); err != nil {
		return err
	}
	if err := db.syncFiles(); err != nil {
		return err
	}
	return writeCheckpoint(db.dir, target, db.sync)
}

// Failed reports whether a Barrier has failed.
func (db *DB) Failed() bool {
	db.barrier.Lock()
	defer db.barrier.Unlock()
	return db.failed != nil
}

// syncLogs makes badger's data durable by fsyncing its log files, its manifest and its directory.
//
// badger syncs its SST files itself. It deletes a log only after flushing it to such a file, so a log that disappears
// during the call is not an error.
func syncLogs(dir string, sync func(string) error) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if !isLog(name) && name != manifestName {
			continue
		}
		if err := sync(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return sync(dir)
}

// isLog reports whether a file is one of badger's memtable logs or value logs.
func isLog(name string) bool {
	return strings.HasSuffix(name, ".mem") || strings.HasSuffix(name, ".vlog")
}

// tryLockDir takes badger's lock on the directory f, without waiting. It reports whether somebody else
// holds the lock.
func tryLockDir(f *os.File) (heldByOther bool) {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	return errors.Is(err, unix.EWOULDBLOCK)
}
