package raftnode

// raft-wal keeps its last segment open. If another program deletes or replaces the file, writes still succeed, but the
// next start does not find them. So each sync looks up the file's name, and restores the file if necessary.

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// segmentFiles is the file system for raft-wal. Its writable files are of type segmentFile.
type segmentFiles struct {
	types.VFS
	list fileID // of raft-wal's list of segments, by which the log's own directory is recognized
	log  *zerolog.Logger
}

// Create implements types.VFS.
func (s *segmentFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := s.VFS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	return s.wrap(file, filepath.Join(dir, name))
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
	id, err := identify(path)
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
	id    fileID
}

// ReadAt implements io.ReaderAt.
func (f *segmentFile) ReadAt(p []byte, offset int64) (int, error) {
	f.replacing.RLock()
	defer f.replacing.RUnlock()
	return f.WritableFile.ReadAt(p, offset)
}

// Sync makes the content durable under the segment's name. It fails if the path leads to another log, as after a mount
// over one of its folders.
func (f *segmentFile) Sync() error {
	if err := f.WritableFile.Sync(); err != nil {
		return err
	}
	dir := filepath.Dir(f.path)
	switch list, err := identify(filepath.Join(dir, metadb.FileName)); {
	case err != nil:
		return nil // the check and the next start report a missing list as damage
	case list != f.files.list:
		return fmt.Errorf("%s was replaced while it was in use, perhaps because its disk was mounted late. "+
			"Start again to use what is there", dir)
	}
	id, err := identify(f.path)
	if lost := errors.Is(err, fs.ErrNotExist) || (err == nil && id != f.id); !lost {
		return nil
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
	id, err := identify(f.path)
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
	f.WritableFile, f.id = restored, id
	return lost.Close()
}

// fileID identifies a file as long as the file is open.
type fileID struct{ device, inode uint64 }

func identifyByStat(path string) (fileID, error) {
	var info unix.Stat_t
	err := unix.Stat(path, &info)
	return fileID{uint64(info.Dev), info.Ino}, err
}
