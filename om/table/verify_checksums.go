package table

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	badgeropts "github.com/dgraph-io/badger/v4/options"
	badgertable "github.com/dgraph-io/badger/v4/table"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// Verify reads every table and verifies its checksums. It returns ErrCorrupt for a mismatch. Normal
// reads do not detect it: badger's Get, its iterators and its compactions treat a block with a
// wrong checksum as a block without rows.
func (db *DB) Verify() error {
	return verified(db.b.VerifyChecksum)
}

// verifyTables verifies all tables in dir before badger opens it and starts compactions. It ignores
// files that are not in the manifest, because they are incomplete or were replaced.
func verifyTables(dir string, o badger.Options) error {
	f, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	manifest, _, err := badger.ReplayManifestFile(f, o.ExternalMagicVersion, o)
	if err != nil {
		return fmt.Errorf("%w: manifest: %w", ErrCorrupt, err)
	}
	var g errgroup.Group
	g.SetLimit(4)
	for id := range manifest.Tables {
		g.Go(func() error { return verified(func() error { return verifyTable(dir, id) }) })
	}
	return g.Wait()
}

func verifyTable(dir string, id uint64) error {
	f, err := os.Open(badgertable.NewFilename(id, dir))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	// Map the file like badger, to save memory: a table takes up to 64 MiB.
	b, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("map table %d of %d bytes: %w", id, info.Size(), err)
	}
	defer func() { _ = unix.Munmap(b) }()
	t, err := badgertable.OpenInMemoryTable(b, id, &badgertable.Options{Compression: badgeropts.None})
	if err != nil {
		return fmt.Errorf("table %d: %w", id, err)
	}
	return t.VerifyChecksum()
}

// verified calls check and turns its errors and panics into ErrCorrupt. badger can panic, because
// it uses the trailer of a block before it verifies the checksum.
func verified(check func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: a table makes no sense: %v", ErrCorrupt, p)
		}
	}()
	if err := check(); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return nil
}
