package standalone

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// bootstrapCluster creates a new cluster with this machine as its first, and returns the machine's role.
//
// A cluster grows out of a single-server store, the seed. That is the store already on the disks, or else a new one in
// the first folder. The seed is started briefly, without serving S3, to create or verify its keys and its metadata.
//
// An interruption is harmless. Until the role has been written to the disks, the seed can still start as a single
// server, and the next bootstrap begins anew.
func (m *clusterMember) bootstrapCluster(ctx context.Context, onDisks disks.Findings) (role *machines.Role, err error) {
	// Do not start the seed while a disk is missing. The start would record the disk as lost, or mistake the only
	// remaining folder for the whole store.
	if len(onDisks.Absent) > 0 {
		return nil, errLacksDisk(onDisks.Absent[0])
	}

	opts := m.c.opts
	seed := newCluster(Options{Host: opts.Host, Conf: m.userSettings, Log: opts.Log, NoNewSSEKey: opts.NoNewSSEKey})
	if err := seed.opts.Conf.Set(omAddressKey, m.c.anyPortAddress(), conf.SourceDefault); err != nil {
		return nil, err
	}

	switch usedFolders := onDisks.WithData; len(usedFolders) {
	case 0:
		role, err = m.bootstrapFromOneFolder(ctx, seed, opts.DataDirs[0])
	case 1:
		role, err = m.bootstrapFromOneFolder(ctx, seed, usedFolders[0])
	default:
		role, err = m.bootstrapFromDisks(ctx, seed, usedFolders)
	}
	return role, errors.Join(err, seed.Close())
}

// bootstrapFromOneFolder creates a cluster from the single-folder store in dir, which may be new, and returns this
// machine's role. It runs that store in seed, a temporary server that the caller closes. Nothing has to be converted,
// because the om of such a store already has the raft log that a cluster needs.
func (m *clusterMember) bootstrapFromOneFolder(ctx context.Context, seed *Cluster,
	dir string) (_ *machines.Role, err error) {
	seed.opts.DataDir = dir
	// The user's settings are meant for the cluster, and may ask for three replicas. The seed has too few datanodes for
	// that, and would refuse to start, so overwrite the setting.
	const recordedOrigin = conf.SourceDefault
	if err := seed.opts.Conf.Set(replicationKey, "1", recordedOrigin); err != nil {
		return nil, err
	}
	if seed.layout, err = newOneFolder(seed); err != nil {
		return nil, err
	}
	return m.startSeedStore(ctx, seed)
}

// bootstrapFromDisks creates a cluster from an existing store on several disks, and returns this machine's role. Such a
// store logs its metadata in a journal, which has to be converted to the raft log that a cluster needs.
//
// seed is a temporary server for the store. It keeps the disks locked until the caller closes it.
func (m *clusterMember) bootstrapFromDisks(ctx context.Context, seed *Cluster,
	folders []string) (*machines.Role, error) {
	store, err := m.configureSeedOnDisks(seed, folders)
	if err != nil {
		return nil, err
	}

	// Run the store once. That brings om's database up to date with the journal, and shows whether all disks work.
	role, err := m.startSeedStore(ctx, seed)
	if err != nil {
		return nil, err
	}
	if lost := troubles(store.memberDisks()); len(lost) > 0 {
		return nil, errLacksDisk(lost[0])
	}

	// The conversion moves om's database, so om must stop first.
	if err := seed.stopServers(); err != nil {
		return nil, err
	}
	if err := store.convertJournalToRaftLog(ctx); err != nil {
		return nil, err
	}

	// Writing the role to the disks commits the conversion.
	return role, store.set.JoinCluster(ctx, role)
}

// configureSeedOnDisks sets up seed to run the existing store whose disks are at allFolders, and returns that store,
// not yet started. seed is the temporary single server from which a new cluster is created.
func (m *clusterMember) configureSeedOnDisks(seed *Cluster, allFolders []string) (*severalDisks, error) {
	// newSeveralDisks checks that DataDirs has enough disks, so for this call DataDirs lists them all.
	seed.opts.DataDirs = allFolders
	seed.opts.TablesDir = m.c.opts.TablesDir
	store, err := newSeveralDisks(seed)
	if err != nil {
		return nil, err
	}
	seed.layout = store

	// Before the store starts, narrow DataDirs to the folders on the real command line. The other disks came from
	// "ozone admin disk add", and the store opens them by itself. If it saw such a disk in DataDirs, it would stop
	// doing so, and rely on every future command line to name the disk.
	isAddedDisk := func(dir string) bool { return !slices.Contains(m.folders(), dir) }
	seed.opts.DataDirs = slices.DeleteFunc(slices.Clone(seed.opts.DataDirs), isAddedDisk)
	return store, nil
}

// startSeedStore starts seed, the single-server store from which a new cluster is created, and returns this machine's
// role as the first machine of that cluster. The cluster inherits the id of the store and the id of its only om.
func (m *clusterMember) startSeedStore(ctx context.Context, seed *Cluster) (*machines.Role, error) {
	if err := seed.layout.startStore(ctx); err != nil {
		return nil, err
	}
	// No gateway is started. Its configuration is built only because that loads and validates the store's keys.
	if _, err := seed.gatewayConfig(seed.DataDir()); err != nil {
		return nil, err
	}

	resp, err := seed.om.Submit(ctx, ompb.New(&ompb.GetRoles{}))
	if err != nil {
		return nil, err
	}
	raftGroup := resp.GetRoles()
	firstOM := machines.OM{ID: raftGroup.Roles[0].Id, Host: m.Self.Host}
	return machines.FounderRole(m.Topology, raftGroup.ClusterId, firstOM), nil
}

// convertJournalToRaftLog prepares the metadata of a stopped store for a cluster. It moves om's tables (its database)
// into a new om directory on the same disk, and gives that directory a raft log.
//
// The journal is kept. So after a crash, the store can still start as a single server, and rebuild its tables.
func (s *severalDisks) convertJournalToRaftLog(ctx context.Context) error {
	// When the store started, it queued the deletion of leftover om directories. If that were still pending, it could
	// delete the directory that we are about to create.
	if err := s.drainDiskQueues(ctx); err != nil {
		return err
	}

	tables := s.om.tables
	memoryBudget := s.c.memory.Budget.OM()
	if err := raftnode.MoveToRaftLog(s.set.Journal(ctx), tables.dir, omDir(tables.disk), memoryBudget); err != nil {
		return err
	}
	deleteTablesIfUnused(tables.dir) // the tables have moved out, so the folder has only leftovers
	return nil
}

// drainDiskQueues waits until each working disk has finished the operations queued for it so far. A disk runs its
// operations in order, so it is enough to queue one more, a test write, and wait for that.
func (s *severalDisks) drainDiskQueues(ctx context.Context) error {
	for _, disk := range s.set.InUse() {
		if err := checkDisk(ctx, s.set, disk); err != nil {
			return err
		}
	}
	return nil
}

func errLacksDisk(which string) error {
	return ozerr.New(ozerr.Unavailable, "a server becomes a cluster only with all its disks, but lacks %s. Mount that "+
		"disk and have it on the command line, or start the server as before, and replace or remove the disk", which)
}
