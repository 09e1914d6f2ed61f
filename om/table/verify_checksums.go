package table

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/dgraph-io/badger/v4"
	badgeropts "github.com/dgraph-io/badger/v4/options"
	badgertable "github.com/dgraph-io/badger/v4/table"
)

// Files returns the numbers of badger's table files, for Verify.
func (db *DB) Files() (ids []uint64) {
	for _, t := range db.badger.Tables() {
		ids = append(ids, t.ID)
	}
	return ids
}

// Verify checks the checksums of the table files with the given ids. Its purpose is to find damage in data that no
// request happens to read. Files that a compaction has deleted in the meantime are ignored.
//
// If a file is damaged, Verify returns ErrCorrupt, and so does every transaction from then on.
func (db *DB) Verify(ids ...uint64) error {
	for _, id := range ids {
		err := db.verifyTable(id)
		if err == nil || db.isFileDeleted(id) {
			continue
		}
		if errors.Is(err, ErrCorrupt) {
			return db.fail(err)
		}
		return err
	}
	return db.Err() // another reader may have found damage
}

// isFileDeleted reports whether a compaction has deleted the table file with this id.
func (db *DB) isFileDeleted(id uint64) bool {
	if slices.Contains(db.Files(), id) {
		return false
	}
	info, err := os.Stat(badgertable.NewFilename(id, db.dir))
	return err != nil || info.Size() == 0 // badger empties a file before it removes it
}

// verifyTable checks one of badger's table files for damage.
func (db *DB) verifyTable(id uint64) error {
	table, err := verifyFile(db.dir, id)
	if err != nil {
		return err
	}

	// Valid checksums do not prove that this is the right file.
	if db.isForeignTable(table) {
		return fmt.Errorf("%w: table %d was replaced by another table", ErrCorrupt, id)
	}

	// The verified bytes may have come from the page cache, which would hide damage on the disk itself.
	return db.compareWithDisk(id, table.Data)
}

// isForeignTable reports whether a table file differs from the one that badger's manifest lists under its id. Only our
// patched badger can tell. Programs that import this module get the original badger, and the result is then false.
func (db *DB) isForeignTable(table *badgertable.Table) bool {
	patched, ok := any(db.badger).(interface{ IsForeign(*badgertable.Table) bool })
	return ok && patched.IsForeign(table)
}

// compareWithDisk repairs a table file that is damaged on the disk, but still intact in the page cache. content is the
// verified content, as read through that cache.
func (db *DB) compareWithDisk(id uint64, content []byte) error {
	path := badgertable.NewFilename(id, db.dir)
	// This read bypasses the page cache. EIO counts as damage, which the write below may repair.
	stored, err := db.readDisk(path)
	if err != nil && !errors.Is(err, syscall.EIO) {
		return err
	}
	// Nothing is to do if the disk agrees, or if a compaction has deleted the table meanwhile.
	if bytes.Equal(stored, content) || !slices.Contains(db.Files(), id) {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0) // in place, because badger has mapped the file
	if err != nil {
		return err
	}
	_, writeErr := f.Write(content)
	syncErr := db.sync(path)
	closeErr := f.Close()
	if err := errors.Join(writeErr, syncErr, closeErr); err != nil {
		return fmt.Errorf("repair table %d, which is damaged on the disk: %w", id, err)
	}
	if stored, _ = db.readDisk(path); !bytes.Equal(stored, content) {
		return fmt.Errorf("%w: the disk does not keep table %d", ErrCorrupt, id)
	}
	db.rewritten.Add(1)
	return nil
}

// Rewritten returns how many tables Verify has repaired from the page cache.
func (db *DB) Rewritten() uint64 { return db.rewritten.Load() }

// Unverified reports whether Open has verified only the indexes of the tables. Each block is still verified when it is
// read. The caller should Verify all Files soon.
func (db *DB) Unverified() bool { return db.verifyPostponed }

// verifyRows detects lost rows during Open: it reads all rows, and compares them with the checksum that the last commit
// has recorded. It skips a read-only database, and if possible a large one.
func (db *DB) verifyRows() error {
	// Reading all rows of a large database would delay the start, so a check for lost files will do. Open has made
	// that check if it found a saved checksum of badger's list of files, the MANIFEST.
	_, err := os.Stat(filepath.Join(db.dir, manifestChecksumFile))
	fileListWasChecked := err == nil
	isLarge := db.verifyPostponed // Open postpones the verification of tables only for a large database
	canSkip := isLarge && fileListWasChecked
	if db.readOnly || canSkip {
		return nil
	}

	view := db.View()
	defer view.Discard()
	ignoreRow := func(_, _ []byte) error { return nil }
	if _, err := view.eachVerifiedRow(ignoreRow); err != nil {
		return err
	}

	// An earlier failure may have marked the database as suspect. It has now proved to be intact.
	return os.RemoveAll(filepath.Join(db.dir, suspectName))
}

// verifyTables verifies the checksums of the table files in dir before badger opens them. It ignores files that are not
// in the manifest, because they are incomplete or were replaced.
//
// For a large database, that would delay the start. If it is safe, verifyTables then verifies nothing and returns
// postponed, and the caller must verify the tables later.
func verifyTables(dir string, o Options) (postponed bool, err error) {
	manifest, err := readManifest(dir, o)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	var size int64
	for id := range manifest.Tables {
		if info, err := os.Stat(badgertable.NewFilename(id, dir)); err == nil { // an error comes again below
			size += info.Size()
		}
	}
	// A database that fails leaves a marker file behind, which stays until the next successful verification.
	_, err = os.Stat(filepath.Join(dir, suspectName))
	suspect := !errors.Is(err, fs.ErrNotExist)
	isLarge := o.VerifyLaterAbove > 0 && size > o.VerifyLaterAbove
	// Unverified tables are safe to use only with our patch of badger. The original skips damaged blocks silently.
	canWait := Patched() && !suspect
	if isLarge && canWait {
		return true, nil
	}
	for id := range manifest.Tables {
		if _, err := verifyFile(dir, id); err != nil {
			return false, err
		}
	}
	return false, nil
}

func readManifest(dir string, o Options) (manifest badger.Manifest, err error) {
	f, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if err != nil {
		return manifest, err
	}
	defer f.Close()
	if manifest, _, err = badger.ReplayManifestFile(f, 0, badgerOptions(dir, o)); err != nil {
		err = fmt.Errorf("%w: manifest: %w", ErrCorrupt, err)
	}
	return manifest, err
}

// verifyFile loads one of badger's SST files, verifies its checksums, and returns it. A missing or damaged file yields
// ErrCorrupt. The file (up to 64 MiB) is read at once, because the page faults of mmap would make a hard disk seek.
func verifyFile(dir string, id uint64) (t *badgertable.Table, err error) {
	b, err := os.ReadFile(badgertable.NewFilename(id, dir))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO) {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	} else if err != nil {
		return nil, err
	}
	defer func() {
		if p := recover(); p != nil { // badger parses the footer before verifying it, so damage can make it panic
			err = fmt.Errorf("%w: table %d makes no sense: %v", ErrCorrupt, id, p)
		}
	}()
	t, err = badgertable.OpenInMemoryTable(b, id, &badgertable.Options{ChkMode: badgeropts.OnBlockRead})
	if err == nil {
		err = t.VerifyChecksum()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: table %d: %w", ErrCorrupt, id, err)
	}
	return t, nil
}
