package standalone

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// hasDataToRebuild reports whether a former disk has data that om has not rebuilt yet.
func hasDataToRebuild(f disks.Former, nodes []client.NodeInfo) bool {
	return slices.ContainsFunc(nodes, func(n client.NodeInfo) bool {
		isRebuilt := n.OpState == string(ompb.Decommissioned) || n.Replaced
		return slices.Contains(f.Nodes, n.ID) && !isRebuilt
	})
}

// showFormerDisksAsLeaving adjusts the table of disks that the operator sees, and returns it. A former disk, one that
// was removed or replaced, is still needed until om has rebuilt its data elsewhere. If it were shown as unused or not
// at all, the operator might unplug it too early. So it is shown as leaving.
//
// rows[i] must describe status.Disks[i]. nodes is empty if om does not answer.
func showFormerDisksAsLeaving(rows []*ompb.StoreDisk, status disks.Status, nodes []client.NodeInfo) []*ompb.StoreDisk {
	const notRebuilt = "its data are not rebuilt yet; keep the disk"
	var stillNeeded []disks.Former
	for _, former := range status.Former {
		if hasDataToRebuild(former, nodes) {
			stillNeeded = append(stillNeeded, former)
		}
	}

	// A former disk that is still mounted has a row as an unused folder. Correct that row.
	for i, folder := range status.Disks {
		if isPartOfStore := folder.ID != ""; isPartOfStore {
			continue
		}
		// The disk is recognized by its old path or, if it has moved, by the id of the datanode found in the folder.
		isInFolder := func(former disks.Former) bool {
			return former.Path == folder.Path || slices.Contains(former.Nodes, folder.FoundNode)
		}
		switch {
		case slices.ContainsFunc(stillNeeded, isInFolder):
			rows[i].State = client.DiskLeaving
			rows[i].Reason = notRebuilt
		case len(nodes) == 0 && folder.Removed(): // only om could tell whether the disk is needed
			rows[i].State = client.DiskLeaving
			rows[i].Reason = "keep the disk while the metadata is not available"
		}
	}

	// A needed disk that is no longer mounted has no row yet, so add one with its old path. This goes by the path
	// alone, so a disk that has moved is listed under both paths.
	for _, former := range stillNeeded {
		if !slices.ContainsFunc(rows, func(row *ompb.StoreDisk) bool { return row.Path == former.Path }) {
			rows = append(rows, &ompb.StoreDisk{Path: former.Path, State: client.DiskLeaving, Reason: notRebuilt})
		}
	}
	return rows
}
