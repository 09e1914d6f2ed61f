package fs

import (
	"context"
	"errors"
	iofs "io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func makeFolders(ctx context.Context, f *files, given flags, args []string) error {
	withParents := given.has("p")
	f.eachLocation(args, func(p location) error { return f.makeFolder(ctx, p, withParents) })
	return nil // eachLocation has reported any failures
}

// makeFolder creates a volume, a bucket, or the empty key of a folder. With parents, as in "mkdir -p", it also creates
// the folders above, and accepts a folder that exists.
func (f *files) makeFolder(ctx context.Context, p location, parents bool) error {
	found, err := f.stat(ctx, p)
	switch {
	case err == nil && !parents:
		return pathError(p, errExists)
	case err == nil && !found.folder:
		return pathError(p, errNoFolder)
	case err == nil:
		return nil
	case !errors.Is(err, errNotFound):
		return err
	}
	if err := f.ensureParent(ctx, p, parents); err != nil {
		return err
	}
	return f.createFolder(ctx, p)
}

// ensureParent returns an error unless the folder above p exists. With create, it creates that folder if necessary.
func (f *files) ensureParent(ctx context.Context, p location, create bool) error {
	if create {
		const withParents = true
		return f.makeFolder(ctx, p.parent(), withParents)
	}
	found, err := f.stat(ctx, p.parent())
	if err == nil && !found.folder {
		return pathError(p.parent(), errNoFolder)
	}
	return err
}

// createFolder creates a volume, a bucket, or an empty key such as "dir/", depending on the depth of p.
func (f *files) createFolder(ctx context.Context, p location) error {
	switch {
	case p.Bucket == "":
		return f.store.CreateVolume(ctx, p.Volume, "")
	case p.Key == "":
		b, err := f.store.CreateBucket(ctx, client.CreateBucketOptions{Volume: p.Volume, Bucket: p.Bucket,
			S3: p.Volume == cli.S3Volume})
		if err == nil {
			cli.WarnIfHiddenFromS3(f.session.Err, b)
		}
		return err
	}
	ref := p.KeyRef()
	ref.Key += "/"
	return cli.PutKey(ctx, f.store, ref, strings.NewReader(""), client.PutOptions{})
}

// target returns the destination for a copy of the file called name. If targetArg is a folder or ends with a slash, the
// copy goes into that folder. Otherwise targetArg is the path of the copy itself.
func (f *files) target(ctx context.Context, targetArg, name string, severalSources bool) (location, error) {
	dest, err := parse(targetArg)
	if err != nil {
		return dest, err
	}
	found, err := f.stat(ctx, dest)
	isFolder := err == nil && found.folder
	switch {
	case isFolder || strings.HasSuffix(targetArg, "/"): // a trailing slash decides, whatever stat has returned
		dest = dest.child(name)
	case err != nil && !errors.Is(err, errNotFound):
		return dest, err
	case severalSources: // they need a folder, and there is no folder of this name
		return dest, pathError(dest, errNotFound)
	}
	if dest.Key == "" {
		return dest, errTooHigh // a file needs a bucket above it
	}
	return dest, nil
}

// checkAbsent returns an error if there is something at a location.
func (f *files) checkAbsent(ctx context.Context, p location) error {
	_, err := f.stat(ctx, p)
	if err == nil {
		return pathError(p, errExists)
	}
	if errors.Is(err, errNotFound) {
		return nil
	}
	return err
}

// put implements -put: it stores local files and folders at the last path. Only with -f does it overwrite.
func put(ctx context.Context, f *files, given flags, args []string) error {
	sources := args[:len(args)-1]
	to := args[len(args)-1]
	storeAs := func(source, name string) error {
		p, err := f.target(ctx, to, name, len(sources) > 1)
		if err != nil {
			return err
		}
		if !given.has("f") {
			if err := f.checkAbsent(ctx, p); err != nil {
				return err
			}
		}
		return f.storeAll(ctx, source, p)
	}
	for _, source := range sources {
		source = strings.TrimPrefix(source, "file://")
		// The copy is named after the source. For a source such as ".", only the absolute path has that name.
		absolute, err := filepath.Abs(source)
		if err != nil {
			return err
		}
		if err := storeAs(source, filepath.Base(absolute)); err != nil {
			f.reportFailure(err)
		}
	}
	return nil
}

// storeAll stores a file, or everything in a folder.
func (f *files) storeAll(ctx context.Context, source string, p location) error {
	info, err := os.Stat(source)
	isFolder := err == nil && info.IsDir()
	if source == "-" || !isFolder { // "-" is standard input; storeFile also reports a missing file
		return f.storeFile(ctx, source, p)
	}
	return filepath.WalkDir(source, func(name string, e iofs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		inside, err := filepath.Rel(source, name)
		if err != nil {
			return err
		}
		at := p
		if inside != "." {
			at = p.child(filepath.ToSlash(inside))
		}
		if e.IsDir() {
			const withParents = true
			return f.makeFolder(ctx, at, withParents)
		}
		if e.Type()&(iofs.ModeNamedPipe|iofs.ModeDevice) != 0 {
			f.reportFailure(pathError(name, errSpecialFile)) // reading it might never end
			return nil
		}
		return f.storeFile(ctx, name, at)
	})
}

func (f *files) storeFile(ctx context.Context, source string, p location) error {
	err := cli.StoreFile(ctx, f.session, f.store, source, p.KeyRef(), client.PutOptions{})
	if errors.Is(err, cli.FileNotFound) {
		return pathError(source, errNotFound)
	}
	return asNotFound(p, err)
}

// touch implements -touch: it creates an empty key at each path where nothing exists.
func touch(ctx context.Context, f *files, given flags, args []string) error {
	f.eachLocation(args, func(p location) error {
		if _, err := f.stat(ctx, p); !errors.Is(err, errNotFound) {
			return err // an existing key keeps its date, which is that of its bytes
		}
		if given.has("c") { // -c: do not create
			return nil
		}
		return asNotFound(p, cli.PutKey(ctx, f.store, p.KeyRef(), strings.NewReader(""), client.PutOptions{}))
	})
	return nil // eachLocation has reported any failures
}
