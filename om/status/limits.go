package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// saturatedPercent is the share of its time from which a busy disk limits the store.
const saturatedPercent = 80

// Resources returns all that can limit a store. The kind of a note of Limits is "limited-by-" and one of these.
func Resources() []string { return []string{"disk", "link", "processors", "memory"} }

// Limits says what limits the speed of the store now. Requests that wait for a disk, a link or a processor hold
// memory, so memory is named only if nothing else is saturated.
func Limits(datanodes []fleet.Status, gateways []*ompb.AnnounceGateway) (notes []*ompb.Note) {
	names := map[string][]string{} // by resource
	for _, n := range datanodes {
		if n.Health != fleet.Healthy {
			continue
		}
		busy := saturatedDisks(n)
		names["disk"] = append(names["disk"], busy...)
		for _, g := range gateways {
			switch {
			case len(busy) > 0 || !slices.Contains(g.WaitsForDatanodes, n.ID):
				continue // the disk explains the wait, or the gateway does not wait for this datanode
			case g.HasLocalDatanodes: // there is no link between them
				names["processors"] = append(names["processors"], "the processors of the server")
			default:
				names["link"] = append(names["link"],
					fmt.Sprintf("the link between gateway %s and %s", g.Title(), n.Node.GetHost()))
			}
		}
	}
	for _, g := range gateways {
		isExplained := len(g.WaitsForDatanodes) > 0 || len(names["disk"]) > 0
		switch {
		case !g.WaitsForMemory || isExplained:
			continue
		case g.WaitsForProcessors:
			names["processors"] = append(names["processors"], "the processors of "+g.Title())
		default:
			names["memory"] = append(names["memory"], "the memory of "+g.Title())
		}
	}
	for _, resource := range Resources() {
		if all := names[resource]; len(all) > 0 {
			text := "The speed is limited by " + firstFew(all) + "."
			notes = append(notes, &ompb.Note{Kind: "limited-by-" + resource, Text: text})
		}
	}
	return notes
}

func saturatedDisks(n fleet.Status) (names []string) {
	for _, d := range n.Disks {
		if !d.Failed && d.BusyPercent >= saturatedPercent {
			names = append(names, fmt.Sprintf("the disk %s on %s (%d%% busy)", d.Path, n.Node.GetHost(), d.BusyPercent))
		}
	}
	return names
}

// firstFew lists up to three different names, and counts the others.
func firstFew(names []string) string {
	const shown = 3
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, " and ")
}
