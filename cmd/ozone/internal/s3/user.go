package s3

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func newUserCommand(s *cli.Session) *cobra.Command {
	cmd := cli.NewGroup("user", "Manage S3 users",
		`Manage S3 users. A user's name is its access key. The canonical id, which identifies the
user in ACLs and as owner, is derived from the name and never changes.

  ozone s3 user create alice --display-name "Alice A." --email alice@example.com
  ozone s3 getsecret -u alice
  ozone s3 user list`,
		newUserCreateCommand(s),
		newUserListCommand(s),
		newUserInfoCommand(s),
		newUserSetCommand(s),
		newUserDeleteCommand(s),
	)
	cmd.AddCommand(cli.NewQuotaCommands(s, cli.QuotaTarget{
		Kind: "user", Argument: "name", Example: "s3 user %s alice",
		Parse: func(arg string) (client.UsageScope, string, error) { return client.UsageScope{User: arg}, "", nil },
	})...)
	return cmd
}

// userFlags are the attributes of a user.
type userFlags struct{ displayName, email string }

func (u *userFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&u.displayName, "display-name", "",
		"the `name` in listings and ACLs (default: the user's name)")
	cmd.Flags().StringVar(&u.email, "email", "", "the e-mail `address`, which ACLs may refer to; it must be unique")
}

// change returns the attributes that are set on the command line.
func (u *userFlags) change(cmd *cobra.Command, name string) client.UserChange {
	c := client.UserChange{Name: name}
	if cmd.Flags().Changed("display-name") {
		c.DisplayName = &u.displayName
	}
	if cmd.Flags().Changed("email") {
		c.Email = &u.email
	}
	return c
}

func newUserCreateCommand(s *cli.Session) *cobra.Command {
	var u userFlags
	cmd := &cobra.Command{
		Use:   "create <name>",
		Short: "Create a user",
		Long: `Create a user without a secret. "ozone s3 getsecret" creates the secret.

  ozone s3 user create alice --display-name "Alice A." --email alice@example.com`,
		RunE: func(cmd *cobra.Command, args []string) error {
			change := u.change(cmd, args[0])
			change.Create = true
			return changeUser(cmd.Context(), s, change, "created")
		},
	}
	u.add(cmd)
	return cmd
}

func newUserSetCommand(s *cli.Session) *cobra.Command {
	var u userFlags
	cmd := &cobra.Command{
		Use:   "set <name>",
		Short: "Change a user's display name or e-mail address",
		Long: `Change a user's display name or e-mail address; an empty address removes it.

  ozone s3 user set alice --display-name "Alice B."
  ozone s3 user set alice --email ""`,
		RunE: func(cmd *cobra.Command, args []string) error {
			change := u.change(cmd, args[0])
			if change.DisplayName == nil && change.Email == nil {
				return cli.Usagef("nothing to change: give --display-name or --email")
			}
			change.MustExist = true
			return changeUser(cmd.Context(), s, change, "changed")
		},
	}
	u.add(cmd)
	return cmd
}

func changeUser(ctx context.Context, s *cli.Session, change client.UserChange, verb string) error {
	return s.WithCluster(ctx, "", func(ctx context.Context, c cli.Cluster) error {
		_, err := c.SetUser(ctx, change)
		return s.PrintIfOK(err, "User %s is %s\n", change.Name, verb)
	})
}

func newUserDeleteCommand(s *cli.Session) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "delete <name>",
		Short: "Delete a user and its secret",
		Long: `Delete a user and its secret. Its buckets and objects remain. A new user with the same name
owns them again.

  ozone s3 user delete alice -y`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !yes {
				if err := cli.Confirm(s, "user "+args[0]+" and its secret"); err != nil {
					return err
				}
			}
			return s.WithCluster(cmd.Context(), "", func(ctx context.Context, c cli.Cluster) error {
				err := c.DeleteUser(ctx, args[0])
				return s.PrintIfOK(err, "User %s is deleted\n", args[0])
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func newUserInfoCommand(s *cli.Session) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "info <name>",
		Short: "Show a user",
		Long: `Show a user.

  ozone s3 user info alice
  ozone s3 user info alice --json`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, args []string) error {
			u, err := c.GetUser(ctx, client.UserQuery{Name: args[0]})
			if err != nil {
				return err
			}
			if asJSON {
				return cli.PrintJSON(s.Out, userJSONOf(u))
			}
			printUser(s.Out, u)
			return warnOfOtherKeys(ctx, s, c, u.Name)
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	return cmd
}

func printUser(w io.Writer, u client.User) {
	secret := "no"
	if u.HasSecret {
		secret = "yes"
	}
	fmt.Fprintf(w, "Name         : %s\nCanonical id : %s\nDisplay name : %s\n"+
		"E-mail       : %s\nSecret       : %s\nCreated      : %s\n",
		u.Name, u.CanonicalID, u.DisplayName, u.Email, secret, u.Created.UTC().Format(time.RFC3339))
}

func newUserListCommand(s *cli.Session) *cobra.Command {
	var asJSON bool
	var prefix string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the users",
		Long: `List the users by name.

  ozone s3 user list
  ozone s3 user list --prefix team- --json`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			return listUsers(ctx, c, prefix, asJSON, s.Out)
		}),
	}
	cmd.Flags().StringVarP(&prefix, "prefix", "p", "", "only names that start with `text`")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array")
	return cmd
}

func listUsers(ctx context.Context, c cli.Cluster, prefix string, asJSON bool, out io.Writer) error {
	users := cli.Pages[client.User, string]{
		ID: func(u client.User) string { return u.Name },
		Fetch: func(after string, limit int) ([]client.User, bool, error) {
			return c.ListUsers(ctx, prefix, after, limit)
		},
	}
	list := cli.NewList(out, asJSON)
	if err := users.Each(func(u client.User) error { return list.Add(userJSONOf(u), u.Name+"\n") }); err != nil {
		return err
	}
	return list.Close()
}

type userJSON struct {
	Name             string   `json:"name"`
	CanonicalID      string   `json:"canonicalId"`
	DisplayName      string   `json:"displayName"`
	Email            string   `json:"email"`
	HasSecret        bool     `json:"hasSecret"`
	CreationTime     cli.Time `json:"creationTime"`
	ModificationTime cli.Time `json:"modificationTime"`
}

func userJSONOf(u client.User) userJSON {
	return userJSON{
		Name: u.Name, CanonicalID: u.CanonicalID, DisplayName: u.DisplayName, Email: u.Email, HasSecret: u.HasSecret,
		CreationTime: cli.Time(u.Created), ModificationTime: cli.Time(u.Modified),
	}
}
