package backend

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
)

// folder is the absolute path of a backup on a file system. Each file has one version.
type folder string

func openFolder(dir string) (folder, error) {
	dir, err := filepath.Abs(dir)
	return folder(dir), err
}

// Locate returns the absolute path of a folder, and the number of its file system, which is 0 if it is unknown.
func Locate(ctx context.Context, dir string) (absolute string, device uint64) {
	absolute, _ = filepath.Abs(dir) // after an error, the backup cannot be opened either
	device, _ = unlessHanging(ctx, func() (uint64, error) {
		var found syscall.Stat_t
		err := syscall.Stat(dir, &found)
		return uint64(found.Dev), err
	})
	return absolute, device
}

func (f folder) String() string { return string(f) }

func (f folder) path(name string) string { return filepath.Join(string(f), filepath.FromSlash(name)) }

// unlessHanging returns the result of op. A system call on a disk that hangs cannot be interrupted, so op is left
// behind if it still runs a second after ctx has ended.
func unlessHanging[T any](ctx context.Context, op func() (T, error)) (none T, _ error) {
	if ctx.Err() != nil {
		return none, ctx.Err()
	}
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = op()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return result, err
	case <-time.After(time.Second):
		return none, ctx.Err()
	}
}

func (f folder) put(ctx context.Context, name string, data []byte, _ time.Time) (string, error) {
	return unlessHanging(ctx, func() (string, error) { return "", f.write(name, data) })
}

func (f folder) write(name string, data []byte) error {
	if err := atomicfile.MkdirAll(filepath.Dir(f.path(name)), 0o700); err != nil {
		return err
	}
	err := atomicfile.ReplaceFile(f.path(name), data, atomicfile.Sync)
	if err != nil {
		_ = os.Remove(f.path(name) + ".tmp") // it may have filled the disk
	}
	return err
}

func (f folder) get(ctx context.Context, name, _ string, off, n int64) ([]byte, error) {
	return unlessHanging(ctx, func() ([]byte, error) { return f.read(name, off, n) })
}

// read returns up to n bytes of a file, from offset off. Bad sectors are no error, but read as zeros. The damage shows
// later, when the affected segments of the file fail to decrypt.
func (f folder) read(name string, off, n int64) ([]byte, error) {
	file, err := os.Open(f.path(name))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data := make([]byte, n)
	reader := sectors.NewReader(sectors.OSFile{File: file})
	bytesRead, err := reader.ReadAt(data, off)
	if err == io.EOF {
		err = nil
	}
	if err == nil && reader.FoundBadSector() {
		// A disk that is gone fails every read too. That is an outage, and must not look like a damaged file.
		err = f.checkAnswers()
	}
	return data[:bytesRead], err
}

// checkAnswers returns an error if the disk can read neither key file. Otherwise every restore point of one sector
// would count as damaged while the disk is away.
func (f folder) checkAnswers() error {
	_, err := uncached.ReadStart(f.path(keyFile), maxKeyFile)
	if err != nil {
		_, err = uncached.ReadStart(f.path(keyCopy), maxKeyFile)
	}
	return err
}

func (f folder) list(ctx context.Context, prefix string) ([]version, error) {
	return unlessHanging(ctx, func() ([]version, error) { return f.walk(prefix) })
}

func (f folder) folders(ctx context.Context, parent string) (names []string, _ error) {
	entries, err := unlessHanging(ctx, func() ([]fs.DirEntry, error) { return os.ReadDir(f.path(parent)) })
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// walk returns the files of the backup whose paths begin with prefix. It ignores files and folders that vanish during
// the walk.
func (f folder) walk(prefix string) (files []version, err error) {
	root := path.Dir(prefix)
	err = fs.WalkDir(os.DirFS(string(f)), root, func(name string, e fs.DirEntry, err error) error {
		if name == "lost+found" { // it belongs to the file system
			return fs.SkipDir
		}
		if err != nil {
			return unlessMissing(err)
		}
		wanted := strings.HasPrefix(name, prefix)
		if e.IsDir() {
			if wanted || name == root {
				return nil
			}
			return fs.SkipDir
		}
		if !wanted || isHalfWrittenKeyFile(name) {
			return nil
		}
		info, err := e.Info()
		if err != nil {
			return unlessMissing(err)
		}
		files = append(files, version{name: name, size: info.Size()})
		return nil
	})
	return files, err
}

// isHalfWrittenKeyFile recognizes the temporary file that remains if a process crashes while it creates a repository.
// Listings omit this file. Otherwise the next attempt to create the repository would reject the folder as not empty.
func isHalfWrittenKeyFile(name string) bool { return strings.HasSuffix(name, keyFile+".tmp") }

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (f folder) remove(ctx context.Context, name string) error {
	_, err := unlessHanging(ctx, func() (any, error) {
		if err := os.Remove(f.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		_ = os.Remove(filepath.Dir(f.path(name))) // if it is empty
		return nil, nil
	})
	return err
}

func (f folder) removeVersion(ctx context.Context, v version) error { return f.remove(ctx, v.name) }

func (f folder) lock(context.Context, version, time.Time) error { return errors.ErrUnsupported }

func (f folder) hasLocks(context.Context) (bool, error) { return false, nil }
