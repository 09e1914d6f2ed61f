package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// OutOfService returns notes about datanodes that run, but get no data because an administrator has said so.
func OutOfService(f *Facts) []*ompb.Note {
	var decommissioned, inMaintenance []fleet.Status
	for _, n := range f.Datanodes {
		switch {
		case f.isOutOfReach(n):
			continue
		case f.Left[n.ID] && !f.DisksNamed: // a server with several disks lists its removed disks itself
			decommissioned = append(decommissioned, n)
		case f.OutOfService[n.ID] && !f.Leaving[n.ID]: // out of service, but expected back
			inMaintenance = append(inMaintenance, n)
		}
	}
	return append(recommissionNote("datanodes-decommissioned", "Decommissioned", decommissioned),
		recommissionNote("datanodes-in-maintenance", "In maintenance", inMaintenance)...)
}

// recommissionNote returns a note that says how to bring the nodes back into service, or nil if there are no nodes. The
// command in the note names the nodes by id, because a host name would also stand for the disks that were removed from
// that host.
func recommissionNote(kind, state string, nodes []fleet.Status) []*ompb.Note {
	if len(nodes) == 0 {
		return nil
	}
	var hosts, ids []string
	for _, n := range nodes {
		hosts = append(hosts, n.Node.GetHost())
		ids = append(ids, n.ID)
	}
	slices.Sort(hosts)
	text := fmt.Sprintf(`%s, and so getting no new data: %s on %s. `+
		`To end this, run "ozone admin datanode recommission %s".`, state, plural(len(nodes), "running datanode"),
		strings.Join(slices.Compact(hosts), ", "), strings.Join(ids, " "))
	return []*ompb.Note{{Kind: kind, Text: text}}
}
