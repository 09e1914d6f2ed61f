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

// found prepares the store in some folders, or else a new store, to become a cluster. The store runs alone for a
// moment, without a gateway, which verifies or creates its keys and its metadata.
//
// Invariant: until the labels have the role, the store can start with its old command line, and found begins anew.
func (m *member) found(ctx context.Context, found disks.Findings) (_ *machines.Role, err error) {
	if len(found.Absent) > 0 { // a start would change the labels, or take a single folder for the whole store
		return nil, errLacksDisk(found.Absent[0])
	}
	o, err := m.optionsAlone(found.WithData)
	if err != nil {
		return nil, err
	}
	alone := newCluster(o)
	defer func() { err = errors.Join(err, alone.Close()) }()
	if err := alone.startStore(ctx); err != nil {
		return nil, err
	}
	if _, _, err := alone.gatewayConfig(); err != nil {
		return nil, err
	}
	resp, err := alone.om.Submit(ctx, ompb.New(&ompb.GetRoles{}))
	if err != nil {
		return nil, err
	}
	roles := resp.GetRoles()
	role := machines.FounderRole(m.Line, roles.ClusterId, machines.OM{ID: roles.Roles[0].Id, Host: m.Self.Host})
	if alone.several() {
		return role, alone.disks.leaveJournal(ctx, role)
	}
	return role, nil
}

// optionsAlone returns the options with which the founder runs its store on one machine.
func (m *member) optionsAlone(folders []string) (Options, error) {
	own := m.c.opts
	o := Options{DataDir: own.DataDirs[0], OM: own.OM, Conf: m.given.Clone(), Log: own.Log, fstab: own.fstab}
	err := o.Conf.Set(omAddressKey, m.c.freePort(), conf.SourceDefault)
	if len(folders) > 1 {
		o.DataDirs, o.TablesDir = folders, own.TablesDir
	} else {
		o.DataDir = append(folders, o.DataDir)[0]
		err = errors.Join(err, o.Conf.Set(replicationKey, "1", conf.SourceDefault))
	}
	if err != nil {
		return o, err
	}
	o, err = o.complete()
	// The labels lead to the disks that were added by a command, but forget such a disk once a start has named it.
	o.DataDirs = slices.DeleteFunc(o.DataDirs, func(dir string) bool { return !slices.Contains(own.DataDirs, dir) })
	return o, err
}

// leaveJournal stops the servers, gives om a log of its own, and records the role. The disks stay locked throughout.
func (s *diskStore) leaveJournal(ctx context.Context, role *machines.Role) error {
	if lost := troubles(s.members()); len(lost) > 0 {
		return errLacksDisk(lost[0])
	}
	servers := s.c.parts[s.firstServer:]
	s.c.parts = s.c.parts[:s.firstServer]
	if err := servers.Close(); err != nil {
		return err
	}
	tables, budget := s.om.place, s.c.memory.Budget.OM()
	for _, d := range s.set.InUse() { // also waits until DropOldOM has deleted the remains of an earlier attempt
		if err := checkDisk(ctx, s.set, d); err != nil {
			return err
		}
	}
	if err := raftnode.LeaveJournal(s.set.Journal(ctx), tables.dir, omDir(tables.disk), budget); err != nil {
		return err
	}
	removeUnlocked(tables.dir)
	return s.set.JoinCluster(ctx, role)
}

func errLacksDisk(which string) error {
	return ozerr.New(ozerr.Unavailable, "a server becomes a cluster only with all its disks, but lacks %s. Mount that "+
		"disk and have it in the line, or start the server as before, and replace or remove the disk", which)
}
