package mc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

func (s *session) newMoveCommand() *cobra.Command {
	var recursive bool
	cmd := command("mv SOURCE TARGET", "Copy a file or an object and delete the original",
		func(ctx context.Context, args []string) error {
			return s.moveAll(ctx, args[0], args[1], recursive)
		})
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "move folders")
	return cmd
}

// moveAll moves a file or, if recursive is set, a folder. A folder may take up to three passes.
func (s *session) moveAll(ctx context.Context, source, target string, recursive bool) error {
	pass := func(c *copier) error {
		c.session = s
		c.wanted = func(string, entry) bool { return true }
		c.recursive = recursive
		c.moves = true
		return c.copyAll(ctx, []string{source}, target)
	}
	fromLocal, sourceErr := s.isLocal(source)
	toLocal, targetErr := s.isLocal(target)
	if err := cmp.Or(sourceErr, targetErr); err != nil {
		return err
	}
	// Two names may have one file. If one of them moved first, the repeated command would replace it with the other.
	if recursive && toLocal {
		if _, err := splitListError(pass(&copier{onlyClaims: true})); err != nil {
			return err
		}
	}
	// A link can be read only as long as its file is there, and the links between them.
	if recursive && fromLocal {
		links := &copier{onlyLinks: true}
		if _, err := splitListError(pass(links)); err != nil {
			return err
		}
		for path := range links.copiedLinks.Range {
			// A link holds no content, so only a file that has replaced it must stay.
			isLink, err := isSymlink(path.(string))
			if isLink {
				err = os.Remove(path.(string))
			}
			if err != nil {
				return err
			}
		}
	}
	return pass(new(copier))
}

func isSymlink(path string) (bool, error) {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0, err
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
	copied, err := c.copy(ctx, j, meter)
	if err != nil {
		return err
	}
	if d, toLocal := j.to.(localFolder); toLocal {
		if err := c.synced.syncFile(d.path(j.newName)); err != nil {
			return err
		}
	}

	if c.onlyLinks {
		c.copiedLinks.Store(j.source(), nil)
		return nil
	}
	if bucket, isRemote := j.from.(bucketFolder); isRemote {
		return c.originals.delete(ctx, bucket, j.name, copied)
	}
	now, err := os.Stat(source.path(j.name))
	if err == nil && hasChanged(original, now) {
		return overwrittenError(j.name)
	}
	if err == nil {
		err = source.remove(ctx, j.name)
	}
	if errors.Is(err, fs.ErrNotExist) { // somebody else has deleted the original
		return nil
	}
	return err
}

func overwrittenError(name string) error {
	return fmt.Errorf("%s was overwritten during the move, and has not been deleted", name)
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
