package status

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// members returns how many oms the group has.
func (f *Facts) members() (n int) {
	for _, m := range f.OMs {
		if m.Joined {
			n++
		}
	}
	return n
}

// describeQuorum says how many oms the cluster needs.
func (f *Facts) describeQuorum() string {
	if f.members() == 1 {
		return "Only one metadata server has the metadata. The cluster stops if it fails."
	}
	return fmt.Sprintf("The cluster stops if fewer than %d of %d metadata servers run.", f.members()/2+1, f.members())
}

// unreachableOMs reports the oms that do not answer, or have not joined the raft group.
func unreachableOMs(facts *Facts) *ompb.Problem {
	down := problems.Found{Kind: problems.OMsDown, Detail: facts.describeQuorum()}
	for _, om := range facts.OMs {
		host, name := facts.hostAndNameOf(om)
		switch {
		case om.Foreign != "": // it belongs to another cluster, which foreignOMs reports
		case !om.Joined:
			down.Add(host, om.ID+" has not joined the others")
		case om.Configured && !om.Reachable: // forgottenOMs reports those that are not in the settings
			down.Add(host, name)
		}
	}
	return down.IfAny()
}

// hostAndNameOf returns the host under which an om's problem is filed, and the name that the user sees for the om.
//
// The host matters because the status links problems that have the same host. For example, it shows "this machine is
// down" as the cause of "this om does not answer".
func (f *Facts) hostAndNameOf(om OM) (host, name string) {
	if f.IsServerCluster { // one command, "ozone server", runs the om together with the datanodes of its machine
		return om.Host, om.ID + " on " + om.Host
	}
	// The om is started on its own, so such a link would mislead. Prevent it with a host that no other problem has.
	return "om " + om.ID, om.ID
}

// foreignOMs reports the oms at whose address a server of another cluster answers. For this cluster, such an om is as
// good as down, so the report also says how many oms must keep running.
func foreignOMs(facts *Facts) *ompb.Problem {
	var items []string
	for _, om := range facts.OMs {
		if otherCluster := om.Foreign; otherCluster != "" {
			items = append(items, om.ID+": "+otherCluster)
		}
	}
	return problems.Found{Kind: problems.ForeignOMs, Items: items, Detail: facts.describeQuorum()}.IfAny()
}

// forgottenOMs reports the members of the raft group that the settings do not name.
func forgottenOMs(f *Facts) *ompb.Problem {
	var unknown []string
	for _, m := range f.OMs {
		switch {
		case m.Configured:
			continue
		case m.Reachable:
			unknown = append(unknown, m.ID+" is running")
		default:
			unknown = append(unknown, m.ID+" does not answer: ozone admin om decommission -nodeid "+m.ID)
		}
	}
	return problems.Found{Kind: problems.OMsNotConfigured, Items: unknown, Detail: f.describeQuorum()}.IfAny()
}

// metadataCopies reports a problem if too few datanodes keep an up-to-date backup of the metadata.
func metadataCopies(facts *Facts) *ompb.Problem {
	nodes := facts.surveyBackupNodes()
	wanted := min(facts.WantedBackups, nodes.inService)

	// om chooses the keepers of the backups among the datanodes that have space, and does not replace a keeper that
	// falls behind. If 3 backups are wanted, 5 datanodes have space and 1 backup is outdated, then 2 are up to date.
	keepers := min(wanted, nodes.withSpace)
	upToDate := keepers - nodes.outdated
	if upToDate >= wanted {
		return nil
	}

	found := problems.Found{Kind: problems.TooFewMetadataBackups, Items: nodes.complaints}
	found.Detail = fmt.Sprintf("%s should have one, and only %d do.", plural(wanted, "datanode"), upToDate)
	largeEnough := nodes.inService - nodes.tooSmall
	if largeEnough < wanted { // freeing space cannot solve the problem, so put this before the standard advice
		// A backup needs MinFree of free space, and not even an empty disk is entirely free. So advise a margin.
		const advisedDiskSize = 2 * ombackup.MinFree
		found.AdviceBefore = problems.Say("Enlarge the disks that are too small to at least %s.",
			humanize.IBytes(advisedDiskSize))
	}
	return found.IfAny()
}

// backupNodes counts the datanodes by their ability to keep a backup of the metadata.
type backupNodes struct {
	inService  int      // neither dead nor out of service; the other fields cover only these
	tooSmall   int      // would lack the space for a backup even if they were empty
	withSpace  int      // have the space for a backup
	outdated   int      // have the space, but their backup is too old
	complaints []string // one for each datanode that lacks the space or has an outdated backup
}

// surveyBackupNodes finds out which datanodes can keep a backup of the metadata, and what is wrong with the others.
func (f *Facts) surveyBackupNodes() (nodes backupNodes) {
	neededSpace := humanize.IBytes(ombackup.MinFree)
	complain := func(node fleet.Status, reason string) {
		nodes.complaints = append(nodes.complaints, fmt.Sprintf("%s (%s): %s", node.Node.GetHost(), node.ID, reason))
	}

	for _, node := range f.Datanodes {
		if node.Health == fleet.Dead || f.OutOfService[node.ID] {
			continue
		}
		nodes.inService++
		switch {
		case isTooSmallForBackups(node):
			nodes.tooSmall++
			complain(node, fmt.Sprintf("no disk has %s free, even when empty", neededSpace))
		case !node.HasDisk(0 /* minFree */):
			complain(node, "it has reported no working disk")
		case !node.HasDisk(ombackup.MinFree):
			complain(node, fmt.Sprintf("no disk has %s free beyond its reserve", neededSpace))
		case node.OldBackup > 0: // the age of the backup, which is set only if the backup is outdated
			nodes.withSpace++
			nodes.outdated++
			complain(node, fmt.Sprintf("its copy is %s old", node.OldBackup.Round(time.Second)))
		default:
			nodes.withSpace++
		}
	}
	return nodes
}

// isTooSmallForBackups reports whether all disks of a datanode are known to be too small for a backup of the metadata,
// even if they were empty.
func isTooSmallForBackups(node fleet.Status) bool {
	if len(node.Disks) == 0 { // nothing is known about its disks
		return false
	}
	hasEnoughFreeSpace := node.HasDisk(ombackup.MinFree)
	if hasEnoughFreeSpace {
		return false
	}

	for _, disk := range node.Disks {
		sizeIsUnknown := disk.Failed || disk.Capacity == 0
		if sizeIsUnknown || diskspace.FreeWhenEmpty(disk.Capacity) >= ombackup.MinFree {
			return false
		}
	}
	return true
}

// differingOMs reports the oms whose metadata differs from the leader's, each with a description of the difference.
func differingOMs(f *Facts) *ompb.Problem {
	var differing []string
	for _, m := range f.OMs {
		if m.Differs != "" {
			differing = append(differing, m.ID+": "+m.Differs)
		}
	}
	return problems.OMsDiffer.Of(differing...)
}

// replacedMetadata reports leftover directories with unusable metadata. An om that cannot use its metadata moves the
// directory aside, and fetches a fresh copy from the other oms. The operator should find the cause, and then delete the
// directory.
func replacedMetadata(f *Facts) *ompb.Problem {
	var leftovers []string
	for _, om := range f.OMs {
		for _, dirAndReason := range om.Quarantined {
			leftovers = append(leftovers, om.ID+": "+dirAndReason)
		}
	}
	return problems.MetadataReplaced.Of(leftovers...)
}

func missingLog(f *Facts) *ompb.Problem {
	if f.MissingLog == "" {
		return nil
	}
	return problems.MetadataLogMissing.Of(f.MissingLog)
}

// recoveryNotice is how long the status mentions a recovery.
const recoveryNotice = 24 * time.Hour

func recovered(f *Facts) *ompb.Problem {
	if f.Recovered.IsZero() || f.Now.Sub(f.Recovered) > recoveryNotice {
		return nil
	}
	when := "This was " + f.relative(f.Recovered) + "."
	return problems.Found{Kind: problems.MetadataRecovered, Detail: when}.Problem()
}
