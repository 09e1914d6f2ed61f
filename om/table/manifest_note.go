package table

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
)

// badger treats a truncated MANIFEST like one with a torn last change, and continues without the
// tables that the lost part lists. So a Barrier records the length and the checksum of the MANIFEST
// in a note. The MANIFEST only grows, except when badger rewrites it, which is rare. Then its first
// change is different.
//
// The note consists of magic (8 bytes), length u64, CRC32C u32 of that many bytes of the MANIFEST,
// the head of its first change (length and checksum, 8 bytes), and CRC32C u32 of all the above.
const (
	noteName  = "MANIFEST.NOTE"
	noteMagic = "OZMNOTE\x01"
	noteSize  = 8 + 8 + 4 + 8 + 4

	manifestName = "MANIFEST"
	manifestHead = 8 // magic and version, before the first change
	changeHead   = 8 // length u32 and checksum u32 of a change
)

// manifestNote returns the note with which Open can detect that badger's MANIFEST was truncated, or nil if the MANIFEST
// has no complete change.
func manifestNote(manifest []byte) []byte {
	// Find the end of the last complete change. The head of each change begins with its length.
	end := manifestHead
	for len(manifest)-end >= changeHead {
		next := end + changeHead + int(binary.BigEndian.Uint32(manifest[end:]))
		if next > len(manifest) { // the last change is incomplete
			break
		}
		end = next
	}
	if end == manifestHead {
		return nil
	}
	// The note has the length and the checksum of the MANIFEST up to there; the head of the first change, which differs
	// once badger has rewritten the file; and its own checksum.
	b := binary.BigEndian.AppendUint64([]byte(noteMagic), uint64(end))
	b = binary.BigEndian.AppendUint32(b, crc32c.Sum(manifest[:end]))
	b = append(b, manifest[manifestHead:manifestHead+changeHead]...)
	return binary.BigEndian.AppendUint32(b, crc32c.Sum(b))
}

// checkManifest returns ErrCorrupt if badger's MANIFEST has lost or changed bytes that were durable. The note, a file
// from the last checkpoint, has their length and checksum. Without a note, nothing is checked.
func checkManifest(dir string) error {
	note, err := uncached.ReadFile(filepath.Join(dir, noteName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !isIntactFile(note, noteMagic, noteSize) {
		return fmt.Errorf("%w: bad note of the manifest in %s", ErrCorrupt, dir)
	}
	manifest, err := uncached.ReadFile(filepath.Join(dir, manifestName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	length := binary.BigEndian.Uint64(note[8:])
	checksum := binary.BigEndian.Uint32(note[16:])
	firstChange := note[20:28]
	if len(manifest) >= manifestHead+changeHead {
		wasRewritten := !bytes.Equal(manifest[manifestHead:manifestHead+changeHead], firstChange)
		if wasRewritten { // by badger, so the note does not apply
			return nil
		}
		if uint64(len(manifest)) >= length && crc32c.Sum(manifest[:length]) == checksum {
			return nil
		}
	}
	return fmt.Errorf("%w: the manifest in %s, of %d bytes, is not the one of %d bytes that was made durable",
		ErrCorrupt, dir, len(manifest), length)
}

// repairManifest has our patch of badger write a damaged MANIFEST again, so that no note vouches for the damage.
func (db *DB) repairManifest() error {
	patched, ok := any(db.b).(interface{ RepairManifest() (bool, error) })
	if !ok {
		return nil
	}
	_, err := patched.RepairManifest()
	return err
}

// syncFiles makes the logs and the manifest durable, and then writes the note. The note is a file with the length and
// the checksum of the manifest.
//
// Invariant: while there is a note, each row of the checkpoint is in a table that the note covers, or in the one log
// that has the applied row. Open notices the loss of either without reading the rows. An older log that is still being
// flushed could be lost unnoticed, so such a checkpoint gets no note, and Open adds up the rows.
func (db *DB) syncFiles() error {
	entries, err := os.ReadDir(db.dir)
	logs := slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return filepath.Ext(e.Name()) != ".mem" })
	// An older log exists, or that cannot be ruled out. So remove the note, and only sync.
	if err != nil || len(logs) > 1 {
		db.note = nil
		removeErr := os.RemoveAll(filepath.Join(db.dir, noteName))
		syncErr := syncLogs(db.dir, db.sync)
		return errors.Join(removeErr, syncErr)
	}
	// The manifest is read before the sync, so that the note covers only durable bytes.
	manifest, err := os.ReadFile(filepath.Join(db.dir, manifestName))
	if err != nil {
		return err
	}
	if err := syncLogs(db.dir, db.sync); err != nil {
		return err
	}
	note := manifestNote(manifest)
	if note == nil || bytes.Equal(note, db.note) {
		return nil
	}
	if err := atomicfile.ReplaceFile(filepath.Join(db.dir, noteName), note, db.sync); err != nil {
		return err
	}
	db.note = note
	return nil
}
