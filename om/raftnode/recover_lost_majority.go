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

// Inspect describes the metadata in a stopped node's directory: which om and cluster it belongs to, who the voters are,
// and how recent its last entry is. It fails if a process uses the directory, or if there is no metadata.
func Inspect(dir string) (position Position, err error) {
	err = withStores(dir, func(n *Node, stored storedState) error {
		n.loadIdentity()
		lastAppliedAt := time.Unix(0, n.fsm.lastTime.Load())
		position = Position{ID: n.cfg.ID, Identity: n.Identity(), Applied: stored.applied, Time: lastAppliedAt}
		position.Index, position.Term = n.end(stored)
		if position.Voters, position.Removed, err = n.lastMembers(stored); err != nil {
			return err
		}

		// If the log has entries that are not applied yet, report the time of the last of those instead.
		if stored.last > stored.applied {
			var lastEntry raft.Log
			if err := n.logs.GetLog(stored.last, &lastEntry); err != nil {
				return err
			}
			position.Time = lastEntry.AppendedAt
		}
		return nil
	})
	return position, err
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
	isMembershipKnown := len(members.Servers) > 0
	removed = isMembershipKnown && !slices.ContainsFunc(members.Servers, isSelf)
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
		return m.last, m.lastLogTerm
	}
	return m.checkpoint, n.snaps.checkpoint.Meta.Term
}

// appendRecoveryEntries detaches this node from a group that has lost its majority. It gives the node a new identity,
// and appends two entries to its log. The first makes the node the only raft member. The second, ResumeFromCopy, keeps
// the ids that the old group may have handed out from being used again.
func (n *Node) appendRecoveryEntries(stored storedState, now time.Time) error {
	lastIndex, _ := n.end(stored)

	// The new identity must be durable before the entries are, so that the old group refuses them even after a crash.
	if err := n.renewIdentity(lastIndex, now); err != nil {
		return err
	}

	// With a higher term than the old group can have reached, no old log counts as newer than this one.
	term := newTerm(stored.currentTerm, now)
	if err := n.logs.votes.SetUint64([]byte(currentTermKey), term); err != nil {
		return err
	}

	members := raft.EncodeConfiguration(onlyMember(n.cfg.ID))
	resume, err := n.encodeSingleRequest(ompb.New(&ompb.ResumeFromCopy{Id: n.Identity().Recovery}), now)
	if err != nil {
		return err
	}
	return n.logs.StoreLogs([]*raft.Log{
		{Index: lastIndex + 1, Term: term, Type: raft.LogConfiguration, AppendedAt: now, Data: members},
		{Index: lastIndex + 2, Term: term, Type: raft.LogCommand, AppendedAt: now, Data: resume},
	})
}

// renewIdentity gives the node's identity a new recovery id, which sets the node apart from its old group, and saves
// the identity. lastIndex is the last entry of the state that is being recovered.
func (n *Node) renewIdentity(lastIndex uint64, now time.Time) error {
	n.loadIdentity()
	previousID := n.Identity().Recovery

	// The id of a recovery is its time. Even with a wrong clock, it must exceed the previous id, and the id of any
	// recovery elsewhere that has superseded this state.
	newID := max(uint64(now.UnixMicro()), previousID+1, n.supersededBy()+1)
	n.fsm.learnRecovery(newID) // from here on, n.Identity has the new id

	// Record where the recovery started, so that it can be found out later whether a newer state existed.
	if err := n.noteOrigin(previousID, lastIndex); err != nil {
		return err
	}
	return n.saveIdentity()
}

// encodeSingleRequest returns the data of a log entry that holds only req. Like every logged request, req gets a time
// stamp and some random bytes, because the state machine must not produce those itself.
func (n *Node) encodeSingleRequest(req *ompb.Request, now time.Time) ([]byte, error) {
	body, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	entropy := make([]byte, entropyBytes)
	_, _ = rand.Read(entropy) // never fails, see crypto/rand

	const requestCount = 1
	featureLevel := n.fsm.level.Load()
	entry := newEntry(featureLevel, requestCount, len(body))
	return appendRequest(entry, body, stamp{time: now.UnixNano()}, entropy), nil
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
