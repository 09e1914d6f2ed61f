package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// members returns how many oms the group has.
func (f *Facts) members() (n int) {
	for _, m := range f.OMs {
		if m.Member {
			n++
		}
	}
	return n
}

// majority says how many oms the cluster needs.
func (f *Facts) majority() string {
	if f.members() == 1 {
		return "Only one metadata server has the metadata. The cluster stops if it fails."
	}
	return fmt.Sprintf("The cluster stops if fewer than %d of %d metadata servers run.", f.members()/2+1, f.members())
}

// unreachableOMs reports the oms that do not answer, or have not joined the group.
func unreachableOMs(f *Facts) *ompb.Problem {
	down := problems.Found{Kind: problems.OMsDown, Detail: f.majority()}
	for _, m := range f.OMs {
		// A problem of the same host can be shown as the cause of this one. That is right only with "ozone server",
		// which starts an om together with the datanodes of its machine. Otherwise the om gets a host that matches no
		// other.
		host := "om " + m.ID
		name := m.ID
		if f.OfMachines {
			host = m.Host
			name += " on " + m.Host
		}
		switch {
		case m.Foreign != "": // foreignOMs reports it
		case !m.Member:
			down.Add(host, m.ID+" has not joined the others")
		case m.Configured && !m.Reachable:
			down.Add(host, name)
		}
	}
	return down.IfAny()
}

func foreignOMs(f *Facts) *ompb.Problem {
	var found []string
	for _, m := range f.OMs {
		if m.Foreign != "" {
			found = append(found, m.ID+": "+m.Foreign)
		}
	}
	return problems.Found{Kind: problems.ForeignOMs, Items: found, Detail: f.majority()}.IfAny()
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
	return problems.Found{Kind: problems.OMsNotConfigured, Items: unknown, Detail: f.majority()}.IfAny()
}

// metadataCopies reports if too few datanodes keep a current backup of the metadata.
func metadataCopies(f *Facts) *ompb.Problem {
	var lacking []string
	alive := 0
	outdated := 0
	tooSmall := 0
	for _, n := range f.Datanodes {
		if n.Health == fleet.Dead || f.OutOfService[n.ID] {
			continue
		}
		alive++
		name := fmt.Sprintf("%s (%s)", n.Node.GetHost(), n.ID)
		switch {
		case isTooSmallForBackups(n):
			tooSmall++
			lacking = append(lacking, fmt.Sprintf("%s: no disk has %s free, even when empty", name,
				humanize.IBytes(ombackup.MinFree)))
		case !n.HasDisk(0):
			lacking = append(lacking, name+": it has reported no working disk")
		case !n.HasDisk(ombackup.MinFree):
			lacking = append(lacking, fmt.Sprintf("%s: no disk has %s free", name, humanize.IBytes(ombackup.MinFree)))
		case n.OldBackup > 0:
			outdated++
			lacking = append(lacking, fmt.Sprintf("%s: its copy is %s old", name, n.OldBackup.Round(time.Second)))
		}
	}
	want := min(alive, f.Backups)
	// A datanode without space is passed over, and another one keeps the backup instead. A datanode with an outdated
	// copy is not replaced, so each of those is one backup less.
	withoutSpace := len(lacking) - outdated
	keepers := min(alive-withoutSpace, want)
	have := keepers - outdated
	if have >= want {
		return nil
	}
	found := problems.Found{Kind: problems.TooFewMetadataBackups, Items: lacking}
	found.Detail = fmt.Sprintf("%s should have one, and only %d do.", plural(want, "datanode"), have)
	if alive-tooSmall < want {
		found.First = fmt.Sprintf("Enlarge the disks that are too small to at least %s.",
			humanize.IBytes(2*ombackup.MinFree))
	}
	return found.IfAny()
}

// isTooSmallForBackups reports whether no deletion can free enough space for a backup on a datanode.
func isTooSmallForBackups(n fleet.Status) bool {
	if len(n.Disks) == 0 {
		return false
	}
	mayFit := func(d *dnpb.Disk) bool {
		isUnknown := d.Failed || d.Capacity == 0
		return isUnknown || diskspace.FreeWhenEmpty(d.Capacity) >= ombackup.MinFree
	}
	return !n.HasDisk(ombackup.MinFree) && !slices.ContainsFunc(n.Disks, mayFit)
}

func differingOMs(f *Facts) *ompb.Problem {
	var differing []string
	for _, m := range f.OMs {
		if m.Differs != "" {
			differing = append(differing, m.ID+": "+m.Differs)
		}
	}
	return problems.OMsDiffer.Of(differing...)
}

func replacedMetadata(f *Facts) *ompb.Problem {
	var aside []string
	for _, m := range f.OMs {
		for _, dir := range m.Replaced {
			aside = append(aside, m.ID+": "+dir)
		}
	}
	return problems.MetadataReplaced.Of(aside...)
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
