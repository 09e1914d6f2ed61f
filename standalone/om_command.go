// This file runs om as a child process. Its settings are in its environment, and its links are inherited sockets.

package standalone

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
)

const (
	// exitRefused is om's exit code for ErrMetadataRefused.
	exitRefused = 3
	// firstLink is the file descriptor of the first link in om's process.
	firstLink = 3
)

// OMCommand returns a launcher that runs om as a child process. newCommand must return a command whose program calls
// RunOM. The child gets its settings through the environment, and inherits the requested number of links: sockets that
// connect it to this process.
func OMCommand(newCommand func() *exec.Cmd) OMLauncher {
	return func(settings *conf.Config, linkCount int, log zerolog.Logger) (OMProcess, error) {
		child := &childOM{cmd: newCommand(), output: &omOutput{log: log}}
		child.cmd.Env = slices.Concat(child.cmd.Env, settings.Environ())
		child.cmd.Stderr = child.output
		if err := child.start(linkCount); err != nil {
			closeSockets(child.links) // start may have opened some before it failed
			return nil, err
		}
		return child, nil
	}
}

// childOM implements OMProcess.
type childOM struct {
	cmd    *exec.Cmd
	input  io.Closer
	output *omOutput
	links  []net.Conn
}

// start starts the process with the given number of sockets to the server. Its standard input is a pipe, which the
// server closes to stop it.
func (p *childOM) start(links int) (err error) {
	defer func() { closeSockets(p.cmd.ExtraFiles) }() // the child has its own descriptors of them
	for range links {
		conn, file, err := socketPair()
		if err != nil {
			return err
		}
		p.links = append(p.links, conn)
		p.cmd.ExtraFiles = append(p.cmd.ExtraFiles, file)
	}
	if p.input, err = p.cmd.StdinPipe(); err != nil {
		return err
	}
	return p.cmd.Start()
}

func closeSockets[Socket io.Closer](sockets []Socket) {
	for _, socket := range sockets {
		_ = socket.Close() // nothing was written
	}
}

func (p *childOM) Links() []net.Conn { return p.links }
func (p *childOM) Stop()             { _ = p.input.Close() }
func (p *childOM) Kill()             { _ = p.cmd.Process.Kill() }

func (p *childOM) Wait() error {
	err := p.cmd.Wait()
	if p.cmd.ProcessState.ExitCode() == exitRefused {
		err = ErrMetadataRefused
	}
	return p.output.explain(err)
}

// socketPair returns the server's end of a new connection, and the file for om.
func socketPair() (net.Conn, *os.File, error) {
	syscall.ForkLock.RLock() // no other child may inherit them
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, err
	}
	conn, err := connOf(fds[0])
	return conn, os.NewFile(uintptr(fds[1]), "journal"), err
}

func connOf(fd int) (net.Conn, error) {
	f := os.NewFile(uintptr(fd), "journal")
	defer f.Close()
	return net.FileConn(f)
}

// RunOM is the main function of the process that OMCommand starts, and returns its exit code. The process exits when
// its standard input is closed, not on a signal, because the server needs om until the last request is answered.
func RunOM(environ []string, out, errout io.Writer) int {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() { // ends with this process
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	program := om.Program()
	dir := ""
	var openErr error
	program.MemoryShare = memory.Budget.OM
	program.Open = func(_ context.Context, c *conf.Config, traces trace.TracerProvider,
		log zerolog.Logger) (daemon.Service, error) {
		cfg, err := Host{}.OMConfig(c)
		if err != nil {
			return nil, err
		}
		cfg.Traces = traces
		dir = cfg.Dir
		// The process starts at the level "error", so that it does not repeat the server's warnings about settings.
		// From here on, warnings such as those about damaged replicas must reach the server's log.
		log = log.Level(min(log.GetLevel(), zerolog.WarnLevel))
		links, err := inheritedLinks(cfg)
		if err != nil {
			return nil, err
		}
		server, err := OpenOM(cfg, links, log)
		openErr = err
		return server, err
	}
	code := program.Run(ctx, nil, environ, out, errout)
	// A special exit code tells the server that om refuses its metadata, so that a restart would not help.
	if ctx.Err() == nil && raftnode.Refused(dir, openErr) {
		return exitRefused
	}
	return code
}

// inheritedLinks returns the sockets to the journal. An om with peers inherits none, and must not touch those file
// descriptors, which may be in use for something else.
func inheritedLinks(cfg om.Config) (links []net.Conn, _ error) {
	if len(cfg.Peers) > 1 {
		return nil, nil
	}
	for i := range journalLinks {
		conn, err := connOf(firstLink + i)
		if err != nil {
			return nil, fmt.Errorf("only a store on several disks starts this command: %w", err)
		}
		links = append(links, conn)
	}
	return links, nil
}
