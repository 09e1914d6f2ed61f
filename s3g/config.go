package s3g

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/audit"
	"github.com/mini-ozone/mini-ozone/s3g/buckets"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/frontend/forwarded"
	"github.com/mini-ozone/mini-ozone/s3g/objects"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/seed"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Store is the store behind the gateway.
type Store = storage.Store

// Config holds the settings of a gateway. DefaultConfig returns the defaults.
type Config struct {
	frontend.Config

	AdminAddress string `conf:"ozone.s3g.webadmin.http-address"`
	Machine      string `conf:"mini.machine.name"`
	// Hostname and BootID identify the machine; "" is what the kernel says.
	Hostname, BootID string

	access.Security
	encryption.MasterKeys
	buckets.Defaults
	Classes        objects.Classes
	InitialBuckets []buckets.Initial
	Seed           seed.Folder

	// Proxies are the trusted proxies. Forwarding headers from other clients are ignored.
	Proxies forwarded.Proxies
	// WebHosts are other host names that browsers may use in open mode.
	WebHosts         []string `conf:"mini.web.hosts"`
	PublicWebMetrics bool     `conf:"mini.metrics.public"`

	PublicURL     string `conf:"mini.s3g.public.url"`
	Console       bool   `conf:"mini.s3g.console.enabled"`
	AccessLog     bool   `conf:"mini.s3g.access.log"`
	PublicMetrics bool   `conf:"mini.s3g.metrics.public"`
	// LogInterval is how long lines are collected for an object of the access log of a bucket.
	LogInterval time.Duration `conf:"mini.s3g.bucket.logging.interval"`

	// StartCommand, such as "ozone server", and CommandPrefix let the console give advice that fits the store.
	StartCommand  string
	CommandOM     string // the address of the om in this process, for --om
	CommandPrefix string `conf:"mini.s3g.console.command.prefix"`

	Audit audit.Config
	// ClusterKeysText is ClusterKeys in the form of a key file, for the backup.
	ClusterKeysText []byte
	// Transport makes the requests to the targets of replication; nil: the default one.
	Transport http.RoundTripper
	// WithoutReplication keeps this gateway from sending anything to the targets of replication.
	WithoutReplication bool

	WriteSettingsXML func(io.Writer) error // writes the effective configuration, for /conf; may be nil
	Pprof            bool                  `conf:"hdds.profiler.endpoint.enabled"`
	Traces           trace.TracerProvider  // nil: requests are not traced
	// Metrics are those of the other servers in this process, which the S3 port shows too.
	Metrics prometheus.Gatherers
	// Process is the memory of a process that the gateway shares with all datanodes; nil in a cluster.
	Process *memory.Process
	// ReadOnly reports whether the store refuses all changes now, for a health check. It must not block. Optional.
	ReadOnly func() bool
	// MayStop reports whether the cluster can do without this machine now, for a health check. Optional.
	MayStop func() bool
}

// DefaultConfig returns the default settings.
func DefaultConfig() Config { return conf.WithDefaults(Config{Config: frontend.DefaultConfig()}) }

// Validate returns an error that describes the first invalid setting.
func (c *Config) Validate() error {
	if err := c.Config.Validate(); err != nil {
		return err
	}
	if !request.PlausibleRegion(c.Region) || c.Region == "" {
		return fmt.Errorf("s3g: invalid region %q", c.Region)
	}
	// Open mode tolerates a secret key alone, because its variable may be left over from a secure start.
	lacksSecretKey := c.RootAccessKey != "" && c.RootSecretKey == ""
	lacksAccessKey := c.RootAccessKey == "" && c.RootSecretKey != ""
	if lacksSecretKey || (lacksAccessKey && c.Secure) {
		return errors.New("s3g: an administrator needs both mini.s3g.root.access.key and mini.s3g.root.secret.key; " +
			"the server also reads its variables OZONE_ROOT_ACCESS_KEY and OZONE_ROOT_SECRET_KEY, " +
			"which Compose takes from MINI_OZONE_ROOT_USER and MINI_OZONE_ROOT_PASSWORD in .env")
	}
	for _, d := range c.Domains {
		if !isDomain(d) {
			return fmt.Errorf("s3g: invalid domain %q: use a host name in lower case", d)
		}
	}
	if c.PublicURL != "" && !isOrigin(c.PublicURL) {
		return fmt.Errorf("s3g: invalid mini.s3g.public.url (MINIO_SERVER_URL) %q: use a URL without a path, such as "+
			"https://s3.example.com", c.PublicURL)
	}
	return c.SingleSignOn.Validate(c.Secure)
}

// isDomain reports whether name is a bare host name in lower case, without a dot at either end.
func isDomain(name string) bool {
	if name == "" || strings.ContainsAny(name, ":/ ") {
		return false
	}
	return name == strings.ToLower(name) && name == strings.Trim(name, ".")
}

// isOrigin reports whether a URL consists of http or https and a host.
func isOrigin(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return false
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && strings.TrimSuffix(address, "/") == u.Scheme+"://"+u.Host
}

// FromConf builds the gateway's configuration from the settings, loads the keys and certificates that they refer to,
// and validates the result.
func FromConf(settings *conf.Config) (cfg Config, err error) {
	cfg = DefaultConfig()
	settings.Fill(&cfg) // sets the fields that have a conf tag
	cfg.Memory = memory.FromConf(settings)
	cfg.WriteSettingsXML = settings.WriteXML // for the admin page /conf

	// Without authentication, or with the well-known default password, any website could use the store through a
	// visitor's browser. So allow cross-origin requests only from local pages, unless the operator has listed origins.
	cfg.LocalPagesOnly = cfg.admitsAnybody() && !settings.IsSet("mini.s3g.cors.origins")

	for i, domain := range cfg.Domains {
		cfg.Domains[i] = strings.ToLower(strings.Trim(domain, "."))
	}
	if cfg.Proxies, err = forwarded.Parse(settings.Strings("mini.s3g.proxies.trusted"),
		settings.String("mini.s3g.proxies.headers")); err != nil {
		return cfg, fmt.Errorf("s3g: mini.s3g.proxies.trusted and mini.s3g.proxies.headers: %w", err)
	}
	if cfg.Classes, err = objects.ParseClasses(settings.Strings("mini.s3g.storage.classes")); err != nil {
		return cfg, fmt.Errorf("s3g: mini.s3g.storage.classes: %w", err)
	}
	if cfg.InitialBuckets, err = buckets.ParseInitial(settings.String("mini.s3g.default.buckets")); err != nil {
		return cfg, fmt.Errorf("s3g: %w", err)
	}
	if cfg.Seed, err = seed.FromConf(settings); err != nil {
		return cfg, err
	}
	if !cfg.Console { // a disabled console gets no listener
		cfg.ConsoleAddress = ""
	}

	if err := cfg.loadKeysAndAuthorities(settings); err != nil {
		return cfg, err
	}
	return cfg, cfg.Validate()
}

// loadKeysAndAuthorities loads the admin key, the certificate authorities that outgoing connections trust, and the keys
// of server-side encryption.
func (cfg *Config) loadKeysAndAuthorities(settings *conf.Config) (err error) {
	if cfg.AdminKey, err = adminkey.Load(settings); err != nil {
		return err
	}
	if cfg.Authorities, err = authorities.FromConf(settings); err != nil {
		return fmt.Errorf("s3g: %w", err)
	}
	cfg.Audit.Authorities = cfg.Authorities
	return cfg.readEncryption(settings)
}

// ClusterKeysFromConf returns the configured master keys of server-side encryption, or nil if there are none.
//
// It also returns nil if the key file is not a regular file. Such a file may be a pipe, which can be read only once,
// and reading it here would leave no keys for the gateway.
func ClusterKeysFromConf(settings *conf.Config) (*sse.Keyring, error) {
	info, _ := os.Stat(settings.String("ozone.s3g.sse.key.file")) // readClusterKeys deals with a missing file
	if info != nil && !info.Mode().IsRegular() {
		return nil, nil
	}

	var cfg Config
	err := cfg.readClusterKeys(settings)
	return cfg.ClusterKeys, err
}

// readClusterKeys loads the master keys of server-side encryption from the settings or from the key file. It also keeps
// their text for the backup, because a second read of the file could give other keys, or nothing if it is a pipe.
func (cfg *Config) readClusterKeys(c *conf.Config) error {
	text, err := encryption.ReadKeys(c, keyfile.Read)
	if err != nil || text == nil {
		return err
	}
	cfg.ClusterKeysText = text
	cfg.ClusterKeys, err = sse.ParseKeyring(text)
	if c.String("ozone.s3g.sse.keys") != "" { // the keys are in the setting itself, and no file is involved
		return err
	}
	file := c.String("ozone.s3g.sse.key.file")
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	// The gateway rereads ClusterKeysFile to notice if a restart would lose keys. A pipe cannot be reread.
	if info, _ := os.Stat(file); info != nil && info.Mode().IsRegular() {
		cfg.ClusterKeysFile = file
	}
	return nil
}

// readEncryption reads the settings of server-side encryption.
func (cfg *Config) readEncryption(c *conf.Config) (err error) {
	if err := cfg.readClusterKeys(c); err != nil {
		return fmt.Errorf("s3g: %w", err)
	}
	address := c.String("mini.s3g.kms.vault.address")
	if address == "" {
		return nil
	}
	cfg.KMS, err = sse.NewVault(sse.VaultConfig{
		Address:   address,
		Mount:     c.String("mini.s3g.kms.vault.mount"),
		Prefix:    c.String("mini.s3g.kms.vault.key.prefix"),
		Key:       c.String("mini.s3g.kms.vault.key"),
		TokenFile: c.String("mini.s3g.kms.vault.token.file"),

		Authorities: cfg.Authorities,
	})
	return err
}
