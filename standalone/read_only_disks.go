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

// serveReads lets the datanode of a failed disk serve reads while the disk is merely read-only. It
// returns when that is no longer so, or when ctx is done.
func (s *diskStore) serveReads(ctx context.Context, disk *disks.Disk, d *datanode.Server) {
	// The first probe is brief, so that the datanode of a hanging disk stops soon. Later probes wait longer, so that
	// one slow answer does not end the reads.
	const brief = false
	const patient = true
	if ctx.Err() != nil || !s.set.ReadOnly(ctx, disk, brief) {
		return
	}
	d.StopWriting(disk.Ended())
	s.c.opts.Log.Warn().Str("folder", disk.Path).Msg("the disk is read-only; its data are still read")
	for ticks.Sleep(ctx, watchInterval) {
		if !s.set.ReadOnly(ctx, disk, patient) {
			return
		}
	}
}

// onlyReads reports whether all disks of a datanode have failed.
func onlyReads(n client.NodeInfo) bool {
	return len(n.Disks) > 0 && !slices.ContainsFunc(n.Disks, func(d client.DiskInfo) bool { return !d.Failed })
}

// tendReadOnly starts the datanode of each disk that was found to be read-only, if om still needs its data.
// It stops the datanodes of lost disks once om no longer needs them, so that the disks can be unmounted.
func (s *diskStore) tendReadOnly(nodes []client.NodeInfo) {
	isNeeded := func(id string) bool {
		return slices.ContainsFunc(nodes, func(n client.NodeInfo) bool {
			return n.ID == id && n.OpState != string(ompb.Decommissioned)
		})
	}
	for _, r := range s.running {
		runsOnLostDisk := r.disk.Ended() != nil && isClosed(r.started)
		if runsOnLostDisk && !slices.ContainsFunc(r.nodes, isNeeded) {
			r.stop()
		}
	}
	s.startOnReadOnlyDisks(isNeeded)
}

// startOnReadOnlyDisks starts the needed datanodes of read-only disks. Each Disk gets one attempt. A folder gets
// another attempt when it is examined again, because that creates a new Disk.
func (s *diskStore) startOnReadOnlyDisks(isNeeded func(node string) bool) {
	var tried []*disks.Disk // built anew, so that outdated Disks drop out
	for d, node := range s.set.FoundReadOnly() {
		if slices.Contains(s.triedReadOnly, d) {
			tried = append(tried, d)
			continue
		}
		_, runs := s.c.nodes.byID.Load(node)
		isStopped := s.running[d.Path] == nil && !runs
		if isStopped && isNeeded(node) {
			const readOnly = true
			s.startOn(d, readOnly)
			tried = append(tried, d)
		}
	}
	s.triedReadOnly = tried
}
