package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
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

func unreachableOMs(f *Facts) *ompb.Problem {
	var down []string
	for _, m := range f.OMs {
		switch {
		case m.Foreign != "":
		case !m.Member:
			down = append(down, m.ID+" has not joined the others")
		case m.Configured && !m.Reachable:
			down = append(down, m.ID)
		}
	}
	meaning := fmt.Sprintf(
		"The cluster stops if fewer than %d of %d metadata servers run.", f.members()/2+1, f.members())
	if f.members() == 1 {
		meaning = "Only one metadata server has the metadata. The cluster stops if it fails."
	}
	return warning("oms-down", plural(len(down), "metadata server")+" down", meaning,
		"Start every metadata server again. If its machine runs, its log says what is wrong. "+
			"One with an empty directory copies the metadata from the others.", down)
}

func foreignOMs(f *Facts) *ompb.Problem {
	var found []string
	for _, m := range f.OMs {
		if m.Foreign != "" {
			found = append(found, m.ID+": "+m.Foreign)
		}
	}
	return warning("foreign-oms", plural(len(found), "metadata server")+" of another cluster",
		fmt.Sprintf("They answer at addresses of this cluster, but are ignored. "+
			"The cluster stops if fewer than %d of its %d metadata servers run.", f.members()/2+1, f.members()),
		"Correct the addresses if these metadata servers belong to another store. "+
			"Otherwise start them again with an empty directory and the settings of this cluster.", found)
}

func forgottenOMs(f *Facts) *ompb.Problem {
	var unknown []string
	for _, m := range f.OMs {
		switch {
		case m.Configured:
		case m.Reachable:
			unknown = append(unknown, m.ID+" is running")
		default:
			unknown = append(unknown, m.ID+" does not answer: ozone admin om decommission -nodeid "+m.ID)
		}
	}
	return warning("oms-not-configured", plural(len(unknown), "metadata server")+" not in the settings",
		fmt.Sprintf(
			"Every member of the group counts, so %d of %d metadata servers must run.", f.members()/2+1, f.members()),
		"Remove metadata servers that no longer exist, with the command above. "+
			"Add the others to ozone.om.nodes on every server.",
		unknown)
}

func metadataCopies(f *Facts) *ompb.Problem {
	var lacking []string
	alive, late, small := 0, 0, 0
	for _, n := range f.Datanodes {
		if n.Health == fleet.Dead || f.OutOf[n.ID] {
			continue
		}
		alive++
		name := fmt.Sprintf("%s (%s)", n.Node.GetHost(), n.ID)
		switch {
		case isTooSmallForBackups(n):
			small++
			lacking = append(lacking, fmt.Sprintf("%s: no disk has %s free, even when empty", name,
				humanize.IBytes(ombackup.MinRoom)))
		case !n.HasDisk(0):
			lacking = append(lacking, name+": it has reported no working disk")
		case !n.HasDisk(ombackup.MinRoom):
			lacking = append(lacking, fmt.Sprintf("%s: no disk has %s free", name, humanize.IBytes(ombackup.MinRoom)))
		case n.OldBackup > 0:
			late++
			lacking = append(lacking, fmt.Sprintf("%s: its copy is %s old", name, n.OldBackup.Round(time.Second)))
		}
	}
	want := min(alive, f.Backups)
	have := min(alive-(len(lacking)-late), want) - late
	if have >= want {
		return nil
	}
	action := "Free space on the datanodes, or see their logs."
	if alive-small < want {
		action = fmt.Sprintf("Enlarge the disks that are too small to at least %s.",
			humanize.IBytes(2*ombackup.MinRoom))
	}
	return warning("too-few-metadata-backups", "The metadata has too few copies", fmt.Sprintf(
		"%s should keep a current copy, in case every metadata server is lost. Only %d do.",
		plural(want, "datanode"), have),
		action+" Until then, make backups: ozone admin om backup DIRECTORY.", lacking)
}

// isTooSmallForBackups reports whether no deletion can make room for a backup on a datanode.
func isTooSmallForBackups(n fleet.Status) bool {
	mayFit := func(d *dnpb.Disk) bool {
		isUnknown := d.Failed || d.Capacity == 0
		return isUnknown || diskspace.FreeWhenEmpty(d.Capacity) >= ombackup.MinRoom
	}
	return len(n.Disks) > 0 && !n.HasDisk(ombackup.MinRoom) && !slices.ContainsFunc(n.Disks, mayFit)
}

func differingOMs(f *Facts) *ompb.Problem {
	var differing []string
	for _, m := range f.OMs {
		if m.Differs != "" {
			differing = append(differing, m.ID+": "+m.Differs)
		}
	}
	if len(differing) == 0 {
		return nil
	}
	return problem("oms-differ", ompb.Problem_ERROR, "The metadata servers have different metadata",
		"They have applied the same changes, but their rows differ from the leader's. Some answers may be wrong.",
		"Start all metadata servers. "+
			"One that differs from the quorum exits, and gets the metadata of the others at its next start.",
		differing)
}

func replacedMetadata(f *Facts) *ompb.Problem {
	var aside []string
	for _, m := range f.OMs {
		for _, dir := range m.Replaced {
			aside = append(aside, m.ID+": "+dir)
		}
	}
	return warning("metadata-replaced", "Metadata was replaced",
		"A metadata server could not use its metadata, moved it aside and got that of the others.",
		"Read the reason, and check the disk if there was damage. Then delete these directories.", aside)
}

// recoveryNotice is how long the status mentions a recovery.
const recoveryNotice = 24 * time.Hour

func recovered(f *Facts) *ompb.Problem {
	if f.Recovered.IsZero() || f.Now.Sub(f.Recovered) > recoveryNotice {
		return nil
	}
	return problem("metadata-recovered", ompb.Problem_WARNING, "The metadata was restored or recovered",
		"This was "+f.relative(f.Recovered)+
			". Objects that were written after the copy was made are not listed.",
		"Repeat recent uploads if some are missing. This message disappears after a day.", nil)
}
