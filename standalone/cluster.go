// Package standalone runs a whole cluster in one process: an om, datanodes and a gateway. They are
// the servers of the other programs, connected by Go calls instead of the network. `ozone
// local run` and ozonetest use this package.
//
// The gateway's client calls om and the datanodes directly, and the datanodes call om. om
// also listens for the command line, and the datanodes listen on free ports, because `ozone
// sh key put` writes to them. Because the store is open by default, everything listens on the
// loopback interface unless the settings name another one.
//
// # Data directory
//
//	DIR/in_use.lock    one process per directory (flock)
//	DIR/om/            om's log and database, as ozone.om.db.dirs
//	DIR/admin.key      the admin key, in secure mode
//	DIR/sse.key        the cluster key of SSE-S3, unless one is configured
//	DIR/sse.key.needed says that the store has had such a key
//	DIR/datanode-1/    a datanode's containers, as hdds.datanode.dir
//	DIR/datanode-2/    and so on
//
// With several data directories, each of them is a disk of package disks and holds a datanode. om is then a process of
// its own. With Options.Machine, such a server is one machine of a cluster. DESIGN.md describes both.
//
// The om and datanode programs use the same layout, so data can be moved between them and this package. A
// cluster can be started with more datanodes than before. Existing datanodes are always started, because
// they have data.
package standalone

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/discovery"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// Cluster is a running cluster.
type Cluster struct {
	opts   Options
	host   string // the IP address on which om listens
	memory *memory.Process
	parts  daemon.Closers
	om     metadata
	nodes  *nodes
	disks  *diskStore // nil with one folder
	member *member    // nil unless this process is one machine of a cluster
	client *client.Client
	s3g    *s3g.Service

	failed  chan error
	omRuns  atomic.Bool
	ending  chan struct{}  // closed before om closes
	watches sync.WaitGroup // goroutines that wait for the failure of a server

	closing sync.Once
	closed  error
}

// Start starts the cluster and returns when objects can be written. The error wraps
// dirlock.ErrInUse if another process uses the data directory. ctx limits only the start.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	o, err := o.complete()
	if err != nil {
		return nil, err
	}
	c := newCluster(o)
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(daemon.ExplainPermission(err), c.Close())
	}
	return c, nil
}

func newCluster(o Options) *Cluster {
	c := &Cluster{opts: o, nodes: &nodes{}, failed: make(chan error, 1), ending: make(chan struct{})}
	if o.Machine != nil {
		c.member = &member{Machine: *o.Machine, c: c, given: o.Conf.Clone()}
	}
	return c
}

// startStore starts everything except the gateway.
func (c *Cluster) startStore(ctx context.Context) error {
	if err := cmp.Or(om.CheckBuild(c.Secure()), c.setDefaults()); err != nil { // before any disk is touched
		return err
	}
	c.divideMemory()
	switch {
	case c.member != nil:
		return c.member.start(ctx)
	case c.several():
		return c.startOnDisks(ctx)
	}
	return c.startInFolder(ctx)
}

func (c *Cluster) start(ctx context.Context) error {
	if err := c.startStore(ctx); err != nil {
		return err
	}
	if c.opts.Prepare != nil {
		if err := c.opts.Prepare(ctx, c.client); err != nil {
			return err
		}
	}
	settings, gateway, err := c.gatewayConfig()
	if err != nil {
		return err
	}
	if err := c.startGateway(settings, gateway); err != nil {
		return err
	}
	if !c.several() && !c.opts.Ephemeral {
		c.updateKeyCopies()
	}
	c.parts = append(c.parts, c.announce(gateway.AdminKey, c.Endpoint()))
	if c.member != nil {
		c.parts = append(c.parts, c.member.beginFinishing)
	}
	return nil
}

// several reports whether the store has several disks, on this machine or in a cluster.
func (c *Cluster) several() bool { return len(c.opts.DataDirs) > 0 }

// openClient makes the gateway's client.
func (c *Cluster) openClient() {
	cfg := client.DefaultConfig()
	cfg.Memory = c.memory.Budget.Gateway()
	cfg.LocalOM, cfg.OwnsOM = !c.several(), c.member == nil
	cfg.OMProgress = c.om.progress
	if c.several() && c.member == nil {
		cfg.SpinUp = 20 * time.Second // disks that share a power supply start one after the other
	}
	c.client = client.New(c.om, c.nodes, cfg)
}

// background runs f until the cluster closes.
func (c *Cluster) background(f func(context.Context)) {
	stop := ticks.Go(context.Background(), f)
	c.parts = append(c.parts, func() error {
		stop()
		return nil
	})
}

// announce publishes om's address and the path of the admin key, so that local commands work without these options.
func (c *Cluster) announce(adminKey []byte, s3 string) (withdraw func() error) {
	nothing := func() error { return nil }
	if len(c.opts.Announce) == 0 {
		return nothing
	}
	store := discovery.Store{OM: c.OMAddress(), S3: s3, AdminKey: c.AdminKeyFile(), Data: c.DataDir(),
		AdminKeyChecksum: discovery.KeyChecksum(adminKey)}
	if c.member != nil {
		store.Cluster = c.member.role.Settings(c.member.Line)
	}
	if !c.sseKeyConfigured() {
		store.EncryptionKeys = filepath.Join(c.DataDir(), disks.SSEKey)
	}
	for _, dir := range c.Folders() {
		if key := c.adminKeyIn(dir); key != store.AdminKey {
			store.Spares = append(store.Spares, key)
		}
	}
	withdraw, err := discovery.Announce(c.opts.Announce, store)
	if err != nil {
		c.opts.Log.Warn().Err(err).Msg("ozone commands on this machine need --om and OZONE_ADMIN_KEY_FILE")
		return nothing
	}
	return withdraw
}

// startTimeout is how long the servers may take to find each other.
const startTimeout = time.Minute

func (c *Cluster) log(server string) zerolog.Logger {
	return c.opts.Log.With().Str("server", server).Logger()
}

func pages(address string) string {
	if address == "" {
		return ""
	}
	return "http://" + address
}

// DataDir returns the data directory. With several disks, it returns the folder of a disk that worked at startup.
func (c *Cluster) DataDir() string { return c.opts.DataDir }

// Folders returns the data directory or, with several disks, the folders of Options.DataDirs, including lost ones.
func (c *Cluster) Folders() []string {
	if c.several() {
		return c.opts.DataDirs
	}
	return []string{c.opts.DataDir}
}

// HasOneFolder reports whether the whole store is in DataDir.
func (c *Cluster) HasOneFolder() bool { return !c.several() }

// Datanodes returns the number of datanodes.
func (c *Cluster) Datanodes() int { return len(c.nodes.all()) }

// Replication returns the replication of new buckets.
func (c *Cluster) Replication() int { return c.opts.Conf.Int(replicationKey) }

// Secure reports whether ozone.security.enabled is set.
func (c *Cluster) Secure() bool { return c.opts.Conf.Bool("ozone.security.enabled") }

// Client returns the gateway's client, which calls the servers without the network.
func (c *Cluster) Client() *client.Client { return c.client }

// Close stops the gateway, then the datanodes, which call om, then om, and waits for all their
// goroutines. Further calls return the same error.
func (c *Cluster) Close() error {
	c.closing.Do(func() { c.closed = c.parts.Close() })
	return c.closed
}

// DrainTimeout implements daemon.Drainer.
func (c *Cluster) DrainTimeout() time.Duration {
	if nodes := c.nodes.all(); c.member != nil && len(nodes) > 0 {
		return c.s3g.DrainTimeout() + finishWait + nodes[0].DrainTimeout()
	}
	return c.s3g.DrainTimeout()
}
