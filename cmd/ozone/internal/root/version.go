package root

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/version"
)

func newVersionCommand(s *cli.Session) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Show the version",
		Long: `Show the version.

  ozone version
  ozone version --json | jq -r .version`,
		RunE: func(*cobra.Command, []string) error { return runVersion(s, asJSON) },
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	return cmd
}

func runVersion(s *cli.Session, asJSON bool) error {
	v := version.Get()
	if asJSON {
		return cli.PrintJSON(s.Out, map[string]string{
			"version": v.Version, "revision": v.Revision, "built": v.Built, "go": v.Go,
		})
	}
	_, err := fmt.Fprintln(s.Out, "Mini Ozone", v)
	return err
}
