package local

import (
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// newOMCommand returns the command that OMProcess runs.
func newOMCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use: "om", Short: "Run the metadata server of a store with several disks", Hidden: true, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if code := standalone.RunOM(s.Vars, s.Out, s.Err); code != daemon.ExitOK {
				return cli.ExitCode(code)
			}
			return nil
		},
	}
}

// OMProcess returns the launcher that starts this program as om.
func OMProcess(s *cli.Session) standalone.OMLauncher {
	return standalone.OMCommand(func() *exec.Cmd {
		self := "/proc/self/exe" // the same version, even after the program was replaced
		if _, err := os.Stat(self); err != nil {
			self, _ = os.Executable() // an empty path fails at the start
		}
		cmd := exec.Command(self, "local", "om")
		cmd.Args[0] = os.Args[0] // the list of processes shows the program's name
		cmd.Env = s.Vars
		return cmd
	})
}
