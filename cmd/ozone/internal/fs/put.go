package fs

import (
	"context"
	"errors"
	"io"
	iofs "io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// destination returns a function that says where the copy of the file called name goes. If targetArg is a folder or
// ends with a slash, the copy goes into that folder. Otherwise targetArg is the path of the copy itself.
func (f *files) destination(ctx context.Context, targetArg string) func(name string, several bool) (location, error) {
	target, parseErr := parse(targetArg)
	stat := sync.OnceValues(func() (file, error) { return f.stat(ctx, target) })
	return func(name string, severalSources bool) (location, error) {
		if parseErr != nil {
			return target, parseErr
		}
		dest := target
		found, err := stat()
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
}

// checkFree returns an error if there is something at a location, or if an earlier source is on its way there.
func (f *files) checkFree(ctx context.Context, p location) error {
	_, err := f.stat(ctx, p)
	if err == nil {
		return pathError(p, errExists)
	}
	if !errors.Is(err, errNotFound) {
		return err
	}
	if f.targets.Claim(p.String(), "") != transfer.Granted {
		return pathError(p, errExists)
	}
	return nil
}

// put implements -put: it stores local files and folders at the last path. Only with -f does it overwrite.
func put(ctx context.Context, f *files, given flags, args []string) error {
	sources := args[:len(args)-1]
	for i := range sources {
		sources[i] = strings.TrimPrefix(sources[i], "file://")
	}
	hasSeveralSources := len(sources) > 1
	destination := f.destination(ctx, args[len(args)-1])
	isBucketChecked := false
	store := func(jobs *sourceJobs, source string) error {
		// The copy is named after the source. For a source such as ".", only the absolute path has that name.
		absolute, err := filepath.Abs(source)
		if err != nil {
			return err
		}
		p, err := destination(filepath.Base(absolute), hasSeveralSources)
		if err == nil && !given.has("f") {
			err = f.checkFree(ctx, p)
		}
		if err != nil {
			return err
		}
		info, err := os.Stat(source)
		switch {
		case source == "-": // standard input
			info = nil
		case errors.Is(err, iofs.ErrNotExist):
			return pathError(source, errNotFound)
		case err != nil:
			return err
		}

		u := upload{files: f, jobs: jobs, mayShareTargets: hasSeveralSources && given.has("f")}
		isFolder := info != nil && info.IsDir()
		if isFolder {
			if err := u.makeTop(ctx, p); err != nil {
				return err
			}
		}
		if !isBucketChecked {
			if err := cli.CheckUnencrypted(ctx, f.store, p.BucketRef(), "" /* expectedOwner */); err != nil {
				return asNotFound(p, err)
			}
			isBucketChecked = true
		}
		if isFolder {
			return u.storeFolder(ctx, source, p)
		}
		return u.storeFile(ctx, source, info, p)
	}
	return f.sideBySide(ctx, countLocalFiles(sources), func(g *transfer.Group) error {
		for _, source := range sources {
			if err := store(&sourceJobs{files: f, group: g}, source); ctx.Err() != nil {
				break
			} else if err != nil {
				f.reportFailure(err)
			}
		}
		return nil
	})
}

// countLocalFiles returns a counter of the files at or below the paths.
func countLocalFiles(paths []string) cli.Counter {
	return func(ctx context.Context, add func(int64)) error {
		for _, path := range paths {
			info, err := os.Stat(path)
			if err == nil && !info.IsDir() {
				add(info.Size())
			} else if err == nil {
				err = transfer.Walk(ctx, path, func(_ string, info iofs.FileInfo, problem error) error {
					if problem == nil && info.Mode().IsRegular() {
						add(info.Size())
					}
					return nil
				})
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// upload stores one source of -put.
type upload struct {
	*files
	jobs            *sourceJobs
	mayShareTargets bool   // with another source, unless each file claims its own
	newPrefix       string // of the last folder that did not exist, below which nothing needs to be looked up
}

// makeTop creates the folder for a source, and those above it.
func (u *upload) makeTop(ctx context.Context, p location) error {
	if _, err := u.stat(ctx, p); errors.Is(err, errNotFound) {
		u.newPrefix = p.Key + "/"
	}
	const withParents = true
	return u.makeFolder(ctx, p, withParents)
}

// storeFolder stores everything in the local folder source at p. Each new subfolder gets its empty key.
func (u *upload) storeFolder(ctx context.Context, source string, p location) error {
	return transfer.Walk(ctx, source, func(name string, info iofs.FileInfo, problem error) error {
		local := filepath.Join(source, name)
		at := p.child(name)
		switch {
		case errors.Is(problem, iofs.ErrNotExist):
			u.reportFailure(pathError(local, errNotFound))
			return nil
		case problem != nil:
			u.reportFailure(pathError(local, problem))
			return nil
		case info.Mode().IsRegular():
			return u.storeFile(ctx, local, info, at)
		case !info.IsDir():
			u.reportFailure(pathError(local, errSpecialFile)) // reading it might never end
			return nil
		}

		if u.newPrefix == "" || !strings.HasPrefix(at.Key, u.newPrefix) {
			found, err := u.stat(ctx, at)
			if err == nil && !found.folder {
				return pathError(at, errNoFolder)
			} else if !errors.Is(err, errNotFound) {
				return err
			}
			u.newPrefix = at.Key + "/"
		}
		marker := at.KeyRef()
		marker.Key += "/"
		u.jobs.group.Progress.Total.Add(1) // the counter knows only files
		return u.jobs.start(0, func(*transfer.Meter) error {
			return cli.PutUnencrypted(ctx, u.store, marker, strings.NewReader(""), client.PutOptions{Size: 1})
		})
	})
}

// storeFile starts the upload of a file. info is nil for standard input.
func (u *upload) storeFile(ctx context.Context, source string, info iofs.FileInfo, p location) error {
	if u.mayShareTargets {
		if isNew, err := u.claim(p, source); !isNew {
			return err
		}
	}
	listedSize := int64(transfer.UnknownSize)
	if info != nil && info.Mode().IsRegular() {
		listedSize = info.Size()
	}
	return u.jobs.start(listedSize, func(meter *transfer.Meter) error {
		body, size, err := u.session.OpenSource(source)
		if errors.Is(err, cli.FileNotFound) {
			return pathError(source, errNotFound)
		} else if err != nil {
			return err
		}
		defer body.Close()
		o := client.PutOptions{Size: size}
		return asNotFound(p, cli.PutUnencrypted(ctx, u.store, p.KeyRef(), io.TeeReader(body, meter), o))
	})
}
