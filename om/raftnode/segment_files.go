package raftnode

// raft-wal keeps its last segment open. If another program deletes or replaces the file, writes still succeed, but the
// next start does not find them. So each sync looks up the file's name, and restores the file if necessary.

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/system/fileid"
)

// segmentFiles is the file system for raft-wal. Its writable files are of type segmentFile.
type segmentFiles struct {
	types.VFS
	metaDBID fileid.ID // of raft-wal's list of segments, by which the log's own directory is recognized
	log      *zerolog.Logger

	isOnlyCopy bool        // see Node.hasOnlyCopy
	wasMissing atomic.Bool // a write has found the log's directory deleted or moved
}

// checkDirNotReplaced returns an error if dir now holds a different raft log than the one that was opened. That happens
// when a disk is mounted over the directory. The caller must then not create or delete any file there.
//
// A log is recognized by the file id of its metadata database, in which raft-wal lists the segments. hasMetaDB reports
// whether dir has such a file at all.
func (s *segmentFiles) checkDirNotReplaced(dir string) (hasMetaDB bool, err error) {
	id, err := fileid.Lookup(filepath.Join(dir, metadb.FileName))
	if err != nil {
		// A missing or inaccessible file is no sign of another log. The scrub or the next start reports the problem.
		return false, nil
	}
	if id != s.metaDBID {
		return true, fmt.Errorf("%s was replaced while it was in use, perhaps because its disk was mounted late. "+
			"Start again to use what is there", dir)
	}
	return true, nil
}

// Delete implements types.VFS.
func (s *segmentFiles) Delete(dir, name string) error {
	if _, err := s.checkDirNotReplaced(dir); err != nil {
		return err
	}
	return s.VFS.Delete(dir, name)
}

// Create creates a segment file of the given size, and opens it for writing. It implements types.VFS.
func (s *segmentFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	// If a disk has been mounted over dir, the new file would end up in the raft log on that disk.
	if _, err := s.checkDirNotReplaced(dir); err != nil {
		return nil, err
	}

	file, err := s.VFS.Create(dir, name, size)
	if ballast.IsFull(err) {
		// raft-wal allocates the whole segment up front. A sparse file needs space only as entries are written, so the
		// log can go on even on a nearly full disk.
		file, err = s.createSparse(dir, name, size)
	}
	if err != nil {
		return nil, err
	}
	return s.wrap(file, filepath.Join(dir, name))
}

// createSparse creates a segment on a disk that has no space for all of it. Each write then allocates its own space.
func (s *segmentFiles) createSparse(dir, name string, size uint64) (types.WritableFile, error) {
	path := filepath.Join(dir, name)
	// Even an empty file may not fit. Retry then frees the ballast, which is space set aside for a full disk, and tries
	// again.
	err := ballast.Retry(path, func() error {
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			return err
		}
		return os.Truncate(path, int64(size))
	})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(atomicfile.Sync(path), atomicfile.Sync(dir)); err != nil {
		return nil, err
	}
	return s.VFS.OpenWriter(dir, name)
}

// OpenWriter implements types.VFS.
func (s *segmentFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := s.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return s.wrap(file, filepath.Join(dir, name))
}

func (s *segmentFiles) wrap(file types.WritableFile, path string) (types.WritableFile, error) {
	id, err := fileid.Lookup(path)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("look up %s: %w", path, err), file.Close())
	}
	return &segmentFile{WritableFile: file, files: s, path: path, id: id}, nil
}

// segmentFile is a segment that is open for writing. raft-wal calls only ReadAt concurrently with other methods.
type segmentFile struct {
	types.WritableFile
	replacing sync.RWMutex // protects WritableFile against readers

	files *segmentFiles
	path  string
	id    fileid.ID
}

// ReadAt implements io.ReaderAt.
func (f *segmentFile) ReadAt(p []byte, offset int64) (int, error) {
	f.replacing.RLock()
	defer f.replacing.RUnlock()
	return f.WritableFile.ReadAt(p, offset)
}

// WriteAt implements io.WriterAt.
func (f *segmentFile) WriteAt(p []byte, offset int64) (n int, err error) {
	err = ballast.Retry(f.path, func() (err error) {
		n, err = f.WritableFile.WriteAt(p, offset)
		return err
	})
	return n, err
}

// Sync makes the segment durable, and writes it back to its path if another program has deleted or replaced the file.
// Writes to such a file still succeed, but the next start would not find them.
func (f *segmentFile) Sync() error {
	if err := f.WritableFile.Sync(); err != nil {
		return err
	}
	if !f.wasDeletedOrReplaced() {
		return nil
	}

	// If the whole directory was replaced, it may belong to another raft log, whose files must not be overwritten. The
	// check recognizes the directory by the log's metadata file, and also reports whether that file exists.
	hasMetaDB, err := f.files.checkDirNotReplaced(filepath.Dir(f.path))
	if err != nil {
		return err
	}
	if !hasMetaDB {
		return f.files.noteMissingLog(filepath.Dir(f.path)) // restoring one segment would not bring the log back
	}
	f.files.log.Warn().Str("file", f.path).Msg("a file of the raft log was deleted or replaced, and is written again")
	return f.restore()
}

// wasDeletedOrReplaced reports whether the segment's path is known not to lead to the open file any more.
func (f *segmentFile) wasDeletedOrReplaced() bool {
	idAtPath, err := fileid.Lookup(f.path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) // other errors prove nothing
	}
	return idAtPath != f.id
}

// restore recreates a segment file that another program has deleted or replaced. The content is still readable through
// the open file, so restore copies it to a new file at the original path, and switches to the new file.
func (f *segmentFile) restore() error {
	content, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	if err := atomicfile.ReplaceFile(f.path, content, atomicfile.Sync); err != nil {
		return err
	}

	newID, err := fileid.Lookup(f.path)
	if err != nil {
		return err
	}
	newFile, err := f.files.VFS.OpenWriter(filepath.Split(f.path))
	if err != nil {
		return err
	}

	f.replacing.Lock() // waits for readers of the old file
	defer f.replacing.Unlock()
	oldFile := f.WritableFile
	f.WritableFile = newFile
	f.id = newID
	return oldFile.Close()
}
