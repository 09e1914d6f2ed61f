package s3

import (
	"fmt"
	"io"
	"sync"
	"time"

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
	fmt.Fprint(r.status, r.progress.Status(time.Since(r.start)))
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
		fmt.Fprint(r.out, p.Summary(time.Since(r.start), dryRun))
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
