package membership

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An operator can recover or restore an om although the others have lost nothing: they may only be cut off from
// it. Oms and datanodes obey the latest recovery, so everything newer than its state would be lost. So before a
// recovered om leads for the first time, it looks for signs that the others go on without it.
//
// If it has led before, and the others do not know that, then either they were lost, or its state
// is a copy that was used elsewhere, for example to test a backup. Only the datanodes know which.

// trial is the time before the first use of a recovered state.
type trial struct {
	raftnode.Recovery
	cluster string
	sign    chan string                // that the recovery was needless, in words
	others  map[string]*ompb.GroupInfo // the last response of each om, also if it is silent now
}

func newTrial(r raftnode.Recovery, cluster string) *trial {
	return &trial{Recovery: r, cluster: cluster, sign: make(chan string, 1), others: map[string]*ompb.GroupInfo{}}
}

// confirmRecovery returns raftnode.ErrNeedless if the other oms have a leader without the recovered state of
// this om, raftnode.ErrAbandoned if they use a later recovery, and another error if one of them has newer metadata.
func (m *Member) confirmRecovery(r raftnode.Recovery) error {
	t := newTrial(r, raftnode.NotedCluster(m.cfg.Dir))
	m.trial.Store(t)
	defer m.trial.Store(nil)
	const status = "its state was recovered; making sure that the other oms do not go on without it"
	m.setStatus(status)
	for began := m.Clocks.wall(); m.ctx.Err() == nil; ticks.Sleep(m.ctx, askPause) {
		if t.hear(m.askPeers(m.ctx)) {
			began = m.Clocks.wall()
		}
		if later := t.overtaken(); later != nil {
			return later
		}
		sign := t.ledBy(m.cfg.ID)
		select {
		case sign = <-t.sign:
		default:
		}
		if sign != "" {
			return t.needless(m.cfg.Dir, sign)
		}
		newer, limit := t.compare(len(m.peers), m.cfg.RecoveryWait)
		older := newer != "" && !t.Used
		if older {
			m.setStatus(status + "; the metadata of " + newer + " is newer")
		}
		if m.Clocks.wall().Sub(began) < limit {
			continue
		}
		if older {
			return fmt.Errorf("the metadata in %s was restored or recovered, but that of %s is newer: "+
				"recover %s instead, and start this om with an empty directory; "+
				"to use the older metadata all the same, empty the directories of the other oms",
				m.cfg.Dir, newer, newer)
		}
		return nil
	}
	return context.Cause(m.ctx)
}

// needless returns why the state in dir is refused.
func (t *trial) needless(dir, sign string) error {
	if t.Used {
		return fmt.Errorf("%w: the metadata in %s was restored or recovered and has been used, but %s; "+
			"to keep the changes of the other oms, start this one with an empty directory; "+
			"to keep those here, stop all oms and recover this one again", raftnode.ErrNeedless, dir, sign)
	}
	return fmt.Errorf("%w: the metadata in %s was restored or recovered, but %s, so the other oms have lost nothing: "+
		"start this om with an empty directory; if they have been lost since then, recover it again",
		raftnode.ErrNeedless, dir, sign)
}

// hear keeps the responses of the other oms. It is important to remember them, because an om does not answer while
// it opens its state. hear returns true if an om has answered for the first time: it may need time to elect a leader.
func (t *trial) hear(responses map[string]peerResponse) (another bool) {
	for id, a := range responses {
		if a.err == nil {
			another = another || t.others[id] == nil
			t.others[id] = a.info
		}
	}
	return another
}

// overtaken returns an error if another om uses the state of a later recovery.
func (t *trial) overtaken() error {
	for id, i := range t.others {
		if i.Recovery > t.ID {
			return fmt.Errorf("%w: %s reports recovery %d, and the state here is of recovery %d",
				raftnode.ErrAbandoned, id, i.Recovery, t.ID)
		}
	}
	return nil
}

// ledBy says which other om has a leader without the recovery, "" if none has or the state has been used.
func (t *trial) ledBy(own string) string {
	for id, i := range t.others {
		if !t.Used && i.Leader != "" && i.Leader != own && i.Recovery < t.ID {
			return fmt.Sprintf("%s has a leader, %s", id, i.Leader)
		}
	}
	return ""
}

// compare returns which om has newer metadata, "" if none has, and how long to wait for a leader of the others.
// peers is the number of other oms, and wait is Config.RecoveryWait.
func (t *trial) compare(peers int, wait time.Duration) (newer string, limit time.Duration) {
	if len(t.others) < peers {
		limit = wait / 3
	}
	for id, i := range t.others {
		switch {
		case i.Fresh || i.Recovery >= t.ID:
			continue
		case i.UnusedRecovery != 0: // only one of the two may go on
			if cmp.Or(cmp.Compare(i.Recovery, t.After), cmp.Compare(i.UnusedFrom, t.From),
				cmp.Compare(i.UnusedRecovery, t.ID)) > 0 {
				newer = id
			}
		case cmp.Or(cmp.Compare(i.Recovery, t.After), cmp.Compare(i.Applied, t.From)) > 0:
			newer = id
		}
		limit = wait
	}
	return newer, limit
}

// EarlyHeartbeat looks at the heartbeat of a datanode before the state is open. If a leader without the recovered
// state has answered the datanode after the recovery, the other oms go on.
func (m *Member) EarlyHeartbeat(hb *dnpb.Heartbeat) {
	t := m.trial.Load()
	if t == nil || hb.Recovery >= t.ID || hb.LedNs == 0 {
		return
	}
	if led := time.Now().Add(-time.Duration(hb.LedNs)); led.After(time.UnixMicro(int64(t.ID))) {
		select {
		case t.sign <- fmt.Sprintf("datanode %s has followed another leader since then", hb.Node.Id):
		default:
		}
	}
}
