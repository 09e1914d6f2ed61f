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
		// the folders of the service's last run, if they were different ones.
		found.Nearby = set.findNearby(ctx)
		if len(found.Nearby) == 0 {
			found.Nearby = set.forgottenFolders()
		}
	}
	return found, ctx.Err()
}

// findings summarises the examined folders for Survey. labelled are the folders with a label, the file that records
// the machine's disks and its role in the cluster.
func (s *Set) findings(labelled []*Disk) Findings {
	recorded := s.authority.state // from the newest label
	folders := s.answering()
	found := Findings{
		Role:        recorded.Role,
		Cluster:     recorded.Cluster,
		Absent:      s.absent(labelled),
		RunsAlone:   s.folderThatRunsAlone(), // a complete single-folder store, if there is one
		MarkedNew:   slices.ContainsFunc(folders, func(disk *Disk) bool { return disk.markedNew }),
		HasOwnDisks: !slices.ContainsFunc(folders, (*Disk).isOnSystemDisk),
	}

	withData := slices.DeleteFunc(folders, (*Disk).blank)
	for _, disk := range withData {
		found.WithData = append(found.WithData, disk.Path)
		found.Cluster = cmp.Or(found.Cluster, disk.cluster) // without a label, only the datanode knows the id
	}
	found.SSEKey, _, _ = chooseKey(SSEKey, recorded.Keys[SSEKey], withData) // Open deals with a damaged key
	return found
}

// absent describes the disks of the store that are not among the labelled ones.
func (s *Set) absent(labelled []*Disk) (lines []string) {
	for _, m := range s.authority.state.Members {
		if !slices.ContainsFunc(labelled, func(d *Disk) bool { return d.label.Disk == m.ID }) {
			lines = append(lines, fmt.Sprintf("%s: %v", m.Path, s.whyMissing(m)))
		}
	}
	return lines
}

// openInCluster opens the disks of a machine that starts as part of a cluster, in the role s.opts.Role. labelled are
// the disks with a label, the file in which an earlier run has recorded the machine's disks and its role at the time.
func (s *Set) openInCluster(ctx context.Context, labelled []*Disk) error {
	for _, disk := range s.answering() {
		if disk.cluster != "" && disk.cluster != s.opts.Role.Cluster {
			return ozerr.New(ozerr.InvalidRequest, "%s cannot be used: %v", disk.Path, errForeign)
		}
	}

	if isFirstStart := len(labelled) == 0; isFirstStart {
		return s.createInCluster(ctx)
	}
	if recordedRole := s.authority.state.Role; recordedRole == nil { // the disks last ran as a single server
		return ozerr.New(ozerr.InvalidRequest, "%s is from the time before this store became a cluster. Mount the "+
			"present disks of this machine, or start it with empty ones. But if you have gone back to that time on "+
			"purpose, keep these disks, and give the other machines empty ones", labelled[0].Path)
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
	s.authority.state.Role = s.opts.Role
	s.authority.state.Cluster = s.opts.Role.Cluster
	return s.change(ctx, nil) // writes this state to the labels, without a further edit
}

// JoinCluster records the role on the disks of a stopped server with a journal. Afterwards, the Set can only be closed.
func (s *Set) JoinCluster(ctx context.Context, role *machines.Role) error {
	return s.change(ctx, func(next *state) { next.Role = role })
}

// finishJoiningCluster completes a JoinCluster that was interrupted, and then drops the journal from the labels.
func (s *Set) finishJoiningCluster(ctx context.Context) error {
	return s.change(ctx, func(next *state) {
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
	if l, _ := parseLabel(file); l.Role != nil {
		return errInCluster(dir)
	}
	return nil
}

func errInCluster(dir string) error {
	return ozerr.New(ozerr.InvalidRequest, "%s belongs to a cluster: start the server with the command line that "+
		"names all machines (docs/tutorials/cluster.md)", dir)
}
