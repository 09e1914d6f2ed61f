package standalone

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// A working disk is removed in two steps: its datanode is decommissioned, and once om has moved the
// data, the disk is removed from the labels. A lost disk is removed from the labels at once. om
// forgets a datanode when no container needs it any more.

// changeDisks adds the disk op.Add, removes the disk op.Remove, or does both in order to replace a disk.
func (s *diskStore) changeDisks(ctx context.Context, op *ompb.ChangeDisks) error {
	isRelative := op.Add != "" && !filepath.IsAbs(op.Add)
	namesNoDisk := op.Add == "" && op.Remove == ""
	if isRelative || namesNoDisk {
		return ozerr.New(ozerr.InvalidArgument, "name the folder of a disk with its absolute path")
	}

	if err := s.disksMu.LockContext(ctx); err != nil {
		return ozerr.Ended(ctx, "waiting for another change of the disks")
	}
	defer s.disksMu.Unlock()

	// When a former disk is plugged in again, a background task soon puts its datanode back into service. If the
	// operator is removing that very disk, the task would undo the removal. So finish any such pending work first.
	if err := s.recommissionReturned(ctx); err != nil {
		return err
	}

	newPath := op.Add
	if newPath != "" {
		newPath = filepath.Clean(newPath)
	}
	if op.Remove == "" {
		return s.addDisk(ctx, newPath, op.Force)
	}

	old, err := s.findDisk(op.Remove)
	if err != nil {
		return err
	}
	if err := s.checkRemovable(ctx, old, newPath); err != nil {
		return err
	}
	if newPath != "" {
		if err := s.addDisk(ctx, newPath, op.Force); err != nil {
			return err
		}
		if newPath == old.Path { // adding a disk at the same path has already removed the old one
			return nil
		}
	}
	return s.removeDisk(ctx, old)
}

// findDisk returns the disk that an operator has named by its id or its folder.
func (s *diskStore) findDisk(name string) (disks.Info, error) {
	var found []disks.Info
	for _, d := range s.memberDisks() {
		if d.ID == name || d.Path == filepath.Clean(name) {
			found = append(found, d)
		}
	}
	switch len(found) {
	case 0:
		return disks.Info{}, ozerr.New(ozerr.InvalidArgument,
			`%s is no disk of this store; "ozone admin disk list" shows them`, name)
	case 1:
		return found[0], nil
	}
	return disks.Info{}, ozerr.New(ozerr.InvalidArgument, `several disks were last seen at %s; name one by its id, `+
		`which "ozone admin disk list" shows`, name)
}

// checkRemovable returns an error unless the store can do without the disk old. newPath is the folder of the disk that
// the same command adds, or "". The check comes before any change, so that a refused command can be repeated.
func (s *diskStore) checkRemovable(ctx context.Context, old disks.Info, newPath string) error {
	nodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	oldName := old.Path
	if sharesPath(old, s.memberDisks()) { // the path would be ambiguous in the advice below
		oldName = old.ID
	}

	// Collect the paths of the disks that the store would have after the command.
	var otherDisks []string
	for _, disk := range s.memberDisks() {
		switch {
		case disk.Path == newPath && disk.Trouble == nil:
			return ozerr.New(ozerr.InvalidRequest, "%s is in use and works; name the folder of the new disk. "+
				"If the new disk has joined the store already, run: ozone admin disk remove %s", newPath, oldName)
		case disk.Path == newPath: // a lost disk, whose mount point the new disk takes over
		case disk.ID == old.ID || isLeaving(disk, nodes): // removed by this command, or by an earlier one
		default:
			otherDisks = append(otherDisks, disk.Path)
		}
	}
	remaining := slices.Clone(otherDisks)
	if newPath != "" {
		remaining = append(remaining, newPath)
	}
	if err := s.set.CheckEnough(len(remaining)); err != nil {
		return err
	}

	// At startup, the server opens the folders on its command line, and learns from them about disks that were added
	// later. So at least one disk from the command line must remain.
	isOnCommandLine := func(path string) bool { return slices.Contains(s.folders(), path) }
	if !slices.ContainsFunc(remaining, isOnCommandLine) {
		return errLastDiskOnCommandLine(old.Path, otherDisks, newPath)
	}
	return nil
}

// errLastDiskOnCommandLine refuses to remove the disk at oldPath, because the server's command line names no other
// disk. It advises a restart with more folders on the command line.
//
// otherDisks has the paths of the store's other disks. newPath is the disk that was to replace oldPath, if any.
func errLastDiskOnCommandLine(oldPath string, otherDisks []string, newPath string) error {
	const format = "%s stays, because the command line of the server names no other disk. " +
		"Nothing was changed. Restart the server with the folders %s, then %s"
	if len(otherDisks) > 0 {
		folders := oldPath + " " + strings.Join(otherDisks, " ")
		return ozerr.New(ozerr.InvalidRequest, format, oldPath, folders, "repeat the command")
	}

	// There is only the new disk to name. The restart will add it to the store, which leaves just the removal.
	folders := oldPath + " " + newPath
	return ozerr.New(ozerr.InvalidRequest, format, oldPath, folders, "run: ozone admin disk remove "+oldPath)
}

// memberDisks returns the disks of the store, including lost ones, but no unused folders.
func (s *diskStore) memberDisks() []disks.Info {
	return slices.DeleteFunc(s.set.Status().Disks, func(d disks.Info) bool { return d.ID == "" })
}

// sharesPath reports whether another disk was last seen at the path of d.
func sharesPath(d disks.Info, all []disks.Info) bool {
	return slices.ContainsFunc(all, func(o disks.Info) bool { return o.Path == d.Path && o.ID != d.ID })
}

// recommissionReturned puts the datanodes of former disks that have returned back into service.
func (s *diskStore) recommissionReturned(ctx context.Context) error {
	for _, d := range s.memberDisks() {
		if !d.Returned {
			continue
		}
		nodes, err := s.c.client.ListNodes(ctx)
		if err != nil {
			return err
		}
		for _, n := range nodesOf(d, nodes) {
			if err := s.c.client.SetNodeState(ctx, n.ID, string(ompb.InService), time.Time{}); err != nil {
				return err
			}
		}
		if err := s.set.ClearReturned(ctx, d.ID); err != nil {
			return err
		}
	}
	return nil
}

// addDisk adds the disk at path to the store, and starts its datanode. With force, the folder need not be empty.
func (s *diskStore) addDisk(ctx context.Context, path string, force bool) error {
	knownNodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	if err := s.set.Add(ctx, path, force); err != nil {
		return err
	}
	s.reconcileDatanodes()

	// If the disk was removed earlier or is being drained, om still has its datanode marked as out of service.
	for _, disk := range s.memberDisks() {
		if disk.Path != path {
			continue
		}
		for _, node := range nodesOf(disk, knownNodes) {
			if node.OpState == string(ompb.InService) {
				continue
			}
			if err := s.c.client.SetNodeState(ctx, node.ID, string(ompb.InService), time.Time{}); err != nil {
				return err
			}
		}
	}
	return nil
}

// removeDisk begins to remove a disk from the store. It decommissions the disk's datanodes, so that om moves their data
// elsewhere; removeEmptied completes the removal later. A disk that is unusable or has no datanode cannot be drained,
// and is removed at once.
func (s *diskStore) removeDisk(ctx context.Context, disk disks.Info) error {
	allNodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	nodesOnDisk := nodesOf(disk, allNodes)
	isUnusable := disk.Trouble != nil
	if isUnusable || len(nodesOnDisk) == 0 {
		return s.set.Remove(ctx, disk.ID)
	}

	for _, node := range nodesOnDisk {
		if err := s.c.client.SetNodeState(ctx, node.ID, string(ompb.Decommissioning), time.Time{}); err != nil {
			return err
		}
	}
	return nil
}

// nodesOf returns the datanodes in nodes that are on the disk d.
func nodesOf(d disks.Info, nodes []client.NodeInfo) []client.NodeInfo {
	return slices.DeleteFunc(slices.Clone(nodes),
		func(n client.NodeInfo) bool { return !slices.Contains(d.Nodes, n.ID) })
}

// isLeaving reports whether the data of a disk are being moved to the others.
func isLeaving(d disks.Info, nodes []client.NodeInfo) bool {
	return !d.Returned && slices.ContainsFunc(nodesOf(d, nodes), func(n client.NodeInfo) bool {
		return n.OpState == string(ompb.Decommissioning) || n.OpState == string(ompb.Decommissioned)
	})
}

// machineLeaves reports whether a whole machine is being decommissioned. Such a machine keeps its disks, because it may
// be recommissioned.
func machineLeaves(memberDisks []disks.Info, nodes []client.NodeInfo) bool {
	return !slices.ContainsFunc(memberDisks, func(d disks.Info) bool { return !isLeaving(d, nodes) })
}

// removeEmptied completes the removal of each disk whose data om has moved elsewhere. It is called periodically.
func (s *diskStore) removeEmptied(ctx context.Context, nodes []client.NodeInfo, owner diskOwner) {
	memberDisks := s.memberDisks()
	if machineLeaves(memberDisks, nodes) {
		return // a machine that is decommissioned as a whole keeps its disks, because it may be recommissioned
	}

	isStillNeeded := func(node client.NodeInfo) bool { return node.OpState != string(ompb.Decommissioned) }
	for _, disk := range memberDisks {
		isEmptied := isLeaving(disk, nodes) && !slices.ContainsFunc(nodesOf(disk, nodes), isStillNeeded)
		if !isEmptied {
			continue
		}

		// The disk may also hold om's database. Ask om to move it, and leave the disk to a later call until om has.
		omIsElsewhere := owner.vacate(disk.Path)
		if !omIsElsewhere {
			continue
		}
		err := s.set.Remove(ctx, disk.ID) // after an error, the next call tries again
		s.c.opts.Log.Warn().AnErr("error", err).Str("folder", disk.Path).
			Msg("the store no longer needs the data of this disk, and removes it")
	}
}

// retireNodes cleans up the datanodes that om still lists although their disks were removed or replaced. Left in
// service, they would affect om's choice of the erasure coding scheme. It is called periodically, and each call takes
// such a datanode one step further.
func (s *diskStore) retireNodes(ctx context.Context, nodes []client.NodeInfo, owner diskOwner) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	memberDisks := s.memberDisks()
	if slices.ContainsFunc(memberDisks, func(disk disks.Info) bool { return disk.Nodes == nil }) {
		return // the datanodes of a disk are not recorded yet, so any datanode may be on that disk
	}

	for _, node := range nodes {
		if !owner.mayRetire(node) { // in a cluster, the datanode may be another machine's business
			continue
		}
		if s.isNodeInUse(node, memberDisks) {
			continue
		}
		if err := s.advanceRetirement(ctx, node); err != nil {
			s.c.opts.Log.Debug().Err(err).Str("node", node.ID).
				Msg("the metadata server still has the datanode of a former disk")
		}
	}
}

// isNodeInUse reports whether a datanode is recorded on one of the store's disks, or is running here and taking writes.
// Merely running is not enough: the datanode of a replaced read-only disk goes on serving reads while it is retired.
func (s *diskStore) isNodeInUse(node client.NodeInfo, memberDisks []disks.Info) bool {
	if _, isRunning := s.c.nodes.byID.Load(node.ID); isRunning && !onlyReads(node) {
		return true
	}
	return slices.ContainsFunc(memberDisks, func(disk disks.Info) bool { return slices.Contains(disk.Nodes, node.ID) })
}

// advanceRetirement takes the next step in retiring a datanode. The first step is to decommission it, so that om
// rebuilds its data elsewhere. Once that is complete and the datanode has stopped, om is told to forget it. In between
// there is nothing to do.
func (s *diskStore) advanceRetirement(ctx context.Context, node client.NodeInfo) error {
	switch {
	case node.OpState == string(ompb.InService):
		return s.c.client.SetNodeState(ctx, node.ID, string(ompb.Decommissioning), time.Time{})
	case node.Health == "DEAD" && node.OpState == string(ompb.Decommissioned):
		return s.c.client.ForgetNode(ctx, node.ID)
	}
	return nil
}

// wasRemoved reports whether a datanode is on a disk that has left this machine.
func (s *diskStore) wasRemoved(n client.NodeInfo) bool {
	return slices.ContainsFunc(s.set.Status().Former,
		func(f disks.Former) bool { return slices.Contains(f.Nodes, n.ID) })
}
