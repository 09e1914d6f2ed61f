package mc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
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
	if minio.ToErrorResponse(err).Code == "AccessDenied" { // it exists, and the user may have one of its folders
		return nil
	}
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
	copier
	flags    *mirroring
	from, to folder
	isCopy   func(name string) bool  // see amongCopies
	check    func(name string) error // see ambiguity

	inTarget     *inventory
	leftOut      transfer.Targets // the local files that the unwanted ones would be
	progress     transfer.Progress
	failed       failedPaths
	sourceFiles  int
	leftOutdated int // copies that were not replaced, for lack of --overwrite
}

// mirror copies the wanted files that the target lacks. With --overwrite, it also replaces outdated ones, and with
// --remove, it deletes those that the source lacks. A file that fails does not stop the others.
func (s *session) mirror(ctx context.Context, from, to folder, flags *mirroring) error {
	wanted, err := flags.matcher(time.Now())
	if err != nil {
		return err
	}
	p := &mirrorPass{
		copier: copier{session: s, wanted: wanted}, flags: flags, from: from, to: to,
		isCopy: amongCopies(from, to), check: ambiguity("--exclude", flags.exclude...),
		failed: failedPaths{isExcluded: wildcards(flags.exclude...), reasons: skippedFiles{}},
	}
	if p.inTarget, err = takeInventory(ctx, to); err != nil {
		return err
	}

	err = s.sideBySide(ctx, &p.progress, countFiles(from, wanted), func(g *transfer.Group) error {
		unlisted, err := splitListError(from.list(ctx, func(name string, file entry) error {
			j := job{from: from, name: name, to: to, newName: name, size: file.size, isListed: true}
			if needsCopy, err := p.compare(j, file); err != nil || !needsCopy {
				return p.goOnAfter(ctx, name, err)
			}
			if flags.dryRun {
				return s.printf("Would copy `%s/%s`.\n", from, name)
			}
			copyFile := func(meter *transfer.Meter) error {
				// Dates are compared in whole seconds. A file that has just changed could change again without
				// getting a new date, and the next run would miss that. Without --overwrite, no run updates a copy.
				if flags.overwrite {
					awaitNewDate(ctx, file.modified, time.Second)
				}
				return p.run(ctx, j, meter)
			}
			return g.Try(j.size, j.buffer(), copyFile, func(err error) error { return p.goOnAfter(ctx, name, err) })
		}))
		for name, reason := range unlisted {
			p.failed.add(name, reason)
		}
		return err
	})
	if err != nil {
		return err
	}

	// A misspelled source looks empty, and --remove would then wipe the target.
	if p.sourceFiles == 0 {
		if err := checkEmptySourceExists(from); err != nil {
			return err
		}
	}
	if flags.remove {
		if err := p.removeExtra(ctx); err != nil {
			return err
		}
	}

	var outdatedErr error
	if p.leftOutdated > 0 {
		outdatedErr = fmt.Errorf("%d files differ in the target; replace them with --overwrite", p.leftOutdated)
	}
	return errors.Join(outdatedErr, p.failed.asError())
}

// compare looks up the counterpart of a source file in the target, and decides whether to copy the file.
func (p *mirrorPass) compare(j job, source entry) (needsCopy bool, _ error) {
	p.sourceFiles++
	targetName := normalizedName(p.to, j.name)
	counterpart, exists := p.inTarget.match(targetName) // even for an unwanted file, so that --remove keeps it
	if !p.wanted(j.name, source) || p.isCopy(j.name) {
		if d, isLocal := p.to.(localFolder); isLocal && p.flags.remove {
			p.leftOut.ClaimFile(d.path(j.name), j.name)
		}
		return false, nil
	}
	if err := p.check(j.name); err != nil {
		return false, err
	}
	if _, err := p.claim(j); err != nil {
		return false, err
	}
	if err := p.inTarget.unusable[targetName]; err != nil {
		return false, err // a dangling link, for example, which the copy must neither replace nor follow
	}

	isOutdated := exists && p.flags.isOutdated(counterpart, source)
	if !exists || (isOutdated && p.flags.overwrite) {
		return true, nil
	}
	if isOutdated {
		p.leftOutdated++
	}
	p.progress.Present.Add(1)
	p.progress.PresentBytes.Add(source.size)
	return false, nil
}

// goOnAfter records the error of one file, if any. It returns the error only if all remaining files would fail too.
func (p *mirrorPass) goOnAfter(ctx context.Context, name string, err error) error {
	if err == nil || ctx.Err() != nil || isUnavailable(err) {
		return err
	}
	p.failed.add(name, err)
	return nil
}

// removeExtra implements --remove: it deletes the files that the target had, and the source lacks.
func (p *mirrorPass) removeExtra(ctx context.Context) error {
	hasNestedSource := isSubfolder(p.from, p.to) // as in "mirror --remove a/b a"
	remove := func(name string) error {
		if hasNestedSource && encloses(p.from, p.to, name) && mayBeOneStore(ctx, p.to, p.from, name) {
			return nil // a file of the source itself
		}
		if err := p.check(name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if p.flags.dryRun {
			return p.printf("Would remove `%s`.\n", pathIn(p.to, name))
		}
		return p.printIfOK(p.to.remove(ctx, name), "Removed `%s`.\n", pathIn(p.to, name))
	}
	count := func(_ context.Context, add func(int64)) error {
		for range p.inTarget.unmatched {
			add(0)
		}
		return nil
	}
	return p.sideBySide(ctx, new(transfer.Progress), count, func(g *transfer.Group) error {
		return p.inTarget.eachUnmatched(ctx, func(name string) error {
			// Below a failed path, the source may have files that the listing has not seen.
			if p.failed.cover(name) || p.failed.isExcluded(name) {
				return nil
			}
			d, isLocal := p.to.(localFolder)
			if isLocal && (p.targets.HasFile(d.path(name)) || p.leftOut.HasFile(d.path(name))) {
				return nil // the source has it under another spelling, which this disk does not tell apart
			}
			return g.Go(0, 0, func(*transfer.Meter) error { return markOverload(remove(name)) })
		})
	})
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
