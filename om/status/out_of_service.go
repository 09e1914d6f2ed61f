package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// OutOfService returns notes about the datanodes that are running, but get no data because an administrator has taken
// them out of service: either for good (decommissioned), or for a while (in maintenance).
func OutOfService(facts *Facts) []*ompb.Note {
	// A single server with several disks runs one datanode for each disk, and reports its removed disks itself.
	serverReportsRemovedDisks := facts.IsMultiDiskServer

	var decommissioned, inMaintenance []fleet.Status
	for _, node := range facts.Datanodes {
		if facts.isOutOfReach(node) {
			continue
		}
		decommissionBegun := facts.Leaving[node.ID]
		decommissionFinished := facts.Left[node.ID]
		switch {
		case decommissionFinished && !serverReportsRemovedDisks:
			decommissioned = append(decommissioned, node)
		case facts.OutOfService[node.ID] && !decommissionBegun:
			inMaintenance = append(inMaintenance, node)
		}
	}
	return append(recommissionNote("datanodes-decommissioned", "Decommissioned", decommissioned),
		recommissionNote("datanodes-in-maintenance", "In maintenance", inMaintenance)...)
}

// recommissionNote returns a note that says how to bring datanodes back into service, or nil if nodes is empty. state
// opens the text, as in "In maintenance, and so getting no new data: 2 running datanodes on host1."
func recommissionNote(kind, state string, nodes []fleet.Status) []*ompb.Note {
	if len(nodes) == 0 {
		return nil
	}
	var hosts, ids []string
	for _, node := range nodes {
		hosts = append(hosts, node.Node.GetHost())
		ids = append(ids, node.ID)
	}
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)

	situation := fmt.Sprintf("%s, and so getting no new data: %s on %s.",
		state, plural(len(nodes), "running datanode"), strings.Join(hosts, ", "))
	// The command uses ids, because a host can have one datanode for each of its disks. Given the host's name, the
	// command would recommission them all, including the datanodes of disks that have been removed.
	remedy := problems.Say("To end this, run %q.", problems.Command("ozone admin datanode recommission", ids...))
	return []*ompb.Note{{Kind: kind, Text: situation + " " + remedy.Text, Commands: remedy.Commands}}
}
