package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// soonFull is how long before the forecast's date the status warns: enough to buy a disk.
const soonFull = 14 * 24 * time.Hour

// diskSpace returns the size and the free space of the disks that are in service. A replaced disk is not.
func (f *Facts) diskSpace() (capacity, free uint64) {
	isOutOfService := func(n fleet.Status) bool { return f.OutOfService[n.ID] }
	return fleet.Space(slices.DeleteFunc(slices.Clone(f.Datanodes), isOutOfService))
}

// fullAt predicts when uploads will begin to fail at the present rate of growth, in Unix nanoseconds. It returns 0 if
// there is nothing to predict: the store is not growing, is full already, or has space for ten years or more.
func (f *Facts) fullAt() int64 {
	if f.Growth <= 0 {
		return 0
	}
	seconds := float64(f.Usable.OnDisks) / f.Growth
	const tenYears = 10 * 365 * 24 * time.Hour
	if seconds <= 0 || seconds >= tenYears.Seconds() {
		return 0
	}
	return f.Now.Add(time.Duration(seconds * float64(time.Second))).UnixNano()
}

// space warns if the store is nearly full, or will be full soon at its present growth.
func space(f *Facts) *ompb.Problem {
	fullAtNs := f.fullAt() // 0 if the store is not expected to fill up
	isSoonFull := fullAtNs != 0 && time.Duration(fullAtNs-f.Now.UnixNano()) < soonFull
	if !f.Usable.NearFull() && !isSoonFull {
		return nil
	}

	detail := fmt.Sprintf("There is space for %s of objects, out of %s.",
		humanize.IBytes(f.Usable.Free), humanize.IBytes(f.Usable.Capacity))
	if isSoonFull {
		detail += fmt.Sprintf(" At the present rate the store will be full %s.", f.relative(time.Unix(0, fullAtNs)))
	}
	detail += f.explainUnusableSpace()
	if f.HistoryBytes > 0 {
		detail += fmt.Sprintf(" The history keeps %s of deleted and overwritten objects.",
			humanize.IBytes(f.HistoryBytes))
	}
	return f.withRemedies(problems.Found{Kind: problems.LowSpace, Detail: detail})
}

// explainUnusableSpace returns a sentence that explains why a store is short of space although its disks are not full.
// It returns "" unless most of the free disk space is unusable, as happens with disks of very unequal sizes.
func (f *Facts) explainUnusableSpace() string {
	usableFree := f.Usable.OnDisks
	unusableFree := f.Usable.Stranded
	if unusableFree <= usableFree {
		return ""
	}

	failureDomains := "disks and machines"
	if f.IsMultiDiskServer {
		failureDomains = "disks"
	}
	return fmt.Sprintf(" Another %s of the disks are free, but cannot be used: each object needs space on "+
		"several %s, and that space is on too few.", humanize.IBytes(unusableFree), failureDomains)
}

// shortfalls lists the disks that lack space, and how much. Repairs, removals and conversions wait for that space.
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
	return f.disksOutOfUse(problems.DisksWithoutInodes, func(reason string) bool { return reason == dnpb.NoInodes })
}

func unresponsiveDisks(f *Facts) *ompb.Problem {
	return f.disksOutOfUse(problems.DisksUnresponsive, func(reason string) bool { return reason != dnpb.NoInodes })
}

// disksOutOfUse returns a problem of the given kind that lists the disks that take no data although they have not
// failed. matches selects among them by the reason that the datanode reports. Without any such disk, the result is nil.
func (f *Facts) disksOutOfUse(kind problems.Kind, matches func(reason string) bool) *ompb.Problem {
	found := f.found(kind)
	for _, n := range f.Datanodes {
		if n.Health == fleet.Dead {
			continue
		}
		for _, d := range n.Disks {
			isOutOfUse := !d.Failed && d.Reason != ""
			if isOutOfUse && matches(d.Reason) {
				found.Add(n.Node.GetHost(), fmt.Sprintf("%s on %s: %s", d.Path, n.Node.GetHost(), d.Reason))
			}
		}
	}
	return found.IfAny()
}

// omDisk reports the oms whose disk is full, or returns nil if there are none.
func omDisk(f *Facts) *ompb.Problem {
	var fullOMs []string
	for _, om := range f.OMs {
		if om.DiskTrouble != "" {
			fullOMs = append(fullOMs, om.ID+": "+om.DiskTrouble)
		}
	}

	// A leader with a full disk refuses to store more. That is an error, which is reported even if the list is empty.
	if f.LeaderDiskFull {
		found := f.found(problems.MetadataDiskFull)
		found.Items = fullOMs
		return found.Problem()
	}
	// Full disks of followers are only a warning. Of returns nil for an empty list.
	return problems.OMDisksFull.Of(fullOMs...)
}

func undoWindow(f *Facts) *ompb.Problem {
	if f.UndoShortage == "" {
		return nil
	}
	where := "Space was short on " + f.UndoShortage + "."
	return problems.Found{Kind: problems.UndoWindowShrunk, Detail: where}.Problem()
}

// heldHistory reports the buckets whose history is kept although space is short. It stays quiet while deleted blocks
// are about to free space anyway, or the return of a disk may.
func heldHistory(f *Facts) *ompb.Problem {
	if len(f.UndoHeld) == 0 || f.Freeing || f.lacksHardware() {
		return nil
	}
	var flags []string
	path, isDeleted := strings.CutSuffix(f.UndoHeld[0], " --deleted")
	if isDeleted {
		flags = []string{"--deleted"}
	}
	purge := problems.Say("%q frees the most space at once, and erases all that an undo of that bucket could "+
		"bring back.", problems.Command("ozone sh bucket purge-history", path).WithFlags(flags...))
	return problems.Found{Kind: problems.HistoryHeld, Items: f.UndoHeld, AdviceAfter: purge}.Problem()
}

func lateTasks(f *Facts) *ompb.Problem {
	return problems.Found{Kind: problems.TasksLate, Items: f.LateTasks, AdviceBefore: f.reconnectAdvice()}.IfAny()
}
