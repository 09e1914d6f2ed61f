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
	userSettings *conf.Config // the settings of the user, without those that follow from the topology

	greeter machines.Greeter
	role    *machines.Role
	om      *memberOM
	started atomic.Bool // the disks can be managed

	whyNotServing atomic.Pointer[error] // see checkMayServe
	lastStopCheck stopCheck

	portsMu    sync.Mutex
	dirsByPort []string // the directories of datanodes, in the order of their ports
}

// newClusterMember returns the layout for one machine of a cluster. It also completes c.opts with the data folders and
// the default addresses that the cluster's topology gives this machine. It starts nothing.
func newClusterMember(c *Cluster) (_ *clusterMember, err error) {
	m := &clusterMember{
		Machine:      *c.opts.Machine,
		diskStore:    diskStore{c: c},
		userSettings: c.opts.Conf.Clone(), // a snapshot from before setDefaults adds to the settings
	}
	m.adapt = m.adaptDatanode // the hook through which diskStore configures each datanode for use in a cluster

	c.opts.DataDirs = m.Self.Folders
	const minFolders = 1
	if c.opts, err = c.opts.completeForDisks(minFolders); err != nil {
		return nil, err
	}
	return m, m.setDefaults()
}

// startStore joins the cluster, or creates it if there is none yet. It starts this machine's om and datanodes, and
// waits until the cluster works, however long that takes.
func (m *clusterMember) startStore(ctx context.Context) error {
	m.c.divideMemory(memory.Budget.OM)

	// Compare what is on our disks with what the other machines have, to learn our role in the cluster.
	onDisks, err := disks.Survey(ctx, m.diskOptions())
	if err != nil {
		return err
	}
	decision, err := m.meet(ctx, onDisks)
	if err != nil {
		return err
	}
	clusterExists := decision.Role != nil
	if clusterExists && onDisks.RunsAlone != "" {
		// One of our folders is a complete single-server store. Creating the cluster would have converted the folder,
		// so the cluster must stem from a copy. Both may have changed since, and they cannot be merged.
		return disks.ErrGrownApart(onDisks.RunsAlone, "the other machines")
	}
	m.role = decision.Role
	if !clusterExists { // meet lets only one machine get here
		if m.role, err = m.bootstrapCluster(ctx, onDisks); err != nil {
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

	// join may wait for a long time. Let local commands find the server meanwhile, so that an operator can run a
	// recovery.
	const noS3Endpoint = ""
	withdrawAnnouncement := m.c.announce(m.AdminKey, noS3Endpoint)
	isFirstJoin := onDisks.Role == nil
	peersConfirmedHostName := decision.NameChecked
	err = m.join(ctx, isFirstJoin, peersConfirmedHostName)
	return errors.Join(err, withdrawAnnouncement())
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

// startGateway starts this machine's gateway, which serves S3 and also runs the backup service.
func (m *clusterMember) startGateway() error {
	cfg, err := m.gatewayConfig()
	if err != nil {
		return err
	}
	m.watchSecretKey(m.Self.Host)
	cfg.MayStop = m.mayStop
	if err := m.c.openGateway(cfg, m.gatewayPeers()); err != nil {
		return err
	}

	// Close hooks run in reverse order, so this one runs before the gateway closes. It asks machines that are stopping
	// at the same time to stay up until our gateway has finished its work.
	m.c.onClose(m.beginFinishing)
	return nil
}

// gatewayPeers returns the clients and addresses through which the gateway and its backup service reach the cluster.
func (m *clusterMember) gatewayPeers() gateway.Peers {
	// The backup service must advertise an IP address that other machines can reach. It picks the local end of the
	// route to one of OMAddresses. Our own om is left out, because the route to it may be the loopback interface.
	isOwnOM := func(address string) bool { return address == m.Self.Address(machines.OMPort) }
	return gateway.Peers{
		Client:      m.c.client,
		OMs:         ombackup.AsSources(m.leader.OMs()),
		OMAddresses: slices.DeleteFunc(m.role.OMAddresses(m.Topology), isOwnOM),
	}
}

func (m *clusterMember) diskOptions() disks.Options {
	o := m.diskStore.diskOptions()
	o.Role = m.role
	o.DefaultFolders = m.DefaultFolders
	return o
}

func (m *clusterMember) logWaiting(why string) { m.c.opts.Log.Warn().Msg("waiting: " + why) }

// openDisks opens the disks as part of the cluster, and then tells the other machines that this one has joined.
// keysFromPeer has the key files of a machine that is already running, or is nil.
func (m *clusterMember) openDisks(ctx context.Context, beforeOpen disks.Findings,
	keysFromPeer map[string][]byte) error {
	// Opening writes two things from the options to every disk: m.role, and the key files as completed by this hook.
	opts := m.diskOptions()
	opts.Keys = func(keysOnDisks map[string][]byte) error { return m.completeKeys(keysOnDisks, keysFromPeer) }
	if err := m.openSet(ctx, opts); err != nil {
		return err
	}

	// Our greeting still describes the disks as they were before. Now that role and keys are durable, update it, so
	// that new machines can join through this one and get the keys from it.
	keys := m.set.Keys()
	afterOpen := disks.Findings{
		Role:        m.role,
		Cluster:     m.role.Cluster,
		WithData:    []string{m.c.DataDir()}, // one folder is enough to show that the machine is not empty
		SSEKey:      keys[disks.SSEKey],
		HasOwnDisks: beforeOpen.HasOwnDisks,
	}
	m.publishGreeting(afterOpen, keys)
	return nil
}

// connect creates the clients through which this machine uses the cluster. They dial only when they are first needed.
func (m *clusterMember) connect() (err error) {
	c := m.c
	rpcOpts := rpc.ClientOptions{Key: m.AdminKey, Dial: c.opts.Host.Network.Dial}

	// The client of the oms, which sends each request to their current leader.
	m.leader, err = omclient.New(m.role.OMAddresses(m.Topology), omclient.Options{RPC: rpcOpts, Log: c.log("client")})
	if err != nil {
		return err
	}
	c.onClose(m.leader.Close)
	m.leader.Join(m.role.Cluster) // ignore the oms of any other cluster

	// The clients of the datanodes on other machines.
	remoteDatanodes := dnclient.NewPool(dnclient.Options{RPC: rpcOpts})
	c.onClose(remoteDatanodes.Close)
	c.nodes.elsewhere = remoteDatanodes

	// m.om supervises this machine's own om process, if it has one. c.om stands for all oms of the cluster together.
	m.om = &memberOM{m: m, id: m.role.OMOn(m.Self.Host), log: c.log("om")}
	c.om = m.metadataService()

	// The client of the whole store, which builds on c.om and c.nodes.
	cfg := client.DefaultConfig()
	cfg.OMProgress = m.leader.SlowProgress
	c.openClient(cfg)
	return nil
}

// metadataService describes the cluster's oms for their users on this machine: the gateway, datanodes and commands.
func (m *clusterMember) metadataService() metadata {
	omClient := m.leader
	return metadata{
		Submitter:  omClient,
		heartbeats: datanode.OMsOf(omClient),
		group:      m.role.Settings(m.Topology),
		address:    m.Self.Address(machines.GreetingPort), // commands call this machine, which forwards to the leader
		pages:      m.om.pagesAddress,                     // the web pages of the local om
		metrics:    prometheus.GathererFunc(m.metricsOfOMs),
	}
}
