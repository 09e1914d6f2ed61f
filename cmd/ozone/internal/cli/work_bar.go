package cli

import (
	"context"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	workEvery    = 2 * time.Second // between two requests for the status, each of which probes all datanodes
	workBarWidth = 10
	// workBarColumns is what the bar takes with its frame and its percentage.
	workBarColumns = workBarWidth + 11
)

// WorkBar shows the progress of the store's work while a command waits. The command writes its notices to the WorkBar,
// so that they do not mix with the bar.
type WorkBar struct {
	out      io.Writer
	stop     context.CancelFunc
	watching sync.WaitGroup

	mu    sync.Mutex
	bar   *progressbar.ProgressBar // nil: none is shown
	title string                   // the last one that was printed
}

// WorkChoice returns the work for which a command waits, or nil.
type WorkChoice func(client.ClusterStatus) *client.Work

// WorkOfKinds chooses the first work of one of these kinds.
func WorkOfKinds(kinds ...string) WorkChoice {
	return func(status client.ClusterStatus) *client.Work {
		for _, w := range status.Work {
			if slices.Contains(kinds, w.Kind) {
				return &w
			}
		}
		return nil
	}
}

// ShowWork shows the chosen work until Close, if out is a terminal.
func ShowWork(ctx context.Context, out io.Writer, c *client.Client, choose WorkChoice) *WorkBar {
	ctx, stop := context.WithCancel(ctx)
	b := &WorkBar{out: out, stop: stop}
	if !daemon.IsTerminal(Raw(out)) {
		return b
	}
	b.watching.Go(func() {
		for ticks.Sleep(ctx, workEvery) {
			status, _ := c.Status(ctx) // without a status there is no bar; the command has its own errors
			b.show(choose(status))
		}
	})
	return b
}

// show replaces the bar with one for w, or only erases it if w is nil. A new title gets a line above the bar.
func (b *WorkBar) show(w *client.Work) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clear()
	if w == nil {
		return
	}
	if w.Title != b.title {
		b.title = w.Title
		_, _ = io.WriteString(b.out, escapeControls(w.Title)+"\n") // only the terminal can fail
	}
	b.bar = progressbar.NewOptions64(int64(max(w.Total, w.Done+1)), // a full bar would not be drawn
		progressbar.OptionSetWriter(Raw(b.out)),
		progressbar.OptionSetWidth(workBarWidth),
		progressbar.OptionSetPredictTime(false), // the store's own estimate is better: it has watched for longer
		progressbar.OptionSetElapsedTime(false),
		progressbar.OptionShowDescriptionAtLineEnd(),
	)
	_ = b.bar.Set64(int64(w.Done)) // only the terminal can fail
	b.bar.Describe(b.shorten(escapeControls(w.Summary)))
}

// shorten cuts the text beside the bar, because a bar that wraps around cannot be erased.
func (b *WorkBar) shorten(text string) string {
	file, isFile := Raw(b.out).(*os.File)
	if !isFile {
		return text
	}
	columns, _, _ := term.GetSize(int(file.Fd())) // 0 if unknown
	limit := columns - workBarColumns
	if letters := []rune(text); limit > 0 && len(letters) > limit {
		return string(letters[:limit-1]) + "…"
	}
	return text
}

// clear removes the bar. The caller holds mu.
func (b *WorkBar) clear() {
	if b.bar != nil {
		_ = b.bar.Clear() // only the terminal can fail
		b.bar = nil
	}
}

// Write prints a notice. The bar returns below it.
func (b *WorkBar) Write(notice []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clear()
	return b.out.Write(notice)
}

// Close removes the bar from the terminal.
func (b *WorkBar) Close() {
	b.stop()
	b.watching.Wait()
	b.show(nil)
}
