// Package coreutils has the small programs of our container image that start scripts use and that the library of its
// shell lacks. Each has the usual options of GNU's program, and refuses all others.
package coreutils

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"
)

// program defines its options in f, and returns the function that runs it with the other arguments.
type program func(f *pflag.FlagSet) func(args []string) error

// exitCode is an error that ends a program without a message.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprint("exit code ", int(e)) }

var errUsage = errors.New("the program of this image does not understand these arguments")

// Run runs the program with that name and returns its exit code. ok is false if there is no such program.
func Run(name string, args []string) (code int, ok bool) {
	define, ok := map[string]program{
		"basename": basename, "chown": chown, "cut": cut, "date": date, "dirname": dirname, "env": env, "expr": expr,
		"head": head, "id": id, "readlink": readlink, "realpath": realpath, "seq": seq, "sleep": sleep,
		"sort": sortLines, "tail": tail, "tar": tarArchive, "tee": tee, "timeout": timeout, "tr": tr, "wc": wc,
	}[name]
	if !ok {
		return 0, false
	}
	f := pflag.NewFlagSet(name, pflag.ContinueOnError)
	run := define(f) // the program adds its options to f
	if f.HasFlags() {
		args = withStandardOptions(name, args)
	} else {
		args = append([]string{"--"}, args...) // so that -1 in "seq 3 -1 1" is a number
	}
	err := f.Parse(args)
	if err == nil {
		err = run(f.Args())
	}
	if err == nil {
		return 0, true
	}
	if code, ok := errors.AsType[exitCode](err); ok { // such an error needs no message
		return int(code), true
	}
	fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
	return 1, true
}

// withStandardOptions rewrites the traditional forms that pflag cannot parse: "tar cf" and "head -5".
func withStandardOptions(name string, args []string) []string {
	if len(args) == 0 {
		return args
	}
	first := args[0]
	countsLines := name == "head" || name == "tail"
	switch {
	case name == "tar" && !strings.HasPrefix(first, "-"):
		return append([]string{"-" + first}, args[1:]...)
	case countsLines && isNegative(first):
		return append([]string{"-n", strings.TrimPrefix(first, "-")}, args[1:]...)
	}
	return args
}

func isNegative(s string) bool {
	if len(s) < 2 || s[0] != '-' {
		return false
	}
	return '0' <= s[1] && s[1] <= '9'
}
