package backup

import (
	"bufio"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// newPasswordCommand returns "ozone backup password".
func newPasswordCommand(s *cli.Session) *cobra.Command {
	var oldFile string
	cmd := &cobra.Command{
		Use:   "password <repository>",
		Short: "Change the password of a backup",
		Long: `Change the password of a backup from OZONE_BACKUP_PASSWORD to the first line of standard input.
The new password then opens all restore points. Stop the store first, or restart it afterwards.

The data are not encrypted again. If an attacker has had the old password, begin a new backup.

Spaces around a password do not count. If a backup has a password with such spaces, in quotes,
in UTF-16 or with ${...}, --old-file opens it with the very bytes of a file.

  ozone backup password /mnt/usb/store1 < new-password.txt
  ozone backup password /mnt/usb/store1 --old-file password.txt < password.txt`,
		PreRunE: parseRepository,
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := s.OutgoingConfig() // includes the CAs to trust if the repository is in another store
			if err != nil {
				return err
			}
			if oldFile != "" { // the variable may have the very text that is no longer a valid password
				if err := settings.Set("mini.backup.password", "", "--old-file"); err != nil {
					return err
				}
			}
			cfg, err := backup.FromConf(settings)
			if err != nil {
				return err
			}
			oldPasswords := []string{cfg.Password}
			if oldFile != "" {
				content, err := usertext.ReadBytes(oldFile, usertext.MaxFile)
				if err != nil {
					return cli.Usagef("--old-file: %v", err)
				}
				_, line, _ := bufio.ScanLines(content, true)
				// Standard input has given its first line, and a variable all its lines.
				oldPasswords = slices.Compact([]string{string(line), usertext.Trim(string(content))})
			}
			typed, err := usertext.ReadNewSecret(s.In, s.Err, "new password")
			if err != nil {
				return cli.Usagef("%v", err)
			}
			if typed == oldPasswords[0] {
				return cli.Usagef("pass a new password on standard input")
			}

			const createIfEmpty = false
			var repo *backend.Backend
			for _, cfg.Password = range oldPasswords {
				if repo, err = backend.Open(cmd.Context(), cfg.BackendOptions(args[0]), createIfEmpty); err == nil {
					break
				}
			}
			if err != nil {
				return withErrorCode(err)
			}
			var oldPasswordStillWorks bool
			change := func() (err error) {
				// The change writes a new key file. Like every new file of a backup, it gets an object lock for twice
				// the retention period.
				lockUntil := time.Now().Add(2 * cfg.Keep)
				oldPasswordStillWorks, err = repo.ChangePassword(cmd.Context(), typed, lockUntil)
				return err
			}
			if repo.OnDisk() {
				// Write as the Unix user who owns the folder, so that the server can read the new file.
				err = cli.AsOwner(args[0], change)
			} else {
				err = change()
			}
			if oldPasswordStillWorks {
				fmt.Fprintln(s.Err, "Warning: the old password works too, until the locks of the old key files end.")
			}
			return s.PrintIfOK(withErrorCode(err), "The password is changed. Start the store with the new one.\n")
		},
	}
	cmd.Flags().StringVar(&oldFile, "old-file", "", "`file` with the old password, which is taken byte for byte")
	return cmd
}
