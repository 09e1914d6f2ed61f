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

// Limits says what limits the speed of the store now. It returns one note for each kind of resource that is saturated.
func Limits(datanodes []fleet.Status, gateways []*ompb.AnnounceGateway) (notes []*ompb.Note) {
	found := bottlenecks{}
	for _, node := range datanodes {
		if node.Health == fleet.Healthy {
			found.examineDatanode(node, gateways)
		}
	}
	// The gateways come second, because a saturated disk also explains their waiting.
	for _, gateway := range gateways {
		found.examineGateway(gateway)
	}

	for _, resource := range Resources() {
		if names := found[resource]; len(names) > 0 {
			text := "The speed is limited by " + firstFew(names) + "."
			notes = append(notes, &ompb.Note{Kind: "limited-by-" + resource, Text: text})
		}
	}
	return notes
}

// bottlenecks names the saturated parts of a store, for each of the Resources.
type bottlenecks map[string][]string

func (b bottlenecks) add(resource string, names ...string) {
	b[resource] = append(b[resource], names...)
}

// examineDatanode records what slows down the requests to a datanode, if anything does.
func (b bottlenecks) examineDatanode(node fleet.Status, gateways []*ompb.AnnounceGateway) {
	if disks := saturatedDisks(node); len(disks) > 0 {
		b.add("disk", disks...)
		return
	}

	// The disks keep up. If a gateway still has to wait for this datanode, the cause lies between the two.
	for _, gateway := range gateways {
		if !slices.Contains(gateway.WaitsForDatanodes, node.ID) {
			continue
		}
		if gateway.HasLocalDatanodes { // both run in one process, so no network is involved
			b.add("processors", "the processors of the server")
		} else {
			b.add("link", fmt.Sprintf("the link between gateway %s and %s", gateway.Title(), node.Node.GetHost()))
		}
	}
}

// examineGateway records whether a gateway's own processors or memory slow it down.
//
// Requests hold memory while they wait for a disk, a link or a processor. So whatever the bottleneck, its symptom is
// that further requests queue for memory. Memory itself is blamed only if nothing else explains that queue.
func (b bottlenecks) examineGateway(gateway *ompb.AnnounceGateway) {
	if !gateway.WaitsForMemory {
		return
	}
	if len(gateway.WaitsForDatanodes) > 0 || len(b["disk"]) > 0 {
		return // the cause lies outside the gateway
	}

	if gateway.WaitsForProcessors {
		b.add("processors", "the processors of "+gateway.Title())
	} else {
		b.add("memory", "the memory of "+gateway.Title())
	}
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
