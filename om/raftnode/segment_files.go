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
	list fileid.ID // of raft-wal's list of segments, by which the log's own directory is recognized
	log  *zerolog.Logger
}

// checkList fails if dir has another list of segments than the open one. No file may then be created or deleted in dir.
// A missing list is no error here, because the check and the next start report that damage.
func (s *segmentFiles) checkList(dir string) (present bool, err error) {
	list, err := fileid.Lookup(filepath.Join(dir, metadb.FileName))
	if err == nil && list != s.list {
		return true, fmt.Errorf("%s was replaced while it was in use, perhaps because its disk was mounted late. "+
			"Start again to use what is there", dir)
	}
	return err == nil, nil
}

// Delete implements types.VFS.
func (s *segmentFiles) Delete(dir, name string) error {
	if _, err := s.checkList(dir); err != nil {
		return err
	}
	return s.VFS.Delete(dir, name)
}

// Create implements types.VFS.
func (s *segmentFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if _, err := s.checkList(dir); err != nil { // another log may have been mounted at dir
		return nil, err
	}
	file, err := s.VFS.Create(dir, name, size)
	if ballast.IsFull(err) {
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

// Sync makes the content durable under the segment's name. It fails if the path leads to another log, as after a mount
// over one of its folders.
func (f *segmentFile) Sync() error {
	if err := f.WritableFile.Sync(); err != nil {
		return err
	}
	id, err := fileid.Lookup(f.path)
	wasDeleted := errors.Is(err, fs.ErrNotExist)
	wasReplaced := err == nil && id != f.id
	if !wasDeleted && !wasReplaced {
		return nil
	}
	// Restore the file only in the log's own directory, which is recognised by its list of segments. If the list is
	// gone too, the scrub or the next start reports the damage.
	if present, err := f.files.checkList(filepath.Dir(f.path)); err != nil || !present {
		return err
	}
	f.files.log.Warn().Str("file", f.path).Msg("a file of the raft log was deleted or replaced, and is written again")
	return f.restore()
}

// restore copies the open file to its path, and continues with the copy.
func (f *segmentFile) restore() error {
	content, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	if err := atomicfile.ReplaceFile(f.path, content, atomicfile.Sync); err != nil {
		return err
	}
	id, err := fileid.Lookup(f.path)
	if err != nil {
		return err
	}
	restored, err := f.files.VFS.OpenWriter(filepath.Split(f.path))
	if err != nil {
		return err
	}
	f.replacing.Lock()
	defer f.replacing.Unlock()
	lost := f.WritableFile
	f.WritableFile = restored
	f.id = id
	return lost.Close()
}
