package fs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// bytesOf formats a size, in units if the flag -h is given.
func (given flags) bytesOf(n int64) string {
	if given.has("h") {
		return humanize.IBytes(uint64(n))
	}
	return fmt.Sprint(n)
}

// list implements -ls. With -d, it shows a folder itself instead of its entries.
func list(ctx context.Context, f *files, given flags, args []string) error {
	if len(args) == 0 {
		args = []string{"/"}
	}
	return f.each(ctx, args, func(found file) error {
		if !found.folder || given.has("d") {
			return f.show(found, given)
		}
		return f.listFolder(ctx, found, given)
	})
}

// listFolder prints the entries of a folder: with -R also those of its subfolders, with -C only their paths.
func (f *files) listFolder(ctx context.Context, folder file, given flags) error {
	show := func(entry file) error { return f.show(entry, given) }
	switch {
	case given.has("R"):
		return asNotFound(folder.location, f.walk(ctx, folder, show))
	case given.has("C"):
		return asNotFound(folder.location, f.list(ctx, folder.location, show))
	}

	// Hadoop shows the number of entries first. A folder with too many to keep is listed a second time.
	var entries []file
	count := 0
	err := f.list(ctx, folder.location, func(entry file) error {
		if count++; count <= keptEntries {
			entries = append(entries, entry)
		}
		return nil
	})
	if err != nil || count == 0 {
		return asNotFound(folder.location, err)
	}
	if err := f.session.Printf("Found %d items\n", count); err != nil {
		return err
	}
	if count > len(entries) {
		alreadyReported := func() {}
		return asNotFound(folder.location, f.listNamed(ctx, folder.location, alreadyReported, show))
	}
	for _, entry := range entries {
		if err := show(entry); err != nil {
			return err
		}
	}
	return nil
}

// show prints a line of "hadoop fs -ls", or with -C only the path. Keys have neither a mode nor a group, so the mode
// is fixed, and the owner stands for the group too.
func (f *files) show(entry file, given flags) error {
	if given.has("C") {
		return f.session.Printf("%s\n", entry.location)
	}
	mode := "-rw-rw-rw-"
	replicas := fmt.Sprint(entry.replicas)
	if entry.folder {
		mode = "drwxrwxrwx"
		replicas = "-"
	}
	owner := cmp.Or(entry.owner, "-")
	modified := entry.modified
	if modified.IsZero() { // a folder that is only a prefix of keys
		modified = time.Unix(0, 0)
	}
	return f.session.Printf("%s %3s %s %s %10s %s %s\n", mode, replicas, owner, owner, given.bytesOf(entry.size),
		modified.Local().Format("2006-01-02 15:04"), entry.location)
}

// diskUsage prints the size of each entry of a folder, without and with replicas; with -s, of the folder as a whole.
func diskUsage(ctx context.Context, f *files, given flags, args []string) error {
	return f.each(ctx, args, func(found file) error {
		perEntry := found.folder && !given.has("s")
		var summed *location // what size and stored are the sums of
		var size, stored int64
		if !perEntry {
			summed = &found.location
		}
		show := func() error {
			if summed == nil {
				return nil
			}
			return f.session.Printf("%s  %s  %s\n", given.bytesOf(size), given.bytesOf(stored), summed)
		}
		err := f.walk(ctx, found, func(e file) error {
			if perEntry && e.depth == 0 {
				if err := show(); err != nil {
					return err
				}
				summed = &e.location
				size, stored = 0, 0
			}
			size += e.size
			stored += e.size * int64(e.replicas)
			return nil
		})
		if err != nil {
			return err
		}
		return show()
	})
}

// count implements -count: it prints the numbers of folders, files and bytes at each path. A folder counts itself too.
func count(ctx context.Context, f *files, given flags, args []string) error {
	return f.each(ctx, args, func(found file) error {
		var folderCount, fileCount, size int64
		if found.folder {
			folderCount++
		}
		err := f.walk(ctx, found, func(e file) error {
			if e.folder {
				folderCount++
			} else {
				fileCount++
				size += e.size
			}
			return nil
		})
		return f.session.PrintIfOK(err, "%12d %12d %18s %s\n",
			folderCount, fileCount, given.bytesOf(size), found.location)
	})
}

// diskFree implements -df. It fails while the metadata is unavailable, because the status then has no sizes.
func diskFree(ctx context.Context, f *files, given flags, _ []string) error {
	s, err := f.store.Status(ctx)
	if err != nil {
		return err
	}
	if err := s.CheckFigures(); err != nil {
		return err
	}
	percent := uint64(0)
	if s.CapacityBytes > 0 {
		percent = s.UsedBytes * 100 / s.CapacityBytes
	}
	return f.session.Printf("Filesystem  Size  Used  Available  Use%%\nozone  %s  %s  %s  %d%%\n",
		given.bytesOf(int64(s.CapacityBytes)), given.bytesOf(int64(s.UsedBytes)), given.bytesOf(int64(s.FreeBytes)),
		percent)
}

// stat implements -stat: it prints properties of each path, by default the date. The first argument may be a format
// with Hadoop's placeholders. A key has no group (%g) and no block size (%o), so its owner and its size stand in.
func stat(ctx context.Context, f *files, _ flags, args []string) error {
	format := "%y"
	if strings.Contains(args[0], "%") {
		format = args[0]
		args = args[1:]
		if len(args) == 0 {
			return errors.New("the path is missing")
		}
	}
	return f.each(ctx, args, func(found file) error {
		kind := "regular file"
		if found.folder {
			kind = "directory"
		}
		placeholders := strings.NewReplacer(
			"%b", fmt.Sprint(found.size), "%F", kind, "%g", found.owner, "%u", found.owner, "%n", found.base(),
			"%o", fmt.Sprint(found.size), "%r", fmt.Sprint(found.replicas),
			"%y", found.modified.UTC().Format(time.DateTime), "%Y", fmt.Sprint(found.modified.UnixMilli()), "%%", "%",
		)
		return f.session.Printf("%s\n", placeholders.Replace(format))
	})
}

// test implements "fs -test". It exits with 1 unless the path exists and passes the test of each given flag:
// -d (a folder), -f (a file), -s (not empty), -z (empty).
func test(ctx context.Context, f *files, given flags, args []string) error {
	p, err := parse(args[0])
	if err != nil {
		return err
	}
	found, err := f.stat(ctx, p)
	if err != nil {
		if errors.Is(err, errNotFound) {
			err = cli.ExitCode(1)
		}
		return err
	}
	results := map[string]bool{"d": found.folder, "f": !found.folder, "s": found.size > 0, "z": found.size == 0}
	for flag, passes := range results {
		if given.has(flag) && !passes {
			return cli.ExitCode(1)
		}
	}
	return nil
}

func checksum(ctx context.Context, f *files, _ flags, args []string) error {
	return f.each(ctx, args, func(found file) error {
		if found.folder {
			return pathError(found.location, errFolder)
		}
		return f.session.Printf("%s\tETag\t%s\n", found.location, found.etag)
	})
}
