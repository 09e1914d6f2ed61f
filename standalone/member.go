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

// newClusterMember prepares c to run as one machine of a cluster, but starts nothing. It completes c.opts with the data
// folders and the default addresses that the cluster's topology gives this machine.
func newClusterMember(c *Cluster) (_ *clusterMember, err error) {
	machine := *c.opts.Machine
	m := &clusterMember{
		Machine:      machine,
		userSettings: c.opts.Conf.Clone(), // a snapshot from before setDefaults adds to the settings
	}
	m.diskStore = diskStore{c: c, adaptToCluster: m.adaptDatanode}

	c.opts.DataDirs = machine.Self.Folders
	const minFolders = 1
	if c.opts, err = c.opts.completeForDisks(minFolders); err != nil {
		return nil, err
	}
	return m, m.setDefaults()
}

// startStore joins the cluster, or creates it if there is none yet. It starts this machine's om and datanodes, and
// waits until the cluster works, however long that takes.
func (m *clusterMember) startStore(ctx context.Context) error {
	m.c.divideMemory(memory.Budget.OM) // om is a child process, and gets its own share of the memory

	// Compare what is on our disks with what the other machines have, to learn our role in the cluster.
	onDisks, err := disks.Survey(ctx, m.diskOptions())
	if err != nil {
		return err
	}
	decision, err := m.exchangeGreetings(ctx, onDisks)
	if err != nil {
		return err
	}
	if m.role, err = m.obtainRole(ctx, decision, onDisks); err != nil {
		return err
	}

	if err := m.openDisks(ctx, onDisks, decision.Keys); err != nil {
		return err
	}
	if err := m.createClients(); err != nil {
		return err
	}
	m.startServers()

	// The wait for the cluster may be long. Let local commands find the server meanwhile, so that an operator can run a
	// recovery.
	const noS3Endpoint = ""
	withdrawAnnouncement := m.c.announce(m.AdminKey, noS3Endpoint)
	isFirstJoin := onDisks.Role == nil
	peersConfirmedHostName := decision.NameChecked
	err = m.awaitCluster(ctx, isFirstJoin, peersConfirmedHostName)
	return errors.Join(err, withdrawAnnouncement())
}

// obtainRole returns this machine's role in the cluster. If the machines have found that there is no cluster yet,
// obtainRole creates it.
func (m *clusterMember) obtainRole(ctx context.Context, decision machines.Decision,
	onDisks disks.Findings) (*machines.Role, error) {
	if mustCreateCluster := decision.Role == nil; mustCreateCluster { // only one machine gets this decision
		return m.bootstrapCluster(ctx, onDisks)
	}

	// A folder that is still a complete single-server store cannot join an existing cluster. This happens if the
	// cluster was created from a copy of that folder. Both may have taken writes since, which cannot be merged.
	if singleServerFolder := onDisks.RunsAlone; singleServerFolder != "" {
		return nil, disks.ErrGrownApart(singleServerFolder, "the other machines")
	}
	return decision.Role, nil
}

// startServers starts the om and the datanodes. None of them waits for the other machines.
func (m *clusterMember) startServers() {
	c := m.c
	c.background(m.set.Run)                // notices disks that fail, return or are replaced
	if hostsOM := m.om.id != ""; hostsOM { // only three machines of a cluster do
		c.background(m.om.keepRunning)
	}
	m.reconcileDatanodes()
	c.onClose(m.drainAndStopDatanodes)
}

// startGateway starts this machine's gateway, which serves S3 and also runs the backup service.
func (m *clusterMember) startGateway(ctx context.Context) error {
	cfg, err := m.gatewayConfig()
	if err != nil {
		return err
	}
	m.watchSecretKey(m.Self.Host)
	cfg.MayStop = m.mayStop
	if err := m.c.openGateway(ctx, cfg, m.gatewayPeers()); err != nil {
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
	isOwnOM := func(address string) bool { return address == m.Self.Address(machines.OMPortOffset) }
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

// createClients creates the clients through which this machine uses the cluster. They dial on first use.
func (m *clusterMember) createClients() (err error) {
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
	m.om = &memberOM{machine: m, id: m.role.OMOn(m.Self.Host), log: c.log("om")}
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
		address:    m.Self.Address(machines.GreetingPortOffset), // this machine forwards commands to the leader
		pages:      m.om.pagesAddress,                           // the web pages of the local om
		metrics:    prometheus.GathererFunc(m.metricsOfOMs),
	}
}
