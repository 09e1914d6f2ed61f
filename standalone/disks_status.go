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
		s.watch.Observe(st)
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
	if down := s.om.trouble(); down != nil {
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

// withDisks adds the disks and their problems to a status. down is why om does not answer, or nil.
func (s *severalDisks) withDisks(st *ompb.ClusterStatus, nodes []client.NodeInfo, down error) *ompb.ClusterStatus {
	st.Notes = append(st.Notes, s.om.restarts.notes()...)
	now := s.set.Status()
	if st.Use != nil {
		st.Use.Metadata += now.JournalBytes
	}
	for _, d := range now.Disks {
		st.Disks = append(st.Disks, describeDisk(d, nodes))
	}
	ofDisks := s.problems(now, st.Disks, rebuildingPaths(now, nodes),
		omCondition{down: down, displaced: s.om.displaced()})
	st.Disks = withNeededDisks(st.Disks, now, nodes)
	for _, found := range ofDisks {
		st.Problems = append(st.Problems, found.Problem())
	}
	for _, w := range st.Work {
		nameDisks(w, now)
	}
	st.Problems = problems.Arrange(st.Problems...)
	return st
}

// nameDisks makes a report of om's background work show the path of each datanode's disk. om itself knows no path of a
// disk that has been missing since its start.
func nameDisks(w *ompb.Work, now disks.Status) {
	showAs := func(nodes []string, path string) {
		for _, id := range nodes {
			if w.Subjects[id] != "" {
				w.Subjects[id] = path
			}
		}
	}
	for _, f := range now.Former {
		showAs(f.Nodes, f.Path)
	}
	for _, d := range now.Disks {
		showAs(d.Nodes, d.Path)
	}
}

// reason returns why a disk cannot be used, in a few words. If a system call has failed, its error is the reason, and
// the chain of operations that led to the call is left to the log.
func reason(trouble error) string {
	if errors.Is(trouble, dirlock.ErrInUse) { // a disk that hangs cannot release the lock of this server
		return "it hangs, or " + trouble.Error()
	}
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
	case d.ID == "":
		disk.State = client.DiskUnused
		disk.Reason = d.Trouble.Error()
	case d.Trouble != nil:
		disk.State = client.DiskLost
		disk.Reason = reason(d.Trouble)
	case isLeaving(d, nodes):
		disk.State = client.DiskLeaving
	}
	// The datanodes of one disk each have their own data, but share the free space. So only the used bytes add up.
	for _, n := range nodesOf(d, nodes) {
		if d.Trouble == nil && n.Capacity > 0 {
			disk.UsedBytes += n.Used
			disk.FreeBytes = n.Remaining
		}
	}
	return disk
}

// rebuildingPaths returns the paths of the replaced or removed disks whose data om has not rebuilt yet. A path is
// listed even before om notices that the old datanode is dead.
func rebuildingPaths(now disks.Status, nodes []client.NodeInfo) (paths []string) {
	// If A was replaced by B, and B by C, the data of A are reported under the path of C. Former has A before B.
	awaitsData := map[string]bool{} // the ids of the disks whose predecessor is not rebuilt yet
	for _, former := range now.Former {
		if !awaitsData[former.ID] && !isNeeded(former, nodes) {
			continue
		}
		if former.Successor != "" {
			awaitsData[former.Successor] = true
		} else {
			paths = append(paths, former.Path)
		}
	}
	for _, d := range now.Disks {
		if awaitsData[d.ID] {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// omCondition is what the problems of the disks say about the om on this machine.
type omCondition struct {
	down      error // why om does not answer, if the store depends on this om
	displaced bool  // om works outside the folder that the user has chosen with Options.TablesDir
}

// itemsByState describes the disks for the items of problems. list describes now.Disks, in the same order.
func itemsByState(now disks.Status, list []*ompb.StoreDisk) map[string][]string {
	items := map[string][]string{}
	for i, d := range list {
		if d.Reason == "" { // the disk works
			items[d.State] = append(items[d.State], d.Path)
		} else if sharesPath(now.Disks[i], now.Disks) { // the path would be ambiguous in the advised command
			items[d.State] = append(items[d.State], fmt.Sprintf("%s (use this id as OLD), last seen at %s: %s",
				d.Id, d.Path, d.Reason))
		} else if !now.Disks[i].Removed() { // a disk that was removed on purpose is no problem
			items[d.State] = append(items[d.State], d.Path+": "+d.Reason)
		}
	}
	return items
}

// problems returns the problems of the disks. list describes current.Disks, in the same order. filling has the paths of
// the disks whose data are being rebuilt.
func (s *diskStore) problems(current disks.Status, list []*ompb.StoreDisk, filling []string,
	om omCondition) []problems.Found {
	items := itemsByState(current, list)
	lost := problems.Found{Kind: problems.TooManyDisksLost, Items: items[client.DiskLost]}
	for _, d := range list {
		if d.State == client.DiskLost {
			lost.Hosts = append(lost.Hosts, d.Path)
		}
	}
	if len(lost.Items) <= current.ToleratedLosses { // the store survives this many losses, so the problem is milder
		lost.Kind = problems.DisksLost
		lost.Then = adviceForReadOnlyMirror(current)
	}
	all := []problems.Found{
		lost,
		{Kind: problems.DisksRebuilding, Items: filling, Hosts: filling},
		{Kind: problems.FoldersUnused, Items: items[client.DiskUnused]},
		{Kind: problems.DisksLeaving, Items: items[client.DiskLeaving]},
		{Kind: problems.DisksNotNamed, Items: current.Unnamed},
	}
	all = slices.DeleteFunc(all, func(found problems.Found) bool { return len(found.Items) == 0 })
	if om.down != nil {
		all = append(all, problems.Found{
			Kind:   problems.MetadataUnavailable,
			Detail: fmt.Sprintf("The reason: %v.", om.down),
			First:  s.adviceForFullDisks(current),
		})
	}
	if om.displaced {
		all = append(all, problems.Found{Kind: problems.TablesDisplaced, Items: []string{s.c.opts.TablesDir}})
	}
	working := slices.Concat(items[client.DiskOK], items[client.DiskLeaving])
	return append(all, current.JournalProblems(working)...)
}

// adviceForReadOnlyMirror says how to swap a read-only disk of two, which cannot be unmounted while the server reads
// it. The other disk starts alone only if the store has gone on writing with it.
func adviceForReadOnlyMirror(now disks.Status) string {
	memberDisks := slices.DeleteFunc(slices.Clone(now.Disks), func(d disks.Info) bool { return d.ID == "" })
	isReadOnly := func(d disks.Info) bool { return errors.Is(d.Trouble, syscall.EROFS) }
	isMirror := len(memberDisks) == 2 && now.ToleratedLosses == 1
	writesToOtherDisk := now.Stuck == nil && slices.ContainsFunc(memberDisks, isReadOnly)
	if !isMirror || !writesToOtherDisk {
		return ""
	}
	return "A read-only disk cannot be unmounted while the server reads it. Without a free drive bay, wait " +
		`until "ozone admin ok-to-stop OLD" answers yes, stop the server, mount an empty disk at the same path, and ` +
		`start the server. Keep the old disk until "ozone admin status --check" succeeds.`
}

// adviceForFullDisks returns "" unless all disks are full. An om that does not answer cannot report that itself.
func (s *diskStore) adviceForFullDisks(now disks.Status) string {
	working := slices.DeleteFunc(slices.Clone(now.Disks), func(d disks.Info) bool { return d.Trouble != nil })
	hasSpace := func(d disks.Info) bool { return d.Free >= s.c.omReserve(d.Capacity) }
	if len(working) > 0 && !slices.ContainsFunc(working, hasSpace) {
		return "Free space on the disks, which are all full, but delete no files of the store. " +
			"The metadata server then starts by itself."
	}
	return ""
}
