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
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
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
	// adaptToCluster gives a datanode the settings that it needs in a cluster. It does nothing on a single server.
	adaptToCluster func(*datanode.Config)

	disksMu       ticks.Mutex             // held while datanodes or disks change; guards the rest
	running       map[string]*diskServers // by path
	seenPaths     []string                // paths in the order of their first use, which names their datanodes
	triedReadOnly []*disks.Disk           // the read-only disks that startOnReadOnlyDisks has tried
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
		FormerFolders: o.FormerFolders, Capacity: uint64(o.Conf.Size("mini.disk.capacity")),
		Mode: securemode.FromConf(o.Conf),
	}
}

// openSet opens the disks, and initializes the diskStore so that datanodes can be started on them. The disks stay
// locked until the store is closed.
func (s *diskStore) openSet(ctx context.Context, opts disks.Options) (err error) {
	if s.set, err = disks.Open(ctx, opts); err != nil {
		return err
	}
	s.c.folderCleanups = append(s.c.folderCleanups, s.set.Close)

	// The servers read the key files from DataDir. disks.Open has put them on every disk, so any working disk will do.
	const avoidNoDisk = ""
	disk := s.set.MostFreeSpace(avoidNoDisk)
	if disk == nil {
		return ozerr.New(ozerr.Unavailable, "all disks have failed during the start")
	}
	s.c.opts.DataDir = disk.Path

	// Prepare for the datanodes, none of which is running yet.
	s.reserve = s.c.opts.Conf.Size("hdds.datanode.volume.min.free.space")
	s.running = map[string]*diskServers{}
	return nil
}

func (s *diskStore) folders() []string { return s.c.opts.DataDirs }

func (s *diskStore) rememberFolders() error {
	var working []string
	for _, d := range s.set.InUse() {
		working = append(working, d.Path)
	}
	return s.c.opts.FormerFolders.Remember(s.folders(), working)
}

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
	// The operator may have moved the master keys from their key file into the settings. The disks then still hold
	// backups of that file, next to the data that the keys protect. Only cfg shows which keys have moved, so delete the
	// backups here.
	if err := s.set.DropMasterKeyCopies(context.Background(), cfg.ClusterKeys); err != nil {
		s.c.opts.Log.Warn().Err(err).Msg("could not delete the copy of a master key; the next start tries again")
	}
	return cfg, nil
}

// awaitDatanodes waits until the datanodes can take data. First they have to open their disks, and then om has to
// receive a heartbeat from each datanode that has succeeded.
func (s *diskStore) awaitDatanodes(ctx context.Context) error {
	if err := s.awaitDatanodesOpened(ctx); err != nil {
		return err
	}
	if numOpen := s.c.Datanodes(); numOpen == 0 {
		return ozerr.New(ozerr.Unavailable, "no disk can be used: %s",
			strings.Join(troubles(s.set.Status().Disks), "; "))
	}
	return s.c.awaitDatanodeHeartbeats(ctx)
}

// awaitDatanodesOpened waits until every datanode has either opened its disk or failed. One slow disk must not hold up
// the store, so once the first datanode is open, the wait for the rest is limited to slowStart. Stragglers join later.
func (s *diskStore) awaitDatanodesOpened(ctx context.Context) error {
	const pollInterval = 2 * time.Millisecond
	var firstOpenedAt time.Time
	for ticks.Sleep(ctx, pollInterval) {
		if firstOpenedAt.IsZero() && s.c.Datanodes() > 0 { // Datanodes counts only the open ones
			firstOpenedAt = time.Now()
		}
		hasWaitedEnough := !firstOpenedAt.IsZero() && time.Since(firstOpenedAt) >= slowStart
		if hasWaitedEnough || !s.isAnyDatanodeStarting() {
			return nil
		}
	}
	return ctx.Err()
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

// reconcileDatanodes brings the running datanodes in line with the disks. It notifies the datanodes of disks that have
// gone out of use, and starts datanodes on the disks that have none.
func (s *diskStore) reconcileDatanodes() {
	for path, r := range s.running {
		if r.disk.Ended() != nil {
			r.diskFailed() // the datanodes stop or, if the disk can still be read, serve only reads
		}
		// The entry stays until the datanodes have closed. Until then, it keeps the loop below from starting new ones
		// at the same path.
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

// startOn starts the datanodes of a disk in the background, and registers them in s.running. readOnly says that the
// disk is already known to refuse writes.
func (s *diskStore) startOn(disk *disks.Disk, readOnly bool) {
	datanodeName := s.datanodeNameFor(disk.Path) // for the log

	// A failed disk may still be readable, so a datanode winds down in two stages, each with its context. It works
	// normally until the disk fails. After that it serves reads, if it can, until it is stopped. A stop ends both
	// stages.
	untilStopped, stop := context.WithCancel(context.Background())
	untilDiskFails, signalDiskFailure := context.WithCancel(untilStopped)
	servers := &diskServers{
		disk:       disk,
		readOnly:   readOnly,
		stop:       stop,
		diskFailed: signalDiskFailure,
		started:    make(chan struct{}),
		closed:     make(chan struct{}),
	}
	s.running[disk.Path] = servers
	go s.runDatanodes(untilStopped, untilDiskFails, servers, datanodeName) // stopDatanodes waits for servers.closed
}

// datanodeNameFor returns the name that the datanode at a path has in logs and metrics, such as "datanode-3". Paths are
// numbered in the order of their first use, so the name survives a swap of the disk.
func (s *diskStore) datanodeNameFor(path string) string {
	if !slices.Contains(s.seenPaths, path) {
		s.seenPaths = append(s.seenPaths, path)
	}
	return datanodeName(slices.Index(s.seenPaths, path) + 1)
}

// runDatanodes opens the datanodes of one disk, and returns when they have all stopped. If a datanode cannot be opened,
// the whole disk is marked as failed. The two contexts are for superviseDatanode, which decides when a datanode stops.
func (s *diskStore) runDatanodes(untilStopped, untilDiskFails context.Context, servers *diskServers, logName string) {
	var supervisors sync.WaitGroup
	err := s.openEachDatanode(servers, logName, func(node *datanode.Server) {
		servers.nodes = append(servers.nodes, node.ID())
		supervisors.Go(func() { s.superviseDatanode(untilStopped, untilDiskFails, servers.disk, node) })
	})
	if err != nil {
		servers.nodes = nil // an incomplete list must not be recorded
		servers.disk.Fail(err)
		if servers.readOnly { // such a disk counts as failed already, so Fail does not report this error
			s.c.opts.Log.Error().Err(err).Str("folder", servers.disk.Path).Msg("could not read the read-only disk")
		}
	}
	close(servers.started)

	supervisors.Wait()
	close(servers.closed)
}

// openEachDatanode opens the datanodes of a disk in turn, and passes each to onOpened. It stops at the first error. A
// disk has one datanode, unless its folder used to be a whole store with several.
func (s *diskStore) openEachDatanode(servers *diskServers, logName string, onOpened func(*datanode.Server)) error {
	const atLeast = 1
	count, err := s.c.numDatanodesToStart(servers.disk.Path, atLeast)
	if err != nil {
		return err
	}
	for i := 1; i <= count; i++ {
		node, err := s.openDatanode(servers, i, logName)
		if err != nil {
			return err
		}
		onOpened(node)
	}
	return nil
}

// superviseDatanode waits until a datanode or its disk fails, or the datanode is told to stop, and then closes the
// datanode. untilDiskFails is derived from untilStopped, so it also ends at a stop.
func (s *diskStore) superviseDatanode(untilStopped, untilDiskFails context.Context, disk *disks.Disk,
	node *datanode.Server) {
	select {
	case err := <-node.Failed():
		disk.Fail(err)
	case <-untilDiskFails.Done():
	}

	// A disk that has only turned read-only can still deliver its data, so put off closing its datanode. After a stop,
	// or any other kind of failure, this call returns at once.
	s.serveWhileReadOnly(untilStopped, disk, node)

	err := s.c.closeDatanode(node)
	if err != nil && disk.Ended() == nil { // on a disk that has failed, an error is to be expected
		s.c.opts.Log.Error().Err(err).Str("folder", disk.Path).Msg("could not close the datanode")
	}
}

// openDatanode starts the datanode with the given number, counted from 1, on the disk of servers.
func (s *diskStore) openDatanode(servers *diskServers, number int, logName string) (*datanode.Server, error) {
	disk := servers.disk
	extraSettings := map[string]string{"hdds.datanode.volume.min.free.space": strconv.FormatInt(s.reserve, 10)}
	cfg, err := s.c.datanodeConfig(disk.Path, number, extraSettings)
	if err != nil {
		return nil, err
	}
	cfg.Files = disk.Files() // a file system that fails if another disk appears at the same path
	cfg.ReadOnly = servers.readOnly

	// All users of a disk record their progress in the same watch, which tells a busy disk from a hanging one.
	datanodeDir := cfg.Dirs[0]
	cfg.Watches = map[string]*diskprogress.Watch{datanodeDir: &disk.Watch}

	s.adaptToCluster(&cfg) // does nothing on a single server

	suffix := strings.Repeat("+", number-1) // the second datanode of disk 3 is "datanode-3+"
	return s.c.openDatanode(cfg, logName+suffix)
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

// recordNodes saves the cluster's id and the ids of each disk's datanodes in the labels, the files on every disk that
// describe the store. When a disk is lost, the other disks then still tell which datanodes it had.
func (s *diskStore) recordNodes(ctx context.Context) error {
	clusterID, err := s.leader.Cluster(ctx)
	if err != nil {
		return err
	}
	nodes := map[string][]string{}
	for _, r := range s.running {
		startupIsOver := isClosed(r.started)
		if startupIsOver && r.nodes != nil { // nodes is nil if the startup has failed
			nodes[r.disk.ID()] = r.nodes
		}
	}
	return s.set.SetNodes(ctx, clusterID, nodes)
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
