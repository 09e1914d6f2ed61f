package admin

import (
	"context"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func newRolesCommand(s *cli.Session) *cobra.Command {
	var asJSON, asTable bool
	cmd := &cobra.Command{
		Use: "roles", Aliases: []string{"getserviceroles"},
		Short: "List the metadata servers and their roles",
		Long: `List the metadata servers and their roles.

  ozone admin om roles
  ozone admin om roles --json`,
	}
	cmd.RunE = s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
		group, err := c.Roles(ctx)
		if err != nil {
			return err
		}
		switch {
		case asTable:
			return printRolesTable(s, group)
		case asJSON && cmd.Parent().Name() == "scm": // this command is also "admin scm roles", whose JSON differs
			return printSCMRoles(s, group)
		}
		return printRoles(s, asJSON, group)
	})
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array")
	cmd.Flags().BoolVar(&asTable, "table", false, "print a table")
	cmd.MarkFlagsMutuallyExclusive("json", "table")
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

// printRoles prints each om with its raft role and its problems, as lines or as JSON. The lines are followed by a note
// about an outage of the group, if there is one.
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
	if err != nil || asJSON {
		return err
	}
	return printOutage(s, group)
}

func printRolesTable(s *cli.Session, group client.Roles) error {
	table := tabwriter.NewWriter(s.Out, 0, 0, 1, ' ', 0)
	fmt.Fprintln(table, "| Host Name\t| Node ID\t| Role\t|")
	for _, r := range group.Roles {
		fmt.Fprintf(table, "| %s\t| %s\t| %s\t|\n", hostOf(r.Address), r.ID, r.Role)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	return printOutage(s, group)
}

// printSCMRoles prints the oms as JSON with the fields that Ozone has for its SCMs.
func printSCMRoles(s *cli.Session, group client.Roles) error {
	return cli.PrintList(s.Out, true, group.Roles, func(r client.Role) (any, string) {
		return map[string]string{"address": r.Address, "raftPeerRole": r.Role, "ID": r.ID}, ""
	})
}

func printOutage(s *cli.Session, group client.Roles) error {
	if group.Outage == "" {
		return nil
	}
	return s.Printf("There is no leader: %s\n", group.Outage)
}
