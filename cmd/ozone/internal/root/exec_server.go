package root

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// newServerCommand returns a command that replaces this process with one of the server
// programs, so signals, log and exit code are those of the server.
func newServerCommand(s *cli.Session, name, short string) *cobra.Command {
	return &cobra.Command{
		Use:   name + " [flags]",
		Short: short,
		Long: short + `, in the foreground until Ctrl-C. This starts the program "` + name + `"
in the directory of ozone, with the flags that follow.

  ozone ` + name + ` --conf /etc/ozone
  ozone ` + name + ` --help`,
		DisableFlagParsing: true, // the server parses them
		RunE: func(_ *cobra.Command, args []string) error {
			switch {
			case slices.Contains(args, "--daemon"):
				return ozerr.New(ozerr.NotSupported, "--daemon: \"ozone %s\" runs in the foreground; "+
					"\"systemctl start ozone-%[1]s\" starts it in the background", name)
			case name == "om" && slices.Equal(args, []string{"--init"}):
				_, err := fmt.Fprintln(s.Out,
					"There is nothing to do: the metadata server creates its metadata when it first starts.")
				return err
			}
			// Ozone's flags --upgrade and --bootstrap are dropped: an om here always upgrades its metadata, and joins
			// the group that is configured.
			args = slices.DeleteFunc(args, func(a string) bool { return a == "--upgrade" || a == "--bootstrap" })
			program, err := serverProgram(name)
			if err != nil {
				return err
			}
			return syscall.Exec(program, append([]string{name}, args...), s.Vars)
		},
	}
}

// serverProgram finds the program in the directory of this one, or else in PATH.
func serverProgram(name string) (string, error) {
	if self, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(self), name)
		if info, err := os.Stat(beside); err == nil && info.Mode().IsRegular() {
			return beside, nil
		}
	}
	program, err := exec.LookPath(name)
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return "", ozerr.New(cli.FileNotFound, "program %q is neither in the directory of ozone nor in PATH", name)
	}
	return program, err
}
