package shell

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

// This file has the features of bash that scripts for containers use and that the library lacks.

// open opens the files of redirections. /dev/tcp/HOST/PORT is a connection, with which health checks try a port.
func open(ctx context.Context, path string, flag int, mode os.FileMode) (io.ReadWriteCloser, error) {
	address, isTCP := strings.CutPrefix(path, "/dev/tcp/")
	if !isTCP {
		return interp.DefaultOpenHandler()(ctx, path, flag, mode)
	}
	host, port, _ := strings.Cut(address, "/")
	c, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
	if err != nil { // any other type of error would end the script
		return nil, &os.PathError{Op: "connect", Path: path, Err: err}
	}
	return c, nil
}

// traps holds the command that "trap" has set for the signals that stop a container.
type traps struct{ onStop atomic.Pointer[string] }

// intercept makes "trap COMMAND TERM" work, although the interpreter can trap only EXIT and ERR.
// The interpreter calls it before each command, and runs the command that it returns. From a trap, it removes the
// signals that stop a container, and keeps COMMAND in t.onStop. Other commands stay as they are.
func (t *traps) intercept(_ context.Context, args []string) ([]string, error) {
	if args[0] != "trap" || len(args) < 3 {
		return args, nil
	}
	command := args[1]
	signals := args[2:]
	rest := slices.DeleteFunc(slices.Clone(signals), func(signal string) bool {
		return slices.Contains([]string{"TERM", "INT", "15", "2", "HUP", "QUIT"}, strings.TrimPrefix(signal, "SIG"))
	})
	if len(rest) < len(signals) {
		t.onStop.Store(&command)
	}
	if len(rest) == 0 {
		return []string{"true"}, nil // nothing is left for the library to do
	}
	return append([]string{"trap", command}, rest...), nil
}

// preserveScriptName rewrites a script so that $0 is its name even in subshells, as in $(dirname "$0"). The interpreter
// would lose the name there.
func preserveScriptName(program *syntax.File) {
	// Subshells inherit variables. So each $0 is replaced with a variable, which a new first statement sets.
	const variable = "BASH_ARGV0"
	for node := range syntax.Preorder(program) {
		p, ok := node.(*syntax.ParamExp)
		isParameter := ok && p.Param != nil
		if isParameter && p.Param.Value == "0" {
			p.Param.Value = variable
		}
	}
	name := &syntax.Word{Parts: []syntax.WordPart{&syntax.SglQuoted{Value: program.Name}}}
	set := &syntax.CallExpr{Assigns: []*syntax.Assign{{Name: &syntax.Lit{Value: variable}, Value: name}}}
	program.Stmts = slices.Insert(program.Stmts, 0, &syntax.Stmt{Cmd: set})
}
