package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// AddUnsupported adds hidden commands that fail with advice, whatever their arguments are. The keys of advice are
// commands of Ozone or MinIO that do not exist here, such as "admin pipeline". The values say what to use instead, with
// the command in quotation marks.
func AddUnsupported(root *cobra.Command, advice map[string]string) {
	for command, use := range advice {
		group := root
		name := command
		if parent, last, ok := strings.CutLast(command, " "); ok {
			// The words before the last one name the parent. If that is missing, Find returns its nearest ancestor.
			group, _, _ = root.Find(strings.Fields(parent))
			name = last
		}
		group.AddCommand(&cobra.Command{
			Use: name, Hidden: true, DisableFlagParsing: true,
			RunE: func(cmd *cobra.Command, _ []string) error {
				return ozerr.New(ozerr.NotSupported, "%s: %s", cmd.CommandPath(), use)
			},
		})
	}
}
