package status

import (
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// isSlow reports whether a datanode works, but one of the gateways finds it far slower than the others.
func isSlow(n fleet.Status, gateways []*ompb.AnnounceGateway) bool {
	names := func(g *ompb.AnnounceGateway) bool { return slices.Contains(g.SlowDatanodes, n.ID) }
	return isUp(n) && slices.ContainsFunc(gateways, names)
}

// diskPaths lists the folders of a datanode.
func diskPaths(n fleet.Status) string {
	var paths []string
	for _, d := range n.Disks {
		paths = append(paths, d.Path)
	}
	return strings.Join(paths, ", ")
}

func slowDisks(f *Facts) *ompb.Problem {
	slow := f.found(problems.DisksSlow)
	for _, n := range f.Datanodes {
		if f.shouldWork(n) && isSlow(n, f.Gateways) {
			slow.Add(f.failureDomain(n), diskPaths(n)+" on "+n.Node.GetHost())
		}
	}
	return slow.IfAny()
}
