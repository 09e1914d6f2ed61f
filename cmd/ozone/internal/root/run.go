// Package root is the command line program: it joins the command groups and runs them.
package root

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/server"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// Main runs a command line and returns its exit code. The first SIGINT or
// SIGTERM ends the command in order, a second one kills the process.
func Main(args []string) int {
	daemon.SpareProcs() // raises GOMAXPROCS for the servers that "local run" starts in this process
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// After stop, a signal kills the process. stop is called only a second after the first signal, because timeout(1)
	// sends its signal twice: to the process, and again to the process group.
	context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, stop) })
	code := run(ctx, cli.SystemEnvironment(), args)
	stop()
	return code
}

// run runs one command line in the given environment and returns the exit code.
func run(ctx context.Context, env cli.Environment, args []string) int {
	s := &cli.Session{Environment: env}
	return execute(ctx, s, newRootCommand(s), args)
}

// execute runs one command line with the commands of a session and returns the exit code.
func execute(ctx context.Context, s *cli.Session, root *cobra.Command, args []string) int {
	root.SetArgs(server.WithLeadingSwitches(root, longFlags(args)))
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	cmd, err := root.ExecuteContextC(ctx)
	return cli.Report(s.Err, cmd, err, s.Verbose)
}

// longFlags rewrites Ozone's long flags to the form with two dashes, which cobra needs. Ozone writes them with one
// dash, as in "admin om decommission -nodeid ID", and directly after getconf also without any: "getconf confKey KEY".
func longFlags(args []string) []string {
	args = slices.Clone(args)
	commandOfFlag := map[string]string{
		"-confKey": "getconf", "-ozonemanagers": "getconf", "-storagecontainermanagers": "getconf",
		"-nodeid": "admin", "-hostname": "admin", "-id": "admin",
	}
	for i, arg := range args {
		name, value, hasValue := strings.Cut(arg, "=")
		followsGetconf := i > 0 && args[i-1] == "getconf"
		if followsGetconf && !strings.HasPrefix(name, "-") {
			name = "-" + name
		}
		command, known := commandOfFlag[name]
		if !known || !slices.Contains(args[:i], command) { // in other commands, the word is not this flag
			continue
		}
		args[i] = "-" + name // name has the other dash
		if hasValue {
			args[i] += "=" + value
		}
	}
	return args
}
