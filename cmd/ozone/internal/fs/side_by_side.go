package fs

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// errReported ends the work on a source whose failure has been printed.
var errReported = errors.New("an earlier file has failed")

// sideBySide runs the transfers that plan starts. A terminal shows their progress, for which count finds the totals.
func (f *files) sideBySide(ctx context.Context, count cli.Counter, plan func(*transfer.Group) error) error {
	progress := new(transfer.Progress)
	f.status = cli.ShowTransfers(ctx, f.session.Err, progress, count)
	defer func() {
		f.status.Close()
		f.status = nil
	}()
	return transfer.Run(ctx, progress, plan)
}

// countFiles returns a counter of the files at or below the paths in args.
func (f *files) countFiles(args []string) cli.Counter {
	silent := &files{store: f.store, session: &cli.Session{Environment: cli.Environment{Err: io.Discard}}}
	return func(ctx context.Context, add func(int64)) error {
		return silent.each(ctx, args, func(found file) error {
			return silent.walk(ctx, found, func(entry file) error {
				if !entry.folder {
					add(entry.size)
				}
				return nil
			})
		})
	}
}

// sourceJobs starts the transfers for one source of a command. The first that fails is printed, and ends that source.
// The other sources go on.
type sourceJobs struct {
	files  *files
	group  *transfer.Group
	failed atomic.Bool
}

// maxBuffer is roughly what the client holds of a large file: a stripe with its parity, or some chunks.
const maxBuffer = 12 << 20

func (s *sourceJobs) start(size int64, move func(*transfer.Meter) error) error {
	if s.failed.Load() {
		return errReported
	}
	return s.group.Try(size, min(2*size, maxBuffer), move, func(err error) error {
		if !s.failed.Swap(true) {
			s.files.reportFailure(err)
		}
		return nil
	})
}

// startWithoutBytes starts a copy or a rename, which takes no longer for a large file.
func (s *sourceJobs) startWithoutBytes(size int64, change func() error) error {
	return s.start(0, func(*transfer.Meter) error {
		defer s.group.Progress.CopiedBytes.Add(size)
		return change()
	})
}

// claim reserves a target for a source. It fails if the command has given it to another source, even with -f. isNew
// is false if the command line names the same source twice.
func (f *files) claim(target location, source string) (isNew bool, _ error) {
	claim := f.targets.Claim(target.String(), source)
	if claim == transfer.Taken {
		return false, pathError(target, errExists)
	}
	return claim == transfer.Granted, nil
}
