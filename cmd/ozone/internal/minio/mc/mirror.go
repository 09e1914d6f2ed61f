package mc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// mirroring holds the flags of "mirror".
type mirroring struct {
	overwrite, remove, watch, dryRun bool
	filter
}

func (s *session) newMirrorCommand() *cobra.Command {
	var m mirroring
	var region string
	cmd := command("mirror SOURCE TARGET", "Copy what is missing in the target",
		func(ctx context.Context, args []string) error {
			from, err := s.source(args[0])
			if err != nil {
				return err
			}
			to, err := s.folderAt(args[1])
			if err != nil {
				return err
			}
			if b, ok := to.(objects); ok && !m.dryRun { // the bucket of the target is created if it is missing
				if err := b.create(ctx, region); err != nil {
					return err
				}
			}
			if m.watch {
				return s.keepMirroring(ctx, from, to, &m)
			}
			return s.mirror(ctx, from, to, &m)
		})
	f := cmd.Flags()
	f.BoolVar(&m.overwrite, "overwrite", false, "replace files that differ in size or are older")
	f.BoolVar(&m.remove, "remove", false, "delete files that the source does not have")
	f.BoolVarP(&m.watch, "watch", "w", false, "go on, and copy changes of the source")
	f.StringSliceVar(&m.exclude, "exclude", nil, "`pattern` of the names of files to omit, such as *.tmp")
	f.StringVar(&region, "region", "", "`region` of the bucket of the target, if it is created")
	addDryRun(f, &m.dryRun)
	m.addAges(f)
	addIgnoredFlags(f)
	return cmd
}

// create creates the bucket, unless it exists.
func (b objects) create(ctx context.Context, region string) error {
	exists, err := b.BucketExists(ctx, b.bucket)
	if err != nil || exists {
		return err
	}
	return b.MakeBucket(ctx, b.bucket, minio.MakeBucketOptions{Region: region})
}

// keepMirroring mirrors again and again until ctx is done. The comparisons take a tenth of the time at most.
func (s *session) keepMirroring(ctx context.Context, from, to folder, m *mirroring) error {
	for first := true; ; first = false {
		start := time.Now()
		if err := s.mirror(ctx, from, to, m); err != nil && ctx.Err() == nil {
			onlySkippedFiles := errors.As(err, new(skipped))
			// Only the first round can end the command, and only if more than single files have failed.
			if first && !onlySkippedFiles {
				return err
			}
			fmt.Fprintln(s.errs, "mc: <ERROR>", errorText(err)) // the next attempt may succeed
		}
		pause := max(time.Second, 9*time.Since(start)) // nine parts of rest for one part of work
		if !ticks.Sleep(ctx, pause) {
			return nil
		}
	}
}

// mirror copies the wanted files that the target lacks. With --overwrite, it also replaces outdated ones, and with
// --remove, it deletes those that the source lacks. A file that fails does not stop the others.
func (s *session) mirror(ctx context.Context, from, to folder, m *mirroring) error {
	wanted, err := m.matcher(time.Now())
	if err != nil {
		return err
	}
	// Each file of the source is taken out of this map, so that only the extra files of the target remain.
	inTarget, err := entries(ctx, to)
	// blocked has the names that the listing of the target has skipped, such as a dangling link. A copy must neither
	// replace nor follow them.
	var blocked skipped
	if err != nil && !errors.As(err, &blocked) {
		return err
	}
	outdated := 0
	sourceFiles := 0
	files := localFiles{}
	failed, err := tryEachFile(ctx, from, func(name string, e entry) error {
		sourceFiles++
		old, exists := inTarget[nameIn(to, name)]
		delete(inTarget, nameIn(to, name))
		if !wanted(name, e) {
			return nil
		}
		if err := files.claim(to, name); err != nil { // two keys, such as a/b and a//b, would be one local file
			return err
		}
		switch {
		case blocked[nameIn(to, name)] != nil:
			return blocked[nameIn(to, name)]
		case exists && !m.isOutdated(old, e):
			return nil
		case exists && !m.overwrite:
			outdated++
			return nil
		case m.dryRun:
			return s.printf("Would copy `%s/%s`.\n", from, name)
		case m.overwrite:
			// Dates are compared in seconds, so the next run would miss another change within the same second.
			awaitEndOfSecond(ctx, e.modified)
		}
		return s.copy(ctx, from, name, to, name, minio.PutObjectOptions{})
	})
	if err != nil {
		return err
	}
	// The source may have files below a skipped name, so --remove must not delete their copies.
	maps.DeleteFunc(inTarget, func(name string, _ entry) bool { return failed.cover(name) })
	if sourceFiles == 0 {
		if err := checkEmptySource(from); err != nil {
			return err
		}
	}
	if m.remove {
		spareSource(ctx, from, to, inTarget)
		if err := s.removeExtra(ctx, to, inTarget, m); err != nil {
			return err
		}
	}
	if outdated > 0 {
		err = fmt.Errorf("%d files differ in the target; replace them with --overwrite", outdated)
	}
	return errors.Join(err, failed.asErrorExcept(m.exclude...))
}

// tryEachFile calls f for each file of a folder, and goes on if f fails. It returns the failed and the skipped files.
// It stops if ctx is done or a store is unavailable.
func tryEachFile(ctx context.Context, from folder, f func(string, entry) error) (skipped, error) {
	failed := skipped{}
	err := from.list(ctx, func(name string, e entry) error {
		err := f(name, e)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || isUnavailable(err) {
			return err
		}
		failed[name] = err
		return nil
	})
	// An error of the type skipped means that the listing is complete except for the names in it.
	var unlisted skipped
	if err != nil && !errors.As(err, &unlisted) {
		return nil, err
	}
	maps.Copy(failed, unlisted)
	return failed, nil
}

// isUnavailable reports whether an error means that a store is unreachable, out of service or full.
func isUnavailable(err error) bool {
	var response minio.ErrorResponse
	isUnreachable := errors.As(err, new(*url.Error)) || errors.As(err, new(*net.OpError))
	cannotServe := errors.As(err, &response) && response.StatusCode >= http.StatusBadGateway
	return isUnreachable || cannotServe
}

// nameIn returns the name under which a folder lists a file. A disk stores the key a//b as a/b.
func nameIn(f folder, name string) string {
	if _, isLocal := f.(disk); isLocal {
		return path.Clean(name)
	}
	return name
}

// isOutdated compares a copy with its source. Objects are dated in whole seconds, so a copy from the second of the last
// change may lack that change. Such a copy is replaced with --overwrite, but is no error otherwise.
func (m *mirroring) isOutdated(copied, source entry) bool {
	lag := source.modified.Unix() - copied.modified.Unix()
	if copied.size != source.size || lag > 0 {
		return true
	}
	return lag == 0 && m.overwrite
}

// awaitEndOfSecond waits if a file has changed in the current second, so that the next comparison can trust its copy.
func awaitEndOfSecond(ctx context.Context, changed time.Time) {
	const fileClockLag = 20 * time.Millisecond // the kernel dates files with a coarse clock
	rest := time.Until(changed.Truncate(time.Second).Add(time.Second + fileClockLag))
	if rest > 0 && changed.Before(time.Now()) {
		ticks.Sleep(ctx, rest)
	}
}

// checkEmptySource is called for a source without files, and returns an error if that source does not exist at all. Its
// name may be misspelt, or it may have vanished during --watch, and --remove would then empty the target.
func checkEmptySource(from folder) (err error) {
	switch from := from.(type) {
	case disk:
		_, err = os.Stat(from.dir)
	case objects:
		if from.key != "" { // a bucket can be empty, but a folder in it exists only through its objects
			err = fmt.Errorf("there are no objects in %s", from)
		}
	}
	return err
}

// entries returns the files of a folder by name.
func entries(ctx context.Context, f folder) (map[string]entry, error) {
	all := map[string]entry{}
	err := f.list(ctx, func(name string, e entry) error {
		all[name] = e
		return nil
	})
	return all, err
}

// spareSource keeps --remove from deleting the source if that lies inside of the target, as in "mirror a/b a". It takes
// the source's own files out of extra.
func spareSource(ctx context.Context, from, to folder, extra map[string]entry) {
	// If each folder encloses the other, they have the same path.
	sourceIsInTarget := encloses(to, from, "") && !encloses(from, to, "")
	if sourceIsInTarget {
		maps.DeleteFunc(extra, func(name string, _ entry) bool {
			return encloses(from, to, name) && mayBeOneStore(ctx, to, from, name)
		})
	}
}

// removeExtra deletes the files that the source does not have, except excluded ones.
func (s *session) removeExtra(ctx context.Context, to folder, extra map[string]entry, m *mirroring) error {
	// Of the conditions, only --exclude applies here, and not the ages.
	mayRemove, err := (&filter{exclude: m.exclude}).matcher(time.Now())
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		if !mayRemove(name, extra[name]) {
			continue
		}
		verb := "Would remove"
		if !m.dryRun {
			if err := to.remove(ctx, name); err != nil {
				return err
			}
			verb = "Removed"
		}
		if err := s.printf("%s `%s/%s`.\n", verb, strings.TrimRight(to.String(), "/"), name); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) newDiffCommand() *cobra.Command {
	return command("diff FIRST SECOND", "List files that are only in one of two folders (< or >) or differ in size (!)",
		func(ctx context.Context, args []string) error {
			first, err := s.source(args[0])
			if err != nil {
				return err
			}
			second, err := s.source(args[1])
			if err != nil {
				return err
			}
			return s.diff(ctx, first, second)
		})
}

// diff prints the files that only the first folder has (<), that only the second has (>), or that differ in size (!).
func (s *session) diff(ctx context.Context, first, second folder) error {
	show := func(mark string, f folder, name string) error {
		path := strings.TrimRight(f.String(), "/") + "/" + name
		return s.print(document{"diff": mark, "path": path}, "%s %s\n", mark, path)
	}
	// Each file of the first folder is taken out of this map, so that those of the second alone remain.
	inSecond, err := entries(ctx, second)
	var unlisted skipped // such as dangling links; they are reported at the end
	if err != nil && !errors.As(err, &unlisted) {
		return err
	}
	err = first.list(ctx, func(name string, e entry) error {
		other, exists := inSecond[name]
		delete(inSecond, name)
		switch {
		case !exists:
			return show("<", first, name)
		case other.size != e.size:
			return show("!", second, name)
		}
		return nil
	})
	for _, name := range slices.Sorted(maps.Keys(inSecond)) {
		err = errors.Join(err, show(">", second, name))
	}
	return errors.Join(err, unlisted.asErrorExcept())
}
