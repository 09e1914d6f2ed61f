// Package shell is the shell of our container image, which has no other programs: it runs the
// health checks and start scripts of existing compose files. The language is that of the
// library mvdan.cc/sh; the usual small programs, such as mkdir and cat, are built in.
package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"
	"mvdan.cc/sh/moreinterp/coreutils"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

// stopTimeout is how long programs may take to stop after the shell got a signal.
const stopTimeout = 5 * time.Minute

// Exit codes, as in every shell.
const (
	exitFailure  = 1
	exitUsage    = 2
	exitNotFound = 127
	exitStopped  = 143 // by SIGTERM
)

// tools are the built-in programs that the image has links for.
var tools = []string{
	"[", "base64", "cat", "chmod", "cp", "echo", "false", "find", "ls", "mkdir", "mktemp", "mv", "printf",
	"pwd", "rm", "test", "touch", "true", "xargs",
}

// HasTool reports whether name is one of the built-in programs.
func HasTool(name string) bool { return slices.Contains(tools, name) }

// RunTool runs a built-in program and returns its exit code.
func RunTool(ctx context.Context, name string, args []string) int {
	return run(ctx, strings.NewReader(`"$@"`), name, append([]string{"--", name}, args...))
}

// Main runs "sh [options] [-c script | file] [arguments]" and returns the exit code. Without a
// script and a file it reads commands from standard input.
func Main(ctx context.Context, args []string) int {
	options, hasDashC, args := parse(args)
	var script io.Reader = os.Stdin
	name := "sh"
	switch {
	case hasDashC && len(args) == 0:
		fmt.Fprintln(os.Stderr, "sh: -c needs a script")
		return exitUsage
	case hasDashC:
		script = strings.NewReader(args[0])
		if args = args[1:]; len(args) > 0 {
			name = args[0] // it becomes $0
			args = args[1:]
		}
	case len(args) > 0:
		file, err := os.Open(args[0])
		if err != nil {
			fmt.Fprintln(os.Stderr, "sh:", err)
			return exitNotFound
		}
		defer func() { _ = file.Close() }()
		script = file
		name = args[0]
		args = args[1:]
	case term.IsTerminal(int(os.Stdin.Fd())):
		return interact(ctx)
	}
	return run(ctx, script, name, slices.Concat(options, []string{"--"}, args))
}

// isOption reports whether an argument turns options on or off, as -e and +x do.
func isOption(arg string) bool {
	hasSign := strings.HasPrefix(arg, "-") || strings.HasPrefix(arg, "+")
	return hasSign && len(arg) > 1
}

// parse splits the arguments of sh into the options for the interpreter and the rest. hasDashC reports whether -c was
// given, which makes the first of the rest the script.
func parse(args []string) (options []string, hasDashC bool, rest []string) {
	for len(args) > 0 && isOption(args[0]) {
		option := args[0]
		args = args[1:]
		if option == "--" {
			break
		}
		hasDashC = hasDashC || strings.Contains(option, "c")
		// Main handles -c, and a login (-l) or interactive (-i) shell is nothing special here: -lec becomes -e.
		option = strings.NewReplacer("c", "", "l", "", "i", "").Replace(option)
		if option == "-" || option == "+" { // no letter is left
			continue
		}
		options = append(options, option)
		if strings.HasSuffix(option, "o") && len(args) > 0 { // -o has a value, as in "-eo pipefail"
			options = append(options, args[0])
			args = args[1:]
		}
	}
	return options, hasDashC, args
}

// run runs a script and returns its exit code. name becomes $0. params has the form of the arguments of "set": options,
// "--", and the values of $1, $2 and so on.
func run(ctx context.Context, script io.Reader, name string, params []string) int {
	program, err := syntax.NewParser().Parse(script, name)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return exitUsage
	}
	preserveScriptName(program) // the interpreter would lose $0 in subshells

	var t traps // for "trap COMMAND TERM", t.intercept stores COMMAND in t.onStop
	runner, err := newRunner(interp.Params(params...), interp.CallHandler(t.intercept))
	if err != nil {
		fmt.Fprintln(os.Stderr, "sh:", err)
		return exitUsage
	}
	err = runner.Run(ctx, program)
	code := exitCode(ctx, err)

	// A signal cancels ctx, which always stops the script and its programs. The command of a trap runs after that.
	command := t.onStop.Load()
	hasTrap := command != nil && *command != "-" // "trap - TERM" removes the trap
	if ctx.Err() != nil && hasTrap {
		trapCode := runTrap(context.WithoutCancel(ctx), runner, *command)
		if runner.Exited() { // the trap has chosen the exit code, as in: trap "exit 0" TERM
			return trapCode
		}
	}
	return code
}

// runTrap runs the command of a shell trap, and returns its exit code.
func runTrap(ctx context.Context, runner *interp.Runner, command string) int {
	program, err := syntax.NewParser().Parse(strings.NewReader(command), "trap")
	if err != nil {
		return exitCode(ctx, err)
	}
	err = runner.Run(ctx, program)
	return exitCode(ctx, err)
}

func newRunner(options ...interp.RunnerOption) (*interp.Runner, error) {
	return interp.New(append(options,
		interp.OpenHandler(open),
		interp.StdIO(os.Stdin, os.Stdout, os.Stderr),
		interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc { return execute }),
	)...)
}

// execute runs a built-in program, or else one from the PATH.
func execute(ctx context.Context, args []string) error {
	programs := interp.DefaultExecHandler(stopTimeout)
	if args[0] == "tar" { // the library's tar cannot use pipes, so the image has its own
		return programs(ctx, args)
	}
	return coreutils.ExecHandler(programs)(ctx, args)
}

// exitCode returns the exit code for the result of a script. An error of the interpreter itself is also printed.
func exitCode(ctx context.Context, err error) int {
	var status interp.ExitStatus
	switch {
	case err == nil:
		return 0
	case ctx.Err() != nil:
		return exitStopped
	case errors.As(err, &status):
		return int(status)
	}
	fmt.Fprintln(os.Stderr, "sh:", err)
	return exitFailure
}

// interact runs the commands that a person types.
func interact(ctx context.Context) int {
	runner, err := newRunner(interp.Interactive(true))
	if err != nil {
		fmt.Fprintln(os.Stderr, "sh:", err)
		return exitFailure
	}
	parser := syntax.NewParser()
	fmt.Print("$ ")
	for statements, err := range parser.InteractiveSeq(os.Stdin) {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return exitUsage
		}
		if parser.Incomplete() {
			fmt.Print("> ")
			continue
		}
		for _, s := range statements {
			if err := runner.Run(ctx, s); runner.Exited() || ctx.Err() != nil {
				return exitCode(ctx, err)
			}
		}
		fmt.Print("$ ")
	}
	return 0
}
