package local

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/local/disks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A disk that turns read-only is lost for the labels and the journal, but its datanode goes on. It reports its disk as
// failed, so om gives it no new blocks and rebuilds its data elsewhere, for which it is one of the sources.

// serveReads returns when ctx ends, or as soon as the failed disk of a datanode is anything but read-only.
func (s *diskStore) serveReads(ctx context.Context, disk *disks.Disk, d *datanode.Server) {
	if ctx.Err() != nil || !s.set.ReadOnly(ctx, disk, false) {
		return
	}
	d.StopWriting(disk.Ended())
	s.c.opts.Log.Warn().Str("folder", disk.Path).Msg("the disk is read-only; its data are still read")
	for ticks.Sleep(ctx, watchInterval) && s.set.ReadOnly(ctx, disk, true) {
	}
}

// onlyReads reports whether all disks of a datanode have failed.
func onlyReads(n client.NodeInfo) bool {
	return len(n.Disks) > 0 && !slices.ContainsFunc(n.Disks, func(d client.DiskInfo) bool { return !d.Failed })
}

// releaseReadOnly stops the datanodes of lost disks that om no longer needs, so that the disks can be unmounted.
func (s *diskStore) releaseReadOnly(nodes []client.NodeInfo) {
	for _, r := range s.running {
		needed := func(n client.NodeInfo) bool {
			return slices.Contains(r.nodes, n.ID) && n.OpState != string(ompb.Decommissioned)
		}
		if r.disk.Ended() != nil && isClosed(r.started) && !slices.ContainsFunc(nodes, needed) {
			r.stop()
		}
	}
}
