package fs

import (
	"context"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
)

// list calls do for everything in a folder, in order of name.
func (f *files) list(ctx context.Context, p location, do func(file) error) error {
	return f.listNamed(ctx, p, func() { f.reportFailure(pathError(p, errNoFileName)) }, do)
}

// listNamed calls do for each entry of the folder dir: for the volumes of the root, the buckets of a volume, or the
// files and subfolders in a bucket. For an entry whose name would be empty, it calls onUnnamed instead.
func (f *files) listNamed(ctx context.Context, dir location, onUnnamed func(), do func(file) error) error {
	switch {
	case dir.Volume == "":
		return cli.Volumes(ctx, f.store, "").Each(func(v client.Volume) error {
			return do(file{location: dir.child(v.Name), folder: true, modified: v.Modified, owner: v.Owner})
		})
	case dir.Bucket == "":
		volume := dir.BucketRef().Volume
		return cli.Buckets(ctx, f.store, volume, "").Each(func(b client.Bucket) error {
			return do(file{location: dir.child(b.NameIn(volume)), folder: true, modified: b.Modified, owner: b.Owner})
		})
	}
	return f.listInBucket(ctx, dir, onUnnamed, do)
}

// listInBucket calls do for each file and subfolder of dir, which is a bucket or a folder in a bucket.
//
// Some valid S3 keys give an entry with an empty name, which no path can reach. For those it calls onUnnamed instead.
func (f *files) listInBucket(ctx context.Context, dir location, onUnnamed func(), do func(file) error) error {
	prefix := ""
	if dir.Key != "" {
		prefix = dir.Key + "/"
	}
	return f.keys(ctx, dir, prefix, "/", func(key string, object *client.ObjectInfo) error {
		if key == prefix {
			// An empty object "dir/" only marks the folder. With content, it is a file without a name.
			if object != nil && object.Size != 0 {
				onUnnamed()
			}
			return nil
		}

		child := dir.child(strings.TrimPrefix(key, prefix))
		// dir.child drops the trailing slash of a subfolder's name. A key such as "/a" gives the bucket a subfolder
		// "/", whose name is then empty, so that its path is that of the bucket itself.
		if child.Key == dir.Key {
			onUnnamed()
			return nil
		}
		if object == nil { // a common prefix, which is a subfolder
			return do(file{location: child, folder: true})
		}
		return do(fileOf(child, *object))
	})
}

// keys lists a prefix in p's bucket, and calls do for each key and each common prefix (subfolder), in order. For a
// common prefix, the ObjectInfo is nil.
func (f *files) keys(ctx context.Context, p location, prefix, delimiter string,
	do func(string, *client.ObjectInfo) error) error {
	after := ""
	for {
		page, err := f.store.ListObjects(ctx, p.BucketRef(),
			client.ListOptions{Prefix: prefix, Delimiter: delimiter, After: after, Limit: cli.ListPage})
		if err != nil {
			return err
		}
		if err := eachInOrder(page, do); err != nil {
			return err
		}
		if !page.Truncated {
			return nil
		}
		after = page.Next
	}
}

// eachInOrder calls do for each object and each folder (common prefix) of a page, in the order of their names. Both
// lists are sorted already, so it merges them. For a folder, the ObjectInfo is nil.
func eachInOrder(page client.Listing, do func(string, *client.ObjectInfo) error) error {
	folders := page.CommonPrefixes
	for _, object := range page.Objects {
		for len(folders) > 0 && folders[0] < object.Key {
			if err := do(folders[0], nil); err != nil {
				return err
			}
			folders = folders[1:]
		}
		if err := do(object.Key, &object); err != nil {
			return err
		}
	}
	for _, folder := range folders {
		if err := do(folder, nil); err != nil {
			return err
		}
	}
	return nil
}

// walk calls do for a file, or for everything below a folder: in order of name, and for a folder before its entries.
func (f *files) walk(ctx context.Context, from file, do func(file) error) error {
	if !from.folder {
		return do(from)
	}
	// No listing spans several buckets or snapshots.
	if from.Bucket != "" && from.Key+"/" != snapshotpath.Root {
		return f.walkKeys(ctx, from.location, do)
	}
	return f.list(ctx, from.location, func(entry file) error {
		if err := do(entry); err != nil || !entry.folder {
			return err
		}
		return f.walk(ctx, entry, func(inner file) error {
			inner.depth++
			return do(inner)
		})
	})
}

// walkKeys is walk with a single listing. A folder begins at the first key that has its name.
func (f *files) walkKeys(ctx context.Context, dir location, do func(file) error) error {
	prefix := ""
	if dir.Key != "" {
		prefix = dir.Key + "/"
	}
	at := func(key string) location {
		p := dir
		p.Key = key
		return p
	}
	previous := prefix
	return f.keys(ctx, dir, prefix, "", func(key string, object *client.ObjectInfo) error {
		defer func() { previous = key }()
		if prefix == "" && key[0] == '/' { // the folder of such keys has no name
			if !strings.HasPrefix(previous, "/") {
				f.reportFailure(pathError(dir, errNoFileName))
			}
			return nil
		}
		depth := 0
		for i := len(prefix); i < len(key); i++ {
			if key[i] != '/' {
				continue
			}
			if !strings.HasPrefix(previous, key[:i+1]) {
				if err := do(file{location: at(key[:i]), folder: true, depth: depth}); err != nil {
					return err
				}
			}
			depth++
		}
		if folder, isMarker := strings.CutSuffix(key, "/"); isMarker {
			if object.Size != 0 { // with content, it is a file without a name
				f.reportFailure(pathError(at(folder), errNoFileName))
			}
			return nil
		}
		entry := fileOf(at(key), *object)
		entry.depth = depth
		return do(entry)
	})
}
