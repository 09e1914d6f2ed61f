// Package local provides the commands of "ozone local". The cluster itself is in package standalone.
package local

import (
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/standalone"
)

// NewCommand returns "ozone local".
func NewCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("local", "Run a whole cluster in this process",
		`Run a whole cluster in this process.

  ozone local run`,
		newLocalRunCommand(s), newOMCommand(s))
}

type localOptions struct {
	standalone.Options
	logLevel string
	given    func(flag string) bool // whether the flag is on the command line
}

func newLocalRunCommand(s *cli.Session) *cobra.Command {
	o := localOptions{Options: standalone.Options{DataDir: defaultDataDir(s.Home)}}
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run the metadata server, datanodes and the S3 gateway in this process",
		Long: `Run the metadata server, datanodes and the S3 gateway in this process until Ctrl-C. These are
the servers of a real cluster, with the same durability. The data remains in the data directory,
and the next start uses it again.

  ozone local run
  ozone local run --ephemeral --s3g-port 0 --om-port 0
  ozone local run --datanodes 3 -D ozone.scm.block.size=64MB

Then, in another terminal, "ozone sh volume list" or any S3 client.

The store is open: anyone who can connect to its ports can read and delete everything. So it
listens only on this machine, unless --host is given. With

  ozone local run -D ozone.security.enabled=true

it is secure: requests must be signed with a secret from "ozone s3 getsecret".`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.given = cmd.Flags().Changed; o.given("om") {
				return cli.Usagef(
					"ozone local run does not use --om; --host and --om-port say where the metadata server listens")
			}
			return runLocal(cmd.Context(), s, o)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.DataDir, "data-dir", o.DataDir,
		"data directory, `DIR`, or several on different disks, as in /disk{1...4}")
	f.BoolVar(&o.Ephemeral, "ephemeral", false, "store the data in a temporary directory, which is removed at the end")
	f.IntVar(&o.Datanodes, "datanodes", 1, "number of datanodes, `N`")
	f.IntVar(&o.Replication, "replication", 0,
		"copies of each block, `1|3` (default: 3 with three or more datanodes, else 1)")
	f.IntVar(&o.S3Port, "s3g-port", 9878, "`port` of the S3 endpoint; 0 picks one")
	f.IntVar(&o.OMPort, "om-port", 9862,
		"`port` of the metadata server, where the other commands find the cluster; 0 picks one")
	f.StringVar(&o.Host, "host", "127.0.0.1", "`address` to listen on; 0.0.0.0 lets other machines in")
	f.StringVar(&o.logLevel, "log-level", "error",
		"least severe `level` to log on standard error: debug, info, warn or error")
	return cmd
}

// defaultDataDir returns ~/.ozone/local, or "" without a home directory.
func defaultDataDir(home string) string {
	if home == "" {
		return ""
	}
	return filepath.Join(home, ".ozone", "local")
}

func runLocal(ctx context.Context, s *cli.Session, o localOptions) error {
	if o.DataDir == "" && !o.Ephemeral {
		return cli.Usagef("--data-dir is required: there is no home directory")
	}
	c, err := s.Config()
	if err != nil {
		return err
	}
	o.complete(c)
	if dirs := cli.ExpandFolders(o.DataDir); len(dirs) > 1 {
		o.DataDirs, o.OM = dirs, OMProcess(s)
	}
	level, err := zerolog.ParseLevel(o.logLevel)
	if err != nil || o.logLevel == "" {
		return cli.Usagef("invalid value %q for --log-level; use debug, info, warn or error", o.logLevel)
	}
	o.Conf, o.Log, o.Announce = c, daemon.NewLogger(cli.Raw(s.Err), "ozone", level), s.Running
	return daemon.Serve(ctx, "ozone", c, o.Log,
		func(ctx context.Context, traces trace.TracerProvider) (daemon.Service, error) {
			o.Traces = traces
			began := time.Now()
			cluster, err := standalone.Start(ctx, o.Options)
			if err != nil {
				return nil, cli.StartError(err, "--s3g-port and --om-port choose other ports, 0 picks free ones",
					"--data-dir names another, --ephemeral uses a temporary one")
			}
			printReady(s.Out, cluster, o.Ephemeral, time.Since(began))
			return service{cluster, s.Out}, nil
		})
}

// service is a cluster that prints when it is being closed.
type service struct {
	*standalone.Cluster
	out io.Writer
}

// Close implements daemon.Service.
func (s service) Close() error {
	fmt.Fprintln(s.out, "Stopping.")
	return s.Cluster.Close()
}

// complete applies -D to the options that also have a flag, unless the flag is given. It
// ignores configuration files, which are meant for other clusters.
func (o *localOptions) complete(c *conf.Config) {
	if o.Ephemeral && !o.given("data-dir") {
		o.DataDir = "" // the system's temporary directory
	}
	set := func(flag, key string) bool {
		return !o.given(flag) && strings.HasPrefix(c.Source(key), "command line")
	}
	if key := "ozone.server.default.replication"; set("replication", key) {
		o.Replication = c.Int(key)
	}
	if key := "ozone.s3g.http-address"; set("s3g-port", key) {
		o.S3Port = portOf(c.String(key))
	}
	if key := "mini.log.level"; set("log-level", key) {
		o.logLevel = c.String(key)
	}
	if set("om-port", cli.OMAddressKey) {
		o.OMPort = portOf(c.String(cli.OMAddressKey))
	}
}

// portOf returns the port of an address that conf has checked, or 0 if it has none.
func portOf(address string) int {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return 0
	}
	n, _ := strconv.Atoi(port)
	return n
}
