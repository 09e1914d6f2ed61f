package cli

import (
	"io"
	"time"

	"github.com/schollz/progressbar/v3"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// progressDelay is how long a transfer takes before it shows its progress.
const progressDelay = time.Second

// Progress is a progress bar on a terminal. The zero value shows nothing.
type Progress struct{ bar *progressbar.ProgressBar }

// NewProgress returns a bar with the rate and the time left of a transfer of size bytes (-1:
// unknown). It appears if w is a terminal and the transfer takes longer than a second.
func NewProgress(w io.Writer, size int64, what string) Progress {
	return onTerminal(w, size, what, progressbar.OptionShowBytes(true))
}

// NewCounter returns a bar like NewProgress for an operation on n items; see Add.
func NewCounter(w io.Writer, n int64, what string) Progress {
	return onTerminal(w, n, what, progressbar.OptionShowCount(), progressbar.OptionShowIts())
}

// NewTimer returns a bar like NewProgress for an operation that takes the time d; Set counts
// milliseconds.
func NewTimer(w io.Writer, d time.Duration, what string) Progress {
	return onTerminal(w, d.Milliseconds(), what)
}

// NewPercentage returns a bar like NewProgress for an operation of n steps that mean nothing to the user.
func NewPercentage(w io.Writer, n int64, what string) Progress { return onTerminal(w, n, what) }

// onTerminal returns a progress bar that appears after progressDelay, or that shows nothing if w is not a terminal.
func onTerminal(w io.Writer, total int64, label string, extraOptions ...progressbar.Option) Progress {
	w = Raw(w) // the bar needs control characters, which a writer for text would escape
	if !daemon.IsTerminal(w) {
		return Progress{}
	}
	return newProgress(w, total, label, time.Now().Add(progressDelay), extraOptions...)
}

// newProgress returns a progress bar that counts up to total. Its output is discarded until the time visibleFrom, so
// that a quick operation shows no bar at all.
func newProgress(w io.Writer, total int64, label string, visibleFrom time.Time,
	extraOptions ...progressbar.Option) Progress {
	options := append(extraOptions,
		progressbar.OptionSetWriter(delayedWriter{w, visibleFrom}),
		progressbar.OptionSetDescription(escapeControls(label)),
		progressbar.OptionThrottle(100*time.Millisecond),
		progressbar.OptionSetWidth(30),
		progressbar.OptionClearOnFinish(),
	)
	return Progress{progressbar.NewOptions64(total, options...)}
}

// delayedWriter writes nothing before the time `from`.
type delayedWriter struct {
	w    io.Writer
	from time.Time
}

// Write discards b if the time l.from has not come yet, and otherwise passes it on.
func (l delayedWriter) Write(b []byte) (int, error) {
	if time.Now().Before(l.from) {
		return len(b), nil
	}
	return l.w.Write(b)
}

// Add counts n more items.
func (p Progress) Add(n int) {
	if p.bar != nil {
		_ = p.bar.Add(n) // there may be more than expected
	}
}

// Set replaces the number of items.
func (p Progress) Set(n int64) {
	if p.bar != nil {
		_ = p.bar.Set64(n) // only the terminal can fail
	}
}

// Reader returns r and counts what is read from it.
func (p Progress) Reader(r io.Reader) io.Reader {
	if p.bar == nil {
		return r
	}
	return io.TeeReader(r, p.bar)
}

// Writer returns w and counts what is written to it.
func (p Progress) Writer(w io.Writer) io.Writer {
	if p.bar == nil {
		return w
	}
	return io.MultiWriter(w, p.bar)
}

// Close removes the bar from the terminal.
func (p Progress) Close() {
	if p.bar != nil {
		_ = p.bar.Finish() // only the terminal can fail
	}
}
