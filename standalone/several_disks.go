package standalone

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

const (
	// watchInterval is how often the servers of a store on several disks are compared with its disks.
	watchInterval = 2 * time.Second
	// slowStart is how long startup waits for the other datanodes once the first is ready. Slower ones join later.
	slowStart = 30 * time.Second
	// slowStop is how long to wait for a server to stop. A server whose disk hangs never stops.
	slowStop = 8 * time.Second
)

// diskStore runs om and the datanodes of a store on several disks.
type diskStore struct {
	c       *Cluster
	set     *disks.Set
	om      *omProcess // nil in a cluster
	leader  *omclient.Client
	reserve int64 // bytes that datanodes leave free

	firstServer int // the parts of the cluster from this index on use the disks

	membersMu ticks.Mutex             // held while datanodes or members change; guards the rest
	running   map[string]*diskServers // by path
	numbers   []string                // paths in the order of their first use, which names their datanodes
	offered   []*disks.Disk           // the read-only disks that tendReadOnly has seen
}

// diskServers are the datanodes of one disk. A disk has one datanode, unless its folder used to be a
// single-folder store with several datanodes.
type diskServers struct {
	disk            *disks.Disk
	readOnly        bool // the disk was read-only before they started
	stop            context.CancelFunc
	lose            context.CancelFunc // stops them too, unless the disk is read-only
	started, closed chan struct{}
	nodes           []string // their ids, once started is closed; nil if they could not start
}

// startOnDisks starts om and the datanodes of a store on several disks.
func (c *Cluster) startOnDisks(ctx context.Context) error {
	scheme, _ := client.ParseScheme(c.scheme())
	err := c.openDisks(ctx, disks.Options{Paths: c.opts.DataDirs, Parity: scheme.Parity, Keys: c.completeKeys,
		TablesDir: c.opts.TablesDir, Fstab: c.opts.fstab, Log: c.opts.Log})
	if err != nil {
		return err
	}
	s, set := c.disks, c.disks.set
	if err := s.start(ctx); err != nil {
		return err
	}
	if set.Grown() {
		if err := c.replicateOldBuckets(ctx); err != nil {
			return err
		}
	}
	set.DropOldOM()
	c.background(s.watch)
	return nil
}

func (c *Cluster) openDisks(ctx context.Context, o disks.Options) error {
	set, err := disks.Open(ctx, o)
	if err != nil {
		return err
	}
	c.parts = append(c.parts, set.Close)
	c.disks = &diskStore{c: c, set: set, firstServer: len(c.parts), running: map[string]*diskServers{}}
	if len(set.InUse()) == 0 {
		return ozerr.New(ozerr.Unavailable, "all disks have failed during the start")
	}
	c.opts.DataDir = set.Roomiest("").Path
	return nil
}

func (s *diskStore) start(ctx context.Context) error {
	s.c.background(s.set.Run)
	journal, err := s.set.JournalBytes(ctx)
	if err != nil {
		return err
	}
	// A disk may have to take the tables, which are three times as large as the journal, or a new base.
	s.reserve = s.c.opts.Conf.Size("hdds.datanode.volume.min.free.space") + 4*journal
	if err := s.startOM(ctx); err != nil {
		return err
	}
	s.c.parts = append(s.c.parts, s.stopDatanodes, s.c.client.Close)
	if err := s.membersMu.LockContext(ctx); err != nil {
		return err
	}
	defer s.membersMu.Unlock()
	s.startDatanodes()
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

// awaitDatanodes waits until om has heard from the datanodes, except those that are much slower than the first.
func (s *diskStore) awaitDatanodes(ctx context.Context) error {
	var first time.Time
	for starting := true; starting && (first.IsZero() || time.Since(first) < slowStart); {
		if !ticks.Sleep(ctx, 2*time.Millisecond) {
			return ctx.Err()
		}
		if first.IsZero() && s.c.Datanodes() > 0 {
			first = time.Now()
		}
		starting = false
		for _, r := range s.running {
			starting = starting || !isClosed(r.started)
		}
	}
	if s.c.Datanodes() == 0 {
		return ozerr.New(ozerr.Unavailable, "no disk can be used: %s",
			strings.Join(troubles(s.set.Status().Disks), "; "))
	}
	return s.c.waitDatanodes(ctx)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// watch keeps the datanodes, the labels and om's list of datanodes in step with the disks, until ctx ends.
func (s *diskStore) watch(ctx context.Context) {
	var logged []string
	for range ticks.Every(ctx, s.roundInterval()) {
		status := s.set.Status()
		now := troubles(status.Disks)
		for _, trouble := range now {
			if !slices.Contains(logged, trouble) {
				s.c.opts.Log.Error().Msg(`not using ` + trouble + ` ("ozone admin status" says what to do)`)
			}
		}
		logged = now
		if s.membersMu.LockContext(ctx) != nil {
			return
		}
		s.startDatanodes()
		round, cancel := context.WithTimeout(ctx, 2*watchInterval)
		if status.Damaged && status.Stuck == nil {
			// The journal can request a new base only in its response to an entry, so submit an empty
			// change. If that fails, the next round tries again.
			empty := &ompb.Request_ReleaseBlocks{ReleaseBlocks: &ompb.ReleaseBlocks{}}
			_, _ = s.om.Submit(round, &ompb.Request{Op: empty})
		}
		nodes, err := s.c.client.ListNodes(round)
		cancel()
		if err == nil && s.recordNodes(ctx) == nil && (s.c.member == nil || s.c.member.keepsName(ctx, nodes)) {
			s.tendNodes(ctx, nodes)
		}
		s.membersMu.Unlock()
	}
}

// tendNodes is the part of a round of watch that needs om's list of datanodes.
func (s *diskStore) tendNodes(ctx context.Context, nodes []client.NodeInfo) {
	round, cancel := context.WithTimeout(ctx, 2*watchInterval)
	defer cancel()
	if s.c.member != nil {
		s.c.member.reportDisks(round, nodes)
	}
	s.retireNodes(round, nodes)
	s.tendReadOnly(nodes)
	s.removeEmptied(ctx, nodes)
	_ = s.welcomeBack(ctx) // last, because it outdates nodes; the next round tries again
}

// roundInterval returns the time between two rounds of watch. In a cluster, it grows with the number of machines,
// because each of them lists the datanodes of all.
func (s *diskStore) roundInterval() time.Duration {
	if s.c.member == nil {
		return watchInterval
	}
	return watchInterval * time.Duration(1+len(s.c.member.Line)/5)
}

// startDatanodes stops the datanodes of disks that are gone, and starts the datanodes of new disks. A
// datanode starts only after its predecessor at the same path has stopped.
func (s *diskStore) startDatanodes() {
	for path, r := range s.running {
		if r.disk.Ended() != nil {
			r.lose()
		}
		if isClosed(r.closed) {
			delete(s.running, path)
		}
	}
	inUse := s.set.InUse()
	slices.SortFunc(inUse, func(a, b *disks.Disk) int { return strings.Compare(a.Path, b.Path) })
	for _, d := range inUse {
		if s.running[d.Path] == nil {
			s.startOn(d, false)
		}
	}
}

// startOn starts the datanodes of a disk in the background.
func (s *diskStore) startOn(d *disks.Disk, readOnly bool) {
	if !slices.Contains(s.numbers, d.Path) {
		s.numbers = append(s.numbers, d.Path)
	}
	ctx, stop := context.WithCancel(context.Background())
	working, lose := context.WithCancel(ctx)
	r := &diskServers{disk: d, readOnly: readOnly, stop: stop, lose: lose,
		started: make(chan struct{}), closed: make(chan struct{})}
	s.running[d.Path] = r
	go s.runDatanodes(ctx, working, r, datanodeName(slices.Index(s.numbers, d.Path)+1)) // see stopDatanodes
}

// runDatanodes runs the datanodes of a disk until the context working is done or, if the disk is read-only,
// until ctx is done. If a datanode fails, the disk is marked as failed.
func (s *diskStore) runDatanodes(ctx, working context.Context, r *diskServers, name string) {
	defer close(r.closed)
	var running sync.WaitGroup
	defer running.Wait()
	defer close(r.started)
	n, err := s.c.countDatanodes(r.disk.Path, 1)
	for i := 1; i <= n && err == nil; i++ {
		forgetOldPath(filepath.Join(r.disk.Path, datanodeName(i)))
		d, failed := s.c.openDatanode(r.disk.Files(), r.disk.Path, i, name+strings.Repeat("+", i-1), r.readOnly,
			map[string]string{"hdds.datanode.volume.min.free.space": strconv.FormatInt(s.reserve, 10)})
		if err = failed; err != nil {
			break
		}
		r.nodes = append(r.nodes, d.ID())
		r.disk.CountProgress(d.LastFlush)
		running.Go(func() {
			select {
			case err := <-d.Failed():
				r.disk.Fail(err)
			case <-working.Done():
			}
			s.serveReads(ctx, r.disk, d)
			if err := s.c.closeDatanode(d); err != nil && r.disk.Ended() == nil {
				s.c.opts.Log.Error().Err(err).Str("folder", r.disk.Path).Msg("could not close the datanode")
			}
		})
	}
	if err != nil {
		r.nodes = nil
		r.disk.Fail(err)
	}
	if err != nil && r.readOnly {
		s.c.opts.Log.Error().Err(err).Str("folder", r.disk.Path).Msg("could not read the read-only disk")
	}
}

// forgetOldPath keeps a datanode whose disk is mounted elsewhere now from reporting its old directory as lost.
func forgetOldPath(dir string) {
	list := filepath.Join(dir, "directories")
	if paths, err := os.ReadFile(list); err == nil && strings.TrimSpace(string(paths)) != dir {
		_ = os.Remove(list) // otherwise there is only a wrong line in the log
	}
}

// stopDatanodes stops all datanodes, and waits for those whose disks answer.
func (s *diskStore) stopDatanodes() error {
	s.membersMu.Lock() // never unlocked, because no change of the disks may start another datanode
	for _, r := range s.running {
		r.stop()
	}
	ctx, cancel := context.WithTimeout(context.Background(), slowStop)
	defer cancel()
	for path, r := range s.running {
		if r.disk.Trouble() == nil {
			select {
			case <-r.closed:
			case <-ctx.Done():
				s.c.opts.Log.Warn().Str("folder", path).Msg("stopping without waiting for a slow disk")
			}
		}
	}
	return nil
}

// recordNodes writes the ids of the datanodes to the labels, so that they are known when a disk is lost.
func (s *diskStore) recordNodes(ctx context.Context) error {
	cluster, err := s.leader.Cluster(ctx)
	if err != nil {
		return err
	}
	nodes := map[string][]string{}
	for _, r := range s.running {
		if isClosed(r.started) && r.nodes != nil {
			nodes[r.disk.ID()] = r.nodes
		}
	}
	return s.set.SetNodes(ctx, cluster, nodes)
}

// troubles returns a line for each disk or folder that is not used, except those that were removed on purpose.
func troubles(all []disks.Info) (lines []string) {
	for _, d := range all {
		if d.Trouble != nil && !d.Removed() {
			lines = append(lines, fmt.Sprintf("%s: %v", d.Path, d.Trouble))
		}
	}
	return lines
}
