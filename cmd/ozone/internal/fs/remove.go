package fs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// keysOf returns the names of the keys of a file or a folder, and their common prefix.
func (f *files) keysOf(ctx context.Context, from file) (names []string, prefix string, err error) {
	if !from.folder {
		return []string{from.Key}, from.Key, nil
	}
	prefix = from.Key + "/"
	err = f.keys(ctx, from.location, prefix, "", func(name string, _ *client.ObjectInfo) error {
		names = append(names, name)
		return nil
	})
	return names, prefix, err
}

// remove implements -rm. With -f, a missing path is no error.
func remove(ctx context.Context, f *files, given flags, args []string) error {
	for _, arg := range args {
		found, err := f.expand(ctx, arg)
		isIgnored := given.has("f") && errors.Is(err, errNotFound)
		if err != nil && !isIgnored {
			f.reportFailure(err)
		}
		// expand falls back to a/b if the key a//b does not exist. But those are different keys, and a deletion must
		// not hit one that the user has not named.
		if len(found) > 0 && isRespelled(arg, found[0]) {
			f.reportFailure(pathError(arg, errRespelled))
			continue
		}
		for _, entry := range found {
			if err := f.remove(ctx, entry, given); err != nil {
				f.reportFailure(err)
				continue
			}
			if err := f.session.Printf("Deleted %s\n", entry.location); err != nil {
				return err
			}
		}
	}
	return nil
}

// isRespelled reports whether a file was found only by cleaning the key in the argument, as a/b is for a//b.
func isRespelled(arg string, found file) bool {
	clean, _ := parse(arg) // an invalid path finds no file
	written := clean.withKeyOf(arg)
	return written.Key != clean.Key && written.Key != found.Key
}

// safeLimit is how many files -safely deletes without asking: the default of Hadoop.
const safeLimit = 100

// remove deletes a file or, with -r, a folder with all its keys.
func (f *files) remove(ctx context.Context, entry file, given flags) error {
	switch {
	case entry.Volume == "":
		return errors.New("the root cannot be deleted")
	case entry.Bucket == "":
		return fmt.Errorf(`%s is a volume; use "ozone sh volume delete -r %s"`, entry.location, entry.Volume)
	case entry.Key == "":
		return fmt.Errorf(`%s is a bucket; use "ozone sh bucket delete -r %s/%s"`,
			entry.location, entry.Volume, entry.Bucket)
	case entry.folder && !given.hasAny("r", "R"):
		return pathError(entry.location, errFolder)
	}
	names, _, err := f.keysOf(ctx, entry)
	if err != nil {
		return err
	}
	if given.has("safely") && len(names) > safeLimit {
		fmt.Fprintf(f.session.Err, "Proceed deleting %d files? (Y or N) ", len(names))
		if answer := strings.ToLower(f.session.ReadAnswer()); answer != "y" && answer != "yes" {
			return pathError(entry.location, errAborted)
		}
	}
	return f.deleteKeys(ctx, entry.BucketRef(), names)
}

func (f *files) deleteKeys(ctx context.Context, ref client.BucketRef, names []string) error {
	for page := range slices.Chunk(names, cli.ListPage) {
		doomed := make([]client.DeleteKey, len(page))
		for i, name := range page {
			doomed[i].Key = name
		}
		results, err := f.store.DeleteObjects(ctx, ref, doomed, "" /* expectedOwner */)
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// removeFolders implements -rmdir: it deletes empty folders inside of buckets, but no buckets or volumes.
func removeFolders(ctx context.Context, f *files, given flags, args []string) error {
	return f.each(ctx, args, func(found file) error {
		if !found.folder || found.Key == "" {
			return pathError(found.location, errNoFolder)
		}
		names, prefix, err := f.keysOf(ctx, found)
		if err != nil {
			return err
		}
		// The key that equals the prefix is the folder itself.
		hasEntries := slices.ContainsFunc(names, func(name string) bool { return name != prefix })
		if hasEntries {
			if given.has("ignore-fail-on-non-empty") {
				return nil
			}
			return pathError(found.location, errNotEmpty)
		}
		return f.deleteKeys(ctx, found.BucketRef(), names)
	})
}
