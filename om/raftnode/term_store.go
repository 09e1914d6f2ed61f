package raftnode

import (
	"encoding/binary"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// These are raft's keys in the file of votes.
const (
	currentTermKey   = "CurrentTerm"
	voteTermKey      = "LastVoteTerm"
	voteCandidateKey = "LastVoteCand"
)

// termStore is raft's view of the votes. It saves two kinds of writes, which matters on a slow disk:
//
//   - It does not write a term that is already durable. raft stores the term again when a heartbeat reaches a
//     candidate, and a new leader would lose its lease while it waits for the disk.
//   - It writes the term of a vote together with the candidate, which raft sets next and before it sends the vote.
//     So a crash cannot leave the new term beside the previous candidate either.
type termStore struct {
	*votes
	storing         ticks.Mutex
	durableTerm     uint64 // the current term; 0 if unknown
	pendingVoteTerm uint64 // waits for its candidate
}

// SetUint64 stores one of raft's numbers. It implements raft.StableStore, but saves disk writes for two of the keys.
func (s *termStore) SetUint64(key []byte, value uint64) error {
	s.storing.Lock()
	defer s.storing.Unlock()
	switch string(key) {
	case voteTermKey:
		// raft stores a vote in two calls: first the term of the election, and then, through Set, the candidate. Hold
		// the term back, so that Set can write both at once.
		s.pendingVoteTerm = value
		return nil
	case currentTermKey:
		return s.storeTermIfChanged(value)
	default:
		return s.votes.SetUint64(key, value)
	}
}

// storeTermIfChanged makes raft's current term durable, unless the file is known to hold that term already. The caller
// holds s.storing.
func (s *termStore) storeTermIfChanged(term uint64) error {
	const unknown = 0
	if s.durableTerm != unknown && s.durableTerm == term {
		return nil
	}
	s.durableTerm = unknown // if the write fails, the file may have either term
	if err := s.votes.SetUint64([]byte(currentTermKey), term); err != nil {
		return err
	}
	s.durableTerm = term
	return nil
}

// Set returns when the value is durable.
func (s *termStore) Set(key, value []byte) error {
	if string(key) != voteCandidateKey {
		return s.votes.Set(key, value)
	}
	// raft stores a vote in two calls: first its term, which SetUint64 has held back, and now the candidate. One write
	// for both saves syncs, and a crash cannot leave the new term beside the old candidate.
	s.storing.Lock()
	defer s.storing.Unlock()
	return s.setAll(map[string][]byte{
		voteTermKey:      binary.LittleEndian.AppendUint64(nil, s.pendingVoteTerm),
		voteCandidateKey: value,
	})
}
