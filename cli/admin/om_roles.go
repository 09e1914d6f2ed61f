package admin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cli"
	"github.com/mini-ozone/mini-ozone/client"
)

func newRolesCommand(s *cli.Session) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "roles", Aliases: []string{"getserviceroles"},
		Short: "List the metadata servers and their roles",
		Long: `List the metadata servers and their roles.

  ozone admin om roles
  ozone admin om roles --json`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			group, err := c.Roles(ctx)
			if err != nil {
				return err
			}
			return printRoles(s, asJSON, group)
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array")
	addServiceID(s, cmd)
	return cmd
}

// roleJSON is one om in Ozone's format: an object whose only key is the host.
type roleJSON map[string]struct {
	ServerRole string `json:"serverRole"`
	NodeID     string `json:"nodeId"`
	Address    string `json:"address"`
	Clock      string `json:"clock,omitempty"`
	Trouble    string `json:"trouble,omitempty"`
}

func printRoles(s *cli.Session, asJSON bool, group client.Roles) error {
	err := cli.PrintList(s.Out, asJSON, group.Roles, func(r client.Role) (any, string) {
		host := hostOf(r.Address)
		line := fmt.Sprintf("%s : %s (%s)", r.ID, r.Role, host)
		if r.Trouble != "" {
			line += ", " + r.Trouble
		}
		if r.Clock != "" {
			line += ", clock: " + r.Clock
		}
		return roleJSON{host: {r.Role, r.ID, r.Address, r.Clock, r.Trouble}}, line + "\n"
	})
	if err != nil || asJSON || group.Outage == "" {
		return err
	}
	return s.Printf("There is no leader: %s\n", group.Outage)
}
