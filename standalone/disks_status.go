package standalone

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// status returns om's status, extended by the disks and their problems. It works even while om is down.
func (s *severalDisks) status(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	st, err := s.askForStatus(ctx, req)
	if err != nil {
		return nil, err
	}
	// The watch tracks which problems begin and end. om looks for no problems when it is asked about free space or for
	// a test of the disks, so the watch must not see those answers.
	if op := req.GetGetStatus(); op.RoomFor == nil && !op.TestDisks {
		s.problemWatch.Observe(st)
	}
	return &ompb.Response{Result: &ompb.Response_Status{Status: st}}, nil
}

// statusOrOutage returns the status, in which an om that does not answer is a problem.
func (s *severalDisks) statusOrOutage(ctx context.Context) *ompb.ClusterStatus {
	st, err := s.askForStatus(ctx, ompb.New(&ompb.GetStatus{}))
	if err != nil {
		return s.statusWithoutOM(err)
	}
	return st
}

// askForStatus returns om's status with the disks added, or only the status of the disks if om is known to be down.
func (s *severalDisks) askForStatus(ctx context.Context, req *ompb.Request) (*ompb.ClusterStatus, error) {
	if down := s.om.whyDown(); down != nil {
		return s.statusWithoutOM(down), nil
	}
	resp, err := s.om.Submit(ctx, req)
	if err != nil {
		return nil, err
	}
	nodes, err := s.c.client.ListNodes(ctx)
	if err != nil {
		return nil, err
	}
	return s.withDisks(resp.GetStatus(), nodes, nil), nil
}

func (s *severalDisks) statusWithoutOM(why error) *ompb.ClusterStatus {
	return s.withDisks(&ompb.ClusterStatus{Safety: safety.Unknown()}, nil, why)
}

// withDisks completes om's status with what only this process knows: the disks and their problems, the size of the
// journal, and om's restarts. It modifies status and returns it. whyOMDown is nil if om answers.
func (s *severalDisks) withDisks(status *ompb.ClusterStatus, nodes []client.NodeInfo,
	whyOMDown error) *ompb.ClusterStatus {
	status.Notes = append(status.Notes, s.om.restarts.notes()...)
	diskStatus := s.set.Status()
	if status.Use != nil {
		status.Use.Metadata += diskStatus.JournalBytes
	}
	for _, disk := range diskStatus.Disks {
		status.Disks = append(status.Disks, describeDisk(disk, nodes))
	}

	rebuilding := rebuildingPaths(diskStatus, nodes)
	om := omCondition{down: whyOMDown, outsideTablesDir: s.om.isOutsideTablesDir()}
	for _, finding := range s.problems(diskStatus, status.Disks, rebuilding, om) {
		status.Problems = append(status.Problems, finding.Problem())
	}
	status.Problems = problems.Arrange(status.Problems...)

	// Former disks are added only now, because s.problems needs status.Disks to match diskStatus.Disks one to one.
	status.Disks = showFormerDisksAsLeaving(status.Disks, diskStatus, nodes)
	for _, backgroundWork := range status.Work {
		nameDisks(backgroundWork, diskStatus)
	}
	return status
}

// nameDisks edits a report of om's background work, so that each datanode in it is shown as the path of its disk. om
// cannot always do that itself: it has no path for a disk that was already missing when om started.
func nameDisks(work *ompb.Work, status disks.Status) {
	displayNames := work.Subjects // of the datanodes that the work concerns, by id
	showAs := func(nodeIDs []string, path string) {
		for _, id := range nodeIDs {
			if isInReport := displayNames[id] != ""; isInReport {
				displayNames[id] = path
			}
		}
	}
	for _, removed := range status.Former {
		showAs(removed.Nodes, "the former "+removed.Path) // a new disk may have that path now
	}
	for _, disk := range status.Disks {
		showAs(disk.Nodes, disk.Path)
	}
}

// briefReason returns a few words for the operator on why a disk cannot be used.
func briefReason(trouble error) string {
	// ErrInUse blames another process for holding the folder's lock. But the holder may be this very server, which
	// cannot release its earlier lock while the disk hangs.
	if errors.Is(trouble, dirlock.ErrInUse) {
		return "it hangs, or " + trouble.Error()
	}
	// For a failed system call, a text like "input/output error" is enough. The log has the details.
	if errno, ok := errors.AsType[syscall.Errno](trouble); ok {
		return errno.Error()
	}
	return trouble.Error()
}

// describeDisk returns a disk as the status shows it. nodes are all datanodes that om knows.
func describeDisk(d disks.Info, nodes []client.NodeInfo) *ompb.StoreDisk {
	disk := &ompb.StoreDisk{Id: d.ID, Path: d.Path, State: client.DiskOK, Journal: d.Journal,
		CapacityBytes: d.Capacity, FreeBytes: d.Free}
	switch {
	case d.ID == "": // the folder is not part of the store, and Trouble always says why
		disk.State = client.DiskUnused
		disk.Reason = d.Trouble.Error()
	case d.Trouble != nil:
		disk.State = client.DiskLost
		disk.Reason = briefReason(d.Trouble)
	case isLeaving(d, nodes):
		disk.State = client.DiskLeaving
	}
	// The datanodes of one disk each have their own data, but share the free space. So only the used bytes add up.
	for _, n := range nodesOf(d, nodes) {
		hasReportedSpace := n.Capacity > 0
		if d.Trouble == nil && hasReportedSpace {
			disk.UsedBytes += n.Used
			disk.FreeBytes = n.Remaining
		}
	}
	return disk
}

// rebuildingPaths returns the paths to report as "rebuilding", because om has yet to recreate the data of a disk that
// has left the store. A removed disk is reported under its own path, and a replaced disk under that of its successor.
func rebuildingPaths(status disks.Status, nodes []client.NodeInfo) (paths []string) {
	// A successor may have been replaced in turn, so an unfinished rebuild is handed down the chain: from A to B to C.
	// One pass is enough, because status.Former lists the disks in the order in which they left.
	inheritsRebuild := map[string]bool{} // by disk id
	for _, former := range status.Former {
		isRebuilding := inheritsRebuild[former.ID] || hasDataToRebuild(former, nodes)
		if !isRebuilding {
			continue
		}
		if wasReplaced := former.Successor != ""; wasReplaced {
			inheritsRebuild[former.Successor] = true
		} else {
			paths = append(paths, former.Path)
		}
	}

	for _, disk := range status.Disks {
		if inheritsRebuild[disk.ID] {
			paths = append(paths, disk.Path)
		}
	}
	return paths
}

// omCondition is what the problems of the disks say about the om on this machine.
type omCondition struct {
	down             error // why om does not answer, if the store depends on this om
	outsideTablesDir bool  // om works outside the folder that the user has chosen with Options.TablesDir
}

// diskLinesByState returns a line of text for each disk, such as "/mnt/a: input/output error", for use in problem
// reports. The lines are grouped by the state of the disk, such as client.DiskLost.
//
// descriptions[i] must be the result of describeDisk for status.Disks[i].
func diskLinesByState(status disks.Status, descriptions []*ompb.StoreDisk) map[string][]string {
	lines := map[string][]string{}
	for i, disk := range descriptions {
		info := status.Disks[i]
		var line string
		switch {
		case disk.Reason == "": // the disk works, but a report may still name it, for example as leaving
			line = disk.Path
		case sharesPath(info, status.Disks):
			// The report will advise "ozone admin disk replace OLD NEW". OLD is normally a path, but this path is
			// ambiguous.
			line = fmt.Sprintf("%s (use this id as OLD), last seen at %s: %s", disk.Id, disk.Path, disk.Reason)
		case info.Removed():
			continue // a disk that was removed on purpose is no problem
		default:
			line = disk.Path + ": " + disk.Reason
		}
		lines[disk.State] = append(lines[disk.State], line)
	}
	return lines
}

// problems returns what "ozone admin status" should report about this machine's disks, its om and its journal.
//
// descriptions[i] must describe status.Disks[i]. rebuilding has the paths of the disks whose data om is rebuilding.
func (s *diskStore) problems(status disks.Status, descriptions []*ompb.StoreDisk, rebuilding []string,
	om omCondition) []problems.Found {
	findings := diskProblems(status, descriptions, rebuilding)

	if om.down != nil {
		findings = append(findings, problems.Found{
			Kind:         problems.MetadataUnavailable,
			Detail:       fmt.Sprintf("The reason: %v.", om.down),
			AdviceBefore: s.adviceForFullDisks(status), // shown before the standard advice
		})
	}
	if om.outsideTablesDir { // om's database is not in the folder that the user has chosen for it
		findings = append(findings, problems.Found{Kind: problems.TablesDisplaced, Items: []string{s.c.opts.TablesDir}})
	}

	// The advice for a blocked journal lists the disks that still work, which includes those that are being drained.
	working := slices.Concat(pathsInState(descriptions, client.DiskOK), pathsInState(descriptions, client.DiskLeaving))
	return append(findings, status.JournalProblems(working)...)
}

// diskProblems returns one finding for each kind of problem that affects at least one disk.
//
// descriptions[i] must describe status.Disks[i]. rebuilding has the paths of the disks whose data om is rebuilding.
func diskProblems(status disks.Status, descriptions []*ompb.StoreDisk, rebuilding []string) []problems.Found {
	reportLines := diskLinesByState(status, descriptions)
	candidates := []problems.Found{
		lostDisksProblem(status, descriptions, reportLines[client.DiskLost]),
		{Kind: problems.DisksRebuilding, Items: rebuilding, Hosts: rebuilding}, // within one server, Hosts are disks
		{Kind: problems.FoldersUnused, Items: reportLines[client.DiskUnused]},
		{Kind: problems.DisksLeaving, Items: reportLines[client.DiskLeaving]},
		// These disks are not named on the server's command line, so a restart might not find them.
		{Kind: problems.DisksNotNamed, Items: status.HardToFind},
	}
	affectsNoDisk := func(candidate problems.Found) bool { return len(candidate.Items) == 0 }
	return slices.DeleteFunc(candidates, affectsNoDisk)
}

// pathsInState returns the paths of the disks that are in the given state, such as client.DiskLost.
func pathsInState(allDisks []*ompb.StoreDisk, state string) (paths []string) {
	for _, disk := range allDisks {
		if disk.State == state {
			paths = append(paths, disk.Path)
		}
	}
	return paths
}

// lostDisksProblem builds the report about lost disks, from a line of text for each. Its kind depends on whether the
// store can survive that many losses.
func lostDisksProblem(status disks.Status, allDisks []*ompb.StoreDisk, lostLines []string) problems.Found {
	lostPaths := pathsInState(allDisks, client.DiskLost)

	// Hosts says which parts of the store are affected. Within one server, those are disks rather than machines.
	if len(lostLines) > status.ToleratedLosses {
		return problems.Found{Kind: problems.TooManyDisksLost, Items: lostLines, Hosts: lostPaths}
	}
	extraAdvice := adviceForReadOnlyMirror(status) // empty unless one of only two disks has turned read-only
	return problems.Found{Kind: problems.DisksLost, Items: lostLines, Hosts: lostPaths, AdviceAfter: extraAdvice}
}

// adviceForReadOnlyMirror tells the operator how to swap the bad disk when a store has two mirrored disks and one has
// turned read-only. In any other situation it returns no advice.
func adviceForReadOnlyMirror(status disks.Status) problems.Advice {
	isUnusedFolder := func(disk disks.Info) bool { return disk.ID == "" }
	memberDisks := slices.DeleteFunc(slices.Clone(status.Disks), isUnusedFolder)
	isMirror := len(memberDisks) == 2 && status.ToleratedLosses == 1
	isReadOnly := func(disk disks.Info) bool { return errors.Is(disk.Trouble, syscall.EROFS) }
	if !isMirror || !slices.ContainsFunc(memberDisks, isReadOnly) {
		return problems.Advice{}
	}

	// The advice involves a restart with only the good disk. That works only if the store has already switched to
	// writing to that disk alone. If writes are blocked, it has not.
	if writesAreBlocked := status.Stuck != nil; writesAreBlocked {
		return problems.Advice{}
	}
	return problems.Say("A read-only disk cannot be unmounted while the server reads it. Without a free drive "+
		"bay, wait until %q answers yes, stop the server, mount an empty disk at the same path, and start the "+
		"server. Keep the old disk until %q succeeds.", problems.Command("ozone admin ok-to-stop OLD"),
		problems.Command("ozone admin status --check"))
}

// adviceForFullDisks tells the operator how to get om running again if all working disks are too full for it.
// Otherwise it returns no advice.
func (s *diskStore) adviceForFullDisks(status disks.Status) problems.Advice {
	isUnusable := func(disk disks.Info) bool { return disk.Trouble != nil }
	working := slices.DeleteFunc(slices.Clone(status.Disks), isUnusable)

	hasSpaceForOM := func(disk disks.Info) bool { return disk.Free >= s.c.omReserve(disk.Capacity) }
	if len(working) == 0 || slices.ContainsFunc(working, hasSpaceForOM) {
		return problems.Advice{} // lack of space is not the problem
	}
	return problems.Say("Free space on the disks, which are all full, but delete no files of the store. " +
		"The metadata server then starts by itself.")
}
