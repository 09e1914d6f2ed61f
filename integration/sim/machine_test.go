package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/standalone"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// machine runs "ozone server", through standalone.Start. A cluster starts and stops it by name, like a server.
type machine struct {
	name     string
	hostname string            // differs from name for a clone or a replaced machine, to which the name no longer leads
	adminKey string            // of a cluster
	ssd      string            // the folder for metadata, or ""
	folders  []string          // of the command line
	topology machines.Topology // nil unless the machine belongs to a cluster
	settings map[string]string
	noOM     atomic.Bool // om's process fails to start
}

const passwordSetting = "mini.s3g.root.secret.key"

// The keys of all stores on machines.
const (
	rootAccessKey  = "root"
	rootSecretKey  = "root-secret"
	adminKeyOfLine = "0123456789abcdef0123456789abcdef"
)

// newMachines returns a site without any machines.
func newMachines(t *testing.T) *smallStore {
	c := &cluster{t: t, net: simnet.New(), rng: testenv.Rand(t), root: testenv.FastTempDir(t), began: time.Now(),
		disks: map[string]*disk{}, running: map[string]*process{}, machines: map[string]*machine{}}
	t.Cleanup(c.close)
	return &smallStore{cluster: c, http: &http.Client{Transport: c.transport()},
		root: conformance.Signer{AccessKey: rootAccessKey, Secret: rootSecretKey}}
}

// addDisks adds empty disks to the command line of a machine, which may be a new one. All durations have their
// defaults. Sizes are smaller, as the disks are.
func (c *cluster) addDisks(name string, count int, capacity int64) {
	m := cmp.Or(c.machines[name], &machine{name: name, hostname: name, adminKey: adminKeyOfLine, settings: map[string]string{
		"ozone.security.enabled":                               "true",
		"mini.s3g.root.access.key":                             rootAccessKey,
		passwordSetting:                                        rootSecretKey,
		"ozone.om.address":                                     "127.0.0.1:9862",
		"ozone.s3g.http-address":                               "0.0.0.0:9000",
		"mini.memory":                                          "1GB",
		"mini.om.table.memtable.size":                          "2MB",
		"ozone.om.ratis.segment.size":                          "256KB",
		"ozone.scm.block.size":                                 "1MB",
		"ozone.scm.container.size":                             "1MB",
		"mini.om.encoding.min.size":                            "0",
		"hdds.datanode.volume.min.free.space":                  "2MB",
		"hdds.container.balancer.size.moved.max.per.iteration": "4MB",
	}})
	c.machines[name] = m
	for range count {
		folder := filepath.Join(c.root, name, fmt.Sprint("disk", len(m.folders)+1))
		m.folders = append(m.folders, folder)
		c.insertEmptyDisk(folder, capacity)
	}
}

// diskIn returns the name of the disk with a folder. As for a separate datanode, that is the datanode's directory.
func (c *cluster) diskIn(folder string) string {
	return filepath.Join(strings.TrimPrefix(folder, c.root+"/"), "datanode-1")
}

func (c *cluster) machineNames() []string { return slices.Sorted(maps.Keys(c.machines)) }

// shareLine gives all machines the command line of one cluster.
func (c *cluster) shareLine() {
	var urls []string
	for _, m := range c.machines {
		for _, folder := range m.folders {
			urls = append(urls, "http://"+m.name+folder)
		}
	}
	topology, err := machines.Parse(urls, "9000")
	c.must(err)
	for _, m := range c.machines {
		m.topology = topology
	}
}

// optionsOf does what "ozone server" does with its arguments and variables.
func (c *cluster) optionsOf(m *machine) standalone.Options {
	o := standalone.Options{DataDir: m.folders[0], TablesDir: m.ssd, Conf: conf.Default(), Log: c.log(m.name)}
	c.must(o.Conf.SetDefaults(m.settings))
	c.must(o.Conf.Set(passwordSetting, m.settings[passwordSetting], "MINIO_ROOT_PASSWORD"))
	if c.backup.To != "" {
		c.must(o.Conf.SetDefaults(map[string]string{"mini.backup.to": c.backup.To,
			"mini.backup.password": c.backup.Password, "mini.backup.exclude": strings.Join(c.backup.Exclude, ",")}))
	}
	if m.topology != nil {
		topology := slices.Clone(m.topology)
		self := topology.Find(m.hostname)
		self.Folders = slices.Sorted(slices.Values(m.folders))
		o.Machine = &standalone.Machine{Topology: topology, Self: *self, AdminKey: []byte(m.adminKey)}
	} else if len(m.folders) > 1 {
		o.DataDirs = m.folders
	}
	return o
}

// boot is a machine from one start until it is off.
type boot struct {
	machine  *machine
	network  *simnet.Network
	host     standalone.Host
	files    *machineFiles
	power    context.Context // ends when the power fails
	cutPower context.CancelFunc

	store atomic.Pointer[standalone.Cluster] // nil until S3 is served
	om    atomic.Pointer[omProcess]          // the latest
	oms   sync.WaitGroup

	waitsFor atomic.Pointer[string] // the last reason to wait in the log
}

// startMachine returns at once, because a machine of a cluster waits for the others. See switchOnMachines.
func (c *cluster) startMachine(m *machine, p *process) {
	b, o := &boot{machine: m, network: c.net, files: &machineFiles{}}, c.optionsOf(m)
	b.files.mount(c)
	b.power, b.cutPower = context.WithCancel(context.Background())
	b.host = standalone.Host{Network: ownName{p.network, m}, Transport: poweredLink{c.backup.Transport, b.power},
		Files: b.files, Fstab: c.fstab(), Name: m.hostname, BootID: fmt.Sprint(m.name, "-", rand.Uint64()),
		LaunchOM: b.launchOM}
	o.Host, o.Log = b.host, o.Log.Level(min(o.Log.GetLevel(), zerolog.WarnLevel)).Hook(zerolog.HookFunc(b.readLog))
	failed := make(chan error, 1)
	var closed error
	stop := ticks.Go(b.power, func(ctx context.Context) { closed = b.serve(ctx, o, failed) })
	p.boot, p.failed = b, failed
	p.parts = daemon.Closers{func() error {
		stop()
		b.cutPower()
		b.oms.Wait()
		return closed
	}}
}

func (b *boot) readLog(_ *zerolog.Event, _ zerolog.Level, message string) {
	if strings.HasPrefix(message, "waiting: ") {
		b.waitsFor.Store(&message)
	}
}

// ownName is the network of a machine that resolves its host name to itself, as Debian does.
type ownName struct {
	*simnet.Process
	machine *machine
}

func (n ownName) Dial(ctx context.Context, address string) (net.Conn, error) {
	if port, isOwn := strings.CutPrefix(address, n.machine.hostname+":"); isOwn {
		address = n.machine.name + ":" + port
	}
	return n.Process.Dial(ctx, address)
}

// serve runs the store until ctx ends or the store fails, and returns the error of its stop.
func (b *boot) serve(ctx context.Context, o standalone.Options, failed chan<- error) error {
	store, err := standalone.Start(ctx, o)
	if err != nil {
		failed <- err
		return nil
	}
	b.store.Store(store)
	select {
	case err := <-store.Failed():
		failed <- err
	case <-ctx.Done():
	}
	return store.Close()
}

// poweredLink is the link of a machine to other sites.
type poweredLink struct {
	link  http.RoundTripper
	power context.Context
}

func (l poweredLink) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := l.power.Err(); err != nil {
		return nil, err
	}
	return l.link.RoundTrip(r)
}

// switchOnMachines starts machines, waits until they serve S3, and lets the clients use the first one.
func (s *smallStore) switchOnMachines(names ...string) {
	s.t.Helper()
	s.start(names...)
	for _, name := range names {
		s.await(name+" serves S3", 5*time.Minute, func() error {
			if s.running[name].boot.store.Load() == nil {
				return errors.New("it is starting")
			}
			return nil
		})
	}
	s.useMachine(names[0])
}

// useMachine sends the requests of applications and of the administrator to a machine that serves S3.
func (s *smallStore) useMachine(name string) {
	s.gateway, s.admin = name+":9000", s.running[name].boot.store.Load().Client()
}

// cutPower ends machines at the same moment. Their datanodes lose what they have not synced.
//
// Goroutines cannot be killed, and the labels know the paths of the folders. So the folders are copied, the servers
// stop without any connection to the outside, and then the copies take the place of the folders.
func (c *cluster) cutPower(names ...string) {
	synctest.Wait() // now no goroutine is in the middle of changing a file
	c.checkAlive()
	copies := map[string]string{}
	for _, name := range names {
		copies[name] = c.copyOf(filepath.Join(c.root, name))
		for _, folder := range c.mountedIn(name) {
			c.disks[c.diskIn(folder)] = c.disks[c.diskIn(folder)].afterPowerLoss(c.rng.Uint64())
		}
	}
	for _, name := range names {
		c.net.KillAll(name)
	}
	for _, name := range names {
		c.end(name, nil)
	}
	c.ending.Wait()
	synctest.Wait()
	for name, saved := range copies {
		c.must(os.RemoveAll(filepath.Join(c.root, name)))
		c.must(os.Rename(saved, filepath.Join(c.root, name)))
	}
}

// stopAll stops the running machines at the same time, as a shutdown of the site does.
func (c *cluster) stopAll() {
	c.checkAlive()
	var stopping sync.WaitGroup
	for name, p := range c.running {
		stopping.Go(func() {
			if err := p.parts.Close(); err != nil {
				c.t.Errorf("%s did not stop cleanly: %v", name, err)
			}
		})
	}
	stopping.Wait()
	clear(c.running)
}
