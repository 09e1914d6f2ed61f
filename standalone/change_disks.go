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
	if err := s.recommissionReturned(ctx); err != nil { // if this ran after a removal, it would undo the removal
		return err
	}
	add := op.Add
	if add != "" {
		add = filepath.Clean(add)
	}
	if op.Remove == "" {
		return s.addDisk(ctx, add, op.Force)
	}
	old, err := s.findDisk(op.Remove)
	if err != nil {
		return err
	}
	if err := s.checkRemovable(ctx, old, add); err != nil {
		return err
	}
	if add != "" {
		if err := s.addDisk(ctx, add, op.Force); err != nil {
			return err
		}
		if add == old.Path { // a disk at the same path has replaced the old one already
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

// checkRemovable returns an error unless the store can do without the disk old. replacement is the folder that is added
// in the same command, or "". The check comes before any change, so that a refused command can be repeated.
func (s *diskStore) checkRemovable(ctx context.Context, old disks.Info, replacement string) error {
	nodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	name := old.Path
	if sharesPath(old, s.memberDisks()) {
		name = old.ID
	}
	var staying []string
	for _, d := range s.memberDisks() {
		if d.Path == replacement && d.Trouble == nil {
			return ozerr.New(ozerr.InvalidRequest, "%s is in use and works; name the folder of the new disk. "+
				"If the new disk has joined the store already, run: ozone admin disk remove %s", replacement, name)
		}
		isReplaced := d.ID == old.ID || d.Path == replacement
		if !isReplaced && !isLeaving(d, nodes) {
			staying = append(staying, d.Path)
		}
	}
	if replacement != "" {
		staying = append(staying, replacement)
	}
	if err := s.set.CheckEnough(len(staying)); err != nil {
		return err
	}
	isNamed := func(path string) bool { return slices.Contains(s.folders(), path) }
	// A start finds added disks only through the label of a disk on the command line, so one of those must stay.
	if !slices.ContainsFunc(staying, isNamed) {
		return errLastNamed(old.Path, staying, replacement)
	}
	return nil
}

// errLastNamed refuses to remove old, the last disk that the server's command line names, and advises a restart that
// also names the disks that stay. If only the replacement stays, that restart adds it, and just the removal is left to
// do.
func errLastNamed(old string, staying []string, replacement string) error {
	then := "repeat the command"
	others := slices.DeleteFunc(staying, func(path string) bool { return path == replacement })
	if len(others) == 0 {
		others = []string{replacement}
		then = "run: ozone admin disk remove " + old
	}
	return ozerr.New(ozerr.InvalidRequest, "%s stays, because the command line of the server names no other disk. "+
		"Nothing was changed. Restart the server with the folders %[1]s %s, then %s",
		old, strings.Join(others, " "), then)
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

// addDisk adds a disk. If the disk was removed earlier or is being drained, its datanode is put back into service.
func (s *diskStore) addDisk(ctx context.Context, path string, force bool) error {
	nodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	if err := s.set.Add(ctx, path, force); err != nil {
		return err
	}
	s.reconcileDatanodes()
	for _, d := range s.memberDisks() {
		if d.Path != path {
			continue
		}
		for _, n := range nodesOf(d, nodes) {
			if n.OpState != string(ompb.InService) {
				if err := s.c.client.SetNodeState(ctx, n.ID, string(ompb.InService), time.Time{}); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// removeDisk removes a disk at once if it is lost or has no datanode. Otherwise it only begins to move the data away,
// and removeEmptied does the rest.
func (s *diskStore) removeDisk(ctx context.Context, old disks.Info) error {
	nodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	if old.Trouble != nil || len(nodesOf(old, nodes)) == 0 {
		return s.set.Remove(ctx, old.ID)
	}
	for _, n := range nodesOf(old, nodes) {
		if err := s.c.client.SetNodeState(ctx, n.ID, string(ompb.Decommissioning), time.Time{}); err != nil {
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

// removeEmptied removes the disks whose datanodes are decommissioned.
func (s *diskStore) removeEmptied(ctx context.Context, nodes []client.NodeInfo, owner diskOwner) {
	needed := func(n client.NodeInfo) bool { return n.OpState != string(ompb.Decommissioned) }
	memberDisks := s.memberDisks()
	if machineLeaves(memberDisks, nodes) {
		return
	}
	for _, d := range memberDisks {
		isEmptied := isLeaving(d, nodes) && !slices.ContainsFunc(nodesOf(d, nodes), needed)
		if isEmptied && owner.vacate(d.Path) {
			err := s.set.Remove(ctx, d.ID)
			s.c.opts.Log.Warn().AnErr("error", err).Str("folder", d.Path).
				Msg("the store no longer needs the data of this disk, and removes it")
		}
	}
}

// retireNodes takes the datanodes of removed and replaced disks out of service, so that they do not affect
// the choice of the erasure coding scheme, and asks om to forget them.
func (s *diskStore) retireNodes(ctx context.Context, nodes []client.NodeInfo, owner diskOwner) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	memberDisks := s.memberDisks()
	if slices.ContainsFunc(memberDisks, func(d disks.Info) bool { return d.Nodes == nil }) {
		return // the datanodes of a disk are not recorded yet, so any datanode may be on that disk
	}
	for _, n := range nodes {
		if !owner.mayRetire(n) {
			continue
		}
		_, runs := s.c.nodes.byID.Load(n.ID)
		isWritable := runs && !onlyReads(n)
		hasThisNode := func(d disks.Info) bool { return slices.Contains(d.Nodes, n.ID) }
		if isWritable || slices.ContainsFunc(memberDisks, hasThisNode) {
			continue
		}
		var err error
		switch {
		case n.OpState == string(ompb.InService):
			err = s.c.client.SetNodeState(ctx, n.ID, string(ompb.Decommissioning), time.Time{})
		case n.Health == "DEAD" && n.OpState == string(ompb.Decommissioned):
			err = s.c.client.ForgetNode(ctx, n.ID)
		}
		if err != nil {
			s.c.opts.Log.Debug().Err(err).Str("node", n.ID).
				Msg("the metadata server still has the datanode of a former disk")
		}
	}
}

// wasRemoved reports whether a datanode is on a disk that has left this machine.
func (s *diskStore) wasRemoved(n client.NodeInfo) bool {
	return slices.ContainsFunc(s.set.Status().Former,
		func(f disks.Former) bool { return slices.Contains(f.Nodes, n.ID) })
}
