package standalone

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// isNeeded reports whether a former disk has data that om has not rebuilt yet.
func isNeeded(f disks.Former, nodes []client.NodeInfo) bool {
	return slices.ContainsFunc(nodes, func(n client.NodeInfo) bool {
		return slices.Contains(f.Nodes, n.ID) && n.OpState != string(ompb.Decommissioned) && !n.Replaced
	})
}

// withNeededDisks shows former disks as leaving until their data are rebuilt, because a user pulls a disk that is
// unused or not listed. Such a disk is no member, so it has no id. list describes now.Disks, in the same order. nodes
// is empty if om does not answer.
func withNeededDisks(list []*ompb.StoreDisk, now disks.Status, nodes []client.NodeInfo) []*ompb.StoreDisk {
	const notRebuilt = "its data are not rebuilt yet; keep the disk"
	needed := slices.DeleteFunc(slices.Clone(now.Former), func(f disks.Former) bool { return !isNeeded(f, nodes) })
	for i, d := range now.Disks {
		isHere := func(f disks.Former) bool { return f.Path == d.Path || slices.Contains(f.Nodes, d.FoundNode) }
		switch {
		case d.ID != "":
		case slices.ContainsFunc(needed, isHere):
			list[i].State, list[i].Reason = client.DiskLeaving, notRebuilt
		case len(nodes) == 0 && d.Removed():
			list[i].State, list[i].Reason = client.DiskLeaving, "keep the disk while the metadata is not available"
		}
	}
	for _, f := range needed {
		if !slices.ContainsFunc(list, func(d *ompb.StoreDisk) bool { return d.Path == f.Path }) {
			list = append(list, &ompb.StoreDisk{Path: f.Path, State: client.DiskLeaving, Reason: notRebuilt})
		}
	}
	return list
}

// warnOfTightRemoval extends the problem about leaving disks if the objects seem not to fit on the others. That is an
// estimate: it assumes the default redundancy, and counts the data that objects share several times.
func warnOfTightRemoval(problems []*ompb.Problem, st *ompb.ClusterStatus) {
	const kept = 0.15 // the part of a disk that om's repairs leave free
	var capacity, usable float64
	for _, d := range st.Disks {
		if d.State == client.DiskOK {
			size, own := float64(d.CapacityBytes), float64(d.UsedBytes+d.FreeBytes)
			capacity, usable = capacity+size, usable+max(own-kept*size, own/2)
		}
	}
	i := slices.IndexFunc(problems, func(p *ompb.Problem) bool { return p.Kind == "disks-leaving" })
	shareSpace := capacity > 1.01*float64(st.CapacityBytes) // several folders are on one file system
	if i < 0 || capacity == 0 || shareSpace || st.RoomWhenEmptyBytes == 0 {
		return
	}
	room, stored := uint64(float64(st.RoomWhenEmptyBytes)*usable/capacity), st.ObjectBytes+st.PastBytes
	if stored > room {
		problems[i].Title += ", but the other disks seem too small"
		problems[i].Meaning = fmt.Sprintf("The removal will probably not finish. Objects and their history have %s, "+
			"and the other disks can hold about %s of objects if 15%% of each disk stays free.",
			humanize.IBytes(stored), humanize.IBytes(room))
	}
}
