package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/leases"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const day = 24 * time.Hour

// layout is the hardware of a store. It has either machines that run "ozone server", or separate servers with so many
// oms.
type layout struct {
	name          string
	machines, oms int
	disks         int   // in all
	capacity      int64 // of each disk
	worksOnceADay bool  // even in the full form, because each skip makes its backup derive a key from the password
}

// unattendedStore is a store with a locked backup, whose clock can skip idle time.
type unattendedStore struct {
	smallStore
	layout layout
	vault  *vault
}

func newUnattendedStore(t *testing.T, l layout) *unattendedStore {
	v := &vault{cluster: newSiteWithDefaults(t, layout{oms: 1, disks: 1, capacity: 1 << 32})}
	v.open(true)
	s := &unattendedStore{layout: l, vault: v}
	if l.machines > 0 {
		s.smallStore = *newIdleMachines(t, l)
	} else {
		c := newSiteWithDefaults(t, l)
		c.longLeases = true
		s.smallStore = smallStore{cluster: c, http: &http.Client{Transport: c.transport()},
			root: conformance.Signer{AccessKey: "app", Secret: "secret"}}
	}
	s.backup = v.config()
	s.backup.Transport, s.backup.PackSize = v.direct, 1<<20
	excludeCache(&s.backup)
	s.boot()
	return s
}

// newIdleMachines returns the machines of a layout, which are still off.
func newIdleMachines(t *testing.T, l layout) *smallStore {
	s := newMachines(t)
	for i := range l.machines {
		s.addDisks(fmt.Sprint("node", i+1), l.disks/l.machines, l.capacity)
	}
	if l.machines > 1 {
		s.shareLine()
	}
	for _, d := range s.disks {
		d.instant = true
	}
	return s
}

// heartbeatInterval is shorter than the default, so that skip can hold back a heartbeat without breaking connections.
const heartbeatInterval = time.Second

// newSiteWithDefaults undoes the short durations of the other tests. Sizes are smaller, as the disks are.
func newSiteWithDefaults(t *testing.T, l layout) *cluster {
	c := newSite(t, l.disks, l.capacity)
	c.oms = oms[:l.oms]
	c.admin = c.newClient("monitor", c.oms...)
	machine := func(server string) string {
		if l.oms == 1 {
			return "machine"
		}
		return "machine" + server[len(server)-1:]
	}
	site, defaults := c.changeOM, om.DefaultConfig()
	c.changeOM = func(cfg *om.Config) {
		site(cfg)
		cfg.Repair.FenceAfter, cfg.Lifecycle = defaults.Repair.FenceAfter, defaults.Lifecycle
		cfg.Blocks.ContainerSize, cfg.Blocks.BlockSize, cfg.Repair.MinFree = 1<<20, 1<<20, cfg.Blocks.MinFree
		cfg.Repair.BalancerMaxBytes = 4 << 20
		cfg.Machine, cfg.BootID = machine(cfg.ID), machine(cfg.ID)
	}
	c.changeDatanode = func(cfg *datanode.Config) {
		cfg.MinFree = 2 << 20
		cfg.Quarantine, cfg.Heartbeat = datanode.DefaultConfig().Quarantine, heartbeatInterval
		cfg.Machine, cfg.BootID = machine(cfg.Hostname), machine(cfg.Hostname)
	}
	for _, d := range c.disks {
		d.instant = true
	}
	return c
}

// boot starts the servers that do not run, and gives them the time to find each other.
func (s *unattendedStore) boot() {
	if s.layout.machines > 0 {
		s.switchOnMachines(s.all()...)
	} else {
		s.start(s.oms...)
		s.startSite()
	}
	time.Sleep(30 * time.Second)
}

// all returns the running servers, in the order in which they are stopped.
func (s *unattendedStore) all() []string {
	if s.layout.machines > 0 {
		return s.machineNames()
	}
	return slices.Concat(gateways[:1], slices.Sorted(maps.Keys(s.disks)), s.oms)
}

// skip lets time pass in which no server runs, and then lets the servers do what has become due.
//
// The servers must not take each other for dead afterwards. So the network holds back one heartbeat of each datanode
// and of the leader, and delivers those heartbeats before any timer fires.
func (s *unattendedStore) skip(d time.Duration) {
	const raftHeartbeat = 170 * time.Millisecond // at most
	for _, site := range []*cluster{s.cluster, s.vault.cluster} {
		for name := range site.disks {
			for _, to := range site.oms {
				site.net.Cut(name, to)
			}
		}
	}
	time.Sleep(heartbeatInterval)
	s.net.Partition(s.oms, s.oms)
	s.net.Partition(s.machineNames(), s.machineNames())
	time.Sleep(raftHeartbeat)
	simnet.Skip(d, s.net, s.vault.net)
	s.net.Heal()
	s.vault.net.Heal()
	time.Sleep(simnet.Overdue + 4*time.Second) // the backup reports every three seconds
	if s.layout.machines > 1 && s.status().Jobs[0].Late {
		// A request for the backup's lease was under way during the skip. Its sender takes the lease for expired, and om
		// does not.
		time.Sleep(leases.Period + 4*time.Second)
	}
}

// disconnectDatanodes closes the idle connections between datanodes. Their number is bounded, but takes months to reach
// that bound, which would look like a leak.
func (s *unattendedStore) disconnectDatanodes() {
	hosts := slices.Collect(maps.Keys(s.disks))
	if s.layout.machines > 1 {
		hosts = s.machineNames()
	}
	for i, one := range hosts {
		for _, other := range hosts[i:] {
			s.net.Reset(one, other)
		}
	}
}

// longLeases lets the job leases of a gateway outlast a skip, which is safe only if there is no other gateway.
type longLeases struct{ *omclient.Client }

func (c *cluster) startGatewayWithLongLeases(name string, p *process, cfg gateway.Config) {
	leader, nodes := c.connect(p, name, c.oms, true)
	store := client.New(longLeases{leader}, nodes, client.DefaultConfig())
	s, err := gateway.Start(context.Background(), cfg, gateway.Peers{Client: store, OMs: ombackup.AsSources(leader.OMs())}, c.log(name))
	c.must(err)
	p.gateway, p.parts = s, append(p.parts, store.Close, s.Close)
}

func (l longLeases) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	resp, err := l.Client.Submit(ctx, req)
	if lease := resp.GetJobLease(); lease.GetPeriodNs() > 0 && req.GetLeaseJob().GetHeld() {
		lease.PeriodNs = int64(2 * day)
	}
	return resp, err
}

// breakSectorOf makes a sector unreadable on one disk: that with the header in front of the content.
func (s *unattendedStore) breakSectorOf(content string) {
	name, file, offset := s.locate(content)
	s.note("a sector of %s on %s becomes unreadable", filepath.Base(file), name)
	s.disks[name].breakSector(file, offset-1)
}

// locate returns the first datanode that has the beginning of the content, and the location on its disk.
func (s *unattendedStore) locate(content string) (node, path string, offset int64) {
	part := []byte(content[:32])
	for _, name := range slices.Sorted(maps.Keys(s.disks)) {
		d, dir := s.disks[name], filepath.Join(s.cluster.root, name, "containers")
		files, err := d.files.List(dir)
		s.must(err)
		for _, file := range files {
			f, err := d.files.Open(filepath.Join(dir, file))
			if err != nil {
				continue // the datanode has just removed the file
			}
			stored, err := io.ReadAll(io.NewSectionReader(f, 0, s.layout.capacity))
			s.must(errors.Join(err, f.Close()))
			if at := bytes.Index(stored, part); at >= 0 {
				return name, filepath.Join(dir, file), int64(at)
			}
		}
	}
	s.t.Fatal("no disk has the content")
	return "", "", 0
}

// fullness returns the used part of all disks, according to their file systems.
func (s *unattendedStore) fullness() float64 {
	return s.usedBytes() / float64(s.layout.capacity) / float64(s.layout.disks)
}

func (c *cluster) usedBytes() (used float64) {
	for _, d := range c.disks {
		usage, err := d.files.Usage("/")
		c.must(err)
		used += float64(usage.Capacity - usage.Free)
	}
	return used
}
