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
	manifestChecksumFile = "MANIFEST.NOTE"
	noteMagic            = "OZMNOTE\x01"
	noteSize             = 8 + 8 + 4 + 8 + 4

	manifestName       = "MANIFEST"
	manifestHeaderSize = 8 // magic and version, before the first change
	changeHeaderSize   = 8 // length u32 and checksum u32 of a change
)

// encodeManifestNote returns the content of the file MANIFEST.NOTE. That file records the length and the checksum of
// badger's MANIFEST, a log of changes, so that Open can detect a truncation. The result is nil if the MANIFEST has no
// complete change yet.
func encodeManifestNote(manifest []byte) []byte {
	length := endOfCompleteChanges(manifest)
	if length == manifestHeaderSize {
		return nil
	}
	note := binary.BigEndian.AppendUint64([]byte(noteMagic), uint64(length))
	note = binary.BigEndian.AppendUint32(note, crc32c.Sum(manifest[:length]))

	// The MANIFEST also gets shorter when badger rewrites it, which is harmless. Open can tell that from a truncation,
	// because a rewritten file begins with a different change.
	firstChangeHeader := manifest[manifestHeaderSize : manifestHeaderSize+changeHeaderSize]
	note = append(note, firstChangeHeader...)

	return binary.BigEndian.AppendUint32(note, crc32c.Sum(note))
}

// endOfCompleteChanges returns the offset after the last complete change in badger's MANIFEST. The file consists of a
// header and a series of changes. Each change has a header of its own, which begins with the length of the payload.
func endOfCompleteChanges(manifest []byte) int {
	end := manifestHeaderSize
	for len(manifest)-end >= changeHeaderSize {
		payloadSize := int(binary.BigEndian.Uint32(manifest[end:]))
		next := end + changeHeaderSize + payloadSize
		if next > len(manifest) {
			break
		}
		end = next
	}
	return end
}

// checkManifest returns ErrCorrupt if badger's MANIFEST has lost or changed bytes that were durable. badger itself
// would accept a truncated file. So a checkpoint records the MANIFEST's length and checksum in a separate file, the
// note. If there is no note, nothing is checked.
func checkManifest(dir string) error {
	note, err := uncached.ReadFile(filepath.Join(dir, manifestChecksumFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !isIntactFile(note, noteMagic, noteSize) {
		return fmt.Errorf("%w: bad note of the manifest in %s", ErrCorrupt, dir)
	}
	durable := decodeNote(note)

	// A missing MANIFEST is treated as an empty one, which fails the comparison.
	manifest, err := uncached.ReadFile(filepath.Join(dir, manifestName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !durable.isConsistentWith(manifest) {
		return fmt.Errorf("%w: the manifest in %s, of %d bytes, is not the one of %d bytes that was made durable",
			ErrCorrupt, dir, len(manifest), durable.length)
	}
	return nil
}

// durableManifest describes badger's MANIFEST as it was at the last checkpoint.
type durableManifest struct {
	length            uint64
	checksum          uint32 // of the first length bytes
	firstChangeHeader []byte
}

// decodeNote decodes the file MANIFEST.NOTE. The caller has verified its size and checksum.
func decodeNote(note []byte) durableManifest {
	const (
		lengthOffset   = len(noteMagic)
		checksumOffset = lengthOffset + 8
		headerOffset   = checksumOffset + 4
	)
	return durableManifest{
		length:            binary.BigEndian.Uint64(note[lengthOffset:]),
		checksum:          binary.BigEndian.Uint32(note[checksumOffset:]),
		firstChangeHeader: note[headerOffset : headerOffset+changeHeaderSize],
	}
}

// isConsistentWith reports whether manifest, the present content of badger's MANIFEST, can have evolved from the
// durable content. The file is a log of changes. badger appends to it, and on rare occasions rewrites it as a whole.
func (d durableManifest) isConsistentWith(manifest []byte) bool {
	const firstChangeHeaderEnd = manifestHeaderSize + changeHeaderSize
	if len(manifest) < firstChangeHeaderEnd {
		return false
	}

	// Appending never alters the header of the first change, so a different header indicates a rewrite. Damage to the
	// header looks the same here. But the header holds the change's checksum, which badger verifies when it reads it.
	wasRewritten := !bytes.Equal(manifest[manifestHeaderSize:firstChangeHeaderEnd], d.firstChangeHeader)
	if wasRewritten {
		return true // the recorded length and checksum no longer apply
	}
	return uint64(len(manifest)) >= d.length && crc32c.Sum(manifest[:d.length]) == d.checksum
}

// repairManifest asks badger to compare its MANIFEST file with the list of tables in its memory, and to rewrite the
// file if it is damaged. Only our patched badger can do that. With the original badger, repairManifest does nothing.
func (db *DB) repairManifest() error {
	patched, ok := any(db.badger).(interface {
		RepairManifest() (repaired bool, err error)
	})
	if !ok {
		return nil
	}
	_, err := patched.RepairManifest()
	return err
}

// syncFiles makes badger's write-ahead logs and its MANIFEST, the list of table files, durable.
//
// It also maintains the note, a small file with the MANIFEST's length and checksum. If the note exists, Open may rely
// on two cheap checks for lost data: the MANIFEST must match the note, and the last commit must be present. Without a
// note, Open has to verify all rows.
func (db *DB) syncFiles() error {
	notePath := filepath.Join(db.dir, manifestChecksumFile)

	// badger has several logs while it flushes a memtable. The last commit is in the newest log, so the cheap checks
	// would miss the loss of an older log. Remove the note to force the full check.
	if mayHaveMultipleLogs(db.dir) {
		db.note = nil
		removeErr := os.RemoveAll(notePath)
		syncErr := syncLogs(db.dir, db.sync)
		return errors.Join(removeErr, syncErr)
	}

	// Read the MANIFEST before syncLogs syncs it, so that the note describes only durable bytes.
	manifest, err := os.ReadFile(filepath.Join(db.dir, manifestName))
	if err != nil {
		return err
	}
	if err := syncLogs(db.dir, db.sync); err != nil {
		return err
	}

	note := encodeManifestNote(manifest)
	if note == nil || bytes.Equal(note, db.note) { // the MANIFEST is empty or unchanged
		return nil
	}
	if err := atomicfile.ReplaceFile(notePath, note, db.sync); err != nil {
		return err
	}
	db.note = note
	return nil
}

// mayHaveMultipleLogs reports whether badger may have a write-ahead log besides the active one. It keeps such a log
// until the log's rows are flushed to a table file.
func mayHaveMultipleLogs(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return true // an older log cannot be ruled out
	}
	logs := slices.DeleteFunc(entries, func(entry fs.DirEntry) bool { return filepath.Ext(entry.Name()) != ".mem" })
	return len(logs) > 1
}
