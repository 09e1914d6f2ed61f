package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Error codes for local files, with Ozone's names. No server returns them.
const (
	FileNotFound ozerr.Code = "FILE_NOT_FOUND"
	FileExists   ozerr.Code = "FILE_ALREADY_EXISTS"
)

// usageError is a mistake in the command line.
type usageError struct{ message string }

func (e usageError) Error() string { return e.message }

// Usagef returns a mistake in the command line, for which Report prints the usage and
// returns daemon.ExitUsage.
func Usagef(format string, args ...any) error {
	return usageError{fmt.Sprintf(format, args...)}
}

// ExitCode ends the process with that code and prints nothing: the command, which follows the
// conventions of another program, has reported its errors.
type ExitCode int

func (c ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// Report prints err, if any, as "CODE message" and returns the exit code of the process.
// Scripts read the first word of the first line.
func Report(w io.Writer, cmd *cobra.Command, err error, verbose bool) int {
	var usage usageError
	var code ExitCode
	switch {
	case err == nil:
		return daemon.ExitOK
	case errors.As(err, &code): // the command has printed its own messages
		return int(code)
	case errors.As(err, &usage):
		fmt.Fprintln(w, usage.message)
		printUsage(w, cmd)
		return daemon.ExitUsage
	}
	fmt.Fprintln(w, errorLine(err))
	if verbose {
		printCauses(w, err)
	}
	return daemon.ExitFailure
}

// errorLine formats err as "CODE message" on one line.
func errorLine(err error) string {
	var coded *ozerr.Error
	line := err.Error()
	if !errors.As(err, &coded) {
		line = string(foreignCode(err)) + " " + line
	} else if !strings.HasPrefix(line, string(coded.Code)) {
		// A wrapped error has its code in the middle: "put: CODE message" becomes "CODE put: message".
		line = string(coded.Code) + " " + strings.Replace(line, coded.Error(), coded.Message, 1)
	}
	if coded != nil && coded.Code == ozerr.AdminKeyRefused {
		line += "; if another user of this machine runs the store, use sudo"
	}
	if errors.As(err, &datanodeDialError{}) {
		line += `; if the datanodes run in containers, use "docker-compose exec om ozone ..."`
	}
	return strings.Join(strings.Fields(line), " ")
}

// foreignCode returns the code of an error that is not an *ozerr.Error.
func foreignCode(err error) ozerr.Code {
	var path *fs.PathError
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return FileNotFound
	case errors.Is(err, fs.ErrExist):
		return FileExists
	case errors.As(err, &path):
		return ozerr.DiskFailed
	default:
		return ozerr.CodeOf(err)
	}
}

func printCauses(w io.Writer, err error) {
	for err = errors.Unwrap(err); err != nil; err = errors.Unwrap(err) {
		fmt.Fprintf(w, "  caused by: %s\n", err)
	}
}

// printUsage prints the commands of a group, or the usage line of a command.
func printUsage(w io.Writer, cmd *cobra.Command) {
	if cmd.HasAvailableSubCommands() {
		printCommands(w, cmd)
		fmt.Fprintln(w)
	} else {
		fmt.Fprintf(w, "Usage: %s\n", cmd.UseLine())
	}
	fmt.Fprintf(w, "Run '%s --help' for more.\n", cmd.CommandPath())
}
