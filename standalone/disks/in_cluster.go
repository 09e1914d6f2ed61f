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

func (s state) hasLeftJournal() bool { return s.Role != nil && len(s.Journal) == 0 }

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

// Survey examines the folders of o, and changes nothing. It returns the errors of Open for folders that contradict each
// other, and for unusable folders of a new machine.
func Survey(ctx context.Context, o Options) (found Findings, err error) {
	s, labelled, err := examineAll(ctx, o)
	defer func() { _ = s.Close() }() // nothing was written
	if err == nil && len(labelled) == 0 {
		err = s.checkInitialDisks()
	}
	if err != nil {
		return found, err
	}
	found.Role = s.auth.state.Role
	found.Cluster = s.auth.state.Cluster
	used := slices.DeleteFunc(s.answering(), (*Disk).blank)
	for _, d := range used {
		found.WithData = append(found.WithData, d.Path)
		found.Cluster = cmp.Or(found.Cluster, d.cluster)
	}
	found.SSEKey, _, _ = chooseKey(SSEKey, s.auth.state.Keys[SSEKey], used) // Open deals with a damaged key
	found.Absent = s.absent(labelled)
	found.RunsAlone = s.folderThatRunsAlone()
	found.MarkedNew = slices.ContainsFunc(s.answering(), func(d *Disk) bool { return d.markedNew })
	found.HasOwnDisks = !slices.ContainsFunc(s.answering(), (*Disk).isOnSystemDisk)
	if len(used) == 0 {
		found.Nearby = s.findNearby(ctx)
		if len(found.Nearby) == 0 {
			found.Nearby = s.forgottenFolders()
		}
	}
	return found, ctx.Err()
}

// absent describes the disks of the store that are not among the labelled ones.
func (s *Set) absent(labelled []*Disk) (lines []string) {
	for _, m := range s.auth.state.Members {
		if !slices.ContainsFunc(labelled, func(d *Disk) bool { return d.label.Disk == m.ID }) {
			lines = append(lines, fmt.Sprintf("%s: %v", m.Path, s.whyMissing(m)))
		}
	}
	return lines
}

// openInCluster starts the disks of a cluster member, or labels those of a machine that becomes one.
func (s *Set) openInCluster(ctx context.Context, labelled []*Disk) error {
	for _, d := range s.answering() {
		if d.cluster != "" && d.cluster != s.o.Role.Cluster {
			return ozerr.New(ozerr.InvalidRequest, "%s cannot be used: %v", d.Path, errForeign)
		}
	}
	if len(labelled) > 0 && s.auth.state.Role == nil {
		return ozerr.New(ozerr.InvalidRequest, "%s is from the time before this store became a cluster. Mount the "+
			"present disks of this machine, or start it with empty ones. But if you have gone back to that time on "+
			"purpose, keep these disks, and give the other machines empty ones", labelled[0].Path)
	}
	if len(labelled) > 0 {
		return s.resume(ctx, labelled)
	}
	if err := s.checkInitialDisks(); err != nil {
		return err
	}
	if err := s.enrol(ctx, s.all()); err != nil {
		return err
	}
	s.auth.state.Role = s.o.Role
	s.auth.state.Cluster = s.o.Role.Cluster
	return s.change(ctx, nil) // writes the first labels
}

// JoinCluster records the role on the disks of a stopped server with a journal. Afterwards, the Set can only be closed.
func (s *Set) JoinCluster(ctx context.Context, role *machines.Role) error {
	return s.change(ctx, func(next *state) { next.Role = role })
}

// finishJoiningCluster completes a JoinCluster that was interrupted, and then drops the journal from the labels.
func (s *Set) finishJoiningCluster(ctx context.Context) error {
	return s.change(ctx, func(next *state) {
		next.Role = s.o.Role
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
