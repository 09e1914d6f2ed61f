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
	run := define(f)
	switch {
	case !f.HasFlags(): // so -1 is a number
		args = append([]string{"--"}, args...)
	case name == "tar" && len(args) > 0 && !strings.HasPrefix(args[0], "-"): // as in "tar cf"
		args = append([]string{"-" + args[0]}, args[1:]...)
	case (name == "head" || name == "tail") && len(args) > 0 && isNegative(args[0]):
		args = append([]string{"-n", args[0][1:]}, args[1:]...)
	}
	err := f.Parse(args)
	if err == nil {
		err = run(f.Args())
	}
	if code, ok := errors.AsType[exitCode](err); ok || err == nil {
		return int(code), true
	}
	fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
	return 1, true
}

func isNegative(s string) bool { return len(s) > 1 && s[0] == '-' && s[1] >= '0' && s[1] <= '9' }
