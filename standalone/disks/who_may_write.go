package disks

import "slices"

// authority is the rule by which a server may change the state of a store. It does no I/O.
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
type authority struct {
	state             state    // the last committed one, or before the first commit the newest that was found
	highestGeneration uint64   // the highest generation that is known
	labelsAtStart     []label  // the labels read at startup; nil after the first commit
	inUseSinceCommit  []string // the disks that were in use in the last commit and in every proposal since
	uncommitted       bool     // there is no commit since the start or since the last proposal
}

// newAuthority returns the authority, which enforces the quorum for changes of the store's state, for a starting
// server. found has the label of each disk, with the last state that was written to that disk. There must be at least
// one label, and all must belong to the same store.
func newAuthority(found []label) authority {
	newest := slices.MaxFunc(found, func(x, y label) int { return x.version.compare(y.version) })
	a := authority{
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

// noteReserved notes the generation that a disk's label has reserved. It must be called before the disk is used.
func (a *authority) noteReserved(l label) { a.highestGeneration = max(a.highestGeneration, l.Reserved) }

// draft returns a copy of the state, to be edited and proposed. The member disks may be edited only if settled.
func (a *authority) draft() state {
	next := a.state.clone()
	if !a.uncommitted {
		next.Before = nil // the state with both sets of voters is committed, so the old set is no longer asked
	}
	return next
}

// settled reports whether no change is under way.
func (a *authority) settled() bool { return !a.uncommitted && a.state.Before == nil }

// propose begins a change to the state next, and gives next a new generation number. The caller has listed the working
// disks in next.InUse. propose returns false if they are not a quorum of the voters, the disks that count towards a
// majority. After a success, the caller writes next to the disks, and then calls commit.
func (a *authority) propose(next *state) bool {
	// A change of the voters needs a quorum of both the old and the new ones, as in Raft's joint consensus.
	if oldVoters := a.state.voters(); !slices.Equal(oldVoters, next.voters()) {
		next.Before = oldVoters
	}
	newVotersAgree := a.hasQuorum(next.voters(), next.InUse)
	oldVotersAgree := next.Before == nil || a.hasQuorum(next.Before, next.InUse)
	if !newVotersAgree || !oldVotersAgree {
		return false
	}

	// Even a proposal that is never committed may reach some disks, so each proposal uses up a number.
	a.highestGeneration++
	next.Generation = a.highestGeneration
	a.uncommitted = true // no write is acknowledged until the commit

	// Track which disks have missed no proposal. hasQuorum needs that to break a tie between two halves of the voters.
	a.inUseSinceCommit = common(a.inUseSinceCommit, next.InUse)
	return true
}

// participants returns the sorted ids of the disks to which the state next should be written. While disks join or
// leave, these include the voting disks from both before and after that change.
func (a *authority) participants(next state) []string {
	ids := slices.Concat(next.voters(), next.Before, a.state.voters())
	slices.Sort(ids)
	return slices.Compact(ids)
}

// couldCommitWith reports whether the disks with these ids are a quorum for committing the current state. It changes
// nothing.
func (a *authority) couldCommitWith(diskIDs []string) bool {
	trial := a.draft()
	trial.InUse = diskIDs
	return a.wouldAccept(trial)
}

// wouldAccept reports whether propose would succeed, and changes nothing.
func (a *authority) wouldAccept(next state) bool {
	trial := *a
	return trial.propose(&next)
}

// commit records that all disks in use have a proposed state.
func (a *authority) commit(next state) {
	a.state = next
	a.labelsAtStart = nil
	a.inUseSinceCommit = next.InUse
	a.uncommitted = false
}

// hasQuorum reports whether the disks inUse may change the state of the store. voters are the ids of all disks that
// count towards a majority. The rule ensures that the absent disks can never make changes of their own as well.
func (a *authority) hasQuorum(voters, inUse []string) bool {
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

// winsTie reports whether the present disks, which are exactly half of the voters, may continue without the other half.
//
// At most one half may ever win. Take a store with the disks A and B. If B fails while the server runs, the server
// continues, and writes "only A is in use" to the label of A. The label of B still says "A and B are in use". A half
// may start alone only if its labels name just that half, so A can restart alone, and B cannot.
func (a *authority) winsTie(voters, present []string) bool {
	if isStarting := a.labelsAtStart != nil; isStarting {
		confirming := 0
		for _, found := range a.labelsAtStart {
			namesOnlyThisHalf := slices.Equal(common(voters, found.InUse), present)
			if slices.Contains(present, found.Disk) && namesOnlyThisHalf {
				confirming++
			}
		}
		return confirming == len(present)
	}

	// The server is running. If all present disks were in the last commit and in every attempt since, the server cannot
	// have written labels that name just the other half.
	continuouslyInUse := common(present, a.inUseSinceCommit)
	return len(continuouslyInUse) == len(present)
}

// canCommitWithoutOneDisk reports whether the proposed state s may count as committed while one of the disks in use
// has not stored it yet. The other disks must be a majority of the voters, the disks that count towards the quorum.
func (s state) canCommitWithoutOneDisk() bool {
	if isMembershipChanging := s.Before != nil; isMembershipChanging {
		return false // this would also need a majority of the old voters, which is not checked here
	}

	// After a crash, the skipped disk is outdated. A start tolerates that only if it finds more up-to-date disks than
	// outdated ones (see compareHistories). A store with three voters must be able to start with any two, which could
	// be one of each. With four voters or more, every majority has at least two disks besides the skipped one.
	const minVoters = 4
	voters := s.voters()
	if len(voters) < minVoters {
		return false
	}

	votersWithState := len(common(voters, s.InUse)) - 1
	return 2*votersWithState > len(voters)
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
