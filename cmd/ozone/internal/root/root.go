package root

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/admin"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/backup"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/config"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/debug"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/fs"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/local"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/mc"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/s3"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/server"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/sh"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/version"
)

const rootLong = `ozone is the command line of Mini Ozone, an object store that speaks S3.

Start a store in this terminal. In the folder of the source code, "make run" does this for you:

  ozone local run                     S3 at localhost:9878, with any access key

Use the store from another terminal with any S3 client:

  export AWS_ACCESS_KEY_ID=thisisakey AWS_SECRET_ACCESS_KEY=any AWS_DEFAULT_REGION=us-east-1
  aws --endpoint-url http://localhost:9878 s3 mb s3://photos
  aws --endpoint-url http://localhost:9878 s3 cp cat.jpg s3://photos/

Manage the store:

  ozone admin status                  show what needs attention
  ozone undo photos                   bring back deleted or overwritten objects
  ozone sh bucket path s3://photos    show the volume of an S3 bucket

For a store that requires sign-in, on one or more disks, see "ozone server --help".

Messages cite pages in the folder "docs". It is part of the source code and of the archive of a
release, and the Debian package installs it in /usr/share/doc/mini-ozone. The container image
lacks it, so use the archive or the source code of the same version.

Every command connects to the metadata server at the configured address (ozone.om.address), or
else to the store that runs on this machine, or else to localhost:9862. The exit code is 0 for
success, 2 for wrong usage, and 255 for a command that failed; then stderr has one line, "CODE
message".`

// Groups of the top-level commands, in the order help shows them.
const (
	groupStore  = "store"
	groupAdmin  = "admin"
	groupServer = "server"
	groupOther  = "other"
)

func newRootCommand(s *cli.Session) *cobra.Command {
	root := &cobra.Command{
		Use:               "ozone",
		Short:             "Mini Ozone, an object store that speaks S3",
		Long:              rootLong,
		Version:           version.Get().Version,
		Args:              noSuchCommand,
		RunE:              func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	cli.AddGlobalFlags(root, s)
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(newHelpCommand())
	root.SetUsageFunc(cli.PrintHelp)
	root.AddGroup(
		&cobra.Group{ID: groupStore, Title: "Store:"},
		&cobra.Group{ID: groupAdmin, Title: "Administration:"},
		&cobra.Group{ID: groupServer, Title: "Servers:"},
		&cobra.Group{ID: groupOther, Title: "Other:"},
	)
	add := func(group string, commands ...*cobra.Command) {
		for _, c := range commands {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add(groupStore, newShellCommand(s), s3.NewCommand(s), mc.NewCommand(s), fs.NewCommand(s), sh.NewUndoCommand(s))
	add(groupStore, s3.NewReplicateCommand(s))
	add(groupAdmin, admin.NewCommand(s), backup.NewCommand(s), debug.NewCommand(s),
		config.NewGetconfCommand(s), config.NewGenconfCommand(s))
	add(groupServer,
		local.NewCommand(s),
		server.NewCommand(s),
		newServerCommand(s, "om", "Run the metadata server"),
		newServerCommand(s, "datanode", "Run a datanode"),
		newServerCommand(s, "s3g", "Run the S3 gateway"))
	add(groupOther, freon.NewCommand(s), newVersionCommand(s), newCompletionCommand(), newManCommand())
	cli.AddUnsupported(root, adviceForCommands())
	s.DefineArguments(root)
	return root
}

// flagError says what to use instead of flags of Ozone that do not exist here.
func flagError(cmd *cobra.Command, err error) error {
	if missing, ok := errors.AsType[*pflag.NotExistError](err); ok {
		if use := adviceForFlags()[missing.GetSpecifiedName()]; use != "" {
			flag := "--" + missing.GetSpecifiedName()
			if missing.GetSpecifiedShortnames() != "" { // the user has typed a short flag, such as -k
				flag = "-" + missing.GetSpecifiedName()
			}
			return ozerr.New(ozerr.NotSupported, "%s %s: %s", cmd.CommandPath(), flag, use)
		}
	}
	return cli.FlagError(cmd, err)
}

// noSuchCommand suggests commands of MinIO's client too.
func noSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 && mc.HasCommand(args[0]) {
		return cli.Usagef("unknown command %q for %q; did you mean %q?", args[0], cmd.Name(), "ozone mc "+args[0])
	}
	return cli.NoSuchCommand(cmd, args)
}

func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use: "help [command]", Short: "Show help for a command", Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			target, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return cli.Usagef("no such command: %s", strings.Join(args, " "))
			}
			return target.Help()
		},
	}
}
