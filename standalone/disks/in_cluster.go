package disks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// The disks of a machine in a cluster have labels, but no journal. A server with a journal gets there in two changes.
// The first records its Role, and needs a majority of the disks like any change. The second drops the journal.
//
// Invariant: a label without a journal proves that the first change was committed, so the old server can never start
// again. Only then is any one disk enough for a change, because the oms decide who may write.

// hasJoinedCluster reports whether the machine has completed both steps of joining a cluster: it has recorded its role,
// and dropped the journal that it had as a single server.
func (s state) hasJoinedCluster() bool { return s.Role != nil && len(s.Journal) == 0 }

// Findings are what Survey has found in the folders.
type Findings struct {
	Role      *machines.Role // nil unless the machine is a member of a cluster
	Cluster   string         // the id of the store to which the data belong; "" if there is none yet
	WithData  []string       // the folders that a store has used
	RunsAlone string         // a folder that is a whole store, or ""
	Absent    []string       // the disks that the labels name and that were not found, each with the reason
	SSEKey    []byte         // the content of that key file; nil if there is no usable one

	HasOwnDisks bool     // no folder is on the disk of the operating system
	MarkedNew   bool     // a folder has the NewFile
	Nearby      []string // if no folder has data, other folders that have a store; see findNearby
}

// Survey reports what is in the folders of a machine, and changes nothing. The machines of a cluster exchange these
// findings at startup, to decide whether to join an existing cluster or to create one, and from whose data.
//
// Like Open, Survey fails if the folders contradict each other, or if a folder of a new machine is unusable.
func Survey(ctx context.Context, opts Options) (Findings, error) {
	set, labelled, err := examineAll(ctx, opts)
	defer func() { _ = set.Close() }() // needed even after an error; nothing was written
	if err != nil {
		return Findings{}, err
	}
	isNewMachine := len(labelled) == 0 // no folder has been set up as one of its disks yet
	if isNewMachine {
		if err := set.checkInitialDisks(); err != nil {
			return Findings{}, err
		}
	}

	found := set.findings(labelled)
	if len(found.WithData) == 0 {
		// The command line may have missed an existing store. Look for one near the empty folders. Failing that, report
		// what the record of the former folders knows.
		found.Nearby = set.findNearby(ctx)
		if len(found.Nearby) == 0 {
			former, err := opts.FormerFolders.Find(opts.Paths)
			if err != nil {
				return Findings{}, err
			}
			found.Nearby = former.Folders
			if former.Mount != "" {
				found.Nearby = []string{former.Folders[0] + " (first mount the disk at " + former.Mount + ")"}
			}
		}
	}
	return found, ctx.Err()
}

// findings summarises what this machine's disks contain. The machines of a cluster exchange these summaries at startup,
// to decide which of them are new and whether their data belongs together.
//
// labelled are the disks that have a label file from an earlier run.
func (s *Set) findings(labelled []*Disk) Findings {
	disks := s.usableFolders()

	// What the labels say about the last run.
	recorded := s.consensus.state
	found := Findings{Role: recorded.Role, Absent: s.describeAbsentDisks(labelled)}

	// Which data the machine has. Without a label, only a datanode knows the id of the cluster.
	withData := slices.DeleteFunc(slices.Clone(disks), (*Disk).blank)
	found.WithData = pathsOf(withData)
	found.Cluster = cmp.Or(recorded.Cluster, existingClusterID(withData))
	found.RunsAlone = s.findSingleFolderStore()                             // a folder that is a store by itself
	found.SSEKey, _, _ = chooseKey(SSEKey, recorded.Keys[SSEKey], withData) // Open deals with a damaged key

	// Two signs that an empty machine is really new, and has not just failed to mount its disks: the operator has said
	// so with a marker file, or nothing is on the system disk.
	found.MarkedNew = slices.ContainsFunc(disks, func(disk *Disk) bool { return disk.markedNew })
	found.HasOwnDisks = !slices.ContainsFunc(disks, (*Disk).isOnSystemDisk)
	return found
}

// describeAbsentDisks describes the disks of the store that are not among the labelled ones.
func (s *Set) describeAbsentDisks(labelled []*Disk) (lines []string) {
	for _, m := range s.consensus.state.Members {
		if !slices.ContainsFunc(labelled, func(d *Disk) bool { return d.label.Disk == m.ID }) {
			lines = append(lines, fmt.Sprintf("%s: %v", m.Path, s.whyMissing(m)))
		}
	}
	return lines
}

// openInCluster opens the disks of a machine that starts as part of a cluster, in the role s.opts.Role. labelled are
// the disks with a label, the file in which an earlier run has recorded the machine's disks and its role at the time.
func (s *Set) openInCluster(ctx context.Context, labelled []*Disk) error {
	for _, disk := range s.usableFolders() {
		if disk.cluster != "" && disk.cluster != s.opts.Role.Cluster {
			return ozerr.New(ozerr.InvalidRequest, "%s cannot be used: %v", disk.Path, errForeign)
		}
	}

	if isFirstStart := len(labelled) == 0; isFirstStart {
		return s.createInCluster(ctx)
	}
	if recordedRole := s.consensus.state.Role; recordedRole == nil { // the disks last ran as a single server
		return ozerr.New(ozerr.InvalidRequest, "%s is from the time before this store became a cluster. Mount the "+
			"present disks of this machine, or start it with empty ones. But if you have gone back to that time on "+
			"purpose, keep these disks, and give the other machines empty ones; "+
			"all that was written to the cluster is then lost", labelled[0].Path)
	}
	return s.resume(ctx, labelled)
}

// createInCluster sets up the disks of a machine that is new to its cluster. Each disk gets an id, the key files, and a
// label file that records the machine's role.
func (s *Set) createInCluster(ctx context.Context) error {
	if err := s.checkInitialDisks(); err != nil {
		return err
	}
	if err := s.enrol(ctx, s.all()); err != nil {
		return err
	}
	s.consensus.state.Role = s.opts.Role
	s.consensus.state.Cluster = s.opts.Role.Cluster
	return s.updateState(ctx, nil) // writes this state to the labels, without a further edit
}

// JoinCluster records the role on the disks of a stopped server with a journal. Afterwards, the Set can only be closed.
func (s *Set) JoinCluster(ctx context.Context, role *machines.Role) error {
	return s.updateState(ctx, func(next *state) { next.Role = role })
}

// finishJoiningCluster completes a JoinCluster that was interrupted, and then drops the journal from the labels.
func (s *Set) finishJoiningCluster(ctx context.Context) error {
	return s.updateState(ctx, func(next *state) {
		next.Role = s.opts.Role
		next.Journal = nil
		next.Tables = ""
	})
}

// EraseJournal deletes what a disk has of the journal from before the cluster.
func (s *Set) EraseJournal(ctx context.Context, d *Disk) error { return s.Do(ctx, d, d.eraseJournal) }

// Keys returns the content of the key files, by name.
func (s *Set) Keys() map[string][]byte { return maps.Clone(s.keys) }

// CheckNotInCluster returns an error if a folder belongs to a machine of a cluster.
func CheckNotInCluster(dir string) error {
	file, err := sectors.ReadFile(filepath.Join(dir, labelFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	found, _ := parseLabel(file) // a missing or damaged label parses as empty
	if hasJoinedCluster := found.Role != nil; hasJoinedCluster {
		return errInCluster(dir)
	}
	return nil
}

func errInCluster(dir string) error {
	return ozerr.New(ozerr.InvalidRequest, "%s belongs to a cluster: start the server with the command line that "+
		"names all machines (docs/tutorials/cluster.md)", dir)
}
