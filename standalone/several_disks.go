package standalone

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// severalDisks is the layout of a store on 2 to 60 disks of one machine.
type severalDisks struct {
	diskStore
	om           *journalOM
	problemWatch *problems.Watch
}

// newSeveralDisks returns the layout of a store on several disks of one machine. It validates c.opts, and completes
// them with the defaults of this layout. It does not access the disks.
func newSeveralDisks(c *Cluster) (_ *severalDisks, err error) {
	const minFolders = disks.MinDisks
	if c.opts, err = c.opts.completeForDisks(minFolders); err != nil {
		return nil, err
	}

	keepConfig := func(*datanode.Config) {} // only a cluster has to adapt the configuration of its datanodes
	s := &severalDisks{
		diskStore:    diskStore{c: c, adaptToCluster: keepConfig},
		problemWatch: problems.NewWatch(c.opts.Log),
	}
	// Three replicas become both the default and the upper limit. That setting also works on two disks, where om keeps
	// one replica on each.
	const maxReplication = 3
	return s, c.setLocalDefaults(maxReplication)
}

// startStore opens the disks, and starts om, the datanodes and the background tasks. It returns when objects can be
// written.
func (s *severalDisks) startStore(ctx context.Context) error {
	c := s.c
	c.divideMemory(memory.Budget.OM) // om is a child process, and gets its own share of the memory
	if err := s.openDisks(ctx); err != nil {
		return err
	}
	if err := s.startOM(ctx); err != nil {
		return err
	}
	c.onClose(s.stopDatanodes) // also stops the datanodes of disks that are added later
	c.onClose(c.client.Close)
	if err := s.startFirstDatanodes(ctx); err != nil {
		return err
	}
	// If the store had only one folder until this start, its buckets still have to be made redundant.
	if err := s.finishGrowthFromOneFolder(ctx); err != nil {
		return err
	}

	s.startBackgroundTasks()
	return nil
}

// startBackgroundTasks starts the tasks that look after the store until it closes.
func (s *severalDisks) startBackgroundTasks() {
	s.diskStore.watchDisks(s, watchInterval) // starts and stops datanodes as disks come and go
	s.c.background(s.renewDamagedJournal)
	logProblems := func(ctx context.Context) { s.problemWatch.Run(ctx, s.statusOrOutage) }
	s.c.background(logProblems)
}

// finishGrowthFromOneFolder completes the conversion of a store that had a single folder before this start. The old
// buckets get redundancy, and om's old directory, whose content is now in the journal on the disks, is deleted. For
// other stores there is nothing to do.
func (s *severalDisks) finishGrowthFromOneFolder(ctx context.Context) error {
	if s.set.Grown() {
		if err := s.c.replicateOldBuckets(ctx); err != nil {
			return err
		}
	}
	s.set.DropOldOM() // comes last, because after a crash the old directory shows that the conversion is unfinished
	return nil
}

// startGateway starts the S3 gateway, and a watch that warns the operator if the secret key disappears from the disks.
func (s *severalDisks) startGateway(ctx context.Context) error {
	cfg, err := s.gatewayConfig()
	if err != nil {
		return err
	}
	cfg.ReadOnly = func() bool {
		_, whyReadOnly := s.set.Limits()
		return whyReadOnly != nil
	}

	// This process counts om's restarts and tracks the store's problems. The gateway exports both as metrics of om.
	problemMetrics := prometheus.NewRegistry()
	problemMetrics.MustRegister(s.problemWatch)
	cfg.Metrics = append(cfg.Metrics,
		withServerLabel("om", s.om.restarts.metrics()), withServerLabel("om", problemMetrics))

	const machineName = "this server" // for the text of the warning
	s.watchSecretKey(machineName)
	return s.c.openGateway(ctx, cfg, s.c.localPeers())
}

func (s *severalDisks) drainTime() time.Duration { return 0 }

// openDisks opens the disks with om's journal on them, starts their background maintenance, and sets space aside for
// the metadata.
func (s *severalDisks) openDisks(ctx context.Context) error {
	opts := s.diskOptions()
	// The journal must survive as many disk losses as the erasure-coded objects. The schemes "auto" and "none" do not
	// parse, which leaves the parity at 0, for the default.
	scheme, _ := client.ParseScheme(s.c.scheme())
	opts.Parity = scheme.Parity
	opts.Keys = s.c.completeKeys // a callback that generates the key files which the disks do not have yet

	if err := s.openSet(ctx, opts); err != nil { // stores the opened disks in s.set
		return err
	}
	s.c.background(s.set.Run)
	return s.reserveSpaceForMetadata(ctx)
}

// reserveSpaceForMetadata raises the number of bytes that the datanodes leave free on each disk. om may need that space
// to rebuild its database from the journal, and to add a new snapshot of the database to the journal.
func (s *severalDisks) reserveSpaceForMetadata(ctx context.Context) error {
	journalBytes, err := s.set.JournalBytes(ctx)
	if err != nil {
		return err
	}

	// Neither size is known in advance. These are rough allowances, in proportion to the journal.
	databaseAllowance := 3 * journalBytes
	snapshotAllowance := journalBytes
	s.reserve += databaseAllowance + snapshotAllowance
	return nil
}

// startOM starts om as a child process, and opens the port for "ozone" commands. The commands connect to this process
// rather than to om, because this process handles the requests about disks and keeps its port when om restarts.
func (s *severalDisks) startOM(ctx context.Context) error {
	c := s.c
	adminKey, err := s.readAdminKey()
	if err != nil {
		return err
	}
	listener, err := c.opts.Host.Network.Listen(cmp.Or(c.opts.Conf.String(omAddressKey), c.anyPortAddress()))
	if err != nil {
		return err
	}
	if s.om, err = startJournalOM(ctx, c, s.set, adminKey); err != nil {
		return errors.Join(err, listener.Close())
	}

	s.connectToOM(listener.Addr().String(), adminKey) // comes first, because s.Submit uses these connections
	c.serve(listener, adminKey, func(server *rpc.Server) { server.Unary("om.Submit", s.Submit) })
	return nil
}

// connectToOM tells the gateway, the datanodes and the disk management how to reach om, which runs in a child process.
//
// This process acts as a proxy for om, because only this process knows the state of the disks. So "ozone" commands are
// directed to its own listener, commandAddress, rather than to the child.
func (s *severalDisks) connectToOM(commandAddress string, adminKey []byte) {
	child := s.om

	// Requests pass through s.Submit, which refuses writes while the disks cannot keep enough copies of the metadata.
	// The datanodes' heartbeats, om's web pages and its metrics use the child directly.
	s.c.om = metadata{
		Submitter:  s,
		heartbeats: datanode.OMsOf(child.client),
		address:    commandAddress,
		pages:      child.pagesAddress,
		metrics:    withServerLabel("om", child.metrics(adminKey)),
	}
	// The code that manages the disks talks to the leading om. Here there is only one om.
	s.leader = child.client

	s.openClient() // the client for buckets and objects, which builds on s.c.om
}

// readAdminKey returns the admin key from the first disk on which it is readable, or nil if security is off.
func (s *severalDisks) readAdminKey() ([]byte, error) {
	if !s.c.Secure() {
		return nil, nil
	}
	return fromAnyFolder(s.keyFolders(), func(dir string) ([]byte, error) {
		return adminkey.Read(s.c.adminKeyIn(dir))
	})
}

// openClient creates the client through which the gateway uses om and the datanodes.
func (s *severalDisks) openClient() {
	cfg := client.DefaultConfig()
	// A restarted om normally waits until the leases that it has granted to gateways expire. Here om is a child of the
	// gateway's process, so the gateway of an earlier run is certainly gone, and om can skip the wait for it.
	cfg.OwnsOM = true
	// Requests to om do not time out while a disk is slow but making progress.
	cfg.OMProgress = s.set.SlowProgress
	// Idle disks get this long to wake up. Those that share a power supply start one after the other.
	cfg.SpinUp = 20 * time.Second
	s.c.openClient(cfg)

	// The client detects disks that are far slower than the others. Let om's journal avoid those disks too.
	s.set.ShareOutlierWatch(s.c.client.Outliers())
}

// startFirstDatanodes starts the datanodes of the disks that are present at startup, and waits until om has heard from
// them. It then records which datanode is on which disk, so that this is still known after a disk is lost.
func (s *severalDisks) startFirstDatanodes(ctx context.Context) error {
	if err := s.disksMu.LockContext(ctx); err != nil {
		return err
	}
	defer s.disksMu.Unlock()

	s.reconcileDatanodes() // none runs yet, so this starts a datanode on every working disk

	// The datanode of a read-only disk starts only if om's list shows that its data is still needed.
	nodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	s.reconcileReadOnlyDisks(nodes)

	if err := s.awaitDatanodes(ctx); err != nil {
		return err
	}
	return s.recordNodes(ctx)
}

// renewDamagedJournal makes sure that a damaged journal is repaired even if the store is idle. It runs until ctx ends.
//
// If a file of the journal is damaged on all disks, om has to supersede it with a new snapshot of its tables. But the
// journal can ask for a snapshot only in its reply to a write by om. So while the damage lasts, this function makes om
// write, by sending it changes that have no effect.
func (s *severalDisks) renewDamagedJournal(ctx context.Context) {
	for range ticks.Every(ctx, watchInterval) {
		status := s.set.Status()
		isWritable := status.Stuck == nil
		if !status.Damaged || !isWritable {
			continue
		}

		emptyChange := ompb.New(&ompb.ReleaseBlocks{}) // releases no blocks
		limited, cancel := context.WithTimeout(ctx, roundTimeout)
		_, _ = s.om.Submit(limited, emptyChange) // the next round tries again
		cancel()
	}
}

// These methods implement diskOwner.

func (s *severalDisks) beginRound(context.Context, []client.NodeInfo) bool { return true }
func (s *severalDisks) vacate(path string) bool                            { return s.om.vacate(path) }

func (s *severalDisks) mayRetire(n client.NodeInfo) bool {
	return s.wasRemoved(n) || n.Health == "DEAD"
}
