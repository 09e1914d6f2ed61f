package status

import (
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// working returns the datanodes that get new blocks if they have room.
func (f *Facts) working() (nodes []fleet.Status) {
	for _, n := range f.Datanodes {
		if f.shouldWork(n) && !f.Silent[n.ID] {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// shouldWork reports whether a datanode is in service, and works according to its heartbeats.
func (f *Facts) shouldWork(n fleet.Status) bool {
	return n.Health == fleet.Healthy && !f.OutOf[n.ID] && !fleet.AllFailed(n.Disks)
}

// silentDatanodes reports datanodes that do not count as down yet, unless they are named because of their copies.
func silentDatanodes(f *Facts) *ompb.Problem {
	if unconfirmedCopies(f) != nil {
		return nil
	}
	var silent []string
	for _, n := range f.Datanodes {
		if f.shouldWork(n) && f.Silent[n.ID] {
			silent = append(silent, fmt.Sprintf("%s (%s)", n.Node.GetHost(), n.ID))
		}
	}
	return warning("datanodes-silent", plural(len(silent), f.holder())+" not answering",
		"These have not answered the metadata server just now, or cannot use a disk.", f.checkSilent(), silent)
}

func (f *Facts) checkSilent() string {
	return f.choose("If it lasts, check their disks, and that the metadata server can reach their data ports.",
		"If it lasts, check these disks.")
}

func deadDatanodes(f *Facts) *ompb.Problem {
	var down []string
	for _, n := range f.Datanodes {
		if n.Health != fleet.Healthy && !f.OutOf[n.ID] {
			last := "no heartbeat since the metadata server started"
			if !n.Seen.IsZero() {
				last = "last heartbeat " + f.relative(n.Seen)
			}
			down = append(down, fmt.Sprintf("%s (%s), %s", n.Node.GetHost(), n.ID, last))
		}
	}
	return warning("datanodes-down", plural(len(down), "datanode")+" down",
		"Their copies are out of reach. After some minutes, they are made again from others, if there are any.",
		`Start them again. If a disk or machine was replaced, wait until its data has been copied, and run "ozone `+
			`admin datanode forget ID". Without that command, the old datanode is listed for a week by default.`, down)
}

func failedDisks(f *Facts) *ompb.Problem {
	var failed []string
	for _, n := range f.Datanodes {
		if f.Leaving[n.ID] && n.Health != fleet.Healthy {
			continue // its last report is outdated, and a new disk may be at that path
		}
		for _, d := range n.Disks {
			if d.Failed {
				failed = append(failed,
					strings.TrimSuffix(fmt.Sprintf("%s on %s: %s", d.Path, n.Node.GetHost(), d.Reason), ": "))
			}
		}
	}
	return warning("disks-failed", plural(len(failed), "disk")+" failed",
		"The contents are copied from other datanodes to other disks.",
		"Repair or replace the disks, and then restart their datanodes. The log of the datanode has the details.",
		failed)
}

func unadoptedDatanodes(f *Facts) *ompb.Problem {
	if f.Unused != nil {
		return problem("metadata-not-followed", ompb.Problem_ERROR, "The datanodes do not follow this metadata",
			"The metadata server that gave this status serves no clients.", f.Unused.Error(), f.Unadopted)
	}
	return warning("datanodes-not-adopted", plural(len(f.Unadopted), "datanode")+" not adopted",
		"They still follow the metadata from before the recovery, so they are not used.",
		"Run: "+ompb.AdoptCommand, f.Unadopted)
}

func foreignDatanodes(f *Facts) *ompb.Problem {
	title := plural(len(f.Foreign), "datanode") + " of another cluster"
	switch {
	case len(f.Foreign) == 0:
		return nil
	case len(f.Datanodes) > 0:
		return warning("foreign-datanodes", title, "They report to this cluster, but are ignored.",
			"Correct the addresses of the metadata servers in their settings.", f.Foreign)
	}
	return problem("only-foreign-datanodes", ompb.Problem_ERROR, title,
		"This cluster is new and has no datanodes. Perhaps the metadata servers have lost their metadata.",
		"If so, restore it (docs/guides/metadata-recovery.md): the objects are still on the datanodes. "+
			"Otherwise correct the settings.",
		f.Foreign)
}
