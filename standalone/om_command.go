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

// socketPair creates two connected sockets: one for this process, and one as a file to pass to om's child process.
func socketPair() (net.Conn, *os.File, error) {
	// Block forks until both sockets are marked close-on-exec, or an unrelated child process could inherit them.
	syscall.ForkLock.RLock()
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

// RunOM is the main function of om's child process, which OMCommand starts. It returns the exit code.
func RunOM(environ []string, out, errout io.Writer) int {
	// The parent process needs om until it has answered its last request. So om stops when the parent closes our
	// standard input, and not on a signal.
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() { // ends with this process
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()

	var opener childOMOpener
	program := om.Program()
	program.MemoryShare = memory.Budget.OM
	program.InheritsSettings = true
	program.Open = opener.open
	code := program.Run(ctx, nil /* args */, environ, out, errout)

	// If om refuses to use its metadata, a special exit code tells the parent that a restart would not help.
	hasExitedByItself := ctx.Err() == nil
	if hasExitedByItself && raftnode.Refused(opener.metadataDir, opener.openErr) {
		return exitRefused
	}
	return code
}

// childOMOpener opens om in the child process, and remembers what RunOM needs in order to choose the exit code.
type childOMOpener struct {
	metadataDir string
	openErr     error
}

// open starts om in the child process. It records om's directory and the outcome in o, for the choice of the exit code.
func (o *childOMOpener) open(_ context.Context, settings *conf.Config, traces trace.TracerProvider,
	log zerolog.Logger) (daemon.Service, error) {
	cfg, err := Host{}.OMConfig(settings)
	if err != nil {
		return nil, err
	}
	cfg.Traces = traces
	o.metadataDir = cfg.Dir

	// So far this process has logged only errors, so as not to repeat the parent's warnings about the settings. From
	// here on, warnings such as those about damaged replicas must get through.
	log = log.Level(min(log.GetLevel(), zerolog.WarnLevel))

	socketsToParent, err := inheritedLinks(cfg)
	if err != nil {
		return nil, err
	}
	server, err := OpenOM(cfg, socketsToParent, log)
	o.openErr = err
	return server, err
}

// inheritedLinks returns the links of this om process: the sockets that it has inherited from its parent. In a store on
// several disks, om sends its log entries over them, and the parent writes the entries to the disks.
func inheritedLinks(cfg om.Config) (links []net.Conn, _ error) {
	// An om in a cluster writes its own log, and inherits no sockets. The descriptors may be in use for something else.
	if isInCluster := len(cfg.Peers) > 1; isInCluster {
		return nil, nil
	}

	for i := range journalLinks {
		fd := firstLink + i
		conn, err := connOf(fd)
		if err != nil { // fd is not a socket, so somebody has probably run this internal command by hand
			return nil, fmt.Errorf("only a store on several disks starts this command: %w", err)
		}
		links = append(links, conn)
	}
	return links, nil
}
