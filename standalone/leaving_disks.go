package standalone

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// isNeeded reports whether a former disk has data that om has not rebuilt yet.
func isNeeded(f disks.Former, nodes []client.NodeInfo) bool {
	return slices.ContainsFunc(nodes, func(n client.NodeInfo) bool {
		isRebuilt := n.OpState == string(ompb.Decommissioned) || n.Replaced
		return slices.Contains(f.Nodes, n.ID) && !isRebuilt
	})
}

// withNeededDisks shows removed and replaced disks as leaving until their data are rebuilt elsewhere. If they were
// shown as unused or not at all, a user might unplug them too early. list describes now.Disks, in the same order. nodes
// is empty if om does not answer.
func withNeededDisks(list []*ompb.StoreDisk, now disks.Status, nodes []client.NodeInfo) []*ompb.StoreDisk {
	const notRebuilt = "its data are not rebuilt yet; keep the disk"
	needed := slices.DeleteFunc(slices.Clone(now.Former), func(f disks.Former) bool { return !isNeeded(f, nodes) })
	for i, d := range now.Disks {
		isHere := func(f disks.Former) bool { return f.Path == d.Path || slices.Contains(f.Nodes, d.FoundNode) }
		switch {
		case d.ID != "":
			continue // the disk is still part of the store
		case slices.ContainsFunc(needed, isHere):
			list[i].State = client.DiskLeaving
			list[i].Reason = notRebuilt
		case len(nodes) == 0 && d.Removed():
			list[i].State = client.DiskLeaving
			list[i].Reason = "keep the disk while the metadata is not available"
		}
	}
	for _, f := range needed {
		if !slices.ContainsFunc(list, func(d *ompb.StoreDisk) bool { return d.Path == f.Path }) {
			list = append(list, &ompb.StoreDisk{Path: f.Path, State: client.DiskLeaving, Reason: notRebuilt})
		}
	}
	return list
}
