package cli

import (
	"context"
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// Counter calls add with the size of each file that a command is going to move.
type Counter func(ctx context.Context, add func(size int64)) error

// ShowTransfers shows progress, with the rate and the time left, if errs is a terminal. Only then does it call count,
// beside the transfers, to learn the totals. Until it closes the line, the command prints through it.
func ShowTransfers(ctx context.Context, errs io.Writer, progress *transfer.Progress, count Counter) *StatusLine {
	if !daemon.IsTerminal(Raw(errs)) {
		return &StatusLine{stop: func() {}}
	}
	stopCounting := ticks.Go(ctx, func(ctx context.Context) {
		err := count(ctx, func(size int64) {
			progress.Total.Add(1)
			progress.TotalBytes.Add(size)
		})
		progress.Counted.Store(err == nil) // the command's own listing reports the error
	})
	began := time.Now()
	l := showOnTerminal(nil, Raw(errs), func() string { return progress.Status(time.Since(began)) })
	stopShowing := l.stop
	l.stop = func() {
		stopShowing()
		stopCounting()
	}
	return l
}
