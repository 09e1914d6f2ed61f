// Long work: what it is about, how far it is, and what it waits for.

package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// work returns the unfinished work, without rates. A Meter adds them.
func (f *Facts) work() []*ompb.Work {
	rebuild := cmp.Or(f.backlogWork(ompb.WorkRebuild), f.comingRebuild())
	removal := f.backlogWork(ompb.WorkRemoval)
	isBeingEmptied := func(n fleet.Status) bool { return removal.GetSubjects()[n.ID] != "" && !f.isOutOfReach(n) }
	if rebuild != nil && !slices.ContainsFunc(f.Datanodes, isBeingEmptied) {
		removal = nil // the disk is gone, as after a swap, so this is the same work as the rebuild
	}
	all := []*ompb.Work{
		f.restoreWork(),
		rebuild,
		removal,
		f.backlogWork(ompb.WorkConversion),
	}
	return append(slices.DeleteFunc(all, func(w *ompb.Work) bool { return w == nil }), f.Resyncs...)
}

func (f *Facts) backlogWork(kind string) *ompb.Work {
	b, exists := f.Backlogs[kind]
	if !exists {
		return nil
	}
	return &ompb.Work{
		Kind:     kind,
		Subjects: f.subjects(slices.Collect(maps.Keys(b.Nodes))),
		Done:     b.Done,
		Total:    b.Done + b.Left,
		WaitsFor: f.describeObstacle(b),
	}
}

// comingRebuild returns the rebuild that begins unless silent datanodes return.
func (f *Facts) comingRebuild() *ompb.Work {
	if len(f.UntilRebuild) == 0 {
		return nil
	}
	return &ompb.Work{
		Kind:     ompb.WorkRebuild,
		Subjects: f.subjects(slices.Collect(maps.Keys(f.UntilRebuild))),
		WaitsFor: f.describeObstacle(repair.Backlog{Obstacle: repair.NotDeadYet}),
	}
}

// restoreWork returns the progress of copying a backup's data to the disks, or nil if no restore is under way.
func (f *Facts) restoreWork() *ompb.Work {
	backup := f.Backup
	if !backup.GetRestoring() {
		return nil
	}

	total := backup.GetRestore().GetBytes()
	done := total - min(total, backup.BytesLeft) + f.Backlogs[ompb.WorkRestore].Partial
	work := &ompb.Work{Kind: ompb.WorkRestore, Done: min(done, total), Total: total}
	switch {
	case backup.Trouble != "":
		work.WaitsFor = "the backup: " + backup.Trouble
	case backup.Trial:
		// A trial restore serves objects straight from the backup, and copies nothing until it is told to.
		work.WaitsFor = `the command "ozone backup wait" or "ozone backup resume"`
	default:
		work.WaitsFor = f.describeObstacle(f.Backlogs[ompb.WorkRestore])
	}
	return work
}

// subjects maps the given datanode ids to names for the operator: "host:/path" for a datanode with a single disk,
// otherwise just "host".
func (f *Facts) subjects(ids []string) map[string]string {
	names := map[string]string{}
	for _, n := range f.Datanodes {
		if !slices.Contains(ids, n.ID) {
			continue
		}
		names[n.ID] = cmp.Or(n.Node.GetHost(), n.ID)
		if len(n.Disks) == 1 {
			names[n.ID] += ":" + n.Disks[0].Path
		}
	}
	return names
}

// describeObstacle says what holds up a backlog, in words that complete "The work waits for ...". It returns "" if
// nothing does.
func (f *Facts) describeObstacle(b repair.Backlog) string {
	switch b.Obstacle {
	case repair.Stopped:
		return `the command "ozone admin replicationmanager start"`
	case repair.NotDeadYet:
		soonest := slices.Min(slices.Collect(maps.Values(f.UntilRebuild)))
		mayReturn := func(id string) bool { return !f.Leaving[id] }
		if !slices.ContainsFunc(slices.Collect(maps.Keys(f.UntilRebuild)), mayReturn) {
			return fmt.Sprintf("the old %s to count as dead in %s", f.diskOrNode(), ompb.RoughDuration(soonest))
		}
		return fmt.Sprintf("the %s to return, or to count as dead in %s", f.diskOrNode(), ompb.RoughDuration(soonest))
	case repair.NoSpace:
		if lacking := f.shortfalls(); len(lacking) > 0 {
			return "free space: " + firstFew(lacking) + f.historyInTheWay()
		}
		return "more working " + f.diskOrNode() + "s with free space"
	case repair.AbsentMachine:
		return "the absent machine to return, or for a spare machine"
	case repair.NoSpare:
		return "a spare " + f.diskOrNode()
	case repair.FailedOrder:
		return "the next attempt, after this failure: " + b.Failure
	case repair.StillOpen:
		return "open containers to close"
	case repair.JustClosed:
		return "new data to be old enough for a conversion (mini.om.encoding.after)"
	case repair.NeedsRepair:
		return "a repair or a check of the same data"
	case repair.NoSource:
		return "a " + f.diskOrNode() + " with the missing data to return"
	}
	return ""
}

// historyInTheWay continues the words for work that lacks space, if the history holds a good part of it. The usable
// space counts that history as free, but it yields only to uploads.
func (f *Facts) historyInTheWay() string {
	history := f.Space.remedyForHistory(f.Space.use().History, true /* nameBucket */)
	var lacking uint64
	for _, short := range f.Encoding.GetShortfalls() {
		lacking += short.Bytes
	}
	if float64(history.bytes) <= worthFreeing*float64(lacking) {
		return ""
	}
	if f.lacksHardware() {
		history.action = problems.Say("keep them, and first bring back, replace or remove the absent %s.",
			f.diskOrNode())
	}
	return ". " + history.sentence(humanize.IBytes(history.bytes)).Text
}
