package status

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// unreadableContainers does not wait until datanodes are dead, as the lists of lost objects and containers do.
func unreadableContainers(f *Facts) *ompb.Problem {
	n := f.Safety.GetUnreadableContainers()
	if n == 0 || f.namesLostData() || lostContainers(f) != nil {
		return nil
	}
	return ofContainers("containers-unreadable", ompb.Problem_ERROR, n, "container", "out of reach",
		"Some objects cannot be read, because too few of their copies or shards are available.",
		f.adviceForContainers())
}

func underReplicated(f *Facts) *ompb.Problem {
	n := f.Safety.GetShortContainers()
	if n == 0 {
		return nil
	}
	lack := "with too few copies"
	if f.Encoding.GetDegraded().GetContainers() > 0 {
		lack += " or shards"
	}
	return ofContainers("under-replicated", ompb.Problem_WARNING, n, "container", lack,
		"The objects in them survive the loss of fewer disks than they should.",
		f.choose(
			"Nothing, if enough datanodes are running: the copies are being made. Otherwise start or add datanodes. "+
				`If a whole machine is down, start or replace it. "ozone admin datanode decommission HOST" has its `+
				"data rebuilt on machines that hold them already.",
			"Nothing, if enough disks work: the copies are being made. Otherwise replace the lost disks, or add one.")+
			` If a repair lacks space, the problem "without a spare disk" names the disk: free space or add a disk.`)
}

const askBeforeStopping = `Wait, and ask "ozone admin ok-to-stop" before you take anything away. `

// unconfirmedCopies keeps the status from calling a store fine while it is not known that all copies exist.
func unconfirmedCopies(f *Facts) *ompb.Problem {
	if !f.Safety.GetUnknown() && f.Safety.GetUnconfirmedContainers() == 0 {
		return nil
	}
	meaning := "A write has failed, damage was reported, or the metadata server has not compared the copies yet."
	action := "Missing copies are made without a command."
	items := f.Safety.Silent
	if len(items) > 0 {
		meaning = "These have not answered the metadata server just now, or cannot use a disk, " +
			"so their copies do not count."
		action = f.checkSilent()
	} else if items = f.disksWithoutFreeSpace(); len(items) > 0 {
		meaning += " A full disk cannot close its containers, and copies are only compared after that."
		action += " If the warning stays, free space on these disks."
	}
	return problem("copies-in-doubt", ompb.Problem_WARNING, "The store may have too few copies", meaning,
		askBeforeStopping+action, items)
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

// laggingOMs reports oms that answer, but could not stand in for another one.
func laggingOMs(f *Facts) *ompb.Problem {
	if !f.Safety.GetShortMetadata() {
		return nil
	}
	for _, cause := range []check{unreachableOMs, foreignOMs, forgottenOMs, differingOMs} {
		if cause(f) != nil {
			return nil
		}
	}
	return problem("oms-behind", ompb.Problem_WARNING, "A metadata server has not caught up",
		"It has no vote yet, or does not follow the leader closely, so fewer metadata servers may fail.",
		askBeforeStopping+`If it lasts, see "ozone admin om roles" and the logs of the metadata servers.`, nil)
}
