package s3

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
)

// importReport prints the progress of an import: one line that changes on a terminal, or a new line
// from time to time in a log.
type importReport struct {
	progress *s3import.Progress
	start    time.Time
	out      io.Writer // differences and the summary
	warnings io.Writer
	status   io.Writer
	terminal bool
	stop     func() // ends the lines of status

	mu       sync.Mutex // for the output, and:
	accepted int
}

// Time between two lines.
const (
	terminalInterval = time.Second
	logInterval      = 30 * time.Second
)

// newImportReport starts a report, which close ends.
func newImportReport(s *cli.Session, p *s3import.Progress) *importReport {
	r := &importReport{progress: p, start: time.Now(), out: s.Out, warnings: s.Err, status: s.Out}
	interval := logInterval
	if errs := cli.Raw(s.Err); daemon.IsTerminal(errs) {
		r.status = errs
		r.terminal = true
		interval = terminalInterval
	}
	r.stop = ticks.Start(interval, func(time.Time) { r.showStatus() })
	return r
}

func (r *importReport) showStatus() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clear()
	fmt.Fprint(r.status, importStatus(r.progress, time.Since(r.start)))
	if !r.terminal {
		fmt.Fprintln(r.status)
	}
}

// clear removes the status from a terminal.
func (r *importReport) clear() {
	if r.terminal {
		fmt.Fprint(r.status, "\r\x1b[K") // to the start of the line, and erase it
	}
}

// difference prints a difference or a deletion. Accepted ones are only counted.
func (r *importReport) difference(d s3import.Difference) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d.Accepted {
		r.accepted++
		return
	}
	r.clear()
	fmt.Fprintln(r.out, d)
}

// close ends the status line, and prints the summary and the warnings. err is the result of the import. An import that
// has failed before it copied or compared any object gets no summary.
func (r *importReport) close(err error, dryRun bool) {
	r.stop()
	r.clear()
	succeeded := err == nil
	if p := r.progress; succeeded || p.Present.Load()+p.Copied.Load() > 0 {
		fmt.Fprint(r.out, importSummary(p, time.Since(r.start), dryRun))
	}
	if r.accepted > 0 {
		fmt.Fprintf(r.out, "Accepted %s.\n", english.Plural(r.accepted, "difference", ""))
	}
	if succeeded {
		fmt.Fprintln(r.out, "The check has found no other differences.")
	}
	if r.progress.MayHaveACLs.Load() && r.progress.Copied.Load() > 0 {
		fmt.Fprintln(r.warnings, "Note: ACLs are neither copied nor compared. Objects that an ACL has made public "+
			"are private here, until a bucket policy grants access.")
	}
	if r.progress.MayHide.Load() {
		fmt.Fprintln(r.warnings, "Warning: while an object x exists, MinIO does not list x/y, so it is not copied. "+
			`See "MinIO hides some objects" in docs/guides/minio.md.`)
	}
}

// importStatus describes a running import: how much of the source has arrived, the rate, and the remaining time.
func importStatus(p *s3import.Progress, elapsed time.Duration) string {
	copied := p.Copied.Load()
	copiedBytes := p.CopiedBytes.Load()
	done := copied + p.Present.Load() // present objects were here already, and needed no copy
	doneBytes := copiedBytes + p.PresentBytes.Load()
	total := p.Total.Load()
	totalBytes := p.TotalBytes.Load()
	counted := p.Counted.Load() // whether the totals are complete
	rate := fmt.Sprintf("%s/s", bytesText(perSecond(copiedBytes, elapsed)))
	if p.InSecondPass.Load() {
		return fmt.Sprintf("%s objects, %s, checking them", humanize.Comma(done), bytesText(doneBytes))
	}
	if !counted {
		return fmt.Sprintf("%s objects, %s, %s, still counting", humanize.Comma(done), bytesText(doneBytes), rate)
	}
	status := fmt.Sprintf("%s of %s objects, %s of %s, %s", humanize.Comma(done), humanize.Comma(max(total, done)),
		bytesText(doneBytes), bytesText(max(totalBytes, doneBytes)), rate)
	// Small objects take their time by number, and large ones by size, so the longer estimate counts.
	left := max(timeLeft(total-done, copied, elapsed), timeLeft(totalBytes-doneBytes, copiedBytes, elapsed))
	if left > 0 {
		status += fmt.Sprintf(", %s left", left)
	}
	return status
}

func bytesText(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

func perSecond(n int64, elapsed time.Duration) int64 {
	return int64(float64(n) / max(elapsed.Seconds(), 0.001))
}

// timeLeft estimates the time for the rest, at the rate so far. 0 means unknown, or nothing is left.
func timeLeft(rest, done int64, elapsed time.Duration) time.Duration {
	if rest <= 0 || done <= 0 {
		return 0
	}
	return max(time.Duration(float64(elapsed)*float64(rest)/float64(done)).Round(time.Second), time.Second)
}

// importSummary describes an import that has ended. Delete markers count as objects.
func importSummary(p *s3import.Progress, elapsed time.Duration, dryRun bool) string {
	var s strings.Builder
	if !dryRun {
		fmt.Fprintf(&s, "Copied %s (%s) in %s.\n", objectsText(p.Copied.Load()), bytesText(p.CopiedBytes.Load()),
			elapsed.Round(100*time.Millisecond))
	}
	if n := p.Present.Load(); n > 0 && dryRun {
		fmt.Fprintf(&s, "Compared %s.\n", objectsText(n))
	} else if n > 0 {
		fmt.Fprintf(&s, "Compared %s without copying.\n", objectsText(n))
	}
	if n := p.Updated.Load(); n > 0 {
		fmt.Fprintf(&s, "Changed the tags or locks of %s.\n", objectsText(n))
	}
	if n := p.Unchecked.Load(); n > 0 {
		fmt.Fprintf(&s, "Compared only the size of %s without a digest at the source.\n", objectsText(n))
	}
	return s.String()
}

func objectsText(n int64) string { return english.Plural(int(n), "object", "") }
