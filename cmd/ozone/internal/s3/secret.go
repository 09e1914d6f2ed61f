package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

const secretHelp = `

Secrets exist only in secure mode (ozone.security.enabled=true), where the command needs
the admin key: -D ozone.admin.key.file=FILE or OZONE_ADMIN_KEY_FILE=FILE. It finds the key
of a store that "ozone server" or "ozone local run" runs on this machine. In open mode
gateways accept every access key and every secret, and the command prints a note and
succeeds, as in Ozone.`

func newGetSecretCommand(s *cli.Session) *cobra.Command {
	var user string
	var export bool
	cmd := &cobra.Command{
		Use:   "getsecret",
		Short: "Create and show the S3 secret of a user",
		Long: `Create the S3 secret of a user and show it. It cannot be shown again. The access key is the
user's name. The user is created if it does not exist.

  ozone s3 getsecret -u alice
  eval "$(ozone s3 getsecret -u alice -e)"` + secretHelp,
		RunE: onSecrets(s, func(ctx context.Context, c cli.Cluster) error {
			name := cmp.Or(user, s.User)
			secret, err := c.NewSecret(ctx, name)
			if errors.Is(err, ozerr.SecretAlreadyShown) {
				return ozerr.New(ozerr.SecretAlreadyShown, "user %s has a secret, "+
					"which was shown when it was created; setsecret replaces it, revokesecret removes it", name)
			}
			if err != nil {
				return err
			}
			printSecret(s.Out, name, secret, export)
			return nil
		}),
	}
	userFlag(cmd, &user)
	exportFlag(cmd, &export)
	return cmd
}

func newSetSecretCommand(s *cli.Session) *cobra.Command {
	var user, secret string
	var export bool
	cmd := &cobra.Command{
		Use:   "setsecret",
		Short: "Set the S3 secret of a user",
		Long: `Set the S3 secret of a user, who is created if necessary. Without --secret the command reads
it from the first line of standard input, which keeps it out of process listings.

  ozone s3 setsecret -u alice -s correct-horse-battery
  ozone s3 setsecret -u alice < secret.txt` + secretHelp,
		RunE: onSecrets(s, func(ctx context.Context, c cli.Cluster) error {
			var err error
			if secret == "" {
				secret, err = usertext.ReadNewSecret(s.In, s.Err, "secret")
			} else if secret, err = usertext.Secret(secret); err != nil {
				err = fmt.Errorf("--secret: %w", err)
			}
			if err != nil {
				return ozerr.New(ozerr.InvalidArgument, "%v", err)
			}
			name := cmp.Or(user, s.User)
			if err := c.SetSecret(ctx, name, secret); err != nil {
				return err
			}
			printSecret(s.Out, name, secret, export)
			return warnOfOtherKeys(ctx, s, c, name)
		}),
	}
	userFlag(cmd, &user)
	cmd.Flags().StringVarP(&secret, "secret", "s", "", "the `secret`, of 8 characters or more")
	exportFlag(cmd, &export)
	return cmd
}

func newRevokeSecretCommand(s *cli.Session) *cobra.Command {
	var user string
	var yes bool
	cmd := &cobra.Command{
		Use:   "revokesecret",
		Short: "Revoke the S3 secret of a user",
		Long: `Revoke the S3 secret of a user. Gateways reject it within 30 seconds. The user, its buckets
and its objects remain. So do the access keys that the user has created, which the command lists.

  ozone s3 revokesecret -u alice -y` + secretHelp,
		RunE: onSecrets(s, func(ctx context.Context, c cli.Cluster) error {
			name := cmp.Or(user, s.User)
			if !yes {
				if err := cli.Confirm(s, "the S3 secret of "+name); err != nil {
					return err
				}
			}
			revokeErr := c.RevokeSecret(ctx, name)
			if err := s.PrintIfOK(revokeErr, "S3 secret revoked.\n"); err != nil {
				return err
			}
			return warnOfOtherKeys(ctx, s, c, name)
		}),
	}
	userFlag(cmd, &user)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// warnOfOtherKeys lists the additional access keys of a user whose secret has just been replaced or revoked. Those keys
// have their own secrets and keep working, and an attacker who knew the old secret may have created them.
func warnOfOtherKeys(ctx context.Context, s *cli.Session, c cli.Cluster, user string) error {
	const allDocuments = 0
	iam, err := c.IAM(ctx, allDocuments)
	if err != nil {
		return err
	}
	for _, document := range iam.Documents {
		if document.Name != "user/"+user || len(document.Keys) == 0 {
			continue
		}
		fmt.Fprintf(s.Err, "Warning: %s has other access keys, which do not depend on its secret:\n", user)
		for _, key := range document.Keys {
			fmt.Fprintf(s.Err, "  %s, created at %s\n", key.ID, key.Created.UTC().Format(time.RFC3339))
		}
		fmt.Fprintf(s.Err, "Delete them in the web console, or with the user: ozone s3 user delete %s\n",
			cli.ShellQuote(user))
	}
	return nil
}

func userFlag(cmd *cobra.Command, user *string) {
	cmd.Flags().StringVarP(user, "user", "u", "", "the `user` (default: you)")
}

func exportFlag(cmd *cobra.Command, export *bool) {
	cmd.Flags().BoolVarP(export, "export", "e", false, "print shell export commands")
}

func printSecret(w io.Writer, name, secret string, export bool) {
	if export {
		fmt.Fprintf(w, "export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n", cli.ShellQuote(name),
			cli.ShellQuote(secret))
		return
	}
	fmt.Fprintf(w, "awsAccessKey=%s\nawsSecret=%s\n", name, secret)
}

// onSecrets returns the RunE of a command that manages S3 secrets. It connects to the store and calls run.
func onSecrets(s *cli.Session, run func(context.Context, cli.Cluster) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		err := s.WithCluster(cmd.Context(), "", run)
		if isOpenMode(s, err) {
			// The store runs without authentication, and so has no secrets. Like Apache Ozone, we print an error but
			// exit with 0. Scripts that set up stores both with and without security rely on that.
			fmt.Fprintf(s.Err, "Error: '%s' operation works only when security is enabled. "+
				"To enable security set ozone.security.enabled to true.\n", cmd.CommandPath())
			return nil
		}
		return err
	}
}

// isOpenMode reports whether err means that the store is open, or cannot be reached and is not configured as secure.
func isOpenMode(s *cli.Session, err error) bool {
	if ozerr.CodeOf(err) == ozerr.Unavailable {
		secure, err := s.NeedsAdminKey()
		return err == nil && !secure
	}
	return ozerr.CodeOf(err) == ozerr.NotSupported
}
