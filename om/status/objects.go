package status

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func missingObjects(f *Facts) *ompb.Problem {
	found := problems.Found{Kind: problems.ObjectsUnreadable, Items: f.Missing, More: f.MoreMissing}
	if slices.ContainsFunc(f.Jobs, func(j *ompb.JobStatus) bool { return j.Job == ompb.BackupJob }) {
		found.First = "Delete none of these objects yet: the store fetches them from its backup, normally within " +
			"minutes. That needs a working backup and space for the objects. If either was lacking, the next attempt " +
			"can take over an hour. The rest applies to objects that stay unreadable, or that the backup leaves out. "
	}
	found.First += f.bringBack()
	if f.Space.Versioned {
		found.Then = "In a bucket with versioning, only the id from that report deletes the lost version: " +
			`"ozone mc rm --version-id ID ALIAS/BUCKET/KEY".`
	}
	if f.Backup.GetLacking() && f.Backup.Restore != nil {
		found.Then += " If the restore has met damaged files, put good copies of them into the backup " +
			"(docs/reference/backup.md)."
	}
	return found.IfAny()
}

func missingPastVersions(f *Facts) *ompb.Problem {
	return problems.HistoryUnreadable.Of(f.MissingPast...)
}

// namesLostData reports whether another problem already names what cannot be read. Lost history must not hide an
// outage of datanodes.
func (f *Facts) namesLostData() bool {
	if len(f.Missing) > 0 {
		return true
	}
	return len(f.MissingPast) > 0 && f.allWork()
}

// unreadableContainers reports the containers that cannot be read, unless another problem already names the objects.
func unreadableContainers(f *Facts) *ompb.Problem {
	if f.namesLostData() {
		return nil
	}
	found := problems.Found{Kind: problems.ContainersUnreadable, First: f.bringBack()}
	if f.EnoughReported { // enough datanodes have reported for the replication manager's counts
		found.Count = f.Containers[string(evaluation.Missing)] + f.Containers[string(evaluation.Unhealthy)]
	}
	// The replication manager counts a loss only once the datanodes are dead. The census (f.Safety) sees it sooner.
	found.Count = max(found.Count, f.Safety.GetUnreadableContainers())
	if f.allWork() {
		found.Then = `The store repairs what it can, and "ozone admin check" names the objects that are damaged. ` +
			"A repair needs space for a copy of the container: if the disks are nearly full, free space first."
	}
	return found.IfAny()
}

func contradictedBlocks(f *Facts) *ompb.Problem {
	return problems.MetadataContradiction.Of(f.Contradictions...)
}

func massChanges(f *Facts) *ompb.Problem {
	return problems.MassChange.Of(f.MassChanges...)
}

// uploadProblem reports why uploads fail, wait, or get too few copies.
func uploadProblem(f *Facts) *ompb.Problem {
	var usable, full int
	var fullDisks []string
	for _, n := range f.working() {
		if n.Remaining > 0 && n.Space(f.MinFree).Available(diskspace.Upload) >= 0 {
			usable++
		} else {
			full++
			fullDisks = append(fullDisks, workingDisks(n)...)
		}
	}
	hasAllCopies := usable >= f.Replicas
	hasEnoughCopies := usable >= f.Least && full == 0 // only failed datanodes excuse fewer copies, full ones do not
	lacksOnlySpace := usable+full >= f.Replicas
	seemsWritable := hasAllCopies || hasEnoughCopies

	found := f.found(problems.SafeMode) // uploads fail for lack of datanodes, unless a case below knows better
	found.Detail = fmt.Sprintf("Each object should get %s, and %s can accept data.",
		english.Plural(f.Replicas, "copy", "copies"), plural(usable, f.holder()))
	switch {
	case seemsWritable && f.Refusal != nil:
		// The allocator refuses all the same: the datanodes may be on one machine, or too few for the parity.
		found.Detail = fmt.Sprintf("Uploads fail: %s.", ozerr.ToProto(f.Refusal).GetMessage())
		if errors.Is(f.Refusal, ozerr.DiskFull) {
			return f.storeFull(fullDisks, found.Detail)
		}
	case hasAllCopies:
		return nil
	case hasEnoughCopies:
		found.Kind = problems.WritesDegraded
	case lacksOnlySpace && f.Freeing:
		return f.found(problems.WritesWaitForSpace).Problem()
	case lacksOnlySpace:
		return f.storeFull(fullDisks, found.Detail)
	}
	return found.Problem()
}

func (f *Facts) storeFull(fullDisks []string, detail string) *ompb.Problem {
	found := problems.Found{Kind: problems.StoreFull, Items: fullDisks, Detail: detail}
	if f.Balancing {
		found.First = "The balancer is moving data to emptier disks, which may free space within minutes. " +
			"The rest applies if the store stays full. "
	}
	return f.withRemedies(found)
}

// workingDisks describes the disks of a datanode that have not failed.
func workingDisks(n fleet.Status) (disks []string) {
	for _, d := range n.Disks {
		if !d.Failed {
			disks = append(disks, d.Path+" on "+n.Node.GetHost())
		}
	}
	return disks
}

// shardsWithoutSpare reports the containers whose repair or conversion waits for a datanode with free space.
func shardsWithoutSpare(f *Facts) *ompb.Problem {
	n := f.Encoding.GetWithoutSpare() + f.Encoding.GetWaitingFor()[string(evaluation.ForDatanodes)]
	if !f.EnoughReported || n == 0 {
		return nil
	}
	found := f.found(problems.NoSpareDisk)
	found.Count = n
	found.First = f.bringBack()
	found.Items = f.shortfalls()
	if len(found.Items) > 0 {
		found.Detail = "They do not all fit, so they stop before they take the space for uploads."
	}
	return found.Problem()
}

// exposedShards reports the containers that have too many copies or shards on one machine or in one rack.
func exposedShards(f *Facts) *ompb.Problem {
	exposed := f.Encoding.GetExposed()
	if f.OfMachines && f.canSpread() {
		// Mis-replicated containers count too, although they may survive the loss of one machine. An operator who waits
		// for a good status before the next step expects all the redundancy that the machines allow.
		exposed = max(exposed, f.Containers[string(evaluation.MisReplicated)])
	}
	if !f.EnoughReported || exposed == 0 {
		return nil
	}
	e := f.Encoding
	all := e.Replicated.GetContainers() + e.Waiting.GetContainers() + e.Encoded.GetContainers() +
		e.Degraded.GetContainers()
	detail := fmt.Sprintf("The store has %s.", plural(int(max(all, exposed)), "container"))
	return problems.Found{Kind: problems.ShardsConcentrated, Count: exposed, Detail: detail}.Problem()
}

// canSpread reports whether every working datanode has space for data that moves only to be safer.
func (f *Facts) canSpread() bool {
	isFull := func(n fleet.Status) bool { return n.Space(f.MinFree).Available(diskspace.Balancing) <= 0 }
	return !slices.ContainsFunc(f.working(), isFull)
}
