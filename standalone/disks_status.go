package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// status returns om's status, extended by the disks and their problems. It works even while om is down.
func (s *severalDisks) status(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	st, nodes, down := &ompb.ClusterStatus{Safety: safety.Unknown()}, []client.NodeInfo(nil), s.om.trouble()
	if down == nil {
		resp, err := s.om.Submit(ctx, req)
		if err == nil {
			nodes, err = s.c.client.ListNodes(ctx)
		}
		if err != nil {
			return nil, err
		}
		st = resp.GetStatus()
	}
	st.Notes = append(st.Notes, s.om.restarts.notes()...)
	now := s.set.Status()
	if st.Use != nil {
		st.Use.Metadata += now.JournalBytes
	}
	for _, d := range now.Disks {
		st.Disks = append(st.Disks, describeDisk(d, nodes))
	}
	// List the problems of the disks first, because they are the likely cause of the others.
	ofDisks := s.problems(now, st.Disks, refilling(now, nodes), omCondition{down: down, displaced: s.om.displaced()})
	st.Disks = withNeededDisks(st.Disks, now, nodes)
	st.Problems = append(ofDisks, st.Problems...)
	slices.SortStableFunc(st.Problems, func(a, b *ompb.Problem) int { return cmp.Compare(b.Severity, a.Severity) })
	return &ompb.Response{Result: &ompb.Response_Status{Status: st}}, nil
}

// reason returns why a disk cannot be used, in a few words. If a system call has failed, its error is the reason, and
// the chain of operations that led to the call is left to the log.
func reason(trouble error) string {
	if errno, ok := errors.AsType[syscall.Errno](trouble); ok {
		return errno.Error()
	}
	return trouble.Error()
}

func describeDisk(d disks.Info, nodes []client.NodeInfo) *ompb.StoreDisk {
	disk := &ompb.StoreDisk{Id: d.ID, Path: d.Path, State: client.DiskOK, Journal: d.Journal,
		CapacityBytes: d.Capacity, FreeBytes: d.Free}
	switch {
	case d.ID == "":
		disk.State, disk.Reason = client.DiskUnused, d.Trouble.Error()
	case d.Trouble != nil:
		disk.State, disk.Reason = client.DiskLost, reason(d.Trouble)
	case leaving(d, nodes):
		disk.State = client.DiskLeaving
	}
	for _, n := range nodesOf(d, nodes) {
		if d.Trouble == nil && n.Capacity > 0 {
			disk.UsedBytes, disk.FreeBytes = disk.UsedBytes+n.Used, n.Remaining
		}
	}
	return disk
}

// refilling returns the paths of the replaced or removed disks whose data om has not rebuilt yet. A path is
// listed even before om notices that the old datanode is dead.
func refilling(now disks.Status, nodes []client.NodeInfo) (paths []string) {
	needed := map[string]bool{} // by the id of a disk: data of one of its predecessors
	for _, f := range now.Former {
		switch {
		case !needed[f.ID] && !isNeeded(f, nodes):
		case f.Successor != "":
			needed[f.Successor] = true
		default:
			paths = append(paths, f.Path)
		}
	}
	for _, d := range now.Disks {
		if needed[d.ID] {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// withoutJournal returns the paths of the disks that work and have no copy of the journal.
func withoutJournal(now disks.Status) (paths []string) {
	for _, d := range now.Disks {
		if d.Trouble == nil && !d.Journal {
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

// problems returns the problems of the disks.
func (s *diskStore) problems(now disks.Status, list []*ompb.StoreDisk, filling []string,
	om omCondition) (all []*ompb.Problem) {
	items := map[string][]string{}
	for i, d := range list {
		if d.Reason == "" {
			items[d.State] = append(items[d.State], d.Path)
		} else if sharesPath(now.Disks[i], now.Disks) {
			items[d.State] = append(items[d.State], fmt.Sprintf("%s (use this id as OLD), last seen at %s: %s",
				d.Id, d.Path, d.Reason))
		} else if !now.Disks[i].Removed() {
			items[d.State] = append(items[d.State], d.Path+": "+d.Reason)
		}
	}
	add := func(applies bool, kind string, severity ompb.Problem_Severity, title, meaning, action string,
		items ...string) {
		if applies {
			all = append(all, &ompb.Problem{Severity: severity, Title: title, Meaning: meaning, Action: action,
				Kind: kind, Count: uint64(len(items)), Items: items})
		}
	}
	lost, unused, going := items[client.DiskLost], items[client.DiskUnused], items[client.DiskLeaving]
	add(now.Stuck != nil, "read-only", ompb.Problem_ERROR, "The store is read-only",
		fmt.Sprintf("Changes would not be safe: %v.", now.Stuck),
		"Mount the lost disks again, or make room on full ones; writing then goes on by itself. If the disks are lost "+
			"for good, stop the server and run: ozone admin disk recover "+strings.Join(
			slices.Concat(items[client.DiskOK], going), " "))
	add(om.down != nil, "metadata-unavailable", ompb.Problem_ERROR, "The metadata is not available",
		fmt.Sprintf("Requests fail for now: %v.", om.down), s.adviceWithoutOM(now))
	add(now.Damaged, "journal-copying", ompb.Problem_ERROR, "The copies of the metadata are incomplete",
		"A file of the journal is deleted or damaged on all disks. "+
			"It is being written again from the metadata database.",
		"Wait, and do not stop the server: it may not start again. If this lasts, the log of the server says why.")
	add(len(lost) > now.Bearable, "too-many-disks-lost", ompb.Problem_ERROR,
		english.Plural(len(lost), "disk", "")+" lost",
		"That is more than the store is laid out for, so these disks may have the only copies of some objects.",
		"Keep these disks, and do not erase them. Mount them again, if necessary after a repair of the file system. "+
			`Those that are read-only are still read: "ozone admin disk replace OLD NEW" saves their data.`, lost...)
	add(len(lost) > 0 && len(lost) <= now.Bearable, "disks-lost", ompb.Problem_WARNING,
		english.Plural(len(lost), "disk", "")+" lost",
		"The store uses the other disks, and fewer of them may fail.",
		`Mount the disk again, or an empty one in its place: it is used within seconds. "ozone admin disk replace OLD `+
			`NEW" uses another folder, and "ozone admin disk remove OLD" goes on with fewer disks.`+
			adviceForReadOnlyMirror(now), lost...)
	add(len(filling) > 0, "disks-rebuilding", ompb.Problem_WARNING,
		english.Plural(len(filling), "disk", "")+" being rebuilt",
		"The data of the disk that was there before are not rebuilt yet, so fewer disks may fail.",
		`Wait before you swap another disk, and keep the old one: "ozone admin disk add" takes it back with its data.`,
		filling...)
	add(len(unused) > 0, "folders-unused", ompb.Problem_WARNING, english.Plural(len(unused), "folder", "")+" not used",
		"The server was started with these folders, but they are no disks of the store.",
		`Mount a disk there, or run "ozone admin disk add FOLDER", or leave the folder out at the next start.`,
		unused...)
	add(len(going) > 0, "disks-leaving", ompb.Problem_WARNING, english.Plural(len(going), "disk", "")+" being removed",
		"The data are being moved to the other disks, which need room for them. "+
			"On fewer disks, objects can take more space. If they do not fit, the status says what is missing.",
		`Keep the disk until "ozone admin disk list" says that it was removed. If room is short, add a disk, `+
			`or delete objects and wait until they leave the undo window. "ozone admin disk add" with the folder `+
			"of the leaving disk takes the removal back.",
		going...)
	add(len(now.Unnamed) > 0, "disks-not-named", ompb.Problem_WARNING,
		"The command line of the server names too few disks",
		"If the disks that it names are lost, the next start may not find these, and create a new, empty store.",
		"Add these folders to the command line, and restart the server.", now.Unnamed...)
	add(now.NoRoomForCopy, "no-room-for-journal", ompb.Problem_ERROR, "The metadata has too few copies",
		"No disk has room for another copy, so nothing new is stored.",
		`Free space on one of these disks, which have no copy yet, or add a disk with "ozone admin disk add".`,
		withoutJournal(now)...)
	add(now.FewCopies && !now.NoRoomForCopy && now.Stuck == nil && !now.Damaged,
		"journal-copying", ompb.Problem_WARNING, "The metadata is being copied",
		"A disk with a copy was lost or slow, so another disk gets one.",
		"Wait. If this lasts, the log of the server says why.")
	add(om.displaced, "tables-displaced", ompb.Problem_WARNING,
		"The metadata database is not in the folder for metadata",
		"That folder could not be used, so the metadata server keeps its database on a disk for data, "+
			"which may be slower.",
		"Check its disk, then restart the server. A machine of a cluster moves to a usable folder by itself.",
		s.c.opts.TablesDir)
	return all
}

// adviceForReadOnlyMirror says how to swap a read-only disk of two, which cannot be unmounted while the server reads
// it. The other disk starts alone only if the store has gone on writing with it.
func adviceForReadOnlyMirror(now disks.Status) string {
	members := slices.DeleteFunc(slices.Clone(now.Disks), func(d disks.Info) bool { return d.ID == "" })
	isReadOnly := func(d disks.Info) bool { return errors.Is(d.Trouble, syscall.EROFS) }
	if len(members) != 2 || now.Bearable != 1 || now.Stuck != nil || !slices.ContainsFunc(members, isReadOnly) {
		return ""
	}
	return " A read-only disk cannot be unmounted while the server reads it. Without a free drive bay, wait " +
		`until "ozone admin ok-to-stop OLD" answers yes, stop the server, mount an empty disk at the same path, and ` +
		`start the server. Keep the old disk until "ozone admin status --check" succeeds.`
}

// adviceWithoutOM says what to do while om does not answer. om itself cannot report full disks then.
func (s *diskStore) adviceWithoutOM(now disks.Status) string {
	working := slices.DeleteFunc(slices.Clone(now.Disks), func(d disks.Info) bool { return d.Trouble != nil })
	hasRoom := func(d disks.Info) bool { return d.Free >= s.c.omReserve(d.Capacity) }
	if len(working) > 0 && !slices.ContainsFunc(working, hasRoom) {
		return "Free space on the disks, which are all full, but delete no files of the store. " +
			"The metadata server then starts by itself."
	}
	return "Wait: a metadata server that fails is restarted, on another disk if necessary, " +
		"and the log has the details. If it has not answered for minutes, restart the server, " +
		"unless other advice says not to stop it."
}
