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
)

// The marker file consists of magic (8 bytes), index u64, term u64, and CRC32C u32 of all the above.
const (
	markerName  = "MARKER"
	markerMagic = "OZMARK\x00\x01"
	markerSize  = 8 + 8 + 8 + 4
)

func readMarker(dir string) (position, error) {
	b, err := os.ReadFile(filepath.Join(dir, markerName))
	if errors.Is(err, fs.ErrNotExist) {
		return position{}, nil
	}
	if err != nil {
		return position{}, err
	}
	if len(b) != markerSize || string(b[:8]) != markerMagic ||
		crc32c.Sum(b[:24]) != binary.BigEndian.Uint32(b[24:]) {
		return position{}, fmt.Errorf("%w: bad marker in %s", ErrCorrupt, dir)
	}
	return position{binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])}, nil
}

// writeMarker replaces the marker atomically and durably.
func writeMarker(dir string, p position, sync func(string) error) error {
	b := []byte(markerMagic)
	b = binary.BigEndian.AppendUint64(b, p.index)
	b = binary.BigEndian.AppendUint64(b, p.term)
	b = binary.BigEndian.AppendUint32(b, crc32c.Sum(b))
	return atomicfile.ReplaceFile(filepath.Join(dir, markerName), b, sync)
}

// Barrier makes everything durable that was applied before the call. Then it moves the marker to
// this position and returns it. Commits and views can run at the same time. After an error, the
// content of the disk is unknown, because a second fsync may succeed without writing anything. So
// every later Barrier fails, and om must stop.
func (db *DB) Barrier() (index, term uint64, err error) {
	if db.ro {
		return 0, 0, errors.New("barrier of a read-only database")
	}
	db.barrier.Lock()
	defer db.barrier.Unlock()
	if db.failed != nil {
		return 0, 0, db.failed
	}
	db.mu.Lock()
	p, durable := db.applied, db.durable
	db.mu.Unlock()
	if p == durable {
		return p.index, p.term, nil
	}
	if err = db.syncFiles(); err == nil {
		err = writeMarker(db.dir, p, db.sync)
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
		if !strings.HasSuffix(name, ".mem") && !strings.HasSuffix(name, ".vlog") && name != "MANIFEST" {
			continue
		}
		if err := sync(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return sync(dir)
}

// isLocked reports whether another file handle has badger's lock. If not, f has it afterwards.
func isLocked(f *os.File) bool {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	return errors.Is(err, unix.EWOULDBLOCK)
}
