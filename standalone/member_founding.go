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

// foundCluster makes this machine the first of a new cluster, and returns its role. The cluster begins with the store
// that the disks already have, or else with a new store in the first folder. That store briefly runs alone,
// without a gateway, which verifies or creates its keys and its metadata.
//
// Invariant: until the labels have the role, the store can start with its old command line, and the founding begins
// anew.
func (m *clusterMember) foundCluster(ctx context.Context, onDisks disks.Findings) (role *machines.Role, err error) {
	if len(onDisks.Absent) > 0 { // a start would change the labels, or take a single folder for the whole store
		return nil, errLacksDisk(onDisks.Absent[0])
	}
	opts := m.c.opts
	alone := newCluster(Options{Host: opts.Host, Conf: m.given, Log: opts.Log})
	if err := alone.opts.Conf.Set(omAddressKey, m.c.freePort(), conf.SourceDefault); err != nil {
		return nil, err
	}
	switch len(onDisks.WithData) {
	case 0:
		role, err = m.foundInFolder(ctx, alone, opts.DataDirs[0])
	case 1:
		role, err = m.foundInFolder(ctx, alone, onDisks.WithData[0])
	default:
		role, err = m.foundOnDisks(ctx, alone, onDisks.WithData)
	}
	return role, errors.Join(err, alone.Close())
}

// foundInFolder runs the store in one folder. Its om has a raft log already, as an om in a cluster needs.
func (m *clusterMember) foundInFolder(ctx context.Context, alone *Cluster, dir string) (_ *machines.Role, err error) {
	alone.opts.DataDir = dir
	if err := alone.opts.Conf.Set(replicationKey, "1", conf.SourceDefault); err != nil {
		return nil, err
	}
	if alone.layout, err = newOneFolder(alone); err != nil {
		return nil, err
	}
	return m.runAlone(ctx, alone)
}

// foundOnDisks runs the store on several disks, replaces its journal by a raft log, and writes the role to the labels.
// The disks stay locked throughout.
func (m *clusterMember) foundOnDisks(ctx context.Context, alone *Cluster, folders []string) (*machines.Role, error) {
	alone.opts.DataDirs = folders
	alone.opts.TablesDir = m.c.opts.TablesDir
	store, err := newSeveralDisks(alone)
	if err != nil {
		return nil, err
	}
	alone.layout = store
	// Name only the folders of the command line. Disks from "ozone admin disk add" are found through the labels. A
	// start that named them would clear their mark as added, and later starts would no longer look for them.
	isAddedDisk := func(dir string) bool { return !slices.Contains(m.folders(), dir) }
	alone.opts.DataDirs = slices.DeleteFunc(alone.opts.DataDirs, isAddedDisk)
	role, err := m.runAlone(ctx, alone)
	if err != nil {
		return nil, err
	}
	if lost := troubles(store.memberDisks()); len(lost) > 0 {
		return nil, errLacksDisk(lost[0])
	}
	if err := alone.stopServers(); err != nil {
		return nil, err
	}
	if err := store.convertJournalToRaftLog(ctx); err != nil {
		return nil, err
	}
	return role, store.set.JoinCluster(ctx, role)
}

// runAlone starts the founder's store as a single server, and checks that a gateway would accept its keys. It returns
// this machine's role in the new cluster. The cluster takes over the id of the store and the id of its only om.
func (m *clusterMember) runAlone(ctx context.Context, single *Cluster) (*machines.Role, error) {
	if err := single.layout.startStore(ctx); err != nil {
		return nil, err
	}
	if _, err := single.gatewayConfig(single.DataDir()); err != nil {
		return nil, err
	}
	resp, err := single.om.Submit(ctx, ompb.New(&ompb.GetRoles{}))
	if err != nil {
		return nil, err
	}
	roles := resp.GetRoles()
	return machines.FounderRole(m.Topology, roles.ClusterId, machines.OM{ID: roles.Roles[0].Id, Host: m.Self.Host}), nil
}

// convertJournalToRaftLog prepares the metadata of a stopped store for a cluster. It moves the tables into a new om
// directory on the same disk, and gives that directory a raft log. The journal is not deleted. So after a crash, the
// store can still start alone, and rebuilds its tables from the journal.
func (s *severalDisks) convertJournalToRaftLog(ctx context.Context) error {
	// The start of the store deletes old om directories in the background, which must not hit the new one. The
	// operations of a disk run in order, so a check of each disk waits for that deletion.
	for _, d := range s.set.InUse() {
		if err := checkDisk(ctx, s.set, d); err != nil {
			return err
		}
	}
	tables := s.om.tables
	budget := s.c.memory.Budget.OM()
	if err := raftnode.MoveToRaftLog(s.set.Journal(ctx), tables.dir, omDir(tables.disk), budget); err != nil {
		return err
	}
	deleteTablesIfUnused(tables.dir) // the tables have moved out, so the folder has only leftovers
	return nil
}

func errLacksDisk(which string) error {
	return ozerr.New(ozerr.Unavailable, "a server becomes a cluster only with all its disks, but lacks %s. Mount that "+
		"disk and have it on the command line, or start the server as before, and replace or remove the disk", which)
}
