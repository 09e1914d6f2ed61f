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

// found handles a difference: the first pass of an import calls fix if the options allow it, and the check reports
// the difference. fix is nil if nothing can remove it. The error is errChanged, or means that the import must stop.
func (im *importer) found(ctx context.Context, d Difference, fix func() error) error {
	d.Accepted = accepted(im.Accept, d)
	fixes := fix != nil && im.mayFix(d)
	switch {
	case im.checking:
		if why := im.whyLeft(d, fixes); why != "" {
			d.Reason = strings.TrimPrefix(d.Reason+"; "+why, "; ")
		}
		im.report(d)
	case fixes:
		if err := fix(); err != nil {
			im.remember(d, s3client.Describe(err))
			return im.fatal(ctx, err)
		}
		if d.Kind == Extra {
			d.Kind = Deleted
			im.report(d)
		}
	}
	return nil
}

// unchecked handles the error of a comparison, if there is one. It returns an error if the import must stop.
func (im *importer) unchecked(ctx context.Context, d Difference, err error) error {
	// The stores answer with errors of S3. An *ozerr.Error is an earlier decision to stop the import.
	if _, stopped := errors.AsType[*ozerr.Error](err); err == nil || stopped {
		return err
	}
	if stop := im.fatal(ctx, err); stop != nil && !errors.Is(stop, errChanged) {
		return stop
	}
	d.Kind = Unchecked
	d.Reason = s3client.Describe(err)
	return im.found(ctx, d, nil)
}

// fatal returns an error if err means that no other request can succeed either. It passes errChanged on.
func (im *importer) fatal(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return im.failed(im.to, ctx.Err())
	case errors.Is(err, errChanged):
		return err
	case hopeless(err): // find out which store refuses
		if down := im.reachable(ctx); down != nil {
			return down
		}
		return im.failed(im.to, err)
	case s3client.Status(err) == 0: // there was no response, so a store may be down
		return im.reachable(ctx)
	}
	return nil
}

// maxFailures bounds the memory for the reasons of failures.
const maxFailures = 10_000

// remember records for the check why a difference could not be removed.
func (im *importer) remember(d Difference, why string) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if len(im.failures) < maxFailures {
		im.failures[d.name()] = why
	}
}

// whyLeft returns why the first pass has left a difference. fixes means that it would have tried to remove it.
func (im *importer) whyLeft(d Difference, fixes bool) string {
	im.mu.Lock()
	defer im.mu.Unlock()
	if why, failed := im.failures[d.name()]; failed {
		return why
	}
	wouldHaveTried := fixes && !im.DryRun
	allFailuresKnown := len(im.failures) < maxFailures
	if wouldHaveTried && allFailuresKnown {
		return "it may have changed during the import"
	}
	return ""
}

func (im *importer) report(d Difference) {
	im.mu.Lock()
	defer im.mu.Unlock()
	onlyInforms := d.Kind == Deleted || d.Kind == Note
	if !d.Accepted && !onlyInforms {
		im.left[d.Kind]++
	}
	if im.Report != nil {
		im.Report(d)
	}
}

// result returns an error if the check has found differences that were not accepted. It says what to do.
func (im *importer) result() error {
	var counts []string
	for _, kind := range []string{Missing, Outdated, Different, Extra, Kept, Unsupported, Unchecked} {
		if n := im.left[kind]; n > 0 {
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
