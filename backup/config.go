package backup

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
)

// Config holds the settings of the backup.
type Config struct {
	To       string        `conf:"mini.backup.to"`
	From     string        `conf:"mini.backup.from"`
	Password string        `conf:"mini.backup.password"`
	Interval time.Duration `conf:"mini.backup.interval"`
	Keep     time.Duration `conf:"mini.backup.keep"`
	// KeepIsDefault means that the user has not set Keep. If the backup was last written with a longer
	// retention, that retention then applies.
	KeepIsDefault bool
	// Exclude names the buckets whose objects are left out, as in S3 or as /volume/bucket.
	Exclude []string `conf:"mini.backup.exclude"`
	// Address is where the blocks of the backup are served during a restore, and while the store lacks blocks.
	Address string `conf:"mini.backup.address"`
	// NoReadAhead makes a restored store download only what its clients read, and nothing that follows in the backup.
	NoReadAhead bool

	Memory      memory.Budget  // of the gateway; 0 is ample
	AdminKey    []byte         // nil in open mode
	OMAddresses []string       // to find this machine's address, if Address names none
	Authorities *x509.CertPool // that may sign the certificate of the repository; nil: the system's

	// For tests; the zero values stand for the defaults.
	Network   rpc.Network
	Transport http.RoundTripper
	PackSize  uint64
}

// FromConf reads the settings.
func FromConf(c *conf.Config) (cfg Config, err error) {
	c.Fill(&cfg)
	cfg.Memory = memory.FromConf(c)
	if err := c.CheckReferences("mini.backup.password", "mini.backup.exclude"); err != nil { // also for commands
		return cfg, ozerr.New(ozerr.InvalidArgument, "%v", err)
	}
	if cfg.To, err = ParseAddress(cfg.To); err != nil {
		return cfg, fmt.Errorf("%s: %w", c.Source("mini.backup.to"), err)
	}
	if cfg.From, err = ParseAddress(cfg.From); err != nil {
		return cfg, fmt.Errorf("%s: %w", c.Source("mini.backup.from"), err)
	}
	cfg.From = cmp.Or(cfg.From, cfg.To)
	cfg.KeepIsDefault = !c.IsSet("mini.backup.keep")
	cfg.Authorities, err = authorities.FromConf(c)
	return cfg, err
}

// ParseAddress returns the address of a repository as package backend takes it: a bucket's URL, or a plain path.
func ParseAddress(text string) (string, error) {
	if backend.IsFolder(text) || strings.HasPrefix(text, "file:") {
		return datafolder.ParseOne(text)
	}
	return backend.ParseURL(text)
}

// buffers returns the bytes for packs, or for the cache of a restore.
func (c Config) buffers() int64 { return cmp.Or(c.Memory, memory.Ample).Backup() }

// largestPack returns the size in bytes at which a pack ends.
func (c Config) largestPack() uint64 {
	return cmp.Or(c.PackSize, min(packSize, uint64(c.buffers()/packers)))
}

// BackendOptions returns the options for the backup at an address.
func (c Config) BackendOptions(address string) backend.Options {
	return backend.Options{Address: address, Password: c.Password, Authorities: c.Authorities, Transport: c.Transport}
}

// EncryptionKeys returns the keys of server-side encryption that the settings name, as the text of a key file. It
// returns nil if there are none.
func EncryptionKeys(c *conf.Config) ([]byte, error) { return encryption.ReadKeys(c, ReadKeyFile) }

// ReadKeyFile returns the text of a file with keys, whoever may read it.
func ReadKeyFile(path string) ([]byte, error) { return usertext.ReadCommented(path, usertext.MaxFile) }
