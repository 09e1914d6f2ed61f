package disks

import "slices"

// authority is the rule by which a server may change the state of a store. It does no I/O.
//
// A change has three steps. propose checks the disks of the new state and gives it a generation. The server reserves
// this generation on all these disks, and then writes the state to all of them. Then it calls commit. Between propose
// and commit, no entry of the journal is acknowledged. Every start begins with a change. One disk without the
// journal may get the state after the commit, see oneMayBeLate.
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
	state         state    // the last committed one, or before the first commit the newest that was found
	reserved      uint64   // the highest generation that is known
	labelsAtStart []label  // the labels read at startup; nil after the first commit
	steady        []string // the disks that were in use in the last commit and in every proposal since
	uncommitted   bool     // there is no commit since the start or since the last proposal
}

// newAuthority returns the authority of a server that has found these labels. There must be at least
// one label, and all must belong to the same store.
func newAuthority(found []label) authority {
	a := authority{labelsAtStart: found, uncommitted: true}
	a.state = slices.MaxFunc(found, func(x, y label) int { return x.compare(y.version) }).state
	for _, l := range found {
		a.noteReserved(l)
	}
	return a
}

// noteReserved notes the generation that a disk's label has reserved. It must be called before the disk is used.
func (a *authority) noteReserved(l label) { a.reserved = max(a.reserved, l.Reserved) }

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

// propose begins the change to the state next, and gives that state its generation. It returns false if too few of the
// voting disks work. The caller has listed the working disks in next.InUse.
func (a *authority) propose(next *state) bool {
	if before := a.state.voters(); !slices.Equal(before, next.voters()) {
		next.Before = before // while the voters change, the old and the new ones must both agree
	}
	newVotersAgree := a.hasQuorum(next.voters(), next.InUse)
	oldVotersAgree := next.Before == nil || a.hasQuorum(next.Before, next.InUse)
	if !newVotersAgree || !oldVotersAgree {
		return false
	}
	a.reserved++
	a.steady = common(a.steady, next.InUse) // the disks that have been in use ever since the last commit
	a.uncommitted = true
	next.Generation = a.reserved
	return true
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
	a.steady = next.InUse
	a.uncommitted = false
}

// hasQuorum reports whether the voting disks in use may change the state. They may if the absent disks cannot make
// changes of their own: for example with 3 of 4 disks, and sometimes with 2 of 4.
func (a *authority) hasQuorum(voters, inUse []string) bool {
	if a.state.hasLeftJournal() { // in a cluster, the oms decide who may write
		return len(inUse) > 0
	}
	present := common(voters, inUse)
	if 2*len(present) != len(voters) {
		return 2*len(present) > len(voters)
	}
	// Exactly half are present. They are enough only if the other half cannot have gone on without them.
	hasCommitted := a.labelsAtStart == nil // the first commit after startup clears the field
	if hasCommitted {
		// In a running server, every present disk must have stayed in use since the last commit.
		return len(common(present, a.steady)) == len(present)
	}
	// At startup, the label of every present disk must say that only this half was in use.
	confirming := 0
	for _, l := range a.labelsAtStart {
		if slices.Contains(present, l.Disk) && slices.Equal(common(voters, l.InUse), present) {
			confirming++
		}
	}
	return confirming == len(present)
}

// oneMayBeLate reports whether a proposed state may be committed before one of its disks has heard of it. The others
// must be a majority, and must outnumber that disk in every majority that starts after a crash (see compareHistories).
func (s state) oneMayBeLate() bool {
	voters := s.voters()
	if s.Before != nil || len(voters) < 4 { // of three voters, the late disk and one other would be a majority
		return false
	}
	others := len(common(voters, s.InUse)) - 1
	return 2*others > len(voters)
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
