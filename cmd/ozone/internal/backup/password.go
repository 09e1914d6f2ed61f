package backup

import (
	"bufio"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

func newPasswordCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "password <repository>",
		Short: "Change the password of a backup",
		Long: `Change the password of a backup from OZONE_BACKUP_PASSWORD to the first line of standard input.
The new password then opens all restore points. Stop the store first, or restart it afterwards.

The data are not encrypted again. If an attacker has had the old password, begin a new backup.

  ozone backup password /mnt/usb/store1 < new-password.txt`,
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := s.OutgoingConfig()
			if err != nil {
				return err
			}
			cfg, err := backup.FromConf(settings)
			if err != nil {
				return err
			}
			lines := bufio.NewScanner(s.In)
			if !lines.Scan() || lines.Text() == cfg.Password {
				return cli.Usagef("pass a new password on standard input")
			}
			repo, err := backend.Open(cmd.Context(), cfg.BackendOptions(args[0]), false)
			if err != nil {
				return withErrorCode(err)
			}
			var oldRemains bool
			change := func() (err error) {
				lockUntil := time.Now().Add(2 * cfg.Keep) // as for every new file of a backup
				oldRemains, err = repo.ChangePassword(cmd.Context(), lines.Text(), lockUntil)
				return err
			}
			if repo.OnDisk() {
				err = cli.AsOwner(args[0], change)
			} else {
				err = change()
			}
			if oldRemains {
				fmt.Fprintln(s.Err, "Warning: the old password works too, until the locks of the old key files end.")
			}
			return s.PrintIfOK(withErrorCode(err), "The password is changed. Start the store with the new one.\n")
		},
	}
}
