package ombackup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A base is a complete backup. The folder beside it, with this suffix after the base's name, has files with the changes
// since then. Each begins where the one before it ends, and their names are in this order.
const changesSuffix = ".changes"

// changesID is the id of a part that is a whole file of changes.
const changesID = "changes"

const (
	// A new base is due when the changes have a quarter of the size of the old one, because they take much longer to
	// restore. It is also due after a week, which limits the number of files, and how long erased names remain.
	baseToChangesRatio = 4
	maxSpan            = 7 * 24 * time.Hour
)

// ErrNeedsBase means that there is no intact backup, or that om no longer has the changes since then.
var ErrNeedsBase = errors.New("the last backup cannot be continued")

// ChangesPart returns the response with a file of changes.
func ChangesPart(h Header, changes []byte) (*ompb.BackupPart, error) {
	var file bytes.Buffer
	err := Write(&file, h, func(w io.Writer) error { _, err := w.Write(changes); return err })
	return &ompb.BackupPart{Id: changesID, Size: uint64(file.Len()), Index: h.Index, Data: file.Bytes()}, err
}

// Chain is a base and the end of its changes.
type Chain struct {
	Base File
	Last File // the base if there are no changes
}

// Newest returns the newest chain of backups in dir, so that the caller can continue it. A chain consists of a full
// backup, called its base, and the incremental backups that build on the base.
//
// The error is ErrNeedsBase if the caller must make a full backup instead. It also wraps ErrDamaged if damage is the
// reason.
func Newest(dir string) (Chain, error) {
	bases, err := List(dir) // oldest first
	if err != nil {
		return Chain{}, err
	}
	if len(bases) == 0 {
		return Chain{}, ErrNeedsBase
	}
	for _, base := range bases {
		if base.hasDamagedHeader() { // its age is unknown, so this base might be the newest
			return Chain{}, damaged(base.Path, fmt.Errorf("its header is unreadable, so %w", ErrNeedsBase))
		}
	}

	chain := Chain{Base: bases[len(bases)-1]}
	chain.Last, err = lastOfChain(chain.Base.Path)
	if errors.Is(err, ErrDamaged) {
		return chain, fmt.Errorf("%w, so %w", err, ErrNeedsBase)
	}
	return chain, err
}

// lastOfChain returns the last incremental backup that builds on the full backup at basePath, or the full backup itself
// if there is none. After an error, only the path of the result is meaningful.
func lastOfChain(basePath string) (File, error) {
	paths, err := chainOf(basePath) // always includes basePath, even after an error
	lastPath := paths[len(paths)-1]
	if err != nil {
		return File{Path: lastPath}, err
	}
	header, err := readHeaderOf(lastPath)
	return File{Path: lastPath, Header: header}, err
}

// Dir returns the folder for the changes.
func (c Chain) Dir() string { return c.Base.Path + changesSuffix }

// Verify reads all files of the chain from the disk, and returns an error if one is damaged or missing.
func (c Chain) Verify() error {
	files, listErr := chainOf(c.Base.Path)
	// An intact copy in the page cache would hide damage on the disk. Evicting is harmless even if the list is partial.
	for _, path := range files {
		uncached.Evict(path)
	}
	if listErr != nil {
		return listErr
	}

	_, _, err := verifyChain(files)
	return err
}

// NewBaseDue reports whether the chain has become so old or so large that the next backup should be a complete one.
// No base is due until the chain spans minSpan, so that an operator can go back that far.
func (c Chain) NewBaseDue(minSpan time.Duration) bool {
	span := c.Last.Time.Sub(c.Base.Time).Abs() // the clock may have been set back
	if span < minSpan {
		return false
	}
	return span > maxSpan || c.sizeOfChanges() > fileSize(c.Base.Path)/baseToChangesRatio
}

// sizeOfChanges returns the total size of the files that follow the base.
func (c Chain) sizeOfChanges() (total int64) {
	files, _ := chainOf(c.Base.Path) // Newest reports the errors
	for _, path := range files[1:] {
		total += fileSize(path)
	}
	return total
}

// fileSize returns the size of a file in bytes, or 0 if the size is unknown.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// chainOf returns base, the path of a full backup, followed by the paths of its incremental backups, oldest first.
// Those are in the folder base + changesSuffix. Even with an error, the result has the paths that were found.
func chainOf(base string) ([]string, error) {
	files := []string{base}
	entries, err := os.ReadDir(base + changesSuffix)
	if errors.Is(err, os.ErrNotExist) {
		return files, nil
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), Suffix) {
			files = append(files, filepath.Join(base+changesSuffix, e.Name()))
		}
	}
	return files, err
}

// filesToRestore returns the files that must be read, in order, to restore the backup at path.
//
// A full backup (a base) needs only itself. Its incremental backups are in a folder next to it, named BASE.changes.
// Each of them needs the base and all earlier files in that folder.
func filesToRestore(path string) ([]string, error) {
	absPath, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	base, isIncremental := strings.CutSuffix(filepath.Dir(absPath), changesSuffix)
	if !isIncremental {
		return []string{path}, nil
	}

	chain, err := chainOf(base)
	if err != nil {
		return nil, err
	}
	position := slices.Index(chain, absPath)
	if position < 0 {
		return nil, fmt.Errorf("%s: %w", path, os.ErrNotExist)
	}
	return chain[:position+1], nil
}

// verifyChain verifies a full backup (the base) and the incremental backups that follow it. Each file must continue at
// the raft index where the previous one ends.
//
// It returns the path and the header of the last good file, even with an error. The path is "" if the base is bad.
func verifyChain(files []string) (last string, h Header, err error) {
	for _, path := range files {
		next, err := Verify(path)
		if err != nil {
			return last, h, err
		}
		if next.After != h.Index { // both are 0 for the base
			gap := fmt.Errorf("the backup of entry %d, which it continues, is missing", next.After)
			return last, h, damaged(path, gap)
		}
		last = path
		h = next
	}
	return last, h, nil
}

// Open returns the header of the backup at path, and the decompressed stream from which it can be restored. If the
// backup is incremental, the stream spans several files: the full backup, and then each incremental backup up to path.
// openFile verifies the checksum of each file when the stream reaches it.
func Open(path string) (Header, io.ReadCloser, error) {
	files, err := filesToRestore(path)
	if err != nil {
		return Header{}, nil, err
	}
	header, err := readHeaderOf(path)
	if err != nil {
		return header, nil, err
	}
	_, fullBackup, err := openFile(files[0])
	if err != nil {
		return header, nil, err
	}
	return header, &joined{ReadCloser: fullBackup, rest: files[1:]}, nil
}

// joined is the stream of several files.
type joined struct {
	io.ReadCloser
	rest []string
}

// Read reads from the current file, and opens the next one at its end.
func (j *joined) Read(p []byte) (int, error) {
	n, err := j.ReadCloser.Read(p)
	if err != io.EOF || len(j.rest) == 0 {
		return n, err
	}
	_, next, err := openFile(j.rest[0])
	if err != nil {
		return n, err
	}
	err = j.Close() // closes only the file that has ended
	j.ReadCloser = next
	j.rest = j.rest[1:]
	if n == 0 && err == nil {
		return j.Read(p)
	}
	return n, err
}
