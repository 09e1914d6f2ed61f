package coreutils

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

// Exit codes of programs that run others.
const (
	timedOut = exitCode(124)
	notFound = exitCode(127)
)

// env applies -u and the leading NAME=VALUE arguments to the environment. Then it replaces this process with the
// program that follows, or prints the environment if there is none.
func env(f *pflag.FlagSet) func([]string) error {
	f.SetInterspersed(false) // options after the name of the program are its own
	unset := f.StringArrayP("unset", "u", nil, "")
	return func(args []string) (err error) {
		for _, name := range *unset {
			err = cmp.Or(err, os.Unsetenv(name))
		}
		for ; len(args) > 0 && strings.Contains(args[0], "="); args = args[1:] {
			name, value, _ := strings.Cut(args[0], "=")
			err = cmp.Or(err, os.Setenv(name, value))
		}
		if err != nil {
			return err
		}
		if len(args) == 0 {
			_, err = fmt.Println(strings.Join(os.Environ(), "\n"))
			return err
		}
		path, err := exec.LookPath(args[0])
		if err == nil {
			err = syscall.Exec(path, args, os.Environ()) // returns only if it fails
		}
		fmt.Fprintln(os.Stderr, "env:", err)
		return notFound
	}
}

// timeout runs "timeout DURATION PROGRAM...": it sends the program SIGTERM after that time. 0 means no limit.
func timeout(*pflag.FlagSet) func([]string) error {
	return func(args []string) error {
		if len(args) < 2 {
			return errUsage
		}
		limit, err := parseDuration(args[0])
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(limit, forever))
		defer cancel()
		cmd := exec.CommandContext(ctx, args[1], args[2:]...)
		cmd.Stdin = os.Stdin
		cmd.Stdout = os.Stdout
		cmd.Stderr = os.Stderr
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		switch err := cmd.Run(); {
		case ctx.Err() != nil:
			return timedOut
		case cmd.ProcessState == nil: // the program has not started
			fmt.Fprintln(os.Stderr, "timeout:", err)
			return notFound
		}
		return exitCode(cmd.ProcessState.ExitCode())
	}
}

func sleep(*pflag.FlagSet) func([]string) error {
	return func(args []string) error {
		for _, arg := range args {
			d, err := parseDuration(arg)
			if err != nil {
				return err
			}
			time.Sleep(d)
		}
		return nil
	}
}

const forever = 100 * 365 * 24 * time.Hour

// parseDuration parses a number of seconds, or a number with the unit s, m, h or d, or "infinity".
func parseDuration(s string) (time.Duration, error) {
	number := strings.TrimRight(s, "smhd")
	secondsPerUnit := map[string]float64{"": 1, "s": 1, "m": 60, "h": 3600, "d": 86400}
	unit, isUnit := secondsPerUnit[strings.TrimPrefix(s, number)]
	n, err := strconv.ParseFloat(number, 64) // also reads "infinity"
	isWellFormed := err == nil && isUnit
	if !isWellFormed || n < 0 {
		return 0, fmt.Errorf("invalid time interval %q", s)
	}
	// The limit keeps "infinity" from overflowing a Duration.
	return time.Duration(min(n*unit, forever.Seconds()) * float64(time.Second)), nil
}

// The image has no names of users and groups, so id and chown know only numbers, and root.

// id implements id(1), which prints the effective user and group ids.
func id(f *pflag.FlagSet) func([]string) error {
	user := f.BoolP("user", "u", false, "")
	group := f.BoolP("group", "g", false, "")
	const minArgs = 0
	const maxArgs = 0
	return printingProgram(minArgs, maxArgs, func([]string) (string, error) {
		if *user {
			return strconv.Itoa(os.Geteuid()), nil
		} else if *group {
			return strconv.Itoa(os.Getegid()), nil
		}
		return fmt.Sprintf("uid=%d gid=%d", os.Geteuid(), os.Getegid()), nil
	})
}

// chown runs "chown [-R] USER[:GROUP] PATH...". It knows no names but root. With -R, it does not follow links.
func chown(f *pflag.FlagSet) func([]string) error {
	recursive := f.BoolP("recursive", "R", false, "")
	return func(args []string) error {
		if len(args) < 2 {
			return errUsage
		}
		user, group, _ := strings.Cut(strings.ReplaceAll(args[0], "root", "0"), ":")
		const unchanged = "-1" // for os.Chown
		uid, invalidUser := strconv.Atoi(cmp.Or(user, unchanged))
		gid, invalidGroup := strconv.Atoi(cmp.Or(group, unchanged))
		if invalidUser != nil || invalidGroup != nil {
			return fmt.Errorf("%q: use the numbers of the user and the group", args[0])
		}
		var failures []error
		for _, top := range args[1:] {
			if !*recursive {
				failures = append(failures, os.Chown(top, uid, gid))
				continue
			}
			failures = append(failures, filepath.WalkDir(top, func(path string, _ fs.DirEntry, err error) error {
				return cmp.Or(err, os.Lchown(path, uid, gid))
			}))
		}
		return errors.Join(failures...)
	}
}
