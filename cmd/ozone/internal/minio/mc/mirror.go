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
			to, err := s.targetFolder(from, args[1])
			if err != nil {
				return err
			}
			if b, ok := to.(bucketFolder); ok && !m.dryRun { // the bucket of the target is created if it is missing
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
	f.StringArrayVar(&m.exclude, "exclude", nil, "`pattern` of the files to omit, such as *.tmp; can be repeated")
	f.StringVar(&region, "region", "", "`region` of the bucket of the target, if it is created")
	addDryRun(f, &m.dryRun)
	m.addAges(f)
	addIgnoredFlags(f)
	return cmd
}

// create creates the bucket, unless it exists.
func (b bucketFolder) create(ctx context.Context, region string) error {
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
			onlySkippedFiles := errors.As(err, new(skippedFiles))
			// Give up only if the very first round fails as a whole. Skipped files and later failures are retried.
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

// mirrorPass is the state of one pass of "mirror" over its source.
type mirrorPass struct {
	session  *session
	flags    *mirroring
	from, to folder
	wanted   func(name string, e entry) bool
	check    func(name string) error // see ambiguity

	onlyInTarget     map[string]entry // the files of the target that have not been seen in the source so far
	unusableInTarget skippedFiles     // such as dangling links
	localFiles       localFiles
	sourceFiles      int
	leftOutdated     int // copies that were not replaced, for lack of --overwrite
}

// mirror copies the wanted files that the target lacks. With --overwrite, it also replaces outdated ones, and with
// --remove, it deletes those that the source lacks. A file that fails does not stop the others.
func (s *session) mirror(ctx context.Context, from, to folder, flags *mirroring) error {
	wanted, err := flags.matcher(time.Now())
	if err != nil {
		return err
	}
	pass := &mirrorPass{
		session: s, flags: flags, from: from, to: to, wanted: wanted, check: ambiguity("--exclude", flags.exclude...),
		localFiles: localFiles{},
	}
	if pass.onlyInTarget, pass.unusableInTarget, err = listFiles(ctx, to); err != nil {
		return err
	}

	failed, err := tryEachFile(ctx, from, func(name string, file entry) error { return pass.visit(ctx, name, file) })
	if err != nil {
		return err
	}

	// A misspelled source looks empty, and --remove would then wipe the target.
	if pass.sourceFiles == 0 {
		if err := checkEmptySourceExists(from); err != nil {
			return err
		}
	}
	if flags.remove {
		if err := pass.pruneTarget(ctx, failed); err != nil {
			return err
		}
	}

	var outdatedErr error
	if pass.leftOutdated > 0 {
		outdatedErr = fmt.Errorf("%d files differ in the target; replace them with --overwrite", pass.leftOutdated)
	}
	return errors.Join(outdatedErr, failed.asErrorExcept(flags.exclude...))
}

// visit compares one file of the source with its counterpart in the target, and copies the file if necessary.
func (p *mirrorPass) visit(ctx context.Context, name string, source entry) error {
	p.sourceFiles++
	targetName := normalizedName(p.to, name)
	counterpart, exists := p.onlyInTarget[targetName]
	delete(p.onlyInTarget, targetName) // even for an unwanted file, so that --remove keeps its counterpart
	if !p.wanted(name, source) {
		return nil
	}
	if err := p.check(name); err != nil {
		return err
	}

	if err := p.localFiles.claim(p.to, name); err != nil {
		return err // two keys, such as a/b and a//b, would become the same local file
	}
	if err := p.unusableInTarget[targetName]; err != nil {
		return err // a dangling link, for example, which the copy must neither replace nor follow
	}

	if exists && !p.flags.isOutdated(counterpart, source) {
		return nil
	}
	if exists && !p.flags.overwrite {
		p.leftOutdated++
		return nil
	}
	return p.copyFile(ctx, name, source)
}

// copyFile copies one file from the source to the target, or only says so in a dry run.
func (p *mirrorPass) copyFile(ctx context.Context, name string, source entry) error {
	if p.flags.dryRun {
		return p.session.printf("Would copy `%s/%s`.\n", p.from, name)
	}

	// Dates are compared in whole seconds. A file that has just changed could change again without getting a new date,
	// and the next run could miss that. So let the second end before reading the file. Without --overwrite there is no
	// need, because copies are never updated.
	if p.flags.overwrite {
		awaitEndOfSecond(ctx, source.modified)
	}
	_, err := p.session.copy(ctx, p.from, name, p.to, name, minio.PutObjectOptions{})
	return err
}

// pruneTarget implements --remove: it deletes the files of the target that were not seen in the source. failed has the
// paths in the source that could not be listed or copied.
func (p *mirrorPass) pruneTarget(ctx context.Context, failed skippedFiles) error {
	toDelete := p.onlyInTarget
	// The source may have unseen files below a failed path, so keep their copies.
	maps.DeleteFunc(toDelete, func(name string, _ entry) bool { return failed.cover(name) })
	// If the source is a subfolder of the target, keep the source itself too.
	excludeNestedSource(ctx, p.from, p.to, toDelete)
	return p.session.removeExtra(ctx, p.to, toDelete, p.flags)
}

// tryEachFile calls visit for each file below dir, and goes on after problems with single files. failed maps the names
// of those files to their errors. The returned error means that the walk could not be finished.
func tryEachFile(ctx context.Context, dir folder, visit func(string, entry) error) (failed skippedFiles, _ error) {
	failed = skippedFiles{}
	listErr := dir.list(ctx, func(name string, file entry) error {
		err := visit(name, file)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || isUnavailable(err) {
			return err // all remaining files would fail too
		}
		failed[name] = err
		return nil
	})

	// The listing has its own problems with single files, such as dangling links. They count as failed too.
	unlisted, fatalErr := splitListError(listErr)
	if fatalErr != nil {
		return nil, fatalErr
	}
	maps.Copy(failed, unlisted)
	return failed, nil
}

// splitListError interprets the error of folder.list. Either the listing has reached its end and only left out some
// entries, which are returned in unlisted, or it has failed with fatalErr.
func splitListError(err error) (unlisted skippedFiles, fatalErr error) {
	if errors.As(err, &unlisted) {
		return unlisted, nil
	}
	return nil, err
}

// isUnavailable reports whether an error means that a store is unreachable, out of service or full.
func isUnavailable(err error) bool {
	var response minio.ErrorResponse
	isUnreachable := errors.As(err, new(*url.Error)) || errors.As(err, new(*net.OpError))
	cannotServe := errors.As(err, &response) && response.StatusCode >= http.StatusBadGateway
	return isUnreachable || cannotServe
}

// normalizedName returns the name under which a folder lists a file. A disk stores the key a//b as a/b.
func normalizedName(f folder, name string) string {
	if _, isLocal := f.(localFolder); isLocal {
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
	if rest > 0 && changed.Before(time.Now()) { // a date in the future could make us wait for very long
		ticks.Sleep(ctx, rest)
	}
}

// checkEmptySourceExists is called for a source without files, and returns an error if that source does not exist at
// all. Its name may be misspelt, or it may have vanished during --watch, and --remove would then empty the target.
func checkEmptySourceExists(from folder) (err error) {
	switch from := from.(type) {
	case localFolder:
		_, err = os.Stat(from.dir)
	case bucketFolder:
		if from.key != "" { // a bucket can be empty, but a folder in it exists only through its objects
			err = from.noObjectsError()
		}
	}
	return err
}

// listFiles returns the files below a folder by name. Entries that cannot be followed, such as dangling links, do not
// fail the listing, and are returned in unusable.
func listFiles(ctx context.Context, dir folder) (files map[string]entry, unusable skippedFiles, _ error) {
	files = map[string]entry{}
	listErr := dir.list(ctx, func(name string, file entry) error {
		files[name] = file
		return nil
	})
	unusable, fatalErr := splitListError(listErr)
	return files, unusable, fatalErr
}

// excludeNestedSource keeps "mirror --remove a/b a" from deleting its own source, which lies inside the target. It
// takes the source's files out of toDelete, whose names are relative to the target.
func excludeNestedSource(ctx context.Context, source, target folder, toDelete map[string]entry) {
	if !isSubfolder(source, target) {
		return
	}
	for name := range toDelete {
		file := pathInFolder{dir: target, name: name}
		// Matching paths mean nothing if the two buckets only share their name, and are in different stores.
		if file.isWithin(source) && file.mayBeInStoreOf(ctx, source) {
			delete(toDelete, name)
		}
	}
}

// isSubfolder reports whether the path of inner lies strictly below the path of outer.
func isSubfolder(inner, outer folder) bool {
	innerPath := pathInFolder{dir: inner}
	outerPath := pathInFolder{dir: outer}
	return innerPath.isWithin(outer) && !outerPath.isWithin(inner) // equal paths are within each other
}

// pathInFolder is the path dir/name. Without a name, it is the path of dir itself.
type pathInFolder struct {
	dir  folder
	name string
}

// isWithin reports whether p is the path of outer or lies below it. It compares only the paths, not the stores.
func (p pathInFolder) isWithin(outer folder) bool { return encloses(outer, p.dir, p.name) }

// mayBeInStoreOf reports whether the file at p may be in the same store as the folder other.
func (p pathInFolder) mayBeInStoreOf(ctx context.Context, other folder) bool {
	return mayBeOneStore(ctx, p.dir, other, p.name)
}

// removeExtra deletes the files that the source does not have, except excluded ones.
func (s *session) removeExtra(ctx context.Context, to folder, extra map[string]entry, m *mirroring) error {
	// Of the conditions, only --exclude applies here, and not the ages.
	mayRemove, err := (&filter{exclude: m.exclude}).matcher(time.Now())
	if err != nil {
		return err
	}
	check := ambiguity("--exclude", m.exclude...)
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		if !mayRemove(name, extra[name]) {
			continue
		}
		if err := check(name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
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
// Entries that cannot be compared, such as dangling links, are reported in the error at the end.
func (s *session) diff(ctx context.Context, first, second folder) error {
	show := func(mark string, dir folder, name string) error {
		path := strings.TrimRight(dir.String(), "/") + "/" + name
		return s.print(document{"diff": mark, "path": path}, "%s %s\n", mark, path)
	}
	inSecond, unusableInSecond, err := listFiles(ctx, second)
	if err != nil {
		return err
	}

	err = first.list(ctx, func(name string, file entry) error {
		counterpart, exists := inSecond[name]
		delete(inSecond, name)
		switch {
		case !exists:
			return show("<", first, name)
		case counterpart.size != file.size:
			return show("!", second, name)
		}
		return nil
	})
	onlySkippedFiles := errors.As(err, new(skippedFiles))
	if err != nil && !onlySkippedFiles {
		return err // the first folder may have files that the listing has not reached
	}

	// The remaining files were not seen in the first folder.
	for _, name := range slices.Sorted(maps.Keys(inSecond)) {
		err = errors.Join(err, show(">", second, name))
	}
	return errors.Join(err, unusableInSecond.asError())
}
