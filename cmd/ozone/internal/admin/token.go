package admin

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
)

func newTokenCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "token",
		Short: "Print the token for the web pages in secure mode",
		Long: `Print the token for the web pages of the servers in secure mode, including metrics and
profiles. Use it as a bearer token, or in a browser as the password for any user name. It is
derived from the admin key and gives no other access.

  curl -H "Authorization: Bearer $(ozone admin token)" http://om:9874/metrics`,
		RunE: func(*cobra.Command, []string) error {
			c, err := s.StoreConfig("")
			if err != nil {
				return err
			}
			key, err := cli.AdminKey(c)
			if err != nil {
				return err
			}
			if key == nil {
				return ozerr.New(ozerr.AdminKeyRefused, "web pages need no token in open mode; "+
					"in secure mode, name the admin key with -D ozone.admin.key.file=FILE or OZONE_ADMIN_KEY_FILE=FILE")
			}
			fmt.Fprintln(s.Out, adminkey.PagesToken(key))
			return nil
		},
	}
}
