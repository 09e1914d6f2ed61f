package standalone

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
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

// diskStore keeps a datanode running on each labelled disk of this machine. Both severalDisks and clusterMember build
// on it.
type diskStore struct {
	c       *Cluster
	set     *disks.Set
	leader  *omclient.Client
	reserve int64 // bytes that datanodes leave free
	// adapt makes the last changes to the configuration of a datanode.
	adapt func(*datanode.Config)

	disksMu       ticks.Mutex             // held while datanodes or disks change; guards the rest
	running       map[string]*diskServers // by path
	seenPaths     []string                // paths in the order of their first use, which names their datanodes
	triedReadOnly []*disks.Disk           // the read-only disks that tendReadOnly has seen
}

// diskServers are the datanodes of one disk. A disk has one datanode, unless its folder used to be a
// single-folder store with several datanodes.
type diskServers struct {
	disk            *disks.Disk
	readOnly        bool // the disk was read-only before they started
	stop            context.CancelFunc
	diskFailed      context.CancelFunc // stops them too, unless the disk is read-only
	started, closed chan struct{}
	nodes           []string // their ids, once started is closed; nil if they could not start
}

// diskOptions returns the options of the disks that all layouts share.
func (s *diskStore) diskOptions() disks.Options {
	o := s.c.opts
	return disks.Options{
		Paths: o.DataDirs, TablesDir: o.TablesDir, Files: o.Host.Files, Fstab: o.Host.Fstab, Log: o.Log,
		FormerFolders: o.FormerFolders,
	}
}

// openSet locks the folders, identifies the disks by their labels, and gives each disk the key files.
func (s *diskStore) openSet(ctx context.Context, o disks.Options) (err error) {
	if s.set, err = disks.Open(ctx, o); err != nil {
		return err
	}
	s.c.locks = append(s.c.locks, s.set.Close)
	disk := s.set.MostFreeSpace("")
	if disk == nil {
		return ozerr.New(ozerr.Unavailable, "all disks have failed during the start")
	}
	// Every disk has the key files, so any working disk can serve as the data directory from which they are read.
	s.c.opts.DataDir = disk.Path
	s.reserve = s.c.opts.Conf.Size("hdds.datanode.volume.min.free.space")
	s.running = map[string]*diskServers{}
	return nil
}

func (s *diskStore) folders() []string { return s.c.opts.DataDirs }

// keyFolders returns the folders from which the key files can be read, beginning with Cluster.DataDir.
func (s *diskStore) keyFolders() []string {
	folders := []string{s.c.DataDir()}
	for _, d := range s.set.InUse() {
		if d.Path != folders[0] {
			folders = append(folders, d.Path)
		}
	}
	return folders
}

// gatewayConfig returns the configuration of the gateway, and leaves no copy of a configured master key on the disks.
func (s *diskStore) gatewayConfig() (gateway.Config, error) {
	cfg, err := s.c.gatewayConfig(s.keyFolders()...)
	if err != nil {
		return cfg, err
	}
	if err := s.set.DropMasterKeyCopies(context.Background(), cfg.ClusterKeys); err != nil {
		s.c.opts.Log.Warn().Err(err).Msg("could not delete the copy of a master key; the next start tries again")
	}
	return cfg, nil
}

// awaitDatanodes waits until om has heard from the datanodes, except those that are much slower than the first.
func (s *diskStore) awaitDatanodes(ctx context.Context) error {
	var firstReady time.Time
	for {
		if !ticks.Sleep(ctx, 2*time.Millisecond) {
			return ctx.Err()
		}
		if firstReady.IsZero() && s.c.Datanodes() > 0 {
			firstReady = time.Now()
		}
		hasWaitedEnough := !firstReady.IsZero() && time.Since(firstReady) >= slowStart
		if hasWaitedEnough || !s.isAnyDatanodeStarting() {
			break
		}
	}
	if s.c.Datanodes() == 0 {
		return ozerr.New(ozerr.Unavailable, "no disk can be used: %s",
			strings.Join(troubles(s.set.Status().Disks), "; "))
	}
	return s.c.waitDatanodes(ctx)
}

func (s *diskStore) isAnyDatanodeStarting() bool {
	for _, servers := range s.running {
		if !isClosed(servers.started) {
			return true
		}
	}
	return false
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// reconcileDatanodes stops the datanodes of disks that are gone, and starts the datanodes of new disks. A
// datanode starts only after its predecessor at the same path has stopped.
func (s *diskStore) reconcileDatanodes() {
	for path, r := range s.running {
		if r.disk.Ended() != nil {
			r.diskFailed() // stops the datanodes, unless the disk is only read-only
		}
		if isClosed(r.closed) {
			delete(s.running, path)
		}
	}
	inUse := s.set.InUse()
	// Datanodes are numbered in the order of their first start, which should be that of the paths.
	slices.SortFunc(inUse, func(a, b *disks.Disk) int { return strings.Compare(a.Path, b.Path) })
	for _, d := range inUse {
		if s.running[d.Path] == nil {
			const readOnly = false
			s.startOn(d, readOnly)
		}
	}
}

// startOn starts the datanodes of a disk in the background.
func (s *diskStore) startOn(d *disks.Disk, readOnly bool) {
	// A path keeps its position in this list, so its datanode has the same name in logs after a disk swap.
	if !slices.Contains(s.seenPaths, d.Path) {
		s.seenPaths = append(s.seenPaths, d.Path)
	}
	// stop ends the datanodes in any case. diskFailed ends them too, unless the disk is only read-only.
	ctx, stop := context.WithCancel(context.Background())
	untilDiskFails, diskFailed := context.WithCancel(ctx)
	servers := &diskServers{disk: d, readOnly: readOnly, stop: stop, diskFailed: diskFailed,
		started: make(chan struct{}), closed: make(chan struct{})}
	s.running[d.Path] = servers
	name := datanodeName(slices.Index(s.seenPaths, d.Path) + 1)
	go s.runDatanodes(ctx, untilDiskFails, servers, name) // stopDatanodes waits for it, through servers.closed
}

// runDatanodes runs the datanodes of a disk. The context untilDiskFails ends when the disk fails, and that stops them.
// If the disk has only become read-only, they serve reads until ctx ends. If a datanode fails, the disk is marked as
// failed.
func (s *diskStore) runDatanodes(ctx, untilDiskFails context.Context, servers *diskServers, name string) {
	// The deferred calls run backwards: report the start, wait until all datanodes have stopped, and report that.
	defer close(servers.closed)
	var running sync.WaitGroup
	defer running.Wait()
	defer close(servers.started)
	n, err := s.c.countDatanodes(servers.disk.Path, 1) // one, unless the folder was once a store with more
	for i := 1; i <= n && err == nil; i++ {
		var d *datanode.Server
		if d, err = s.openDatanode(servers, i, name); err != nil {
			break
		}
		servers.nodes = append(servers.nodes, d.ID())
		running.Go(func() {
			select {
			case err := <-d.Failed():
				servers.disk.Fail(err)
			case <-untilDiskFails.Done():
			}
			s.serveReads(ctx, servers.disk, d) // returns at once unless the disk is read-only
			if err := s.c.closeDatanode(d); err != nil && servers.disk.Ended() == nil {
				s.c.opts.Log.Error().Err(err).Str("folder", servers.disk.Path).Msg("could not close the datanode")
			}
		})
	}
	if err != nil {
		servers.nodes = nil
		servers.disk.Fail(err)
	}
	if err != nil && servers.readOnly {
		s.c.opts.Log.Error().Err(err).Str("folder", servers.disk.Path).Msg("could not read the read-only disk")
	}
}

// openDatanode starts datanode number i of a disk, counted from 1.
func (s *diskStore) openDatanode(r *diskServers, i int, name string) (*datanode.Server, error) {
	own := map[string]string{"hdds.datanode.volume.min.free.space": strconv.FormatInt(s.reserve, 10)}
	cfg, err := s.c.datanodeConfig(r.disk.Path, i, own)
	if err != nil {
		return nil, err
	}
	cfg.Files = r.disk.Files()
	cfg.ReadOnly = r.readOnly
	cfg.Watches = map[string]*diskprogress.Watch{cfg.Dirs[0]: &r.disk.Watch}
	s.adapt(&cfg)
	return s.c.openDatanode(cfg, name+strings.Repeat("+", i-1)) // the second datanode of disk 3 is "datanode-3+"
}

// stopDatanodes stops all datanodes, and waits for those whose disks answer.
func (s *diskStore) stopDatanodes() error {
	s.disksMu.Lock() // never unlocked, because no change of the disks may start another datanode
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
