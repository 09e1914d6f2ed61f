package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newOMAdminCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("om", "Manage the metadata servers and their group",
		`Manage the metadata servers (OMs), which know all objects and where they are stored.

  ozone admin om roles
  ozone admin om status
  ozone admin om finalize
  ozone admin om transfer -n om2
  ozone admin om decommission -nodeid om3
  ozone admin om backup /backups`,
		newRolesCommand(s),
		newOMStatusCommand(s),
		newFinalizeCommand(s),
		newTransferCommand(s),
		newOMDecommissionCommand(s),
		newOMBackupCommand(s),
		newOMRestoreCommand(s),
		newOMRecoverCommand(s),
		newOMAdoptCommand(s),
	)
}

// newSCMAdminCommand returns the commands of om under the name of Ozone's SCM, whose duties om has. It is not an
// alias, because "roles" must know under which name it runs.
func newSCMAdminCommand(s *cli.Session) *cobra.Command {
	cmd := newOMAdminCommand(s)
	cmd.Use = "scm"
	cmd.Hidden = true
	return cmd
}

// addServiceID adds the flag --service-id, with which Apache Ozone selects a group of metadata servers. Here there is
// only one group, so the flag's value is merely checked against the configuration.
func addServiceID(s *cli.Session, cmd *cobra.Command) {
	var id string
	cmd.Flags().StringVar(&id, "service-id", "",
		"the `service` of the metadata servers, which must be the configured one")
	cmd.Flags().StringVar(&id, "id", "", "the same")
	_ = cmd.Flags().MarkHidden("id") // fails only for an unknown flag
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if id == "" {
			return nil
		}
		c, err := s.Config()
		if err != nil {
			return err
		}
		invalid := func(why error) error { return ozerr.Wrap(ozerr.InvalidArgument, why, "--service-id %s", id) }
		configured, err := c.Service()
		switch {
		case err != nil:
			return invalid(err)
		case configured == "":
			return invalid(fmt.Errorf("no service is configured, so leave it out: %q", cmd.CommandPath()))
		case configured != id:
			return invalid(fmt.Errorf("the configured service is %q", configured))
		}
		return nil
	}
}

func newTransferCommand(s *cli.Session) *cobra.Command {
	var node string
	var anyNode bool
	cmd := &cobra.Command{
		Use:   "transfer",
		Short: "Transfer leadership to another metadata server",
		Long: `Transfer leadership to another metadata server, without -n to the one with the newest log.
Clients follow the leader, but an S3 request may get a 503 meanwhile and must then be repeated.

  ozone admin om transfer -n om2
  ozone admin om transfer -r`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if node != "" && anyNode {
				return cli.Usagef("-n and -r cannot be combined")
			}
			return s.WithCluster(cmd.Context(), "", func(ctx context.Context, c cli.Cluster) error {
				to := ""
				if node != "" {
					to = " to " + node
				}
				err := c.TransferLeadership(ctx, node)
				return s.PrintIfOK(err, "Transfer leadership successfully%s.\n", to)
			})
		},
	}
	cmd.Flags().StringVarP(&node, "newLeaderId", "n", "", "`id` of the new leader")
	cmd.Flags().BoolVarP(&anyNode, "random", "r", false, "any metadata server that can lead")
	addServiceID(s, cmd)
	return cmd
}

func newOMDecommissionCommand(s *cli.Session) *cobra.Command {
	var node, host string
	cmd := &cobra.Command{
		Use:   "decommission -nodeid <id>",
		Short: "Remove a metadata server from the group permanently",
		Long: `Remove a metadata server from the group permanently: it no longer votes and no longer receives
the log. Stop it afterwards, and remove it from ozone.om.nodes.SERVICE on every machine. To let
it join again, empty its directory.

  ozone admin om decommission -nodeid om3`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			return runOMDecommission(ctx, s, node, host, c)
		}),
	}
	cmd.Flags().StringVar(&node, "nodeid", "", "`id` of the metadata server")
	cmd.Flags().StringVar(&host, "hostname", "", "`host` of the metadata server; the command fails if it differs")
	addServiceID(s, cmd)
	return cmd
}

// runOMDecommission removes node from the group. If node leads, another om becomes leader
// first.
// host guards against a wrong id: unless it is "", node must be on that host.
func runOMDecommission(ctx context.Context, s *cli.Session, node, host string, c cli.Cluster) error {
	list, err := c.Roles(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list.Roles, func(r client.Role) bool { return r.ID == node })
	if i < 0 {
		return ozerr.New(ozerr.InvalidArgument, "there is no metadata server %s in the group", node)
	}
	om := list.Roles[i]
	canCheckHost := host != "" && om.Address != ""
	if canCheckHost && hostOf(om.Address) != host {
		return ozerr.New(ozerr.InvalidArgument, "%s is on host %s, not %s", node, hostOf(om.Address), host)
	}
	if om.Role == "LEADER" {
		if err := c.TransferLeadership(ctx, ""); err != nil {
			return err
		}
	}
	err = c.RemoveOM(ctx, node)
	return s.PrintIfOK(err, "Successfully decommissioned OM %s\n", node)
}
