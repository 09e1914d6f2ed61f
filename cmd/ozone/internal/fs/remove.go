package fs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// eachKey calls do with each key of a file or a folder, and its size. These include the keys that mark folders.
func (f *files) eachKey(ctx context.Context, from file, do func(key string, size int64) error) error {
	if !from.folder {
		return do(from.Key, from.size)
	}
	return f.keys(ctx, from.location, from.Key+"/", "", func(key string, object *client.ObjectInfo) error {
		return do(key, object.Size)
	})
}

// remove implements -rm. With -f, a missing path is no error.
func remove(ctx context.Context, f *files, given flags, args []string) error {
	// Files are deleted side by side. A folder goes page by page, and may ask a question first.
	var printing sync.Mutex
	removeOne := func(entry file) error {
		err := f.remove(ctx, entry, given)
		printing.Lock()
		defer printing.Unlock()
		if err != nil {
			f.reportFailure(err)
			return nil
		}
		return f.session.Printf("Deleted %s\n", entry.location)
	}
	for _, arg := range args {
		err := transfer.Run(ctx, new(transfer.Progress), func(g *transfer.Group) error {
			return f.expand(ctx, arg, func(found file, _ bool) error {
				// expand falls back to a/b if the key a//b does not exist. But those are different keys, and a
				// deletion must not hit one that the user has not named.
				switch {
				case isRespelled(arg, found):
					return pathError(arg, errRespelled)
				case found.folder:
					return removeOne(found)
				}
				return g.Go(0, 0, func(*transfer.Meter) error { return removeOne(found) })
			})
		})
		isIgnored := given.has("f") && errors.Is(err, errNotFound)
		if err != nil && !isIgnored {
			f.reportFailure(err)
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
	if given.has("safely") {
		count := 0
		if err := f.eachKey(ctx, entry, func(string, int64) error { count++; return nil }); err != nil {
			return err
		}
		if count > safeLimit {
			fmt.Fprintf(f.session.Err, "Proceed deleting %d files? (Y or N) ", count)
			if answer := strings.ToLower(f.session.ReadAnswer()); answer != "y" && answer != "yes" {
				return pathError(entry.location, errAborted)
			}
		}
	}

	var doomed []client.DeleteKey
	err := f.eachKey(ctx, entry, func(key string, _ int64) error {
		if doomed = append(doomed, client.DeleteKey{Key: key}); len(doomed) < cli.ListPage {
			return nil
		}
		defer func() { doomed = nil }()
		return cli.DeleteKeys(ctx, f.store, entry.BucketRef(), doomed)
	})
	if err != nil {
		return err
	}
	return cli.DeleteKeys(ctx, f.store, entry.BucketRef(), doomed)
}

// removeFolders implements -rmdir: it deletes empty folders inside of buckets, but no buckets or volumes.
func removeFolders(ctx context.Context, f *files, given flags, args []string) error {
	return f.each(ctx, args, func(found file) error {
		if !found.folder || found.Key == "" {
			return pathError(found.location, errNoFolder)
		}
		marker := found.Key + "/"
		page, err := f.store.ListObjects(ctx, found.BucketRef(), client.ListOptions{Prefix: marker, Limit: 2})
		if err != nil || len(page.Objects) == 0 {
			return err
		}
		if slices.ContainsFunc(page.Objects, func(o client.ObjectInfo) bool { return o.Key != marker }) {
			if given.has("ignore-fail-on-non-empty") {
				return nil
			}
			return pathError(found.location, errNotEmpty)
		}
		return cli.DeleteKeys(ctx, f.store, found.BucketRef(), []client.DeleteKey{{Key: marker}})
	})
}
