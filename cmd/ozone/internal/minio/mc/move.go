package mc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

func (s *session) newMoveCommand() *cobra.Command {
	var recursive bool
	cmd := command("mv SOURCE TARGET", "Copy a file or an object and delete the original",
		func(ctx context.Context, args []string) error {
			c := &copier{session: s, wanted: func(string, entry) bool { return true }, recursive: recursive, moves: true}
			return c.copyAll(ctx, args[:1], args[1])
		})
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "move folders")
	return cmd
}

// move copies one file, and deletes the original once the copy is on stable storage. An original that has changed
// meanwhile stays.
func (c *copier) move(ctx context.Context, j job, meter *transfer.Meter) error {
	var original fs.FileInfo
	source, fromLocal := j.from.(localFolder)
	if fromLocal {
		var err error
		if original, err = os.Stat(source.path(j.name)); errors.Is(err, fs.ErrNotExist) {
			return cli.NotFoundError(source.path(j.name))
		} else if err != nil {
			return err
		}
		awaitNewDate(ctx, original.ModTime(), 0)
	}
	etag, err := c.copy(ctx, j, meter)
	if err != nil {
		return err
	}
	if d, toLocal := j.to.(localFolder); toLocal {
		if err := c.synced.syncFile(d.path(j.newName)); err != nil {
			return err
		}
	}

	errChanged := fmt.Errorf("%s was overwritten during the move, and has not been deleted", j.name)
	if fromLocal {
		now, err := os.Stat(source.path(j.name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the file behind a link may have moved too
			return err
		}
		if err == nil && hasChanged(original, now) {
			return errChanged
		}
	} else if etag != "" {
		ctx = context.WithValue(ctx, ifMatchKey{}, new(`"`+etag+`"`))
	}
	err = j.from.remove(ctx, j.name)
	switch code := minio.ToErrorResponse(err).Code; {
	case code == minio.PreconditionFailed:
		return errChanged
	case code == minio.NoSuchKey || errors.Is(err, fs.ErrNotExist): // somebody else has deleted the original
		return nil
	}
	return err
}

// hasChanged reports whether a file has been replaced or written to. The date of a pipe says nothing.
func hasChanged(before, now fs.FileInfo) bool {
	wasWritten := before.Size() != now.Size() || !before.ModTime().Equal(now.ModTime())
	return !os.SameFile(before, now) || (wasWritten && now.Mode().IsRegular())
}

// awaitNewDate waits until a further change of a file would give it another date than changed. The caller compares
// dates in this unit, or with 0 as exactly as the file system keeps them.
func awaitNewDate(ctx context.Context, changed time.Time, unit time.Duration) {
	const fileClockLag = 20 * time.Millisecond // the kernel dates files with a coarse clock
	if unit == 0 && changed.Nanosecond() == 0 {
		unit = 2 * time.Second // as in FAT, the coarsest
	}
	rest := time.Until(changed.Truncate(unit).Add(unit + fileClockLag))
	if rest > 0 && changed.Before(time.Now()) { // a date in the future could make us wait for very long
		ticks.Sleep(ctx, rest)
	}
}

// syncedFolders are the local folders whose paths survive a power failure. It is safe for concurrent use.
type syncedFolders struct {
	mu    sync.Mutex
	names transfer.Names[struct{}]
}

// syncFile puts a file on stable storage, with the names that lead to it.
func (s *syncedFolders) syncFile(file string) error {
	dir := absolute(filepath.Dir(file))
	if err := errors.Join(atomicfile.Sync(file), syncFolder(dir)); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var synced []string
	for ; dir != filepath.Dir(dir) && s.names.Find(dir) == nil; dir = filepath.Dir(dir) {
		if err := syncFolder(filepath.Dir(dir)); err != nil {
			return err
		}
		synced = append(synced, dir)
	}
	for _, dir := range synced {
		s.names.Add(dir, struct{}{})
	}
	return nil
}

// syncFolder syncs the names in a folder, unless the user may not read it, or its file system has no such call.
func syncFolder(dir string) error {
	err := atomicfile.Sync(dir)
	for _, cannot := range []error{fs.ErrPermission, errors.ErrUnsupported, syscall.EINVAL, syscall.EROFS} {
		if errors.Is(err, cannot) {
			return nil
		}
	}
	return err
}
