// This file implements "ozone admin disk recover".

package disks

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
)

// Recover lets a stopped store continue with only the disks in opts.Paths, although its absent disks may have newer
// data. It gives up the absent disks, and returns their paths. They are used again if they come back, unless they have
// run as a separate store.
//
// If metadataDir is not "", it is the directory of a stopped om, whose state replaces the store's journal.
func Recover(ctx context.Context, opts Options, metadataDir string) (givenUpPaths []string, err error) {
	if metadataDir != "" { // metadata of a secure store make the disks secure, too
		if opts.Mode.Secure, err = securemode.IsMarked(metadataDir); err != nil {
			return nil, err
		}
	}
	s, labelled, err := examineAll(ctx, opts)
	defer func() { err = errors.Join(err, s.Close()) }() // s is valid even after an error
	if err != nil {
		return nil, err
	}
	survivors, err := s.prepareSurvivingDisks(ctx, labelled)
	if err != nil {
		return nil, err
	}

	// Build a state in which the survivors are a quorum, and which prevails over any state on the absent disks.
	recovered := s.consensus.state.clone()
	givenUpPaths = recovered.giveUpAllExcept(idsOf(survivors))
	recovered.markAsRecovered()
	s.consensus.state = recovered

	// Either call also writes the new state to the disks.
	if metadataDir == "" {
		return givenUpPaths, s.withAdvice(s.resumeJournal(ctx))
	}
	return givenUpPaths, s.restoreJournal(ctx, survivors, metadataDir)
}

// prepareSurvivingDisks returns the member disks with which a recovery continues, after updating their key files.
// labelled are the disks with a label, the file that ties a disk to its store.
func (s *Set) prepareSurvivingDisks(ctx context.Context, labelled []*Disk) ([]*Disk, error) {
	survivors, err := s.identifyMemberDisks(labelled)
	if err != nil {
		return nil, err
	}
	if len(survivors) == 0 {
		return nil, ozerr.New(ozerr.InvalidArgument, "none of the folders is a disk of a store on several disks")
	}
	// A recovery gives up every disk that it does not find, so make sure that no path is mistyped.
	if err := s.checkAllKnown(survivors); err != nil {
		return nil, err
	}

	// The folders may be a copy of a store, which must never open the disks of its original. Only the old paths in the
	// labels reveal a copy, and the recovery is about to overwrite them. So record the finding now.
	if err := s.recordMoveOrCopy(ctx); err != nil {
		return nil, err
	}
	if err := s.distributeKeys(ctx, survivors); err != nil {
		return nil, err
	}
	return survivors, nil
}

// giveUpAllExcept marks exactly those member disks as lost that are not in presentIDs, and returns their paths. A lost
// disk no longer counts towards the quorum.
func (s *state) giveUpAllExcept(presentIDs []string) (lostPaths []string) {
	for i := range s.Members {
		member := &s.Members[i]
		if slices.Contains(presentIDs, member.ID) {
			member.Lost = nil
			continue
		}
		lostPaths = append(lostPaths, member.Path)

		// The mark is the version of the state at which the disk was first given up. If the disk comes back with a
		// higher version, it has run as a separate store.
		if member.Lost == nil {
			member.Lost = new(s.version)
		}
	}
	return lostPaths
}

// markAsRecovered turns s into the first state after a recovery, which outranks any state on the disks that were lost.
func (s *state) markAsRecovered() {
	// States are ordered first by the time of their last recovery, so it must increase even if the clock has gone back.
	s.Recovery = max(s.Recovery+1, uint64(time.Now().UnixMicro()))

	// If a disk was being added or removed, Before lists the old set of disks, and a commit needs a majority of those
	// too. That majority may be lost, so drop the requirement.
	s.Before = nil

	// Forget the folder with om's tables, so that om rebuilds them from the journal.
	s.Tables = ""
}

// checkAllKnown guards a recovery against a mistyped folder name. A recovery gives up every disk that it does not find,
// so the mistake would cost a working disk. Each named folder must therefore hold one of the found disks, or be the
// recorded path of a member.
func (s *Set) checkAllKnown(found []*Disk) error {
	known := map[string]bool{}
	for _, d := range found {
		known[d.Path] = true
	}
	for _, m := range s.consensus.state.Members {
		known[m.Path] = true
	}
	for _, path := range s.opts.Paths {
		if !known[path] {
			return ozerr.New(ozerr.InvalidArgument, "%s is not a disk of this store. Nothing was changed. "+
				"Correct that name, or leave it out; a name with spaces needs quotes", path)
		}
	}
	return nil
}
