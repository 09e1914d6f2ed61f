package om

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/om/blocks"
	"github.com/mini-ozone/mini-ozone/om/events"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/history"
	"github.com/mini-ozone/mini-ozone/om/lifecycle"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/repair"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Config of an om server. internal/conf/settings.go describes the settings, and holds their
// defaults. An empty address means no listener.
type Config struct {
	ID          string `conf:"ozone.om.node.id"`
	Dir         string `conf:"ozone.om.db.dirs"` // required
	Address     string `conf:"ozone.om.address"` // port 0 picks one
	HTTPAddress string `conf:"ozone.om.http-address"`
	Machine     string `conf:"mini.machine.name"`
	// IsComposeService says that the datanodes are one service of Compose. Only advice depends on it.
	IsComposeService bool `conf:"mini.datanode.dir.slots"`

	// Peers are all oms of the group, including this one. Without peers, this om is alone.
	Peers      []raftnode.Peer
	RaftListen string // bind address for the peers
	JoinOnly   bool   // see membership.Config

	Placement    fleet.Config
	Blocks       blocks.Config
	Repair       repair.Config
	Lifecycle    lifecycle.Config
	History      history.Config
	Events       events.Config
	Tokens       blocks.TokenConfig // in secure mode
	Raft         raftnode.Config    // tuning; identity, directory and peers are set by Open
	TaskInterval time.Duration      // between runs of the leader's background tasks
	ResultsKept  time.Duration      // how long responses are kept for retries of idle clients

	CheckInterval time.Duration `conf:"mini.om.check.interval"` // 0: only on request

	Secure         bool   `conf:"ozone.security.enabled"`
	ModeIsExplicit bool   // see securemode.Mode
	AdminKeyFile   string `conf:"ozone.admin.key.file"`
	// SecretKey encrypts S3 secrets. If it is "", it is in SecretKeyFile.
	SecretKey     string `conf:"ozone.om.s3.secret.key"`
	SecretKeyFile string `conf:"ozone.om.s3.secret.key.file"`
	// LostSecretKeys are the names of earlier secret keys. om starts although it cannot decrypt their secrets.
	LostSecretKeys []string `conf:"ozone.om.s3.secret.key.lost"`

	AdoptAutomatically bool `conf:"mini.om.recovery.adopt"`

	ReleaseLocks bool `conf:"mini.om.lock.release"`

	// HonorsPublicACLs leaves new buckets without IgnorePublicAcls in secure mode too.
	HonorsPublicACLs bool `conf:"mini.om.bucket.public.acls"`

	MinDisk uint64 `conf:"mini.om.min.free.space"`
	// DiskLimit makes the disk of Dir smaller than statfs(2) says. Optional.
	DiskLimit *dirsize.Limit
	// DiskSpace returns the size and the free space of the disk of Dir, in bytes; nil: statfs(2).
	DiskSpace func() (capacity, free uint64, err error)

	Pprof            bool                  `conf:"hdds.profiler.endpoint.enabled"`
	WebHosts         []string              `conf:"mini.web.hosts"`
	PublicMetrics    bool                  `conf:"mini.metrics.public"`
	WriteSettingsXML func(io.Writer) error // writes /conf; nil: none
	Traces           trace.TracerProvider  // of requests from other processes; nil: none

	// DiskSet describes the disks of a store on several disks of one machine; nil in other stores.
	DiskSet func() (safety.DiskSet, error)
	// BootID identifies the machine until its next start; "" is the id of the kernel.
	BootID string

	// Backups is a folder in which a datanode keeps backups of the metadata, for the advice after damage. Optional.
	Backups string
	// SSEKeyFile is the key file of a gateway in this process, which the check verifies with om's own. Optional.
	SSEKeyFile string

	// Fatal is called when the log cannot be written. It must terminate the process; nil logs the error and
	// exits with status 1.
	Fatal func(error)

	// Now is the clock for the age of heartbeats; nil is time.Now.
	Now func() time.Time

	MaxClockOffset time.Duration    `conf:"mini.om.clock.max.offset"`
	ClockInterval  time.Duration    // between two comparisons of the clocks
	DatanodeWait   time.Duration    // every running datanode reports within this time; 0: none is expected
	WallClock      func() time.Time // of this machine, for tests; nil is time.Now
}

// DefaultConfig returns the defaults. Dir must be set.
func DefaultConfig() Config {
	return conf.WithDefaults(Config{
		RaftListen:    "0.0.0.0:9872",
		Blocks:        blocks.DefaultConfig(),
		Repair:        repair.DefaultConfig(),
		Lifecycle:     lifecycle.DefaultConfig(),
		Events:        events.DefaultConfig(),
		Raft:          raftnode.DefaultConfig(),
		TaskInterval:  time.Second,
		ResultsKept:   24 * time.Hour,
		ClockInterval: time.Second,
		DatanodeWait:  5 * time.Second,
	})
}

// Validate checks what package conf does not.
func (c *Config) Validate() error {
	switch {
	case c.Dir == "":
		return errors.New("om: a metadata directory must be set (ozone.om.db.dirs or ozone.metadata.dirs)")
	case c.Raft.MemTableSize > 0 && c.Raft.MemTableSize < 1<<20:
		return errors.New("om: mini.om.table.memtable.size must be 0, or at least 1MB")
	case c.Placement.DeadAfter < c.Placement.StaleAfter:
		return fmt.Errorf("om: ozone.scm.dead.node.interval (%v) must not be below ozone.scm.stale.node.interval (%v)",
			c.Placement.DeadAfter, c.Placement.StaleAfter)
	case c.Blocks.ContainerSize < c.Blocks.BlockSize:
		return fmt.Errorf("om: ozone.scm.container.size (%d) must not be below ozone.scm.block.size (%d)",
			c.Blocks.ContainerSize, c.Blocks.BlockSize)
	}
	if _, err := ompb.SchemeName(c.Repair.Scheme); err != nil {
		return fmt.Errorf("om: mini.om.encoding.default: %w", err)
	}
	return c.Tokens.Validate()
}

// FromConf builds om's Config from the settings, and validates it.
func FromConf(settings *conf.Config) (Config, error) {
	cfg := DefaultConfig()
	settings.Fill(&cfg) // sets the fields that have a conf tag

	cfg.Raft.Memory = memory.FromConf(settings)
	cfg.ModeIsExplicit = securemode.FromConf(settings).IsExplicit
	cfg.History.WindowIsDefault = !settings.IsSet("mini.om.undo.window")
	cfg.WriteSettingsXML = settings.WriteXML
	if base := settings.String("ozone.metadata.dirs"); cfg.Dir == "" && base != "" {
		cfg.Dir = filepath.Join(base, "om")
	}
	cfg.DiskLimit = dirsize.NewLimit(cfg.Dir, cfg.Raft.DiskCapacity)
	if err := cfg.addressesFrom(settings); err != nil {
		return cfg, fmt.Errorf("om: %w", err)
	}
	return cfg, cfg.Validate()
}

// isInMultiDiskServer reports whether this om is part of a single server with several disks. Only such a server gives
// its om a journal, which keeps copies of the log on these disks.
func (c *Config) isInMultiDiskServer() bool { return c.Raft.Journal != nil }

// addressesFrom reads the addresses of all oms, and those on which this one listens.
func (c *Config) addressesFrom(k *conf.Config) error {
	own, all, err := k.OwnOM()
	if err != nil {
		return err
	}
	setting, err := k.OMHTTPKey()
	if err != nil {
		return err
	}
	c.HTTPAddress = k.String(setting)
	if own.Raft == "" { // no group of oms is configured
		return nil
	}
	for _, o := range all {
		c.Peers = append(c.Peers, raftnode.Peer{ID: o.ID, RaftAddress: o.Raft, RPCAddress: o.Address})
	}
	c.Address = bindAddress(own.Address)
	c.RaftListen = bindAddress(own.Raft)
	return nil
}

// bindAddress returns the address on which to listen, given the one that others dial. For a host name
// this is every interface, because the name may not resolve on this machine, or not yet.
func bindAddress(dialled string) string {
	host, port, err := net.SplitHostPort(dialled)
	if err != nil || net.ParseIP(host) != nil {
		return dialled
	}
	return net.JoinHostPort("0.0.0.0", port)
}
