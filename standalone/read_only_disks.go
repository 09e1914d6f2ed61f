package standalone

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// A read-only disk is lost for the labels and the journal, but its datanode runs. That datanode reports its disk as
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

// tendReadOnly starts the datanodes that om needs of disks that were read-only when they were examined. It stops those
// of lost disks that om no longer needs, so that the disks can be unmounted.
func (s *diskStore) tendReadOnly(nodes []client.NodeInfo) {
	needed := func(id string) bool {
		return slices.ContainsFunc(nodes, func(n client.NodeInfo) bool {
			return n.ID == id && n.OpState != string(ompb.Decommissioned)
		})
	}
	for _, r := range s.running {
		if r.disk.Ended() != nil && isClosed(r.started) && !slices.ContainsFunc(r.nodes, needed) {
			r.stop()
		}
	}
	var offered []*disks.Disk // each is tried once; a disk that is examined again is another one
	for d, node := range s.set.FoundReadOnly() {
		_, runs := s.c.nodes.byID.Load(node)
		switch {
		case slices.Contains(s.offered, d):
		case s.running[d.Path] == nil && !runs && needed(node):
			s.startOn(d, true)
		default:
			continue
		}
		offered = append(offered, d)
	}
	s.offered = offered
}
