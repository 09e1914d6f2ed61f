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
	storing     ticks.Mutex
	durableTerm uint64 // the current term; 0 if unknown
	voteTerm    uint64 // waits for its candidate
}

// SetUint64 returns when the value is durable, except for the term of a vote.
func (s *termStore) SetUint64(key []byte, value uint64) error {
	s.storing.Lock()
	defer s.storing.Unlock()
	switch {
	case string(key) == voteTermKey:
		s.voteTerm = value // Set writes it together with the candidate
		return nil
	case string(key) != currentTermKey:
		return s.votes.SetUint64(key, value)
	case value != 0 && value == s.durableTerm: // the file has this current term already
		return nil
	}
	s.durableTerm = 0 // after a failed write, the file may have either term
	err := s.votes.SetUint64(key, value)
	if err == nil {
		s.durableTerm = value
	}
	return err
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
		voteTermKey:      binary.LittleEndian.AppendUint64(nil, s.voteTerm),
		voteCandidateKey: value,
	})
}
