// Package cli provides what the command groups of ozone share: the session with its global
// flags and its connection to the store, URIs, output, confirmation, completion, and exit
// codes. Each group is a package below this one; root joins them.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/discovery"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// Environment holds the streams, variables and connections of a process. Tests replace them.
type Environment struct {
	In       io.Reader
	Out, Err io.Writer // for text; see Raw
	Vars     []string  // as os.Environ
	Home     string    // the user's home directory, "" if unknown
	User     string    // the name under which commands call the store
	// Listens reports whether a program accepts connections at an address; nil: only announced stores are found.
	Listens func(address string) bool
	// Running lists the folders where the stores of this machine announce themselves, see discovery.Dirs.
	Running []string
	Connect Connector
	// OwnsProcess is set if nothing else runs in the process, so that a command may limit its memory.
	OwnsProcess bool
}

// LimitMemory is memory.LimitCommand, if the command has its process to itself.
func (e Environment) LimitMemory(ctx context.Context) (stop func()) {
	if !e.OwnsProcess {
		return func() {}
	}
	return memory.LimitCommand(ctx)
}

// Variable returns an environment variable, or "".
func (e Environment) Variable(name string) string {
	for _, v := range e.Vars {
		if key, value, ok := strings.Cut(v, "="); ok && key == name {
			return value
		}
	}
	return ""
}

// SystemEnvironment returns the environment of this process.
func SystemEnvironment() Environment {
	home, _ := os.UserHomeDir()
	return Environment{
		In: os.Stdin, Out: Text(os.Stdout), Err: Text(os.Stderr),
		Vars: os.Environ(), Home: home, User: loginName(), Running: discovery.Dirs(home), Listens: listens,
		Connect: ConnectWithin(OMBudget), OwnsProcess: true,
	}
}

// loginName returns the user name by the rules of Ozone's simple authentication.
func loginName() string {
	if name := os.Getenv("HADOOP_USER_NAME"); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil && u.Username != "" {
		return u.Username
	}
	return os.Getenv("USER")
}

// Session is the environment and the global flags of one command line.
type Session struct {
	Environment
	confPath string
	defines  []string
	om       string
	Verbose  bool // --verbose
	// ThisMachine makes a command call the server that runs here, and not the oms of its cluster.
	ThisMachine bool
}

// Printf prints to standard output.
func (s *Session) Printf(format string, args ...any) error {
	_, err := fmt.Fprintf(s.Out, format, args...)
	return err
}

// PrintIfOK prints the message if err is nil, and otherwise returns err.
func (s *Session) PrintIfOK(err error, format string, args ...any) error {
	if err != nil {
		return err
	}
	return s.Printf(format, args...)
}

// AdminKey reads the admin key from the configured file. It returns nil if no file is configured and security is turned
// off (open mode). A configured file is used even in open mode, because security may be turned on only in the servers'
// settings.
func AdminKey(c *conf.Config) ([]byte, error) {
	path, err := adminKeyFile(c)
	if err != nil {
		return nil, err
	}
	if path != "" {
		return adminkey.Read(path)
	}
	return adminkey.Load(c) // without a file: nil in open mode, and an error in secure mode
}

// adminKeyFile returns the path of the configured admin key, or "" if there is none to read.
func adminKeyFile(c *conf.Config) (string, error) {
	path := c.String("ozone.admin.key.file")
	if path == "" {
		return "", nil
	}
	isMetadataServer := c.IsSet("ozone.metadata.dirs") // nobody else has this setting
	if !isMetadataServer || c.Bool("ozone.security.enabled") {
		return path, nil // the file must exist, so let the caller fail if it does not
	}

	if c.IsSet("ozone.security.enabled") { // the file stays when this setting opens a secured store again
		return "", nil
	}
	// We have the settings of a metadata server with security turned off. Such a server creates the key file only when
	// it first starts with security on, so a missing file just means that there is no key yet.
	exists, err := presence.Exists(path)
	if err != nil {
		return "", ozerr.Wrap(ozerr.AdminKeyRefused, err, "admin key")
	}
	if !exists {
		return "", nil
	}
	return path, nil
}

// NeedsAdminKey reports whether the store is secure according to the configuration.
func (s *Session) NeedsAdminKey() (bool, error) {
	c, err := s.StoreConfig("")
	if err != nil {
		return false, err
	}
	path, err := adminKeyFile(c)
	return c.Bool("ozone.security.enabled") || path != "", err
}

// WithCluster connects to om, calls f and closes the connection. It uses the address of
// --om, or else host, which comes from a URI, or else the configured address.
func (s *Session) WithCluster(ctx context.Context, host string, f func(context.Context, Cluster) error) error {
	oms, key, err := s.OMs(host)
	if err != nil {
		return err
	}
	ctx = client.WithCaller(ctx, s.User)
	c, closeAll, err := s.Connect(ctx, oms, key)
	if err != nil {
		return err
	}
	cluster := Cluster{Client: c}
	if isSecure := len(key) > 0; isSecure {
		cluster.ownersACLs = new(sync.Map)
	}
	err = f(ctx, cluster)
	closeErr := closeAll()
	return cmp.Or(err, closeErr)
}

// OnCluster returns a cobra RunE that calls f with a connection to the configured om.
func (s *Session) OnCluster(f func(ctx context.Context, c Cluster,
	args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return s.WithCluster(cmd.Context(), "", func(ctx context.Context, c Cluster) error { return f(ctx, c, args) })
	}
}

// OnURI returns a cobra RunE that parses the first argument, "" if there is none, and calls f with a
// connection to the om that it names, and with the other arguments.
func (s *Session) OnURI(parse func(string) (URI, error),
	f func(context.Context, URI, Cluster, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		uri := ""
		if len(args) > 0 {
			uri = args[0]
			args = args[1:]
		}
		a, err := parse(uri)
		if err != nil {
			return err
		}
		return s.WithCluster(cmd.Context(), a.Host, func(ctx context.Context, c Cluster) error {
			err := f(ctx, a, c, args)
			return suggestS3Bucket(ctx, c, a, err)
		})
	}
}

// suggestS3Bucket adds advice to err if the missing volume has the name of an S3 bucket. For example, photos/docs is
// read as the bucket docs in the volume photos, but the user probably means s3://photos/docs.
func suggestS3Bucket(ctx context.Context, c Cluster, a URI, err error) error {
	if !errors.Is(err, ozerr.VolumeNotFound) || a.Bucket == "" {
		return err
	}
	if _, bucketErr := c.GetBucket(ctx, client.S3Bucket(a.Volume), ""); bucketErr != nil {
		return err
	}
	return ozerr.New(ozerr.VolumeNotFound, "volume %s does not exist; for a path in the bucket, begin with s3://%[1]s/",
		a.Volume)
}

// NamedOM returns the value of --om, which a command that is printed as advice needs too.
func (s *Session) NamedOM() string { return s.om }

// AddGlobalFlags defines the flags that every command has and stores their values in s.
func AddGlobalFlags(root *cobra.Command, s *Session) {
	f := root.PersistentFlags()
	f.SortFlags = false
	f.StringVar(&s.om, "om", "", "address of the metadata server, `host[:port]`, instead of the configured one")
	f.StringVar(&s.om, "scm", "", "the same as --om, because the metadata server has the duties of Ozone's SCM")
	_ = f.MarkHidden("scm") // fails only for an unknown flag
	f.StringVar(&s.confPath, "conf", "", "configuration: `path` of an ozone-site.xml or of its directory")
	f.StringVar(&s.confPath, "config", "", "Ozone's name of --conf")
	_ = f.MarkHidden("config") // fails only for an unknown flag
	f.StringArrayVarP(&s.defines, "set", "D", nil, "set a configuration value, as `key=value`; may be repeated")
	f.BoolVar(&s.Verbose, "verbose", false, "print more details and the causes of an error")
	f.BoolP("help", "h", false, "show help")
}
