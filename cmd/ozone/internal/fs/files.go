package fs

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// files is the store as a file system, for one command.
type files struct {
	store    cli.Cluster
	session  *cli.Session
	verb     string
	failures int
}

// reportFailure prints and counts an error in Hadoop's form. The command goes on with its next path.
func (f *files) reportFailure(err error) {
	f.failures++
	message := err.Error()
	if coded, ok := errors.AsType[*ozerr.Error](err); ok { // Hadoop's messages have no error code, so strip ours
		message = strings.Replace(message, coded.Error(), coded.Message, 1)
	}
	fmt.Fprintf(f.session.Err, "%s: %s\n", f.verb, message)
}

// each calls do with the files at each of the paths.
func (f *files) each(ctx context.Context, args []string, do func(file) error) error {
	return f.eachSource(ctx, args, func(found file, _ bool) error { return do(found) })
}

// eachSource calls do for each file or folder that the arguments name. several tells do that there may be more than one
// source, so that the target of a copy must be a folder. A failure is printed, and the other paths follow.
func (f *files) eachSource(ctx context.Context, args []string, do func(found file, several bool) error) error {
	for _, arg := range args {
		found, err := f.expand(ctx, arg)
		if err != nil {
			f.reportFailure(err)
		}
		mayMatchSeveral := len(found) > 1 || err != nil // after an error, found may be incomplete
		several := len(args) > 1 || mayMatchSeveral
		for _, file := range found {
			if err := do(file, several); err != nil {
				f.reportFailure(err)
			}
		}
	}
	return ctx.Err()
}

// eachLocation parses each argument as a path and calls do with it. The paths need not exist, which suits commands that
// create files or folders. A failure is reported to the user, and does not stop the remaining paths.
func (f *files) eachLocation(args []string, do func(location) error) {
	for _, arg := range args {
		loc, err := parse(arg)
		if err != nil {
			f.reportFailure(err)
			continue
		}
		if err := do(loc); err != nil {
			f.reportFailure(err)
		}
	}
}

// file is a file or a folder.
type file struct {
	location
	folder   bool
	size     int64
	modified time.Time
	owner    string
	replicas int
	etag     string
}

// stat returns what is at a location.
func (f *files) stat(ctx context.Context, p location) (file, error) {
	isS3Volume := p.Volume == cli.S3Volume && p.Bucket == ""
	switch {
	case p.Volume == "" || isS3Volume: // the root and /s3v always exist
		return file{location: p, folder: true}, nil
	case p.Bucket == "":
		v, err := f.store.GetVolume(ctx, p.Volume)
		return file{location: p, folder: true, modified: v.Modified, owner: v.Owner}, asNotFound(p, err)
	case p.Key == "":
		b, err := f.store.GetBucket(ctx, p.BucketRef(), "")
		return file{location: p, folder: true, modified: b.Modified, owner: b.Owner}, asNotFound(p, err)
	}
	o, err := f.store.GetObject(ctx, p.KeyRef(), "")
	if err == nil {
		return fileOf(p, o.ObjectInfo), nil
	}
	if !errors.Is(err, ozerr.KeyNotFound) {
		return file{}, asNotFound(p, err)
	}
	return f.statFolder(ctx, p)
}

// statFolder returns the folder at a location in a bucket, even if an object has the same name.
func (f *files) statFolder(ctx context.Context, p location) (file, error) {
	// A folder exists if any key is in it, and shows the date and the owner of the first such key.
	page, err := f.store.ListObjects(ctx, p.BucketRef(), client.ListOptions{Prefix: p.Key + "/", Limit: 1})
	if err == nil && len(page.Objects) == 0 {
		if p.Key+"/" == snapshotpath.Root { // every bucket has the folder .snapshot/
			return file{location: p, folder: true}, nil
		}
		err = pathError(p, errNotFound)
	}
	if err != nil {
		return file{}, asNotFound(p, err)
	}
	return file{location: p, folder: true, modified: page.Objects[0].Modified, owner: page.Objects[0].Owner}, nil
}

// asNotFound returns Hadoop's message if err says that something on the way to p does not exist.
func asNotFound(p location, err error) error {
	for _, code := range []ozerr.Code{ozerr.VolumeNotFound, ozerr.BucketNotFound, ozerr.KeyNotFound} {
		if errors.Is(err, code) {
			return pathError(p, errNotFound)
		}
	}
	return err
}

func fileOf(p location, o client.ObjectInfo) file {
	replicas := 1
	if o.Replication == client.Three {
		replicas = 3
	}
	return file{location: p, size: o.Size, modified: o.Modified, owner: o.Owner, replicas: replicas, etag: o.ETag}
}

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

// expand returns the files and folders that an argument names. If nothing has exactly that name, the last part of the
// path may be a pattern with *, ? or [].
func (f *files) expand(ctx context.Context, arg string) ([]file, error) {
	loc, err := parse(arg)
	if err != nil {
		return nil, err
	}

	exactMatch, statErr := f.statAsWritten(ctx, loc, arg)
	switch {
	case statErr == nil:
		return []file{exactMatch}, nil
	case errors.Is(statErr, errNotFound) && hasUnsupportedPattern(loc):
		return nil, pathError(loc, errPattern)
	case strings.ContainsAny(loc.base(), "*?["):
		return f.glob(ctx, loc)
	}
	return nil, statErr
}

// hasUnsupportedPattern reports whether a path has a pattern that Hadoop expands, but we do not: alternatives such as
// {a,b}, or a * in the name of a parent folder.
func hasUnsupportedPattern(loc location) bool {
	const commaBetweenBraces = "*{*,*}*" // to path.Match, braces and commas are ordinary characters
	hasAlternatives, _ := path.Match(commaBetweenBraces, loc.base())
	return hasAlternatives || strings.Contains(loc.parent().String(), "*")
}

// glob returns the files and folders that match a path whose last part is a pattern. It fails if nothing matches. If
// the listing fails, it returns the matches so far along with the error.
func (f *files) glob(ctx context.Context, loc location) ([]file, error) {
	dir := loc.parent()
	pattern := loc.base()

	// A file's name is the part of its key after the last slash, so the S3 object "dir/" is a file without a name. No
	// path can refer to such a file, and the listing calls reportUnnamed instead of returning it. That is a failure
	// only if the pattern would have matched the file, as * does.
	reportUnnamed := func() {
		if matchesEmptyName, _ := path.Match(pattern, ""); matchesEmptyName {
			f.reportFailure(pathError(dir, errNoFileName))
		}
	}
	var matches []file
	err := f.listNamed(ctx, dir, reportUnnamed, func(entry file) error {
		isMatch, err := path.Match(pattern, entry.base())
		if isMatch {
			matches = append(matches, entry)
		}
		return err
	})
	if err != nil {
		return matches, asNotFound(loc, err)
	}
	if len(matches) == 0 {
		return nil, pathError(loc, errNotFound)
	}
	return matches, nil
}

// statAsWritten looks up a path exactly as the user has typed it. cleaned is the parsed form of the same path, without
// doubled and trailing slashes.
//
// Those slashes matter in S3: a//b and a/b are different keys, and an object "a" can exist beside a folder "a/".
func (f *files) statAsWritten(ctx context.Context, cleaned location, typed string) (file, error) {
	lookUp := f.stat
	if strings.HasSuffix(typed, "/") && cleaned.Key != "" {
		lookUp = f.statFolder
	}

	// Try a//b first, and fall back to a/b only if a//b does not exist.
	if literal := cleaned.withKeyOf(typed); literal.Key != cleaned.Key {
		if found, err := lookUp(ctx, literal); !errors.Is(err, errNotFound) {
			return found, err
		}
	}
	return lookUp(ctx, cleaned)
}

// walk calls do for a file, or for everything below a folder.
func (f *files) walk(ctx context.Context, from file, do func(file) error) error {
	if !from.folder {
		return do(from)
	}
	return f.list(ctx, from.location, func(entry file) error {
		if err := do(entry); err != nil || !entry.folder {
			return err
		}
		return f.walk(ctx, entry, do)
	})
}
