package table

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
)

const (
	// beforeTable is part of the message that a compaction logs just before it creates a table file.
	beforeTable = "LOG Compact. Added"
	// A compaction waits for guardPatience until a file can be created, and tries after each guardPause.
	guardPatience = time.Minute
	guardPause    = 100 * time.Millisecond
)

// compactionGuard holds a compaction up while no file can be created.
//
// badger 4.9.6 ignores the error when a compaction cannot create a table. It then deletes the old tables all the same,
// and their rows are lost without a message. The logger is the only code of ours that runs during a compaction, so the
// check is there. It covers whatever keeps all files from being created, but not an error that strikes only the table
// itself. A fork of badger would cover both, but not in programs that import this module.
type compactionGuard struct {
	badgerLog
	try func() error // creates and removes a file
}

// Debugf logs a message. It ends the process if a compaction cannot go on, which leaves the old tables as they are.
func (g compactionGuard) Debugf(format string, args ...any) {
	g.badgerLog.Debugf(format, args...)
	if !strings.Contains(format, beforeTable) {
		return
	}
	for waited := time.Duration(0); ; waited += guardPause {
		err := g.try()
		if err == nil || errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ENOTDIR) { // badger notices these
			return
		} else if waited >= guardPatience {
			panic(fmt.Sprintf("om ends, because it cannot create a file for its metadata: %v", err))
		}
		time.Sleep(guardPause)
	}
}

func tryCreate(dir string) error {
	f, err := os.CreateTemp(dir, "probe-")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}
