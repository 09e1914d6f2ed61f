package s3import

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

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

// WrittenByClient is the reason of a Kept version that replaces nothing that the source has.
const WrittenByClient = "a client has written it to Mini Ozone"

// Difference is something in which the destination is not like the source.
type Difference struct {
	Kind     string
	Subject  string // such as "object photos/cat.jpg" or "user alice"
	Reason   string // what differs, and why an import could not change it; may be empty
	Accepted bool   // by Options.Accept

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

// printable quotes a name that could be mistaken for another part of a line, or that a terminal would interpret.
func printable(name string) string {
	inQuotes := strconv.Quote(name)
	needsEscapes := inQuotes != `"`+name+`"`
	looksLikeSyntax := strings.Contains(name, ": ") || strings.HasSuffix(name, "*") // of Options.Accept
	if needsEscapes || looksLikeSyntax {
		return inQuotes
	}
	return name
}

// accepted reports whether one of the lines names d, with any reason. A line that ends with * names all differences
// that begin like it.
func accepted(lines []string, d Difference) bool {
	name := d.name()
	return slices.ContainsFunc(lines, func(line string) bool {
		if start, wildcard := strings.CutSuffix(line, "*"); wildcard && strings.HasPrefix(name, start) {
			return true
		}
		return line == name || strings.HasPrefix(line, name+": ")
	})
}

// mayFix reports whether the options allow the import to remove a difference.
func (im *importer) mayFix(d Difference) bool {
	switch d.Kind {
	case Outdated:
		return !im.Restore // in a restore, whatever the destination has is newer
	case Different:
		return im.Overwrite
	case Extra:
		return im.Delete && !d.Accepted
	}
	return true
}

// fixOrReport handles a difference between the stores. An import compares twice: the first pass calls fix if the
// options allow it, and the second pass (im.checking) reports what is left. fix is nil if nothing can remove the
// difference. The error is errChanged if the object must be compared again; any other error stops the import.
func (im *importer) fixOrReport(ctx context.Context, d Difference, fix func() error) error {
	d.Accepted = accepted(im.Accept, d)
	shouldFix := fix != nil && im.mayFix(d)
	switch {
	case im.checking:
		if why := im.whyLeft(d, shouldFix); why != "" {
			d.Reason = strings.TrimPrefix(d.Reason+"; "+why, "; ")
		}
		im.report(d)
	case shouldFix:
		if err := fix(); err != nil {
			// The second pass will find the difference again, and show this reason.
			im.recordFailure(d, s3client.Describe(err))
			return im.fatalError(ctx, err)
		}
		// A deletion is reported at once, because the second pass cannot see it.
		if d.Kind == Extra {
			d.Kind = Deleted
			im.report(d)
		}
	}
	return nil
}

// reportOrStop decides how the import goes on after a comparison has returned err, which may be nil. subject names what
// was compared, such as a bucket or an object.
//
// Most failures affect only the subject, which is then reported as Unchecked. reportOrStop returns an error only if the
// whole import must stop.
func (im *importer) reportOrStop(ctx context.Context, subject Difference, err error) error {
	if err == nil {
		return nil
	}
	// The stores answer with S3 errors, so an *ozerr.Error means that the import itself has already decided to stop.
	if _, stopped := errors.AsType[*ozerr.Error](err); stopped {
		return err
	}

	// fatalError passes errChanged on for callers that can try again. Here the attempts are over, and an object that
	// keeps changing is merely left unchecked.
	fatal := im.fatalError(ctx, err)
	if fatal != nil && !errors.Is(fatal, errChanged) {
		return fatal
	}

	subject.Kind = Unchecked
	subject.Reason = s3client.Describe(err)
	return im.fixOrReport(ctx, subject, nil)
}

// fatalError examines the error of a failed request. It returns nil if other requests can still succeed, and otherwise
// the error with which the import ends. As an exception, errChanged is passed on, so that the caller can compare the
// object again.
func (im *importer) fatalError(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return im.storeError(im.to, ctx.Err())
	case errors.Is(err, errChanged):
		return err
	case failsAllRequests(err):
		// One of the stores refuses the credentials or is full. Probing both finds a store that refuses them.
		if probeErr := im.checkReachable(ctx); probeErr != nil {
			return probeErr
		}
		// Both stores still serve reads. That points to a failed write, and only the destination is written to.
		return im.storeError(im.to, err)
	case s3client.Status(err) == 0: // there was no response, so a store may be down
		return im.checkReachable(ctx)
	}
	return nil
}

// maxFailures bounds the memory for the reasons of failures.
const maxFailures = 10_000

// recordFailure records for the check why a difference could not be removed.
func (im *importer) recordFailure(d Difference, why string) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if len(im.failures) < maxFailures {
		im.failures[d.name()] = why
	}
}

// whyLeft explains to the checking pass why the copying pass has not removed a difference, or returns "". fixAllowed
// says that the options allow removing it.
func (im *importer) whyLeft(d Difference, fixAllowed bool) string {
	im.mu.Lock()
	defer im.mu.Unlock()
	if why, failed := im.failures[d.name()]; failed {
		return why
	}
	// No failure is recorded. Unless the record is full, the copying pass has probably not seen this difference.
	wouldHaveTried := fixAllowed && !im.DryRun
	allFailuresKnown := len(im.failures) < maxFailures
	if wouldHaveTried && allFailuresKnown {
		return "it may have changed during the import"
	}
	return ""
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
	var counts []string
	for _, kind := range []string{Missing, Outdated, Different, Extra, Kept, Unsupported, Unchecked} {
		if n := im.remaining[kind]; n > 0 {
			count := strconv.Itoa(n) + " " + kind
			if kind == Different && !im.Overwrite {
				count += " (--overwrite replaces them)"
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
