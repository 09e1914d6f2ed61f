package standalone

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// A read-only disk counts as lost for the labels and the journal, but its datanode keeps running. The
// datanode reports the disk as failed, so om gives it no new blocks and rebuilds its data elsewhere.
// The datanode serves as one of the sources for that rebuild.

// serveWhileReadOnly lets the datanode of a failed disk serve reads while the disk is merely read-only. It
// returns when that is no longer so, or when ctx is done.
func (s *diskStore) serveWhileReadOnly(ctx context.Context, disk *disks.Disk, d *datanode.Server) {
	// The first probe is brief, so that the datanode of a hanging disk stops soon. Later probes wait longer, so that
	// one slow answer does not end the reads.
	if ctx.Err() != nil || !s.set.IsReadOnly(ctx, disk) {
		return
	}
	diskFailure := disk.Ended()
	d.StopWriting(diskFailure)
	s.c.opts.Log.Warn().Str("folder", disk.Path).Msg("the disk is read-only; its data are still read")
	for ticks.Sleep(ctx, watchInterval) {
		if !s.set.IsStillReadOnly(ctx, disk) {
			return
		}
	}
}

// onlyReads reports whether all disks of a datanode have failed.
func onlyReads(n client.NodeInfo) bool {
	return len(n.Disks) > 0 && !slices.ContainsFunc(n.Disks, func(d client.DiskInfo) bool { return !d.Failed })
}

// reconcileReadOnlyDisks runs the datanodes of read-only disks for just as long as om needs their data. nodes are the
// datanodes that om knows.
//
// A disk whose file system has turned read-only counts as failed, but om can still read from it while it rebuilds the
// data elsewhere. Afterwards the datanode must stop, so that the disk can be unmounted.
func (s *diskStore) reconcileReadOnlyDisks(nodes []client.NodeInfo) {
	isNeeded := func(nodeID string) bool {
		return slices.ContainsFunc(nodes, func(node client.NodeInfo) bool {
			return node.ID == nodeID && node.OpState != string(ompb.Decommissioned)
		})
	}

	for _, servers := range s.running {
		hasDiskFailed := servers.disk.Ended() != nil
		hasStarted := isClosed(servers.started) // only then are the ids of the datanodes known
		if !hasDiskFailed || !hasStarted {
			continue
		}
		if !slices.ContainsFunc(servers.nodes, isNeeded) {
			servers.stop()
		}
	}
	s.startOnReadOnlyDisks(isNeeded)
}

// startOnReadOnlyDisks starts the datanode of each read-only disk, if that datanode is needed and is not running yet.
//
// The function is called periodically, but tries each disk only once. From time to time, s.set examines a failed disk
// again and returns a new *disks.Disk for it, which allows another attempt.
func (s *diskStore) startOnReadOnlyDisks(isNeeded func(nodeID string) bool) {
	var tried []*disks.Disk // rebuilt in each call, to forget the disks that s.set no longer returns
	for disk, nodeID := range s.set.FoundReadOnly() {
		if slices.Contains(s.triedReadOnly, disk) {
			tried = append(tried, disk)
			continue
		}

		_, isNodeRunning := s.c.nodes.byID.Load(nodeID) // perhaps at another path
		isPathBusy := s.running[disk.Path] != nil       // perhaps with a datanode that is still stopping
		if isNodeRunning || isPathBusy {
			continue
		}
		if isNeeded(nodeID) {
			const readOnly = true
			s.startOn(disk, readOnly)
			tried = append(tried, disk)
		}
	}
	s.triedReadOnly = tried
}
