package status

import (
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func underReplicated(f *Facts) *ompb.Problem {
	found := f.found(problems.UnderReplicated)
	found.Count = f.Safety.GetShortContainers()
	return found.IfAny()
}

// unconfirmedCopies keeps the status from calling a store fine while it is not known that all copies exist.
func unconfirmedCopies(f *Facts) *ompb.Problem {
	if !f.Safety.GetUnknown() && f.Safety.GetUnconfirmedContainers() == 0 {
		return nil
	}
	found := problems.Found{Kind: problems.CopiesUnconfirmed}
	switch full := f.disksWithoutFreeSpace(); {
	case silentDatanodes(f) != nil: // that problem is the cause, and names the datanodes
	case len(f.Safety.Silent) > 0:
		found.Items = f.Safety.Silent
	case len(full) > 0:
		found.Items = full
		found.Detail = "A full disk cannot close its containers, and copies are only compared after that."
		found.Then = "If the warning stays, free space on these disks."
	}
	return found.Problem()
}

// disksWithoutFreeSpace describes the disks of the working datanodes that have no space left at all.
func (f *Facts) disksWithoutFreeSpace() (disks []string) {
	for _, n := range f.working() {
		if n.Remaining == 0 {
			disks = append(disks, workingDisks(n)...)
		}
	}
	return disks
}

// laggingOMs reports that some oms answer, but have fallen too far behind to stand in for another om.
//
// The facts do not say how far behind each om is, so the check works by elimination. If the metadata has too few
// up-to-date copies, and no other problem of the oms explains why, then an om must be lagging.
func laggingOMs(facts *Facts) *ompb.Problem {
	hasTooFewCopies := facts.Safety.GetShortMetadata()
	if !hasTooFewCopies {
		return nil
	}
	for _, otherExplanation := range []check{unreachableOMs, foreignOMs, forgottenOMs, differingOMs} {
		if otherExplanation(facts) != nil {
			return nil
		}
	}
	return facts.found(problems.OMsBehind).Problem()
}
