package coreutils

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// printingProgram returns a program that prints the result of line. least and most limit the number of its arguments.
func printingProgram(least, most int, line func(args []string) (string, error)) func([]string) error {
	return func(args []string) error {
		if len(args) > 0 && args[0] == "--" {
			args = args[1:]
		}
		if len(args) < least || len(args) > most {
			return errUsage
		}
		text, err := line(args)
		// An exit code comes with a result: expr prints 0, and exits with 1.
		if _, isCode := errors.AsType[exitCode](err); err == nil || isCode {
			fmt.Println(text)
		}
		return err
	}
}

func basename(*pflag.FlagSet) func([]string) error {
	return printingProgram(1, 2, func(args []string) (string, error) {
		name := path.Base(args[0])
		if len(args) == 2 && name != args[1] {
			name = strings.TrimSuffix(name, args[1])
		}
		return name, nil
	})
}

// dirname prints its argument without the last part. Unlike path.Dir, it ignores slashes at the end, and does not clean
// the rest.
func dirname(*pflag.FlagSet) func([]string) error {
	return printingProgram(1, 1, func(args []string) (string, error) {
		dir, _ := path.Split(strings.TrimRight(args[0], "/"))
		if dir = strings.TrimRight(dir, "/"); dir == "" && path.IsAbs(args[0]) {
			return "/", nil
		} else if dir == "" {
			return ".", nil
		}
		return dir, nil
	})
}

func readlink(f *pflag.FlagSet) func([]string) error {
	follow := f.BoolP("canonicalize", "f", false, "")
	return printingProgram(1, 1, func(args []string) (string, error) {
		if *follow {
			return resolve(args[0])
		}
		return os.Readlink(args[0])
	})
}

func realpath(*pflag.FlagSet) func([]string) error {
	return printingProgram(1, 1, func(args []string) (string, error) { return resolve(args[0]) })
}

// resolve returns the absolute name of a file without links. Only its folder has to exist.
func resolve(name string) (string, error) {
	if !path.IsAbs(name) {
		dir, err := os.Getwd()
		if err != nil {
			return "", err
		}
		name = dir + "/" + name // not cleaned, because ".." may follow a link
	}
	if _, err := os.Lstat(name); err == nil {
		return filepath.EvalSymlinks(name)
	}
	dir, last := path.Split(strings.TrimRight(name, "/"))
	dir, err := filepath.EvalSymlinks(dir)
	return path.Join(dir, last), err
}

// date prints the present time, in the format of its optional argument, such as +%Y-%m-%d.
func date(f *pflag.FlagSet) func([]string) error {
	utc := f.BoolP("utc", "u", false, "")
	return printingProgram(0, 1, func(args []string) (string, error) {
		now := time.Now()
		if *utc {
			now = now.UTC()
		}
		format := "+%a %b %e %T %Z %Y"
		if len(args) > 0 {
			format = args[0]
		}
		format, ok := strings.CutPrefix(format, "+")
		if !ok {
			return "", errUsage
		}
		return formatDate(now, format)
	})
}

// formatDate replaces the placeholders of a format such as %Y-%m-%d. An unknown placeholder is an error.
func formatDate(t time.Time, format string) (text string, err error) {
	layouts := map[byte]string{
		'Y': "2006", 'y': "06", 'm': "01", 'b': "Jan", 'd': "02", 'e': "_2", 'a': "Mon", 'H': "15", 'M': "04",
		'S': "05", 'F': time.DateOnly, 'T': time.TimeOnly, 'z': "-0700", 'Z': "MST", '%': "%",
	}
	text = regexp.MustCompile("%.").ReplaceAllStringFunc(format, func(placeholder string) string {
		if placeholder == "%s" { // Go has no layout for the Unix time
			return strconv.FormatInt(t.Unix(), 10)
		}
		layout, known := layouts[placeholder[1]]
		if !known {
			err = errUsage
		}
		return t.Format(layout)
	})
	return text, err
}

// expr prints the value of an expression such as "1 + 2". It has only the operators for whole numbers, so that it can
// leave the evaluation to the shell's arithmetic.
func expr(*pflag.FlagSet) func([]string) error {
	const maxArguments = 1000
	return printingProgram(1, maxArguments, func(args []string) (string, error) {
		for i, arg := range args {
			if n, err := strconv.Atoi(arg); err == nil {
				args[i] = strconv.Itoa(n) // drops leading zeros: expr reads 010 as ten, but the shell as octal
			} else if arg == "=" {
				args[i] = "=="
			} else if !regexp.MustCompile(`^([-+*/%()<>]|[<>!=]=)$`).MatchString(arg) {
				return "", errUsage
			}
		}
		parsed, err := syntax.NewParser().Arithmetic(strings.NewReader(strings.Join(args, " ")))
		if err != nil {
			return "", err
		}
		n, err := expand.Arithm(&expand.Config{}, parsed)
		if err == nil && n == 0 {
			err = exitCode(1) // as POSIX demands for the result 0
		}
		return strconv.Itoa(n), err
	})
}

// seq runs "seq [FIRST [STEP]] LAST" for whole numbers. FIRST and STEP are 1 by default.
func seq(*pflag.FlagSet) func([]string) error {
	return func(args []string) (err error) {
		var first, step, last int
		switch len(args) {
		case 1:
			args = []string{"1", "1", args[0]}
		case 2:
			args = []string{args[0], "1", args[1]}
		}
		// The newlines make Sscanf fail if anything follows the third number.
		_, err = fmt.Sscanf(strings.Join(args, " ")+"\n", "%d %d %d\n", &first, &step, &last)
		if err != nil || step == 0 {
			return errUsage
		}
		// step may be negative. n has passed last when the remaining distance and step have opposite signs.
		isBeyondLast := func(n int) bool { return (last-n)*step < 0 }
		for n := first; err == nil && !isBeyondLast(n); n += step {
			_, err = fmt.Println(n)
		}
		return err
	}
}
