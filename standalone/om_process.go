package standalone

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
)

// OMLauncher starts a process that calls OpenOM with the settings, and with its ends of so many new links.
//
// With several disks, om is a process of its own because badger maps its files into memory: a read error kills the
// process, and a disk that hangs stops all its goroutines.
type OMLauncher func(settings *conf.Config, links int, log zerolog.Logger) (OMProcess, error)

// OMProcess is the process of an om.
type OMProcess interface {
	// Links returns the server's ends of the links. The server closes them.
	Links() []net.Conn
	// Wait returns why the process has ended, which is never nil. It does not return while om hangs in the kernel.
	Wait() error
	// Stop asks om to close its files and to exit. It does not wait.
	Stop()
	// Kill ends the process, unless it has ended already. It does not wait.
	Kill()
}

// ErrMetadataRefused is wrapped by the error of OMProcess.Wait if om refuses to use its metadata. Rebuilding the tables
// elsewhere would not help.
var ErrMetadataRefused = errors.New("the metadata server has refused it")

// OpenOM starts om inside an OMProcess. An om with peers belongs to a cluster, and any other uses the journal behind
// the links.
func OpenOM(cfg om.Config, links []net.Conn, log zerolog.Logger) (*om.Server, error) {
	if len(cfg.Peers) > 1 {
		return om.Open(InCluster(cfg), log)
	}
	return openLinkedOM(cfg, links, log)
}

// launchOM starts no om once ctx has ended: the caller could then not examine the disks, so the settings may name the
// wrong directory.
func (c *Cluster) launchOM(ctx context.Context, settings *conf.Config, links int) (OMProcess, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return c.opts.Host.LaunchOM(settings, links, c.log("om"))
}

// superviseOM runs watch beside an om process, and ends the process when watch returns.
//
// If watch returns an error, the process is killed, and superviseOM returns that error. Otherwise the process is asked
// to stop, and the result is the reason for its exit. If the process does not exit within slowStop, it is killed, and
// the result is nil.
func superviseOM(ctx context.Context, process OMProcess, watch func(context.Context) error) error {
	processCtx := contextUntilExit(process)
	defer process.Kill() // does nothing if the process has exited

	// The watch ends with ctx, and also when the process exits by itself.
	watchCtx, stopWatch := context.WithCancel(ctx)
	unregister := context.AfterFunc(processCtx, stopWatch)
	defer unregister()
	defer stopWatch()
	if err := watch(watchCtx); err != nil {
		return err
	}

	process.Stop()
	ticks.Sleep(processCtx, slowStop) // returns as soon as the process exits
	return context.Cause(processCtx)
}

// contextUntilExit returns a context that is cancelled when the process exits, with the reason for the exit as its
// cause. That never happens if the process hangs in the kernel.
func contextUntilExit(process OMProcess) context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() { cancel(process.Wait()) }()
	return ctx
}

// longestPause is the maximum delay before a failed om is restarted. If om ran for longer than this, the count of
// failures is reset.
const longestPause = time.Minute

// pauseAfterFailure logs the last of some failures in a row, and returns the delay before om starts again.
func pauseAfterFailure(log zerolog.Logger, err error, folder string, failures int) time.Duration {
	pause := ticks.Backoff{First: 250 * time.Millisecond, Longest: longestPause}.After(failures)
	log.Error().Err(err).Str("folder", folder).Dur("again_in", pause).Msg("the metadata server has failed")
	return pause
}
