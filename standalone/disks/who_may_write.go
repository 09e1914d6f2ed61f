package disks

import (
	"reflect"
	"slices"
)

// consensus is the rule by which a server may change the state of a store. It does no I/O.
//
// A change has three steps. propose checks the disks of the new state and gives it a generation. The server reserves
// this generation on all these disks, and then writes the state to all of them. Then it calls commit. Between propose
// and commit, no entry of the journal is acknowledged. Every start begins with a change. One disk without the
// journal may get the state after the commit, see canCommitWithoutOneDisk.
//
// Invariant: a server that may start finds the last committed state or a later proposal, and no label anywhere is
// later than a state at the moment of its commit. So every disk that the newest label names for the journal has all
// acknowledged entries. It holds because any two sets of disks that may make a change have a disk in common:
//
//   - More than half of the voters may always make a change.
//   - Exactly half may do so at a start if all their labels say that only they were in use.
//   - Exactly half may do so in a running server if all were in use in the last committed state and in every proposal
//     since. The other half then has no such labels, and cannot get them without a disk of this half.
//   - While the member disks change, the old voters and the new ones must both agree, as in Raft's joint consensus.
//
// TestWhoMayWrite tries all orders of starts, failures and crashes for small stores.
type consensus struct {
	state             state    // the last committed one, or before the first commit the newest that was found
	highestGeneration uint64   // the highest generation that is known
	labelsAtStart     []label  // the labels read at startup; nil after the first commit
	inUseSinceCommit  []string // the disks that were in use in the last commit and in every proposal since
	uncommitted       bool     // there is no commit since the start or since the last proposal
}

// newConsensus returns the consensus, which enforces the quorum for changes of the store's state, for a starting
// server. found has the label of each disk, with the last state that was written to that disk. There must be at least
// one label, and all must belong to the same store.
func newConsensus(found []label) consensus {
	newest := slices.MaxFunc(found, func(x, y label) int { return x.version.compare(y.version) })
	a := consensus{
		state:         newest.state,
		labelsAtStart: found,
		// A crash may have left the newest state on only some disks, so the server has to commit it again.
		uncommitted: true,
	}

	// Any disk may know of a version number that an interrupted change has reserved. No number may be used twice.
	for _, diskLabel := range found {
		a.noteReserved(diskLabel)
	}
	return a
}

// noteReserved makes sure that future states get higher generation numbers than the one that is reserved in a disk's
// label. It must be called before the disk is used, so that no number is used twice.
func (a *consensus) noteReserved(l label) { a.highestGeneration = max(a.highestGeneration, l.Reserved) }

// draft returns a copy of the store's state, to be edited and proposed. The caller may add or remove disks only while
// no other change is under way (see settled).
func (a *consensus) draft() state {
	next := a.state.clone()
	// Adding or removing a disk takes two commits. The first lists the old disks in Before, so that they have to agree
	// too. The second clears Before, and may be drafted only once the first is safely on the disks.
	if isCurrentStateCommitted := !a.uncommitted; isCurrentStateCommitted {
		next.Before = nil
	}
	return next
}

// hasCommitted reports whether the disks are known to hold exactly this state already.
func (a *consensus) hasCommitted(candidate state) bool {
	return !a.uncommitted && reflect.DeepEqual(candidate, a.state)
}

// settled reports whether no change is under way: the state is committed, and is not the intermediate step of a change
// of membership, in which Before lists the old disks.
func (a *consensus) settled() bool { return !a.uncommitted && a.state.Before == nil }

// propose begins an update of the store's state. It reports whether the working disks, which the caller has listed in
// proposed.InUse, are a quorum. If so, the proposed state gets a new generation number. The caller then writes the
// state to those disks, and calls commit.
func (a *consensus) propose(proposed *state) bool {
	// The voters are the disks that count towards a quorum. A state that changes them keeps the old ones in its field
	// Before, and needs a quorum of both groups, as in Raft's joint consensus.
	if oldVoters := a.state.voters(); !slices.Equal(oldVoters, proposed.voters()) {
		proposed.Before = oldVoters
	}
	newVotersAgree := a.hasQuorum(proposed.voters(), proposed.InUse)
	oldVotersAgree := proposed.Before == nil || a.hasQuorum(proposed.Before, proposed.InUse)
	if !newVotersAgree || !oldVotersAgree {
		return false
	}

	// Even a proposal that is never committed may reach some disks, so its number is used up for good.
	a.highestGeneration++
	proposed.Generation = a.highestGeneration
	// A disk that this proposal leaves out must not win a later tie: the labels of the other disks may now allow them
	// to start without it (see winsTie).
	a.inUseSinceCommit = common(a.inUseSinceCommit, proposed.InUse)

	a.uncommitted = true // no write is acknowledged until the commit
	return true
}

// participants returns the sorted ids of the disks to which a new state should be written. While disks join or
// leave, these include the voting disks from both before and after that change.
func (a *consensus) participants(next state) []string {
	ids := slices.Concat(next.voters(), next.Before, a.state.voters())
	slices.Sort(ids)
	return slices.Compact(ids)
}

// couldCommitWith reports whether the disks with these ids are a quorum for committing the current state. It changes
// nothing.
func (a *consensus) couldCommitWith(diskIDs []string) bool {
	trial := a.draft()
	trial.InUse = diskIDs
	return a.wouldAccept(trial)
}

// wouldAccept reports whether propose would succeed, and changes nothing.
func (a *consensus) wouldAccept(next state) bool {
	trial := *a
	return trial.propose(&next)
}

// commit records that all disks in use have a proposed state.
func (a *consensus) commit(next state) {
	a.state = next
	a.labelsAtStart = nil
	a.inUseSinceCommit = next.InUse
	a.uncommitted = false
}

// hasQuorum reports whether the disks inUse may change the state of the store. voters are the ids of all disks that
// count towards a majority. On a single server, the rule ensures that the absent disks cannot form a quorum as well.
func (a *consensus) hasQuorum(voters, inUse []string) bool {
	if a.state.hasJoinedCluster() {
		return len(inUse) > 0 // in a cluster, Raft among the machines decides who may write, so any disk is enough
	}
	present := common(voters, inUse)
	absentCount := len(voters) - len(present)
	if len(present) == absentCount {
		return a.winsTie(voters, present)
	}
	return len(present) > absentCount
}

// winsTie reports whether the store may continue with exactly half of its voters, the disks that count towards a
// quorum. present are the ids of that half. The two halves must never both win, or their data would diverge.
//
// Take a store with the disks A and B. If B fails while the server runs, A wins, and the server writes "only A is in
// use" to the label of A. The label of B still says "A and B are in use". So A may later start alone, and B may not.
func (a *consensus) winsTie(voters, present []string) bool {
	if isStarting := a.labelsAtStart != nil; isStarting {
		return a.wasLastInUseAlone(voters, present)
	}

	// The server is running, and A is the half that is left. If an update since the last commit has left A out, the
	// label of B may now say "only B is in use", and B could start alone. So A wins only if it was part of that commit
	// and of every update attempted since.
	continuouslyInUse := common(present, a.inUseSinceCommit)
	return len(continuouslyInUse) == len(present)
}

// wasLastInUseAlone reports whether the label of every present disk, as read at startup, says that exactly the present
// disks were in use. Only voters, the disks that count towards a quorum, are considered.
func (a *consensus) wasLastInUseAlone(voters, present []string) bool {
	confirming := 0
	for _, found := range a.labelsAtStart {
		votersInUse := common(voters, found.InUse)
		if slices.Contains(present, found.Disk) && slices.Equal(votersInUse, present) {
			confirming++
		}
	}
	return confirming == len(present)
}

// canCommitWithoutOneDisk reports whether a commit of the proposed state s may skip one of the working disks, which
// s.InUse lists. The rest must still be a majority of the voters: all disks, working or not, that count for a quorum.
func (s state) canCommitWithoutOneDisk() bool {
	if isMembershipChanging := s.Before != nil; isMembershipChanging {
		return false // this would also need a majority of the old voters, which is not checked here
	}

	// The store must be able to restart after a crash and the loss of one disk. A restart needs more disks with the new
	// state than with the old one. Of three disks, one skipped and one lost would leave one against one. Of four disks,
	// they leave two against one.
	const minVoters = 4
	voters := s.voters()
	if len(voters) < minVoters {
		return false
	}

	const skippedDisks = 1
	workingVoters := len(common(voters, s.InUse))
	majority := len(voters)/2 + 1
	return workingVoters-skippedDisks >= majority
}

// voters returns the ids of the member disks that an operator has not given up.
func (s state) voters() (ids []string) {
	for _, m := range s.Members {
		if m.Lost == nil {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// common returns the ids of a that are in b too, in their order.
func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(id string) bool { return !slices.Contains(b, id) })
}
