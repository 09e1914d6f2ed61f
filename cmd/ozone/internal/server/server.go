// Package server implements "ozone server", which starts a whole store the way people start MinIO:
// with its arguments, environment variables and ports. The store itself is
// assembled by standalone.Start.
package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	cmdlocal "github.com/mini-ozone/mini-ozone/cmd/ozone/internal/local"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/version"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// options are the flags.
type options struct {
	standalone.Options
	address, consoleAddress string
	certsDir                string
	configDir               string
	foldersFile             string
	quiet, json             bool
	flagWarnings            []string
}

const commandName = "server"

// NewCommand returns "ozone server".
func NewCommand(s *cli.Session) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   commandName + " [DIR]...",
		Short: "Run a whole store with the arguments and variables of MinIO",
		Long: `Run a whole store in this process until Ctrl-C, in secure mode, with one administrator. The
command has the arguments, the environment variables and the ports of MinIO's server:

  export MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=secret-password
  ozone server ~/data --console-address :9001
  ozone server /disk{1...4}
  ozone server http://node{1...4}/disk{1...6}

With 2 to 60 folders on different disks, in any order, the store survives the loss of any one
of them, and with four or more of any two. "ozone admin disk" manages them while it runs.

With URLs, three or more machines form a cluster that survives the loss of any one of them. Run the
same command on each, with the same credentials and OZONE_ADMIN_KEY ("openssl rand -hex 32"). One of
the machines may have the data of a single server, which then grows into the cluster.

The administrator may do everything; "ozone s3 getsecret" creates further users. The folder is
created if necessary. If it is the only one, empty folders in it become buckets. The folder of a
single-drive MinIO is converted once, and MinIO's files stay as they are. Other variables:

  MINIO_DEFAULT_BUCKETS=a,b:download    buckets to create, with the access of anonymous users
  MINIO_REGION, MINIO_DOMAIN            region of new buckets; domains for bucket.domain addresses
  MINIO_STORAGE_CLASS_STANDARD=EC:2     parity shards of erasure coding; also ..._RRS
  MINIO_KMS_SECRET_KEY=name:BASE64      key for server-side encryption
  MINIO_IDENTITY_OPENID_CONFIG_URL=URL  with ..._CLIENT_ID and ..._CLIENT_SECRET: single sign-on;
                                        only Dex has been tested
  MINIO_NOTIFY_WEBHOOK_ENABLE_ID=on     with ..._ENDPOINT_ID: target of bucket notifications;
                                        also NATS, KAFKA, AMQP and MQTT`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("om") {
				return cli.Usagef("ozone server does not use --om; %s says where its metadata server listens",
					cli.OMAddressKey)
			}
			o.flagWarnings = flagWarnings(cmd.Flags())
			return run(cmd.Context(), s, o, args)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.address, "address", "", "`host:port` of S3 (default :9000)")
	f.StringVar(&o.consoleAddress, "console-address", "", "`host:port` of the web console (default: that of S3)")
	f.VarP(cli.Parsed(&o.certsDir, "string", "", datafolder.ParseOne), "certs-dir", "S",
		"`folder` with public.crt and private.key for HTTPS (default ~/.minio/certs)")
	cli.FolderFlag(f, &o.TablesDir, "metadata-dir", "`folder` on an SSD for the metadata database, with several disks")
	f.StringVar(&o.foldersFile, "folders-file", "",
		"`file` instead of ~/.ozone/folders; no new store is created in other folders")
	f.BoolVar(&o.quiet, "quiet", false, "print only warnings and errors")
	f.BoolVar(&o.json, "json", false, "print log lines as JSON")
	o.addHiddenFlags(f)
	return cmd
}

// run starts the store and waits until ctx is done or a server fails.
func run(ctx context.Context, s *cli.Session, o options, args []string) error {
	c, err := s.ServerConfig()
	if err != nil {
		return err
	}
	if err := setDefaults(c); err != nil {
		return err
	}
	return daemon.Serve(ctx, "ozone", c, o.logger(c, s.Err),
		func(ctx context.Context, traces trace.TracerProvider) (daemon.Service, error) {
			o.Traces = traces
			o.OwnsProcess = true
			cluster, err := start(ctx, s, c, o, args)
			if err != nil {
				return nil, err
			}
			if !cluster.HasOneFolder() {
				return cluster, nil
			}
			// With a single data folder, users can create a bucket by making a subfolder, as with MinIO. The folders of
			// a larger store are not watched, because one of its disks may hang.
			dir := cluster.DataDir()
			if filepath.Base(dir) == convertedFolder {
				dir = filepath.Dir(dir)
			}
			stopFolders := watchFolders(ctx, cluster.Client(), dir, c.String(ownershipSetting))
			stopMinIO := ticks.Go(ctx, func(ctx context.Context) { watchMinIOFiles(ctx, cluster.Client(), dir) })
			return watchedStore{Cluster: cluster, stopWatching: func() { stopFolders(); stopMinIO() }}, nil
		})
}

// watchedStore is a store whose data directory is watched for new folders.
type watchedStore struct {
	*standalone.Cluster
	stopWatching func()
}

// Close implements daemon.Service.
func (r watchedStore) Close() error {
	r.stopWatching()
	return r.Cluster.Close()
}

// start starts the store, and prints its addresses and warnings.
func start(ctx context.Context, s *cli.Session, c *conf.Config, o options,
	args []string) (*standalone.Cluster, error) {
	env, err := newEnvironment(s.Vars)
	if err != nil {
		return nil, err
	}
	env.warnings = append(env.warnings, o.flagWarnings...)
	if err := o.configure(c, env, s.Home); err != nil {
		return nil, err
	}
	if err := requireAdministrator(c); err != nil {
		return nil, err
	}
	dir, err := o.chooseFolders(ctx, s, c, env, args)
	if err != nil {
		return nil, err
	}
	o.Conf = c
	o.StartCommand = "ozone server"
	o.Log = o.logger(c, s.Err)
	probes := &probeServer{}
	defer probes.stop()
	if dir != "" {
		if o.DataDir, err = storeFolder(ctx, o.Options, env, probes, s.Err); err != nil {
			return nil, err
		}
	}
	buckets, err := newBuckets(c, env, dir)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(append([]string{o.DataDir}, o.DataDirs...), isInOzoneFolder) {
		cmdlocal.MakePrivate(s.Home) // before the store writes there
	}
	o.Announce = s.Running
	o.Prepare = func(ctx context.Context, store *client.Client) error {
		defer probes.stop() // the gateway needs the port
		return createAll(ctx, store, dir, c.String(ownershipSetting), buckets)
	}
	cluster, err := startStore(ctx, o.Options, s.Err)
	if err != nil {
		return nil, err
	}
	// A link or a cluster's URL may lead into ~/.ozone too. A refused start must not create that folder needlessly.
	cmdlocal.MakePrivate(s.Home)
	if !o.quiet {
		printStarted(s.Err, cluster, c)
	}
	printWarnings(s.Err, env, c)
	if o.certsDir != "" && c.String("mini.s3g.tls.cert.file") == "" {
		fmt.Fprintf(s.Err, "WARNING: no HTTPS, because %s has no %s\n", o.certsDir, certificateFile)
	}
	return cluster, nil
}

func isInOzoneFolder(dir string) bool {
	absolute, _ := filepath.Abs(dir) // if this fails, so does the start
	return strings.Contains(absolute+"/", "/.ozone/")
}

// chooseFolders configures where the store keeps its data. args names a single folder, several folders on this machine,
// or the URLs of the folders of a cluster. The last two layouts also get their erasure coding configured.
//
// The result is the folder if there is only one, so that the caller can look for buckets in it. Otherwise the result is
// "", because the caller must not touch several disks, of which one may hang.
func (o *options) chooseFolders(ctx context.Context, s *cli.Session, c *conf.Config, env *environment,
	args []string) (singleFolder string, _ error) {
	dirs, err := dataDirs(env, args)
	if err != nil {
		return "", err
	}
	o.FormerFolders = o.formerFolders(s.Home)
	o.Host.LaunchOM = cmdlocal.OMProcess(s) // a store with several folders runs om as a separate process

	if isCluster(dirs) {
		if o.Machine, err = configureMachine(ctx, c, env, dirs); err != nil {
			return "", err
		}
		return "", configureErasureCoding(c, env, o.Machine.Topology.MostShards)
	}

	if env.get(adminKeyVariable) != "" {
		env.warnings = append(env.warnings, adminKeyVariable+" has no effect on one machine")
	}
	o.DataDir = dirs[0]
	if len(dirs) == 1 {
		return dirs[0], nil
	}

	o.DataDirs = dirs
	mostShards := func(int) int { return len(dirs) } // one shard per folder, whatever the parity
	return "", configureErasureCoding(c, env, mostShards)
}

// startStore starts the store. If a port is in use, it tries once more with a free port for om, because another store
// on this machine probably has the default one. Commands find the new port through package discovery. There is no
// second attempt in a cluster, or if the command line has chosen om's port.
func startStore(ctx context.Context, o standalone.Options, warnings io.Writer) (*standalone.Cluster, error) {
	cluster, err := standalone.Start(ctx, o)
	isPartOfCluster := o.Machine != nil
	isPortFixed := isPartOfCluster || strings.HasPrefix(o.Conf.Source(cli.OMAddressKey), "command line")
	if errors.Is(err, syscall.EADDRINUSE) && !isPortFixed {
		_, taken, _ := net.SplitHostPort(o.Conf.String(cli.OMAddressKey))
		if err := o.Conf.Set(cli.OMAddressKey, "127.0.0.1:0", conf.SourceDefault); err != nil {
			return nil, err
		}
		cluster, err = standalone.Start(ctx, o)
		if err == nil {
			fmt.Fprintf(warnings,
				"WARNING: port %s is in use, probably by another store; \"ozone --om %s\" reaches this one\n",
				taken, cluster.OMAddress())
		}
	}
	return cluster, cli.StartError(err, "--address and --console-address choose other ports",
		"start with another folder, or stop that process")
}

func (o options) logger(c *conf.Config, w io.Writer) zerolog.Logger {
	level := daemon.LogLevel(c)
	if o.json {
		return daemon.NewJSONLogger(w, "ozone", level)
	}
	return daemon.NewLogger(cli.Raw(w), "ozone", level)
}

// printStarted prints the addresses and the administrator.
func printStarted(w io.Writer, c *standalone.Cluster, settings *conf.Config) {
	fmt.Fprintf(w, "Mini Ozone %s\nAPI: %s\n", version.Get().Version, cli.Listeners(c.Endpoint(), c.TLSEndpoint()))
	if console := c.Console(); console != "" {
		fmt.Fprintf(w, "WebUI: %s\n", cli.Listeners(console))
	}
	fmt.Fprintf(w, "Data: %s\n", strings.Join(c.Folders(), " "))
	if settings.IsSet(accessKeySetting) {
		fmt.Fprintf(w, "Administrator: %s (%s)\n", settings.String(accessKeySetting), settings.Source(accessKeySetting))
	}
	fmt.Fprintf(w, "Commands and status pages: %s\n", cli.Listeners(c.OMAddress(), c.OMPages(), c.GatewayPages()))
}

func printWarnings(w io.Writer, env *environment, c *conf.Config) {
	// A browser hides the refusal from the page, so this is the only hint.
	if c.String(secretKeySetting) == identity.MinIOSecret && !c.IsSet("mini.s3g.cors.origins") {
		fmt.Fprintln(w, "WARNING: everybody knows this password, so only web pages on localhost can use the store. "+
			"For other pages, choose another password, or add a CORS rule to their bucket")
	}
	for _, warning := range append(settingsWithoutEffect(c), env.warnings...) {
		fmt.Fprintln(w, "WARNING:", warning)
	}
	if names := env.unsupported(); len(names) > 0 {
		fmt.Fprintf(w, "WARNING: not supported and ignored: %s\n", strings.Join(names, ", "))
	}
}
