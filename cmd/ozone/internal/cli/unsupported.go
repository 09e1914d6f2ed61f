package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// AddUnsupported adds hidden commands that fail with advice, whatever their arguments are. They are
// commands of Ozone or MinIO that do not exist here, such as "admin pipeline". The advice names the command to use
// instead, in quotation marks.
func AddUnsupported(root *cobra.Command, advice map[string]string) {
	for command, use := range advice {
		group := root
		name := command
		if at := strings.LastIndexByte(command, ' '); at >= 0 {
			group, _, _ = root.Find(strings.Fields(command[:at])) // the nearest group if there is none
			name = command[at+1:]
		}
		group.AddCommand(&cobra.Command{
			Use: name, Hidden: true, DisableFlagParsing: true,
			RunE: func(cmd *cobra.Command, _ []string) error {
				return ozerr.New(ozerr.NotSupported, "%s: %s", cmd.CommandPath(), use)
			},
		})
	}
}
