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

// Barrier makes everything durable that was applied before the call. Then it moves the checkpoint to
// this position and returns it. Commits and views can run at the same time. After an error, the
// content of the disk is unknown, because a second fsync may succeed without writing anything. So
// every later Barrier fails, and om must stop.
//
// Invariant: every row that was committed at or below the index of the checkpoint is on stable storage. Nothing is
// assumed about newer rows. Open returns to the checkpoint and hides them, and raft applies the rest of its log again.
//
// This relies on three things. The files are synced before the checkpoint is replaced, and the position is read before
// they are synced. Applying an entry is deterministic, so a newer row that survived a crash has the value that the
// replay would give it. And compactions keep the versions that are visible at the checkpoint (see discard).
//
// The rejected alternative is to store the applied index with the rows and to trust badger's recovery. badger rotates
// its write-ahead logs without syncing them, so after a power loss an older log can lack its end while a newer one is
// complete. The index would then claim rows that are gone. Syncing every commit avoids that, but costs a second fsync
// for each entry.
func (db *DB) Barrier() (index, term uint64, err error) {
	if db.readOnly {
		return 0, 0, errors.New("barrier of a read-only database")
	}
	db.barrier.Lock()
	defer db.barrier.Unlock()
	if db.failed != nil {
		return 0, 0, db.failed
	}
	db.mu.Lock()
	p := db.applied
	durable := db.durable
	write := db.lastWrite
	db.mu.Unlock()
	if p == durable {
		return p.index, p.term, nil
	}
	if err = write.wait(); err == nil {
		err = db.repairManifest()
	}
	if err == nil {
		err = db.syncFiles()
	}
	if err == nil {
		err = writeCheckpoint(db.dir, p, db.sync)
	}
	if err != nil {
		db.failed = fmt.Errorf("metadata barrier at index %d: %w", p.index, err)
		return 0, 0, db.failed
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.durable = p
	db.discard()
	return p.index, p.term, nil
}

// Failed reports whether a Barrier has failed.
func (db *DB) Failed() bool {
	db.barrier.Lock()
	defer db.barrier.Unlock()
	return db.failed != nil
}

// syncLogs fsyncs badger's memtable logs, its value log and its manifest, and the directory for
// their names. All other rows are in tables, which badger syncs itself before it deletes a log
// (CreateTable msyncs, and the manifest is synced after each change). A log that disappears
// meanwhile was flushed to such a table.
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

// lockAttemptConflicts takes badger's lock on the directory f, without waiting. It reports whether somebody else
// holds the lock.
func lockAttemptConflicts(f *os.File) (heldByOther bool) {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	return errors.Is(err, unix.EWOULDBLOCK)
}
