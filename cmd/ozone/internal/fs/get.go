package fs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

func printWhole(ctx context.Context, f *files, _ flags, args []string) error {
	return f.print(ctx, args, func(int64) (off, n int64) { return 0, -1 })
}

// shown is the number of bytes that -head and -tail print.
const shown = 1024

func printHead(ctx context.Context, f *files, _ flags, args []string) error {
	return f.print(ctx, args, func(size int64) (off, n int64) { return 0, min(size, shown) })
}

func printTail(ctx context.Context, f *files, _ flags, args []string) error {
	return f.print(ctx, args, func(size int64) (off, n int64) { return max(0, size-shown), min(size, shown) })
}

// print prints a range of each file. part chooses its offset and length from the size of the file.
func (f *files) print(ctx context.Context, args []string, part func(size int64) (off, n int64)) error {
	return f.each(ctx, args, func(found file) error {
		if found.folder {
			return pathError(found.location, errFolder)
		}
		o, err := f.store.GetObject(ctx, found.KeyRef(), "")
		if err != nil {
			return err
		}
		off, n := part(o.Size)
		return cli.ReadKey(ctx, f.store, o, off, n, f.session.Out)
	})
}

// get implements -get: it copies files and folders to the local path in the last argument. With a single argument, it
// copies into the working directory.
func get(ctx context.Context, f *files, given flags, args []string) error {
	target := "."
	if len(args) > 1 {
		target = strings.TrimPrefix(args[len(args)-1], "file://")
		args = args[:len(args)-1]
	}
	info, err := os.Stat(target)
	targetIsFolder := err == nil && info.IsDir()
	return f.sideBySide(ctx, f.countFiles(args), func(g *transfer.Group) error {
		return f.eachSource(ctx, args, func(found file, several bool) error {
			if several && !targetIsFolder { // several sources need an existing folder
				return pathError(target, errNotFound)
			}
			to := target
			if targetIsFolder {
				if !filepath.IsLocal(found.base()) { // a key can end with ".."
					return outsideError(found, target)
				}
				to = filepath.Join(target, found.base())
			}
			return f.fetchAll(ctx, &sourceJobs{files: f, group: g}, found, to, given.has("f"))
		})
	})
}

// outsideError returns the error for a key like "a/../b", which is outside of the folder.
func outsideError(entry file, folder string) error {
	return fmt.Errorf("`%s' would be a file outside of %s", entry.location, folder)
}

// fetchAll copies a file, or everything below a folder, to the local path "to". force lets it replace existing files.
// Each file appears when it is complete.
func (f *files) fetchAll(ctx context.Context, jobs *sourceJobs, source file, to string, force bool) error {
	fetch := func(entry file, local string) error {
		// The keys a/b and a//b have the same local file. Even with -f, one must not overwrite the other.
		if entry.folder {
			if f.targets.HasFile(local) {
				return pathError(local, errNoFolder)
			}
			return os.MkdirAll(local, 0o777)
		}
		switch claim := f.targets.ClaimFile(local, entry.String()); {
		case claim == transfer.Repeated && force:
			return nil
		case claim != transfer.Granted:
			return pathError(local, errExists)
		}
		return jobs.start(entry.size, func(meter *transfer.Meter) error {
			err := cli.FetchKey(ctx, f.session, f.store, entry.KeyRef(), local, force, meter)
			if errors.Is(err, cli.FileExists) {
				return pathError(local, errExists)
			}
			return asNotFound(entry.location, err)
		})
	}
	if err := fetch(source, to); err != nil || !source.folder {
		return err
	}
	return f.walk(ctx, source, func(entry file) error {
		name := strings.TrimPrefix(entry.String(), source.String())
		// A key with ".." must not lead out of the local folder. Join removes the slash with which name may begin.
		if !filepath.IsLocal(filepath.FromSlash(path.Join(".", name))) {
			return outsideError(entry, to)
		}
		return fetch(entry, filepath.Join(to, filepath.FromSlash(name)))
	})
}
