package raftnode

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Position is the end of the state in a directory.
type Position struct {
	ID string // of the om that the directory belongs to
	Identity
	Index, Term uint64    // of the last entry in the log or the table
	Applied     uint64    // up to this index the table is durable; the rest is in the log
	Time        time.Time // of the last entry, by the clock of the leader that wrote it
	Removed     bool      // the om was no member of its group any more
	Voters      []string  // ids of the oms that vote, according to this state
}

// recoverTimeout bounds the replay of the log during a recovery.
const recoverTimeout = 10 * time.Minute

// Inspect returns the end of the state in a stopped node's directory. It fails if a process uses the
// directory, or if there is no state.
func Inspect(dir string) (p Position, err error) {
	err = withStores(dir, func(n *Node, stored storedState) error {
		p = Position{ID: n.cfg.ID, Applied: stored.applied, Time: time.Unix(0, n.fsm.lastTime.Load())}
		n.loadIdentity() // from its file, in case the table lacks it
		p.Identity = n.Identity()
		p.Index, p.Term = n.end(stored)
		if p.Voters, p.Removed, err = n.lastMembers(stored); err != nil {
			return err
		}
		if stored.last <= stored.applied { // the log has nothing newer, so the time from the table stands
			return nil
		}
		var lastEntry raft.Log
		if err := n.logs.GetLog(stored.last, &lastEntry); err != nil {
			return err
		}
		p.Time = lastEntry.AppendedAt
		return nil
	})
	return p, err
}

// lastMembers returns the voters of the newest membership in the table or the log, even if it is not known to be
// committed. removed says that this node is not in that membership.
func (n *Node) lastMembers(stored storedState) (voters []string, removed bool, err error) {
	var members raft.Configuration
	err = n.fsm.view(func(tx *table.Txn) error {
		members, _ = configuration(tx)
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	// The entries that the table lacks may have a newer membership.
	for i := max(stored.applied+1, stored.first); i <= stored.last; i++ {
		var l raft.Log
		if err := n.logs.GetLog(i, &l); err != nil {
			return nil, false, err
		}
		if l.Type == raft.LogConfiguration {
			members = raft.DecodeConfiguration(l.Data)
		}
	}
	for _, s := range members.Servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, string(s.ID))
		}
	}
	isSelf := func(s raft.Server) bool { return string(s.ID) == n.cfg.ID }
	removed = len(members.Servers) > 0 && !slices.ContainsFunc(members.Servers, isSelf)
	return voters, removed, nil
}

// Recover makes the stopped node in dir the only member of its group. All entries in its log become
// part of the state, even unacknowledged ones. Entries that it had not received are lost, and the
// other members must join again with empty directories. When Recover returns, the state is durable.
// The node leads alone after its next start, with a new Identity.
func Recover(dir string, now time.Time) error {
	var id string
	err := withStores(dir, func(n *Node, stored storedState) error {
		id = n.cfg.ID
		// These files make Open refuse the state. With a recovery, the operator accepts the state all the same.
		for _, objection := range []string{refusedFile, divergedFile} {
			if err := os.Remove(filepath.Join(dir, objection)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return n.appendRecoveryEntries(stored, now)
	})
	if err != nil {
		return err
	}
	return replay(dir, id)
}

func onlyMember(id string) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(id),
		Address: raft.ServerAddress(id)}}}
}

// withStores opens the state in dir without joining the group.
func withStores(dir string, use func(*Node, storedState) error) (err error) {
	id, err := readID(dir)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is not the metadata directory of a metadata server: %w", dir, err)
	} else if err != nil {
		return err
	}
	n := &Node{cfg: offlineConfig(dir, id)}
	defer func() { err = errors.Join(err, n.closeStores()) }()
	stored, err := n.openStores()
	if err != nil {
		return err
	}
	if stored.empty() {
		return fmt.Errorf("%s has no metadata", dir)
	}
	return use(n, stored)
}

// offlineConfig returns the configuration of a node without peers.
func offlineConfig(dir, id string) Config {
	c := DefaultConfig()
	c.ID = id
	c.Dir = dir
	c.Peers = []Peer{{ID: id}}
	c.ScrubPeriod = 0
	c.Fatal = func(error) {} // the error is returned too
	return c
}

// end returns index and term of the last entry of the log or the checkpoint.
func (n *Node) end(m storedState) (index, term uint64) {
	if m.last >= m.checkpoint {
		return m.last, m.lastTerm
	}
	return m.checkpoint, n.snaps.checkpoint.Meta.Term
}

// appendRecoveryEntries prepares a recovery by appending two entries to the log. The first makes this node the only
// member. The second, ResumeFromCopy, keeps the ids of the lost history from being used again. Both get a higher term
// than the old group can have reached, so no old log counts as newer.
func (n *Node) appendRecoveryEntries(stored storedState, now time.Time) error {
	last, _ := n.end(stored)
	n.loadIdentity()
	previousRecovery := n.Identity().Recovery
	// The id of a recovery is its time, but must exceed the ids of all known recoveries even if a clock is wrong.
	n.fsm.learnRecovery(max(uint64(now.UnixMicro()), previousRecovery+1, n.supersededBy()+1))
	if err := n.noteOrigin(previousRecovery, last); err != nil {
		return err
	}
	// The new identity is durable before the entries are, so that the old group refuses them even after a crash.
	if err := n.saveIdentity(); err != nil {
		return err
	}
	term := newTerm(stored.term, now)
	if err := n.logs.votes.SetUint64([]byte(currentTermKey), term); err != nil {
		return err
	}
	req, err := proto.Marshal(ompb.New(&ompb.ResumeFromCopy{Id: n.Identity().Recovery}))
	if err != nil {
		return err
	}
	entropy := make([]byte, entropyBytes)
	_, _ = rand.Read(entropy) // never fails, see crypto/rand
	members := raft.EncodeConfiguration(onlyMember(n.cfg.ID))
	resume := newEntry(n.fsm.level.Load(), 1, len(req))
	resume = appendRequest(resume, req, stamp{time: now.UnixNano()}, entropy)
	return n.logs.StoreLogs([]*raft.Log{
		{Index: last + 1, Term: term, Type: raft.LogConfiguration, AppendedAt: now, Data: members},
		{Index: last + 2, Term: term, Type: raft.LogCommand, AppendedAt: now, Data: resume},
	})
}

// replay starts the node alone until everything in its log is applied and durable.
func replay(dir, id string) (err error) {
	n, err := Open(offlineConfig(dir, id))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	ctx, cancel := context.WithTimeout(context.Background(), recoverTimeout)
	defer cancel()
	if err := n.WaitLeader(ctx); err != nil {
		return err
	}
	if err := n.ReadIndex(ctx); err != nil { // waits until all committed entries are applied
		return err
	}
	return n.Checkpoint()
}
