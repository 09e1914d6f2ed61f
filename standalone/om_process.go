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

// superviseOM runs watch beside an om process, and ends the process when watch returns. If watch returns an error, the
// process is killed, and that error is the result. Otherwise the process is asked to stop, and the result is the reason
// for its exit. The context of watch ends with ctx, or when the process exits by itself.
func superviseOM(ctx context.Context, process OMProcess, watch func(context.Context) error) error {
	// The context alive ends when the process exits, and has the reason as its cause.
	alive, reportExit := context.WithCancelCause(context.Background())
	go func() { reportExit(process.Wait()) }() // never ends if om hangs in the kernel
	defer process.Kill()                       // does nothing if the process has exited
	watching, stopWatching := context.WithCancel(ctx)
	unregister := context.AfterFunc(alive, stopWatching)
	defer unregister()
	defer stopWatching()
	if err := watch(watching); err != nil {
		return err
	}
	process.Stop()
	ticks.Sleep(alive, slowStop) // ends as soon as the process exits
	return context.Cause(alive)
}

// longestPause is the maximum delay before a failed om is restarted. If om ran for longer than this, the count of
// failures is reset.
const longestPause = time.Minute

// pauseAfterFailure logs the last of some failures in a row, and returns the delay before om starts again.
func pauseAfterFailure(log zerolog.Logger, err error, folder string, failures int) time.Duration {
	// The pauses are 250 ms, 500 ms, 1 s and so on. Ten doublings exceed longestPause, and many more would overflow.
	doublings := min(failures, 10)
	pause := min((125*time.Millisecond)<<doublings, longestPause)
	log.Error().Err(err).Str("folder", folder).Dur("again_in", pause).Msg("the metadata server has failed")
	return pause
}
