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
		if !found.folder {
			return f.fetch(ctx, found, to, given.has("f"))
		}
		return f.fetchFolder(ctx, found, to, given.has("f"))
	})
}

// outsideError returns the error for a key like "a/../b", which is outside of the folder.
func outsideError(entry file, folder string) error {
	return fmt.Errorf("`%s' would be a file outside of %s", entry.location, folder)
}

// fetchFolder copies everything below a folder into the local folder "to". force lets it replace existing files.
func (f *files) fetchFolder(ctx context.Context, folder file, to string, force bool) error {
	if err := os.MkdirAll(to, 0o777); err != nil {
		return err
	}
	// The keys a/b and a//b have the same local file. Even with -f, one must not overwrite the other.
	fetched := map[string]bool{}
	return f.walk(ctx, folder, func(entry file) error {
		name := strings.TrimPrefix(entry.String(), folder.String())
		// A key with ".." must not lead out of the local folder. Join removes the slash with which name may begin.
		if !filepath.IsLocal(filepath.FromSlash(path.Join(".", name))) {
			return outsideError(entry, to)
		}
		local := filepath.Join(to, filepath.FromSlash(name))
		if entry.folder {
			return os.MkdirAll(local, 0o777)
		}
		mayReplace := force && !fetched[local]
		fetched[local] = true
		return f.fetch(ctx, entry, local, mayReplace)
	})
}

// fetch writes a file, which appears when it is complete.
func (f *files) fetch(ctx context.Context, from file, to string, force bool) error {
	err := cli.FetchKey(ctx, f.session, f.store, from.KeyRef(), to, force)
	if errors.Is(err, cli.FileExists) {
		return pathError(to, errExists)
	}
	return asNotFound(from.location, err)
}
