// Package mc implements the commands of MinIO's client that scripts use to set up a store: they work in
// our container image in place of that client, with its arguments, its configuration file and
// its exit codes. It works with every S3 store.
package mc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
	"github.com/mini-ozone/mini-ozone/internal/version"
)

// session holds what all commands share.
type session struct {
	in        io.Reader
	out, errs io.Writer
	getenv    func(string) string
	configDir string // --config-dir
	insecure  bool   // --insecure: accept any certificate
	quiet     bool   // --quiet
	json      bool   // --json
	version   string // --version-id
	rewindsTo string // --rewind, as a folder such as .snapshot/TIME/

	// These are set while transfers run side by side, which print through status.
	status *cli.StatusLine
	group  atomic.Pointer[transfer.Group]

	mu      sync.Mutex
	clients map[alias]*minio.Client // so that all paths of a command share their connections
}

// Main runs a command line and returns its exit code: 0, or 1 after any error.
func Main(ctx context.Context, args []string, in io.Reader, out, errs io.Writer, getenv func(string) string) int {
	s := &session{in: in, out: cli.Text(out), errs: cli.Text(errs), getenv: getenv}
	root := s.newRootCommand()
	root.SetArgs(args)
	root.SetOut(s.out)
	root.SetErr(s.errs)
	if err := root.ExecuteContext(ctx); err != nil {
		if s.json {
			_ = s.print(document{"status": "error", "error": document{"message": errorText(err), "type": "error"}}, "")
			return 1
		}
		fmt.Fprintln(s.errs, "mc: <ERROR>", strings.Join(strings.Fields(errorText(err)), " "))
		return 1
	}
	return 0
}

// Commands returns the tree of mc's commands, for the reference.
func Commands() *cobra.Command { return new(session).newRootCommand() }

// HasCommand reports whether mc has a command with that name.
func HasCommand(name string) bool {
	return slices.ContainsFunc(Commands().Commands(), func(c *cobra.Command) bool {
		return c.Name() == name || c.HasAlias(name)
	})
}

func (s *session) newRootCommand() *cobra.Command {
	root := group("mc", "Set up and use S3 stores, with the arguments of MinIO's client",
		s.newAliasCommand(), s.newConfigCommand(), s.newMakeBucketCommand(), s.newRemoveBucketCommand(),
		s.newListCommand(), s.newStatCommand(), s.newCopyCommand(), s.newMirrorCommand(), s.newRemoveCommand(),
		s.newCatCommand(), s.newPipeCommand(), s.newShareCommand(), s.newAnonymousCommand(), s.newVersionCommand(),
		s.newTagCommand(), s.newLifecycleCommand(), s.newEncryptCommand(), s.newReadyCommand(), s.newPingCommand(),
		s.newAdminCommand(),
		s.newMoveCommand(), s.newHeadCommand(), s.newUsageCommand(), s.newQuotaCommand(),
		s.newEventCommand(), s.newFindCommand(), s.newRetentionCommand(), s.newLegalHoldCommand(),
		s.newDiffCommand(), s.newTreeCommand(), s.newUndoCommand(), s.newWatchCommand(), s.newCORSCommand())
	cli.AddUnsupported(root, adviceForCommands())
	root.Version = version.Get().Version
	root.SetUsageFunc(cli.PrintHelp)
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
			return cmd.RunE(cmd, args) // reports the unknown subcommand, to which the flag belongs
		}
		return flagError(cmd, err)
	})
	f := root.PersistentFlags()
	f.StringVarP(&s.configDir, "config-dir", "C", "", "`folder` with config.json (default $MC_CONFIG_DIR or ~/.mc)")
	f.BoolVar(&s.insecure, "insecure", false, "accept any certificate")
	f.BoolVarP(&s.quiet, "quiet", "q", false, "print only results and errors")
	f.BoolVar(&s.json, "json", false, "print results as lines of JSON")
	f.Bool("no-color", false, "no effect")
	f.Bool("disable-pager", false, "no effect")
	return root
}

// flagError adds to the error for a flag what to do instead.
func flagError(cmd *cobra.Command, err error) error {
	if usage := strings.Fields(cmd.Use)[1:]; cmd.Flags().NArg() < len(usage) {
		if strings.Trim(usage[cmd.Flags().NArg()], "[]") == "SECRETKEY" { // err would quote the secret
			return fmt.Errorf("%s: there is an invalid flag in place of the secret key; "+
				"if the secret key begins with -, write -- before it", cmd.CommandPath())
		}
	}
	if missing, ok := errors.AsType[*pflag.NotExistError](err); ok {
		if advice := insteadOfFlags()[missing.GetSpecifiedName()]; advice != "" {
			return fmt.Errorf("%s --%s: %s", cmd.CommandPath(), missing.GetSpecifiedName(), advice)
		}
	}
	return fmt.Errorf("%s: %w; %s", cmd.CommandPath(), err, adviceIfUnknown(cmd))
}

// adviceIfUnknown returns the advice for a command or a flag that this mc lacks.
func adviceIfUnknown(cmd *cobra.Command) string {
	return fmt.Sprintf("\"%s --help\" lists what this mc has; MinIO's own client works with this store too",
		cmd.CommandPath())
}

// errorText returns the text to print for an error. It shows the code of an S3 error, but not that of an ozerr.Error.
func errorText(err error) string {
	var response minio.ErrorResponse
	var network *net.OpError
	var untrusted *tls.CertificateVerificationError
	var other *ozerr.Error
	switch {
	case errors.As(err, &other):
		return other.Message
	case errors.As(err, &response) && response.Code != "":
		// The code is inserted before the store's message, and the context around that, such as the path, stays.
		return strings.Replace(err.Error(), response.Error(), response.Code+": "+response.Message, 1)
	case errors.As(err, &untrusted):
		return err.Error() + "; to trust the certificate, copy it to ~/.mc/certs/CAs"
	case errors.As(err, &network):
		return "the store does not answer: " + network.Error()
	}
	return err.Error()
}

// NewCommand returns "ozone mc".
func NewCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "mc <command>",
		Short: "Use any S3 store, with the arguments of MinIO's client",
		Long: `Use any S3 store, with the arguments, the configuration file and the exit codes of MinIO's
client.

  ozone mc alias set store http://localhost:9878 my-access-key my-secret-key
  ozone mc mb store/photos
  ozone mc cp --recursive ./photos/ store/photos
  ozone mc --help`,
		DisableFlagParsing: true, // mc parses them
		RunE: func(cmd *cobra.Command, args []string) error {
			defer s.LimitMemory(cmd.Context())()
			if code := Main(cmd.Context(), args, s.In, s.Out, s.Err, s.Variable); code != 0 {
				return cli.ExitCode(code)
			}
			return nil
		},
	}
}
