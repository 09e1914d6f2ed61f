package fs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// files is the store as a file system, for one command.
type files struct {
	store    cli.Cluster
	session  *cli.Session
	verb     string
	failures atomic.Int64

	status  *cli.StatusLine  // set while transfers run side by side, which print through it
	targets transfer.Targets // only the goroutine that starts the transfers uses them
}

// reportFailure prints and counts an error in Hadoop's form. The command goes on with its next path.
func (f *files) reportFailure(err error) {
	f.failures.Add(1)
	if errors.Is(err, errReported) {
		return
	}
	message := err.Error()
	if coded, ok := errors.AsType[*ozerr.Error](err); ok { // Hadoop's messages have no error code, so strip ours
		message = strings.Replace(message, coded.Error(), coded.Message, 1)
	}
	line := fmt.Sprintf("%s: %s\n", f.verb, message)
	if f.status != nil {
		_ = f.status.Print(f.session.Err, line) // the exit code reports the failure too
	} else {
		fmt.Fprint(f.session.Err, line)
	}
}

// each calls do with the files at each of the paths.
func (f *files) each(ctx context.Context, args []string, do func(file) error) error {
	return f.eachSource(ctx, args, func(found file, _ bool) error { return do(found) })
}

// eachSource calls do for each file or folder that the arguments name. several tells do that there may be more than one
// source, so that the target of a copy must be a folder. A failure is printed, and the other paths follow.
func (f *files) eachSource(ctx context.Context, args []string, do func(found file, several bool) error) error {
	for _, arg := range args {
		err := f.expand(ctx, arg, func(found file, isOneOfSeveral bool) error {
			if err := do(found, isOneOfSeveral || len(args) > 1); err != nil && ctx.Err() == nil {
				f.reportFailure(err)
			}
			return ctx.Err()
		})
		if ctx.Err() != nil {
			break
		} else if err != nil {
			f.reportFailure(err)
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

// keptEntries is how many entries of a folder a command holds in memory.
const keptEntries = 10_000

// file is a file or a folder.
type file struct {
	location
	folder   bool
	size     int64
	modified time.Time
	owner    string
	replicas int
	etag     string
	depth    int // in a walk: 0 for the entries of the walked folder, 1 for theirs, and so on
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
	return file{location: p, size: o.Size, modified: o.Modified, owner: o.OwnerName(),
		replicas: replicas, etag: o.ETag}
}

// expand calls do for the files and folders that an argument names. If nothing has exactly that name, the last part of
// the path may be a pattern with *, ? or []. isOneOfSeveral says that the pattern may have other matches.
func (f *files) expand(ctx context.Context, arg string, do func(found file, isOneOfSeveral bool) error) error {
	loc, err := parse(arg)
	if err != nil {
		return err
	}

	exactMatch, statErr := f.statAsWritten(ctx, loc, arg)
	switch {
	case statErr == nil:
		return do(exactMatch, false)
	case errors.Is(statErr, errNotFound) && hasUnsupportedPattern(loc):
		return pathError(loc, errPattern)
	case strings.ContainsAny(loc.base(), "*?["):
		return f.glob(ctx, loc, do)
	}
	return statErr
}

// hasUnsupportedPattern reports whether a path has a pattern that Hadoop expands, but we do not: alternatives such as
// {a,b}, or a * in the name of a parent folder.
func hasUnsupportedPattern(loc location) bool {
	const commaBetweenBraces = "*{*,*}*" // to path.Match, braces and commas are ordinary characters
	hasAlternatives, _ := path.Match(commaBetweenBraces, loc.base())
	return hasAlternatives || strings.Contains(loc.parent().String(), "*")
}

// glob calls do for the files and folders that match a path whose last part is a pattern. It fails if nothing matches.
func (f *files) glob(ctx context.Context, loc location, do func(found file, isOneOfSeveral bool) error) error {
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
	// Matches wait, because do may add to the folder that is being listed, but not more of them than fit in memory.
	var waiting []file
	matches := 0
	flush := func(isOneOfSeveral bool) error {
		for ; len(waiting) > 0; waiting = waiting[1:] {
			if err := do(waiting[0], isOneOfSeveral); err != nil {
				waiting = nil
				return err
			}
		}
		return nil
	}
	err := f.listNamed(ctx, dir, reportUnnamed, func(entry file) error {
		if isMatch, err := path.Match(pattern, entry.base()); !isMatch {
			return err
		}
		matches++
		if waiting = append(waiting, entry); len(waiting) < keptEntries {
			return nil
		}
		return flush(true)
	})
	if err == nil && matches == 0 {
		return pathError(loc, errNotFound)
	}
	return cmp.Or(flush(matches > 1 || err != nil), asNotFound(loc, err)) // after an error, matches may be missing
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
