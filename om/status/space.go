package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// soonFull is how long before the forecast's date the status warns: enough to buy a disk.
const soonFull = 14 * 24 * time.Hour

// diskSpace returns the size and the free space of the disks that are in service. A replaced disk is not.
func (f *Facts) diskSpace() (capacity, free uint64) {
	return fleet.Space(slices.DeleteFunc(slices.Clone(f.Datanodes), func(n fleet.Status) bool { return f.OutOf[n.ID] }))
}

// fullAt returns when uploads will fail at the present rate, in Unix nanoseconds; 0: not within ten years.
func (f *Facts) fullAt() int64 {
	if f.Growth <= 0 {
		return 0
	}
	seconds := float64(f.Usable.OnDisks) / f.Growth
	if seconds <= 0 || seconds >= 10*365*24*3600 {
		return 0
	}
	return f.Now.Add(time.Duration(seconds * float64(time.Second))).UnixNano()
}

func space(f *Facts) *ompb.Problem {
	full := f.fullAt()
	isSoonFull := full != 0 && time.Duration(full-f.Now.UnixNano()) < soonFull
	if !f.Usable.NearFull() && !isSoonFull {
		return nil
	}
	meaning := fmt.Sprintf("There is space for %s of objects, out of %s.",
		humanize.IBytes(f.Usable.Free), humanize.IBytes(f.Usable.Capacity))
	if isSoonFull {
		meaning += fmt.Sprintf(" At the present rate the store will be full %s.", f.relative(time.Unix(0, full)))
	}
	if f.Usable.Stranded > f.Usable.OnDisks {
		meaning += fmt.Sprintf(" Another %s of the disks are free, but cannot be used: each object needs space on "+
			"several %s, and that space is on too few.", humanize.IBytes(f.Usable.Stranded),
			f.choose("disks and machines", "disks"))
	}
	if f.Past > 0 {
		meaning += fmt.Sprintf(" The history keeps %s of deleted and overwritten objects.", humanize.IBytes(f.Past))
	}
	return problem("low-space", ompb.Problem_WARNING, "Space is running out", meaning, f.makeRoom(), nil)
}

// shortfalls names the disks for whose space repairs and removals wait, each with the missing bytes.
func (f *Facts) shortfalls() (items []string) {
	for _, short := range f.Encoding.GetShortfalls() {
		for _, n := range f.Datanodes {
			if n.ID == short.Node {
				disks := cmp.Or(strings.Join(workingDisks(n), ", "), n.Node.GetHost())
				items = append(items, fmt.Sprintf("%s lacks %s", disks, humanize.IBytes(short.Bytes)))
			}
		}
	}
	return items
}

func fullDisks(f *Facts) *ompb.Problem {
	full := f.disksOutOfUse(func(reason string) bool { return reason == dnpb.NoInodes })
	return warning("disks-without-room", plural(len(full), "disk")+" without room for new data",
		"Neither new objects nor copies of other containers can be stored there.",
		"Delete small files that do not belong to the store.", full)
}

func unresponsiveDisks(f *Facts) *ompb.Problem {
	disks := f.disksOutOfUse(func(reason string) bool { return reason != dnpb.NoInodes })
	return warning("disks-unresponsive", plural(len(disks), "disk")+" not responding",
		"Nothing new is stored there. The datanode has not declared a failure yet.",
		"Check that the disks work and are mounted.", disks)
}

// disksOutOfUse describes the disks that have not failed, but take no data for a matching reason.
func (f *Facts) disksOutOfUse(matches func(reason string) bool) (disks []string) {
	for _, n := range f.Datanodes {
		for _, d := range n.Disks {
			if !d.Failed && d.Reason != "" && matches(d.Reason) && n.Health != fleet.Dead {
				disks = append(disks, fmt.Sprintf("%s on %s: %s", d.Path, n.Node.GetHost(), d.Reason))
			}
		}
	}
	return disks
}

func omDisk(f *Facts) *ompb.Problem {
	var full []string
	for _, m := range f.OMs {
		if m.Disk != "" {
			full = append(full, m.ID+": "+m.Disk)
		}
	}
	if !f.OMFull {
		return warning("metadata-disk-full", plural(len(full), "metadata server")+" with a full disk",
			"It leaves leadership to the others, and exits when it cannot write.",
			"Free space on this disk.", full)
	}
	return problem("metadata-disk-full", ompb.Problem_ERROR, "The disk with the metadata is full",
		"The metadata server refuses everything that needs more space, "+
			"including deletions that it would have to keep for an undo.",
		f.choose("Free space on this disk, or make it larger.",
			"Free space on this disk, or restart the server with --metadata-dir and a folder on a disk that has room.")+
			` If an attack has filled it, "ozone undo" still works. `+
			"Deleting objects is no quick way out: it takes more space here before it frees any.", full)
}

func undoWindow(f *Facts) *ompb.Problem {
	if f.UndoShortage == "" {
		return nil
	}
	return problem("undo-window-shrunk", ompb.Problem_WARNING, "The undo window has shrunk", "Space is short on "+
		f.UndoShortage+", so deleted and overwritten objects were dropped early. Snapshots are kept.",
		"Add space, delete snapshots, or shorten the undo window of buckets that change much. "+
			"This warning ends an hour after the shortage.", nil)
}

func heldHistory(f *Facts) *ompb.Problem {
	if len(f.UndoHeld) == 0 || f.Freeing {
		return nil
	}
	return warning("history-held", "Deleted and overwritten objects take space that is short",
		"Those that were older than a day are kept for a day, even if writes fail.",
		`If the changes were an accident or an attack, run "ozone undo BUCKET". Otherwise `+
			`"ozone sh bucket purge-history `+f.UndoHeld[0]+`" frees the most space at once.`, f.UndoHeld)
}

func lateTasks(f *Facts) *ompb.Problem {
	return warning("tasks-late", "Background work has fallen behind", "Until it is done, space may not be freed.",
		f.bringBack()+"Solve the other problems of this list, because repairs and deletions may wait for them. "+
			"The log of the leading metadata server says if a task fails. "+
			"Otherwise give the metadata server a faster disk.",
		f.LateTasks)
}
