package sim

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

var showLogs = flag.Bool("sim.log", false, "print the logs of the servers")

// The machines of the cluster. Each runs one server.
var (
	oms       = []string{"om1", "om2", "om3"}
	datanodes = []string{"dn1", "dn2", "dn3", "dn4", "dn5"}
	gateways  = []string{"s3g1", "s3g2"}
	servers   = slices.Concat(oms, datanodes, gateways)
)

// retention replaces the day of lifecycle rules, and the day and the week for which the remains of interrupted writes
// are kept.
const retention = time.Minute

// clusterKey is the content of the gateways' file sse.key.
const clusterKey = "key:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

// cluster has the machines and their servers. Only the goroutine of the test may call its methods.
type cluster struct {
	t     *testing.T
	net   *simnet.Network
	rng   *rand.Rand
	root  string
	began time.Time
	admin *client.Client // on a machine without faults

	oms            []string
	adminKey       []byte                 // nil: open mode
	changeOM       func(*om.Config)       // nil: none
	changeDatanode func(*datanode.Config) // likewise
	changeGateway  func(*s3g.Config)      // likewise
	longLeases     bool                   // see the type
	backup         backup.Config          // of the gateways

	dirs       map[string]string   // of the oms
	disks      map[string]*disk    // of the datanodes
	machines   map[string]*machine // that run "ozone server" instead of a separate server
	lastSerial int                 // of their disks
	running    map[string]*process
	ending     sync.WaitGroup // killed servers that are still being closed
}

// process is a running server.
type process struct {
	network  *simnet.Process
	parts    daemon.Closers
	failed   <-chan error     // sends the reason why the server ends by itself; nil for a gateway
	om       *om.Server       // nil for other servers
	datanode *datanode.Server // likewise
	gateway  *gateway.Service // likewise
	boot     *boot            // nil unless the process is "ozone server"
}

// newCluster starts all servers, and waits until they work. The changes are applied before.
func newCluster(t *testing.T, seed uint64, changes ...func(*cluster)) *cluster {
	c := &cluster{t: t, net: simnet.New(), rng: rand.New(rand.NewPCG(seed, 0)), root: testenv.FastTempDir(t),
		began: time.Now(), oms: oms, dirs: map[string]string{}, disks: map[string]*disk{}, running: map[string]*process{}}
	t.Cleanup(func() {
		c.heal()
		c.checkAlive()
		for name := range c.running {
			c.end(name, nil)
		}
		c.ending.Wait()
	})
	for _, change := range changes {
		change(c)
	}
	c.admin = c.newClient("admin", oms...)
	c.start(servers...)
	c.await("the cluster has started", time.Minute, c.healthy)
	return c
}

// note adds a line to the story of the test, which is printed if it fails.
func (c *cluster) note(format string, args ...any) {
	c.t.Helper()
	c.t.Logf("%9v  %s", time.Since(c.began).Round(time.Millisecond), fmt.Sprintf(format, args...))
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) log(name string) zerolog.Logger {
	if !*showLogs {
		return zerolog.Nop()
	}
	out := zerolog.ConsoleWriter{Out: os.Stderr, NoColor: true, PartsOrder: []string{"at", "server", "level", "message"},
		FieldsExclude: []string{"at", "server"}}
	return zerolog.New(out).Level(zerolog.InfoLevel).With().Str("server", name).Logger().
		Hook(zerolog.HookFunc(func(e *zerolog.Event, _ zerolog.Level, _ string) {
			e.Stringer("at", time.Since(c.began).Round(time.Millisecond))
		}))
}

// start starts the servers that do not run.
func (c *cluster) start(names ...string) {
	c.t.Helper()
	for _, name := range names {
		if c.running[name] != nil {
			continue
		}
		p := &process{network: c.net.Process(name)}
		c.running[name] = p
		switch {
		case c.machines[name] != nil:
			c.startMachine(c.machines[name], p)
		case slices.Contains(oms, name):
			c.startOM(name, p)
		case slices.Contains(gateways, name):
			c.startGateway(name, p)
		default:
			c.startDatanode(name, p)
		}
	}
}

// newDir returns an empty directory for the metadata of an om.
func (c *cluster) newDir() string {
	dir, err := os.MkdirTemp(c.root, "om")
	c.must(err)
	return dir
}

// startOM changes no timeout. It makes sizes smaller, so that containers are filled and converted, and logs are
// truncated, with little data.
func (c *cluster) startOM(name string, p *process) {
	if c.dirs[name] == "" {
		c.dirs[name] = c.newDir()
	}
	cfg := om.DefaultConfig()
	cfg.ID, cfg.Dir, cfg.HTTPAddress, cfg.Raft.Network = name, c.dirs[name], "", p.network
	for _, id := range c.oms {
		cfg.Peers = append(cfg.Peers, raftnode.Peer{ID: id, RaftAddress: id + ":9872", RPCAddress: id + ":9862"})
	}
	cfg.Raft.SegmentBytes, cfg.Raft.MemTableSize, cfg.Raft.TrailingLogs = 256<<10, 2<<20, 100
	cfg.Blocks.BlockSize, cfg.Blocks.ContainerSize, cfg.Repair.EncodeMinSize = 3<<20, 8<<20, 0
	cfg.Repair.FenceAfter, cfg.Lifecycle.Day = retention, retention
	cfg.DiskSpace = func() (uint64, uint64, error) { return 1 << 40, 1 << 39, nil }
	cfg.Fatal = func(err error) { c.t.Errorf("%s: %v", name, err) }
	if c.changeOM != nil {
		c.changeOM(&cfg)
	}
	s, err := om.Open(cfg, c.log(name))
	c.must(err)
	p.om, p.failed, p.parts = s, s.Failed(), daemon.Closers{s.Close}
}

func addresses(names []string, port string) (all []string) {
	for _, name := range names {
		all = append(all, name+":"+port)
	}
	return all
}

// connect returns the connections of a process to the named oms and to the datanodes.
func (c *cluster) connect(p *process, name string, to []string, server bool) (*omclient.Client, *dnclient.Pool) {
	network := rpc.ClientOptions{Dial: p.network.Dial, Key: c.adminKey}
	leader, err := omclient.New(addresses(to, "9862"), omclient.Options{Majority: server, RPC: network, Log: c.log(name)})
	c.must(err)
	nodes := dnclient.NewPool(dnclient.Options{RPC: network})
	p.parts = append(p.parts, leader.Close, nodes.Close)
	return leader, nodes
}

func (c *cluster) startDatanode(name string, p *process) {
	if c.disks[name] == nil {
		c.disks[name] = newDisk()
	}
	cfg := datanode.DefaultConfig()
	cfg.Dirs = []string{filepath.Join(c.root, name)} // only the backups of om are real files in it
	cfg.Network, cfg.Hostname, cfg.HTTPAddress = p.network, name, ""
	cfg.Files, cfg.OMAddresses, cfg.Quarantine = c.disks[name].fs(), addresses(c.oms, "9862"), retention
	cfg.AdminKey = c.adminKey
	if c.changeDatanode != nil {
		c.changeDatanode(&cfg)
	}
	s, err := datanode.OpenSeparate(cfg, c.log(name))
	c.must(err)
	p.datanode, p.failed, p.parts = s.Server, s.Failed(), daemon.Closers{s.Close}
}

func (c *cluster) startGateway(name string, p *process) {
	keys, err := sse.ParseKeyring([]byte(clusterKey))
	c.must(err)
	transport := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return p.network.Dial(ctx, address)
	}, ResponseHeaderTimeout: 2 * time.Minute}
	cfg := gateway.Config{Config: s3g.DefaultConfig()}
	cfg.Network, cfg.Transport, cfg.Hostname, cfg.BootID = p.network, transport, name, name
	cfg.ClusterKeys, cfg.AdminKey = keys, c.adminKey
	cfg.Backup = c.backup
	cfg.Backup.Address = ":9860"
	if c.changeGateway != nil {
		c.changeGateway(&cfg.Config)
	}
	if c.longLeases {
		c.startGatewayWithLongLeases(name, p, cfg)
		return
	}
	s, err := gateway.OpenSeparate(context.Background(), cfg, addresses(c.oms, "9862"), c.log(name))
	c.must(err)
	p.gateway, p.parts = s.Service, daemon.Closers{s.Close}
}

// newClient returns a client like that of the command line, on a machine of its own.
func (c *cluster) newClient(machine string, to ...string) *client.Client {
	return c.newClientOf(machine, to, false)
}

// newClientOf returns a client of the named oms. That of a server follows only the majority of them.
func (c *cluster) newClientOf(machine string, to []string, server bool) *client.Client {
	p := &process{network: c.net.Process(machine)}
	leader, nodes := c.connect(p, machine, to, server)
	cl := client.New(leader, nodes, client.DefaultConfig())
	c.t.Cleanup(func() { _ = errors.Join(cl.Close(), p.parts.Close()) })
	return cl
}

// stop stops a server as an operator does.
func (c *cluster) stop(names ...string) {
	for _, name := range names {
		if err := c.tryStop(name); err != nil {
			c.t.Errorf("%s did not stop cleanly: %v", name, err)
		}
	}
}

// tryStop stops a server, and returns the error with which its process would exit.
func (c *cluster) tryStop(name string) error {
	p := c.running[name]
	delete(c.running, name)
	defer p.network.Kill()
	return p.parts.Close()
}

// kill ends servers at the same moment, without warning. A datanode also loses what its disk has not synced.
//
// Goroutines cannot be killed. So the server is cut off from the network, its next start uses a copy of its files as
// they are now, and it is closed in the background.
func (c *cluster) kill(names ...string) {
	synctest.Wait() // now no goroutine is in the middle of changing a file
	c.checkAlive()
	oldDirs := map[string]string{}
	for _, name := range names {
		if old := c.dirs[name]; old != "" {
			oldDirs[name], c.dirs[name] = old, c.copyOf(old)
		}
		if old := c.disks[name]; old != nil {
			c.disks[name] = old.afterPowerLoss(c.rng.Uint64())
			defer old.heal()
		}
	}
	for _, name := range names {
		c.running[name].network.Kill()
	}
	for _, name := range names {
		c.end(name, func() { _ = os.RemoveAll(oldDirs[name]) }) // only to save memory
	}
}

// end cuts a server off, and closes it in the background.
func (c *cluster) end(name string, then func()) {
	p := c.running[name]
	delete(c.running, name)
	p.network.Kill()
	if p.boot != nil {
		p.boot.cutPower()
	}
	c.ending.Go(func() {
		defer time.AfterFunc(5*time.Minute, func() {
			debug.SetTraceback("all")
			panic(name + " cannot be closed")
		}).Stop()
		if p.gateway != nil {
			_ = p.gateway.Backup.Close() // the repository is outside of the network
		}
		_ = p.parts.Close() // it cannot say goodbye to anybody
		if then != nil {
			then()
		}
	})
}

// copyOf returns a new directory with the files of dir.
func (c *cluster) copyOf(dir string) string {
	to := c.newDir()
	c.must(os.CopyFS(to, os.DirFS(dir)))
	c.must(filepath.WalkDir(to, func(path string, _ fs.DirEntry, err error) error {
		return cmp.Or(err, os.Chmod(path, 0o700)) // the servers refuse keys that everybody can read
	}))
	return to
}

// wipe kills servers if they run, and gives their machines empty disks.
func (c *cluster) wipe(names ...string) {
	c.kill(slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.running[name] == nil })...)
	for _, name := range names {
		delete(c.dirs, name)
		delete(c.disks, name)
		c.must(os.RemoveAll(filepath.Join(c.root, name)))
	}
}

// heal ends the faults of the network and of the disks.
func (c *cluster) heal() {
	c.net.Heal()
	for _, d := range c.disks {
		d.heal()
	}
}

// checkAlive fails the test if a server has ended by itself.
func (c *cluster) checkAlive() {
	c.t.Helper()
	for name, p := range c.running {
		select {
		case err := <-p.failed:
			c.t.Errorf("%s ended by itself: %v", name, err)
		default:
		}
	}
}
