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
	text     func() string
	out      io.Writer // the command's results
	status   io.Writer
	terminal bool
	stop     func()

	mu sync.Mutex // for the output
}

// ShowStatus shows the result of text regularly, until the caller closes the line.
func (s *Session) ShowStatus(text func() string) *StatusLine {
	l := &StatusLine{text: text, out: s.Out, status: s.Out}
	interval := logInterval
	if errs := Raw(s.Err); daemon.IsTerminal(errs) {
		l.status = errs
		l.terminal = true
		interval = terminalInterval
	}
	l.stop = ticks.Start(interval, func(time.Time) { l.show() })
	return l
}

func (l *StatusLine) show() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clear()
	fmt.Fprint(l.status, l.text())
	if !l.terminal {
		fmt.Fprintln(l.status)
	}
}

// clear removes the status from a terminal.
func (l *StatusLine) clear() {
	if l.terminal {
		fmt.Fprint(l.status, "\r\x1b[K") // to the start of the line, and erase it
	}
}

// Println prints a line to standard output, without mixing the line with the status.
func (l *StatusLine) Println(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clear()
	fmt.Fprintln(l.out, line)
}

// Close ends the status, and removes it from a terminal.
func (l *StatusLine) Close() {
	l.stop()
	l.clear()
}
