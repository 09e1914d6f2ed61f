package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// beginRetry is the pause between a new leader's attempts to begin its term.
const beginRetry = 20 * time.Millisecond

// TermStart is the start of a leader's term.
type TermStart struct {
	At      time.Time // by this node's clock
	Stamped time.Time // the last time stamp in the log, from an earlier leader; 1970 in a new log
}

// leadership is the term in which this node serves as leader. A new leader first commits an
// empty entry. Once that is applied, so is everything that earlier leaders committed. All
// later entries reach the fsm, so "applied ≥ commit index" is exact.
type leadership struct {
	mu      sync.Mutex
	term    uint64 // 0: not serving
	began   TermStart
	changed chan struct{} // closed at the next change
}

func (r *leadership) set(term uint64, began TermStart) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.term = term
	r.began = began
	close(r.changed)
	r.changed = make(chan struct{})
}

func (r *leadership) get() (term uint64, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.term, r.changed
}

// leadershipLoop follows raft's leadership changes.
func (n *Node) leadershipLoop() {
	for {
		select {
		case leads := <-n.notify:
			n.leadership.set(0, TermStart{}) // term 0: even a leader does not serve until its term has begun
			if leads {
				n.beginTerm()
			}
		case <-n.stop:
			return
		}
	}
}

// beginTerm commits an empty entry, and then lets this node serve as leader. Once that entry is applied, so is
// everything that earlier leaders have committed. It tries again for as long as the node is leader.
func (n *Node) beginTerm() {
	for n.raft.State() == raft.Leader && n.ctx.Err() == nil {
		term := n.raft.CurrentTerm()
		const requestCount = 0
		const requestBytes = 0
		emptyEntry := newEntry(n.fsm.level.Load(), requestCount, requestBytes)
		future := n.raft.Apply(emptyEntry, enqueueTimeout)
		err := n.awaitUnlessClosed(future)
		if n.ctx.Err() != nil {
			return
		}
		if err == nil {
			// The empty entry has no time stamp, so the last one is from an earlier leader. It is kept as a reference,
			// in case this node's own clock is far ahead.
			earlierLeaderTime := time.Unix(0, n.fsm.lastTime.Load())
			n.leadership.set(term, TermStart{At: time.Now(), Stamped: earlierLeaderTime})
			n.log.Info().Uint64("term", term).Msg("leading")
			return
		}
		n.log.Warn().Err(err).Uint64("term", term).Msg("could not begin the term")
		select {
		case <-time.After(beginRetry):
		case <-n.stop:
		}
	}
}

// awaitUnlessClosed waits for the result of a raft operation, or until the node is closed.
func (n *Node) awaitUnlessClosed(future raft.Future) error {
	// future.Error cannot be canceled, and blocks forever if raft stops while the operation is still queued. So it runs
	// in a goroutine that can be abandoned, and that Close does not wait for.
	result := make(chan error, 1)
	go func() { result <- future.Error() }()

	select {
	case err := <-result:
		return err
	case <-n.stop:
		return errClosed()
	}
}

// awaitTerm returns the term in which this node serves as leader. A newly elected leader waits
// until its term has begun. Other nodes get NotLeader.
func (n *Node) awaitTerm(ctx context.Context) (uint64, error) {
	for {
		term, changed := n.leadership.get()
		if n.ctx.Err() != nil {
			return 0, errClosed()
		}
		if n.raft.State() != raft.Leader {
			return 0, n.notLeader()
		}
		if n.trans.muted.Load() { // a log write hangs, so stallLoop has cut the node off from its peers
			return 0, ozerr.New(ozerr.NotLeader, "%s cannot write its log and gives up its leadership", n.cfg.ID)
		}
		hasBegunTerm := term != 0
		if hasBegunTerm && term == n.raft.CurrentTerm() {
			return term, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, ozerr.Ended(ctx, "waiting for the new leader to be ready")
		case <-n.stop:
			return 0, errClosed()
		}
	}
}

// WaitLeader returns nil once this node serves as leader, or ctx's error.
func (n *Node) WaitLeader(ctx context.Context) error {
	for {
		term, changed := n.leadership.get()
		if isLeader := term != 0; isLeader {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-n.stop:
			return errClosed()
		}
	}
}

// Leading reports whether this node serves as leader, and in which term. It is a hint for
// background work: only Propose and ReadIndex prove leadership.
func (n *Node) Leading() (term uint64, ok bool) {
	term, _ = n.leadership.get()
	return term, term != 0 && n.raft.State() == raft.Leader
}

// TermStart returns the start of the term in which this node leads, or zero if it does not.
func (n *Node) TermStart() TermStart {
	n.leadership.mu.Lock()
	defer n.leadership.mu.Unlock()
	return n.leadership.began
}

// Leader returns the rpc address of the leader, or "" if it is unknown.
func (n *Node) Leader() string {
	return n.rpcAddress(n.leaderID())
}

// leaderID returns the id of the leader, or "" if it is unknown. A candidate has no leader, whatever raft says: after a
// transfer, a late message of the former leader makes raft name that leader again, until another one is elected.
func (n *Node) leaderID() raft.ServerID {
	if n.raft.State() == raft.Candidate {
		return ""
	}
	_, id := n.raft.LeaderWithID()
	return id
}

// hasStaleLeader reports whether this follower is waiting for its disk while its leader has fallen silent. raft
// normally forgets a silent leader by itself. But while its main loop is blocked by a write, it keeps naming that
// leader, and clients should not be sent there.
func (n *Node) hasStaleLeader() bool {
	contact := n.raft.LastContact()
	if n.raft.State() != raft.Follower || contact.IsZero() {
		return false
	}
	isLeaderSilent := time.Since(contact) > 2*n.cfg.HeartbeatTimeout
	waitsForDisk := n.logs.votes.writing.Load() || n.logs.stalled() > 0
	return isLeaderSilent && waitsForDisk
}

// notLeader returns NotLeader, with the leader's rpc address as its Detail if that leader seems to be alive.
func (n *Node) notLeader() error {
	e := ozerr.New(ozerr.NotLeader, "%s is not the leader", n.cfg.ID)
	if !n.hasStaleLeader() {
		e.Detail = n.Leader()
	}
	if e.Detail == "" {
		e.Message += ", and there is none at the moment"
	}
	return e
}

// These bound a transfer of leadership, during which no changes are accepted.
const (
	transferLimit     = 3 * time.Second
	slowTransferLimit = 10 * time.Second
)

// Transfer hands leadership to the voter with this id, or to the most up-to-date follower if id is "". It waits a
// limited time for raft to report the outcome. The successor may not have won its election yet when Transfer returns.
// Pending requests are answered before the handover, and new ones get NotLeader.
func (n *Node) Transfer(ctx context.Context, id string) error {
	if n.raft.State() != raft.Leader {
		return n.notLeader()
	}
	if id == n.cfg.ID {
		return nil
	}
	if n.isOnlyVoter() {
		return ozerr.New(ozerr.InvalidArgument, "%s is the only voter: no other metadata server can lead", n.cfg.ID)
	}

	// raft aborts a failed transfer after one election timeout. But a candidate with slow disks suspends that timeout,
	// and this node may have only just won. On a leader, this call restores the normal timeout.
	n.updateTimeoutSuspension()

	began := time.Now()
	limit := transferLimit
	hasSlowFollower := isRecent(n.campaign.lastSlowFollowerAt.Load())
	if n.hasSlowDisks() || hasSlowFollower {
		// The successor must write to its disk before it can take over. Extend both deadlines: limit for the wait
		// below, and raft's own through prolongTransfer.
		limit = slowTransferLimit
		restore := n.prolongTransfer()
		defer restore()
	}

	transfer, err := n.startTransfer(id)
	if err != nil {
		return err
	}
	err = n.awaitTransfer(ctx, transfer, limit)
	if time.Since(began) >= limit && n.raft.State() == raft.Follower {
		// The wait has timed out, yet the transfer has worked, since this node has stepped down. raft has not said so
		// only because it is still writing its vote to a slow disk.
		return nil
	}
	return err
}

// startTransfer asks raft to hand leadership to the voter with this id, or to a follower of its choice if id is "".
func (n *Node) startTransfer(id string) (raft.Future, error) {
	if id == "" {
		return n.raft.LeadershipTransfer(), nil
	}
	successor, known := member(n.raft.GetConfiguration().Configuration(), id)
	if !known || successor.Suffrage != raft.Voter {
		return nil, ozerr.New(ozerr.InvalidArgument, "%s is not a voter of the group", id)
	}
	return n.raft.LeadershipTransferToServer(successor.ID, successor.Address), nil
}

// awaitTransfer waits up to limit for the leadership transfer f to finish. raft has a timeout of its own, but that does
// not fire while raft's main loop hangs.
func (n *Node) awaitTransfer(ctx context.Context, f raft.Future, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	done := make(chan error, 1)
	n.wg.Go(func() { done <- f.Error() })
	select {
	case err := <-done:
		return ozerr.Wrap(ozerr.Unavailable, err, "transfer the leadership")
	case <-ctx.Done():
		return ozerr.Ended(ctx, "transfer the leadership")
	}
}
