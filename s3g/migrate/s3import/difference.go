package s3import

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// The kinds of differences. Each is the first word of its line.
const (
	Missing     = api.Missing     // only the source has it; an import copies it
	Outdated    = "outdated"      // the source has replaced the version; an import copies it again
	Different   = api.Different   // either store may have changed it; Options.Overwrite replaces it
	Extra       = api.Extra       // only the destination has it; Options.Delete removes it
	Kept        = "kept"          // a client has written it to the destination; no import removes it
	Unsupported = api.Unsupported // the destination cannot have it
	Unchecked   = "unchecked"     // it could not be compared

	// These are reported, but do not make an import fail.
	Deleted = "deleted" // it was extra
	Note    = "note"
)

// Difference is something in which the destination is not like the source.
type Difference struct {
	Kind     string
	Subject  string // such as "object photos/cat.jpg" or "user alice"
	Reason   string // what differs, and why an import could not change it; may be empty
	Accepted bool   // by Options.Accept
	// IsAddedByClient marks a Kept version that replaces nothing that the source has.
	IsAddedByClient bool

	Bucket, Setting string // those that it is about, if any
}

// String returns one line, which Options.Accept understands.
func (d Difference) String() string {
	if d.Reason == "" {
		return d.name()
	}
	return d.name() + ": " + strings.Join(strings.Fields(d.Reason), " ")
}

// name identifies a difference in all runs.
func (d Difference) name() string { return d.Kind + " " + d.Subject }

// Printable returns the name of a bucket or an object as it appears in the import's report, in quotes if necessary.
func Printable(name string) string {
	inQuotes := strconv.Quote(name)
	needsEscapes := inQuotes != `"`+name+`"` // such as control characters, which a terminal would interpret

	// Operators paste lines of the report into the file of --accept. There, ": " ends the name, and a final "*" is a
	// wildcard.
	wouldBeMisread := strings.Contains(name, ": ") || strings.HasSuffix(name, "*")
	if needsEscapes || wouldBeMisread {
		return inQuotes
	}
	return name
}

// accepted reports whether the operator has chosen to tolerate a difference. patterns are the lines in the file of
// --accept. For example, each of these lines accepts the difference named "missing object photos/cat.jpg":
//
//	missing object photos/*
//	missing object photos/cat.jpg
//	missing object photos/cat.jpg: a reason, which is ignored
func accepted(patterns []string, d Difference) bool {
	name := d.name()
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if prefix, isWildcard := strings.CutSuffix(pattern, "*"); isWildcard && strings.HasPrefix(name, prefix) {
			return true
		}
		return pattern == name || strings.HasPrefix(pattern, name+": ")
	})
}

// mayFix reports whether the options allow the import to fix a difference by changing the destination.
func (im *importer) mayFix(d Difference) bool {
	switch d.Kind {
	case Outdated:
		// The source seems to have replaced the version since it was copied.
		return !im.OnlyNew
	case Different:
		// Either store may have made the change, so the operator has to decide.
		return im.Overwrite
	case Extra:
		// Only the destination has it. It stays if the operator has accepted this difference with Options.Accept.
		return im.Delete && !d.Accepted
	}
	return true
}

// fixOrReport handles a difference between the stores. While the import is copying, it calls fix if the options allow
// that. During the final check, it reports the difference instead. fix is nil if the difference cannot be fixed.
//
// It returns errChanged if the object must be compared again. Any other error stops the import.
func (im *importer) fixOrReport(ctx context.Context, d Difference, fix func() error) error {
	d.Accepted = accepted(im.Accept, d)
	fixable := fix != nil && im.mayFix(d)
	if im.checking {
		im.reportUnfixed(d, fixable)
		return nil
	}
	if !fixable {
		return nil // the final check will find the difference again, and report it
	}
	if err := fix(); err != nil {
		im.recordFailure(d, s3client.Describe(err)) // most failures are only saved for the final report
		if fatal := im.FatalError(ctx, err); fatal != nil || !errors.Is(err, errChanged) {
			return fatal
		}
		return err
	}

	// Fixing something extra means deleting it. Tell the operator now, because the final check will see no trace of it.
	if d.Kind == Extra {
		d.Kind = Deleted
		im.report(d)
	}
	return nil
}

// reportUnfixable is fixOrReport for a difference without a fix.
func (im *importer) reportUnfixable(d Difference) {
	if im.checking {
		d.Accepted = accepted(im.Accept, d)
		im.reportUnfixed(d, false)
	}
}

// reportUnfixed reports a difference that the import's final check has found, and adds why it was not fixed, if that is
// known. fixable says that the import is able and allowed to fix such a difference.
func (im *importer) reportUnfixed(d Difference, fixable bool) {
	if why := im.whyUnfixed(d, fixable); why != "" {
		d.Reason = strings.TrimPrefix(d.Reason+"; "+why, "; ") // no separator if d.Reason was empty
	}
	im.report(d)
}

// reportOrStop handles err, the result of comparing a subject such as a bucket or an object. Most failures affect only
// that subject, which is then reported as Unchecked. It returns an error only if the whole import must stop.
func (im *importer) reportOrStop(ctx context.Context, subject Difference, err error) error {
	if err == nil || s3client.IsFatal(err) { // an inner step may have decided to stop
		return err
	}
	if fatal := im.FatalError(ctx, err); fatal != nil {
		return fatal
	}

	subject.Kind = Unchecked
	subject.Reason = s3client.Describe(err)
	if refusal, ok := errors.AsType[minio.ErrorResponse](err); ok && refusal.Message != "" {
		step, _, _ := strings.Cut(err.Error(), refusal.Error()) // such as "read the versioning of the source: "
		subject.Reason = step + subject.Reason
	}
	return im.fixOrReport(ctx, subject, nil /* no fix */)
}

// maxFailures bounds the memory for the reasons of failures.
const maxFailures = 10_000

// recordFailure saves why a difference could not be fixed, for the import's final report. To bound the memory, it keeps
// only the first maxFailures reasons.
func (im *importer) recordFailure(d Difference, why string) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if len(im.failures) < maxFailures {
		im.failures[d.name()] = why
	}
}

// whyUnfixed tells the operator why a difference still exists at the end of the import, or returns "" if there is
// nothing to tell. fixable says that the import is able and allowed to fix such a difference.
func (im *importer) whyUnfixed(d Difference, fixable bool) string {
	im.mu.Lock()
	defer im.mu.Unlock()

	if why, fixFailed := im.failures[d.name()]; fixFailed {
		return why
	}
	if !fixable || im.DryRun {
		return "" // no fix was to be expected
	}
	if len(im.failures) >= maxFailures {
		return "" // the fix may have failed after the import had stopped recording failures
	}
	// The import would have fixed the difference had it seen it, so the difference is probably new.
	return "it may have changed during the import"
}

// report passes a difference to the Report callback. It also counts the difference among those that make the import
// fail at the end, unless the operator has accepted it with --accept or it is purely informational.
func (im *importer) report(d Difference) {
	im.mu.Lock()
	defer im.mu.Unlock()

	// Deleted announces that the import has removed something extra, so the stores no longer differ in it.
	informational := d.Kind == Deleted || d.Kind == Note
	if !d.Accepted && !informational {
		im.remaining[d.Kind]++
	}
	if im.Report != nil {
		im.Report(d)
	}
}

// result returns an error if the check has found differences that were not accepted. It says what to do.
func (im *importer) result() error {
	_, isFolder := im.source.(folder)
	var counts []string
	for _, kind := range []string{Missing, Outdated, Different, Extra, Kept, Unsupported, Unchecked} {
		if n := im.remaining[kind]; n > 0 {
			count := strconv.Itoa(n) + " " + kind
			if kind == Different && !im.Overwrite {
				count += " (--overwrite replaces them)"
			} else if kind == Extra && isFolder {
				count += " (remove those yourself that were deleted or revoked in MinIO)"
			} else if kind == Extra && !im.Delete {
				count += " (--delete removes them)"
			}
			counts = append(counts, count)
		}
	}
	if counts == nil {
		return nil
	}
	return ozerr.New(Incomplete, "the stores differ: %s. To accept differences, put their lines in a file "+
		"and name it with --accept", strings.Join(counts, ", "))
}
