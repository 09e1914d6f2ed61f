package standalone

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// Machine describes one machine of a cluster.
type Machine struct {
	Topology machines.Topology
	Self     machines.Machine
	AdminKey []byte
	// DefaultFolders are where the package and the images keep a single server. No empty store is founded beside one.
	DefaultFolders []string
}

// clusterMember is the layout of one machine of a cluster: a datanode on each disk, and on three machines an om.
type clusterMember struct {
	Machine
	diskStore
	given *conf.Config // the settings of the user, without those that follow from the topology

	greeter machines.Greeter
	role    *machines.Role
	om      *memberOM
	started atomic.Bool // the disks can be managed

	whyNotServing atomic.Pointer[error] // see checkMayServe
	lastStopCheck stopCheck

	portsMu    sync.Mutex
	dirsByPort []string // the directories of datanodes, in the order of their ports
}

func newClusterMember(c *Cluster) (_ *clusterMember, err error) {
	m := &clusterMember{Machine: *c.opts.Machine, given: c.opts.Conf.Clone()}
	m.c = c
	m.adapt = m.adaptDatanode
	c.opts.DataDirs = m.Self.Folders
	const fewestDisks = 1
	if c.opts, err = c.opts.completeForDisks(fewestDisks); err != nil {
		return nil, err
	}
	return m, m.setDefaults()
}

// startStore finds or founds the cluster, starts the servers, and waits until the cluster works, however long that
// takes.
func (m *clusterMember) startStore(ctx context.Context) error {
	m.c.divideMemory(memory.Budget.OM)
	onDisks, err := disks.Survey(ctx, m.diskOptions())
	if err != nil {
		return err
	}
	decision, err := m.meet(ctx, onDisks)
	if err != nil {
		return err
	}
	// The cluster exists, but a folder here is still a single server. So the cluster has grown from a copy of it.
	if decision.Role != nil && onDisks.RunsAlone != "" {
		return disks.ErrGrownApart(onDisks.RunsAlone, "the other machines")
	}
	m.role = decision.Role
	if m.role == nil { // there is no cluster yet, and this machine was chosen to found it
		if m.role, err = m.foundCluster(ctx, onDisks); err != nil {
			return err
		}
	}
	if err := m.openDisks(ctx, onDisks, decision.Keys); err != nil {
		return err
	}
	if err := m.connect(); err != nil {
		return err
	}
	m.startServers()
	// Announce the machine without an address of S3, so that the commands for a recovery work while join waits.
	withdraw := m.c.announce(m.AdminKey, "")
	isNew := onDisks.Role == nil
	err = m.join(ctx, isNew, decision.NameChecked)
	return errors.Join(err, withdraw())
}

// startServers starts the om and the datanodes. None of them waits for the other machines.
func (m *clusterMember) startServers() {
	c := m.c
	c.background(m.set.Run)
	if m.om.id != "" {
		c.background(m.om.keepRunning)
	}
	m.reconcileDatanodes()
	c.onClose(m.leave)
}

func (m *clusterMember) startGateway() error {
	cfg, err := m.gatewayConfig()
	if err != nil {
		return err
	}
	m.watchSecretKey(m.Self.Host)
	cfg.MayStop = m.mayStop
	// The backup tells other machines the local address from which it reaches an om. This machine's own om is left out,
	// because that address could be the loopback interface.
	isOwn := func(address string) bool { return address == m.Self.Address(machines.OMPort) }
	peers := gateway.Peers{
		Client: m.c.client, OMs: ombackup.AsSources(m.leader.OMs()),
		OMAddresses: slices.DeleteFunc(m.role.OMAddresses(m.Topology), isOwn),
	}
	if err := m.c.openGateway(cfg, peers); err != nil {
		return err
	}
	m.c.onClose(m.beginFinishing)
	return nil
}

func (m *clusterMember) diskOptions() disks.Options {
	o := m.diskStore.diskOptions()
	o.Role = m.role
	o.DefaultFolders = m.DefaultFolders
	return o
}

func (m *clusterMember) notice(why string) { m.c.opts.Log.Warn().Msg("waiting: " + why) }

// openDisks records the role and the keys on the disks. Only then can other machines join through this one.
func (m *clusterMember) openDisks(ctx context.Context, found disks.Findings, offered map[string][]byte) error {
	c := m.c
	o := m.diskOptions()
	o.Keys = func(keys map[string][]byte) error { return m.completeKeys(keys, offered) }
	if err := m.openSet(ctx, o); err != nil {
		return err
	}
	keys := m.set.Keys()
	m.publish(disks.Findings{Role: m.role, Cluster: m.role.Cluster, WithData: []string{c.DataDir()},
		SSEKey: keys[disks.SSEKey], HasOwnDisks: found.HasOwnDisks}, keys)
	return nil
}

// connect makes the client of the cluster. The client dials the other machines when it needs them.
func (m *clusterMember) connect() (err error) {
	c := m.c
	network := rpc.ClientOptions{Key: m.AdminKey, Dial: c.opts.Host.Network.Dial}
	m.leader, err = omclient.New(m.role.OMAddresses(m.Topology), omclient.Options{RPC: network, Log: c.log("client")})
	if err != nil {
		return err
	}
	c.onClose(m.leader.Close)
	m.leader.Join(m.role.Cluster) // the client ignores oms of any other cluster
	remote := dnclient.NewPool(dnclient.Options{RPC: network})
	c.onClose(remote.Close)
	c.nodes.elsewhere = remote
	m.om = &memberOM{m: m, id: m.role.OMOn(m.Self.Host), log: c.log("om")}
	c.om = metadata{Submitter: m.leader, heartbeats: datanode.OMsOf(m.leader), group: m.role.Settings(m.Topology),
		address: m.Self.Address(machines.GreetingPort), pages: m.om.pagesAddress,
		metrics: prometheus.GathererFunc(m.metricsOfOMs)}
	cfg := client.DefaultConfig()
	cfg.OMProgress = m.leader.SlowProgress
	c.openClient(cfg)
	return nil
}
