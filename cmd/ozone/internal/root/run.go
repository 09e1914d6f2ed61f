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
	// Scripts that were written for Apache Ozone or MinIO spell some flags in ways that cobra would misread.
	args = withDoubleDashFlags(args)              // "-nodeid" becomes "--nodeid"
	args = server.WithLeadingSwitches(root, args) // "--quiet server" becomes "--quiet=true server"

	root.SetArgs(args)
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	cmd, err := root.ExecuteContextC(ctx)
	return cli.Report(s.Err, cmd, err, s.Verbose)
}

// withDoubleDashFlags rewrites Apache Ozone's long flags to the form with two dashes, which cobra needs. Ozone writes
// them with one dash, as in "admin om decommission -nodeid ID". Directly after getconf, it also accepts them without a
// dash: "getconf confKey KEY".
func withDoubleDashFlags(args []string) []string {
	commandOfFlag := map[string]string{
		"confKey": "getconf", "ozonemanagers": "getconf", "storagecontainermanagers": "getconf",
		"nodeid": "admin", "hostname": "admin", "id": "admin",
	}
	rewritten := slices.Clone(args)
	for i, arg := range args {
		withoutDash, hasDash := strings.CutPrefix(arg, "-")
		followsGetconf := i > 0 && args[i-1] == "getconf"
		if !hasDash && !followsGetconf {
			continue
		}

		name, _, _ := strings.Cut(withoutDash, "=")
		command, isKnown := commandOfFlag[name]
		if isKnown && slices.Contains(args[:i], command) { // in other commands, the word is not this flag
			rewritten[i] = "--" + withoutDash
		}
	}
	return rewritten
}
