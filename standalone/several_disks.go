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
	om    *journalOM
	watch *problems.Watch
}

func newSeveralDisks(c *Cluster) (_ *severalDisks, err error) {
	if c.opts, err = c.opts.completeForDisks(disks.Fewest); err != nil {
		return nil, err
	}
	const mostCopies = 3
	s := &severalDisks{
		diskStore: diskStore{c: c, adapt: func(*datanode.Config) {}},
		watch:     problems.NewWatch(c.opts.Log),
	}
	return s, c.setLocalDefaults(mostCopies)
}

func (s *severalDisks) startStore(ctx context.Context) error {
	c := s.c
	c.divideMemory(memory.Budget.OM)
	if err := s.openDisks(ctx); err != nil {
		return err
	}
	if err := s.startOM(ctx); err != nil {
		return err
	}
	c.onClose(s.stopDatanodes) // also those that start later, when a disk is added
	c.onClose(c.client.Close)
	if err := s.startFirstDatanodes(ctx); err != nil {
		return err
	}
	if s.set.Grown() {
		if err := c.replicateOldBuckets(ctx); err != nil {
			return err
		}
	}
	s.set.DropOldOM()
	s.watchDisks(s, watchInterval)
	c.background(s.renewDamagedJournal)
	c.background(func(ctx context.Context) { s.watch.Run(ctx, s.statusOrOutage) })
	return nil
}

func (s *severalDisks) startGateway() error {
	cfg, err := s.gatewayConfig()
	if err != nil {
		return err
	}
	ofProblems := prometheus.NewRegistry()
	ofProblems.MustRegister(s.watch)
	cfg.Metrics = append(cfg.Metrics,
		withServerLabel("om", s.om.restarts.metrics()), withServerLabel("om", ofProblems))
	cfg.ReadOnly = func() bool {
		_, whyStuck := s.set.Limits()
		return whyStuck != nil
	}
	s.watchSecretKey("this server")
	return s.c.openGateway(cfg, s.c.localPeers())
}

func (s *severalDisks) drainTime() time.Duration { return 0 }

// openDisks opens the labels and the journal, and begins to look after them.
func (s *severalDisks) openDisks(ctx context.Context) error {
	c := s.c
	o := s.diskOptions()
	scheme, _ := client.ParseScheme(c.scheme()) // SchemeAuto and SchemeNone name no parity
	o.Parity = scheme.Parity
	o.Keys = c.completeKeys
	if err := s.openSet(ctx, o); err != nil {
		return err
	}
	c.background(s.set.Run)
	journal, err := s.set.JournalBytes(ctx)
	// Datanodes must leave space for the tables, which are three times as large as the journal, and for a new base.
	s.reserve += 4 * journal
	return err
}

// startOM starts the om of a store on several disks, and opens the port for commands. They connect to this process
// rather than to om, because this process handles the requests about disks and keeps its port when om restarts.
func (s *severalDisks) startOM(ctx context.Context) error {
	c := s.c
	key, err := fromAnyFolder(s.keyFolders(), func(dir string) ([]byte, error) {
		if !c.Secure() {
			return nil, nil
		}
		return adminkey.Read(c.adminKeyIn(dir))
	})
	if err != nil {
		return err
	}
	listener, err := c.opts.Host.Network.Listen(cmp.Or(c.opts.Conf.String(omAddressKey), c.freePort()))
	if err != nil {
		return err
	}
	if s.om, err = startJournalOM(ctx, c, s.set, key); err != nil {
		return errors.Join(err, listener.Close())
	}
	c.om = metadata{Submitter: s, heartbeats: datanode.OMsOf(s.om.client), address: listener.Addr().String(),
		pages: s.om.pagesAddress, metrics: withServerLabel("om", s.om.metrics(key))}
	s.leader = s.om.client
	s.openClient() // the answers to commands need the client
	c.serve(listener, key, func(server *rpc.Server) { rpc.Unary(server, "om.Submit", s.Submit) })
	return nil
}

func (s *severalDisks) openClient() {
	cfg := client.DefaultConfig()
	cfg.OwnsOM = true
	cfg.OMProgress = s.set.SlowProgress
	cfg.SpinUp = 20 * time.Second // disks that share a power supply start one after the other
	s.c.openClient(cfg)
	s.set.ShareOutlierWatch(s.c.client.Outliers())
}

// startFirstDatanodes starts the datanodes, waits until om has heard from them, and writes their ids to the labels.
func (s *severalDisks) startFirstDatanodes(ctx context.Context) error {
	if err := s.disksMu.LockContext(ctx); err != nil {
		return err
	}
	defer s.disksMu.Unlock()
	s.reconcileDatanodes()
	nodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	s.tendReadOnly(nodes)
	if err := s.awaitDatanodes(ctx); err != nil {
		return err
	}
	return s.recordNodes(ctx)
}

// renewDamagedJournal submits empty changes while a file of the journal is damaged on all disks, until ctx ends. The
// journal can request a new base only in its response to an entry.
func (s *severalDisks) renewDamagedJournal(ctx context.Context) {
	for range ticks.Every(ctx, watchInterval) {
		if status := s.set.Status(); status.Damaged && status.Stuck == nil {
			limited, cancel := context.WithTimeout(ctx, roundTimeout)
			_, _ = s.om.Submit(limited, ompb.New(&ompb.ReleaseBlocks{})) // the next round tries again
			cancel()
		}
	}
}

// These methods implement diskOwner.

func (s *severalDisks) beginRound(context.Context, []client.NodeInfo) bool { return true }
func (s *severalDisks) vacate(path string) bool                            { return s.om.vacate(path) }

func (s *severalDisks) mayRetire(n client.NodeInfo) bool {
	return s.wasRemoved(n) || n.Health == "DEAD"
}
