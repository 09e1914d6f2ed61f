// Package admin provides the commands of "ozone admin", which manage datanodes, containers and oms.
package admin

import (
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// NewCommand returns "ozone admin".
func NewCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("admin", "Manage datanodes, containers and metadata servers",
		`Manage datanodes, containers and metadata servers.

  ozone admin status
  ozone admin check
  ozone admin datanode list
  ozone admin container report
  ozone admin om roles
  ozone admin safemode wait -t 60`,
		newStatusCommand(s),
		newOKToStopCommand(s),
		newCheckCommand(s),
		newDiskCommand(s),
		newDatanodeAdminCommand(s),
		newTopologyCommand(s),
		newContainerCommand(s),
		newOMAdminCommand(s),
		newSCMAdminCommand(s),
		newSafemodeCommand(s),
		newReplicationManagerCommand(s),
		newBalancerCommand(s),
		newLocksCommand(s),
		newRewrapCommand(s),
		newRevokeCommand(s),
		newRestoreSettingCommand(s),
		newForgetHTTPSCommand(s),
		newTokenCommand(s),
	)
}
