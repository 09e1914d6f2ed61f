package cli

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Time between two lines of status.
const (
	terminalInterval = time.Second
	logInterval      = 30 * time.Second
)

// StatusLine shows the progress of a long command: one line that changes on a terminal, or a new line from time to time
// in a log. It is safe for concurrent use.
type StatusLine struct {
	out      io.Writer // the command's results
	terminal io.Writer // nil if standard error is none
	stop     func()

	mu    sync.Mutex // for the output
	shown string     // the status on the terminal
}

// ShowStatus shows the result of text regularly, until the caller closes the line.
func (s *Session) ShowStatus(text func() string) *StatusLine {
	if daemon.IsTerminal(Raw(s.Err)) {
		return showOnTerminal(s.Out, Raw(s.Err), text)
	}
	l := &StatusLine{out: s.Out}
	l.stop = ticks.Start(logInterval, func(time.Time) { l.Println(text()) })
	return l
}

func showOnTerminal(out, terminal io.Writer, text func() string) *StatusLine {
	l := &StatusLine{out: out, terminal: terminal}
	l.stop = ticks.Start(terminalInterval, func(time.Time) { l.show(text()) })
	return l
}

// erase moves to the start of a terminal's line, and empties it.
const erase = "\r\x1b[K"

func (l *StatusLine) show(status string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if status != l.shown {
		l.shown = status
		fmt.Fprint(l.terminal, erase+status)
	}
}

// Print writes whole lines to w. On a terminal, the status returns below them.
func (l *StatusLine) Print(w io.Writer, lines string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shown != "" {
		fmt.Fprint(l.terminal, erase)
		defer fmt.Fprint(l.terminal, l.shown)
	}
	_, err := io.WriteString(w, lines)
	return err
}

// Println prints a line to standard output, without mixing the line with the status.
func (l *StatusLine) Println(line string) {
	_ = l.Print(l.out, line+"\n") // the command's exit code tells the result
}

// Close ends the status, and removes it from a terminal.
func (l *StatusLine) Close() {
	l.stop()
	l.show("")
}
