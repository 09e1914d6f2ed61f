package membership

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// progressWait is how long a starting om waits for silent oms and for the first heartbeat, which
	// datanodes send every 3 s.
	progressWait = 5 * time.Second
	// progressFresh is the age up to which a heartbeat counts as recent.
	progressFresh = 10 * time.Second
)

// progress records up to which log index the cluster has acknowledged changes.
//
// An om can be started with an older copy of its directory, and another one can lag behind. Together
// they are a majority without some acknowledged changes, and raft would let them elect a leader. So a
// starting om votes only after its peers or datanodes have reported the last acknowledged index, and
// only for candidates whose log reaches it. Once its own log does, raft's rules suffice.
type progress struct {
	mu        sync.Mutex
	datanodes map[string]heard  // by id: the latest index that the leader sent to the datanode
	oms       map[string]uint64 // by id: the same of a peer and its datanodes

	known     atomic.Bool // enough oms or datanodes have reported
	replaced  atomic.Bool // this om must not vote, because it has used a newer directory
	unchecked atomic.Bool // likewise, because no other om has said yet whether it has
	complete  atomic.Bool // this om's log contains everything
}

type heard struct {
	index uint64 // of the raft log
	at    time.Time
}

// heartbeat notes the index that a datanode reports.
func (p *progress) heartbeat(hb *dnpb.Heartbeat) {
	if hb.Acknowledged == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.datanodes == nil {
		p.datanodes = map[string]heard{}
	}
	p.datanodes[hb.Node.Id] = heard{hb.Acknowledged, time.Now()}
	p.known.Store(true)
}

// fromDatanodes returns the highest index in recent heartbeats, 0 if there are none.
func (p *progress) fromDatanodes() (index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, d := range p.datanodes {
		if time.Since(d.at) < progressFresh {
			index = max(index, d.index)
		}
	}
	return index
}

// peer notes up to which log index the cluster has acknowledged changes, as far as another om knows.
func (p *progress) peer(info *ompb.GroupInfo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.oms == nil {
		p.oms = map[string]uint64{}
	}
	p.oms[info.Id] = max(info.Applied, info.Acknowledged)
	// Acknowledged is what datanodes have told the peer. The word of one datanode is enough to end the wait for
	// reports, whereas the peer's own index may be outdated.
	if info.Acknowledged > 0 {
		p.known.Store(true)
	}
}

// acknowledged returns the index that a candidate's log must reach to get this om's vote. While known is false, the om
// votes for nobody: too few oms or datanodes have reported, or its directory may be outdated.
func (p *progress) acknowledged() (index uint64, known bool) {
	if p.complete.Load() { // this om has every acknowledged change, so raft's own comparison of logs is enough
		return 0, true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, d := range p.datanodes {
		index = max(index, d.index)
	}
	for _, i := range p.oms {
		index = max(index, i)
	}
	if !p.known.Load() {
		return index, false
	}
	hasLatestDirectory := !p.unchecked.Load() && !p.replaced.Load()
	return index, hasLatestDirectory
}

// learnProgress asks the other oms until this one has all acknowledged changes and knows a leader. Their answers go
// into m.progress, which decides whether this om may vote.
func (m *Member) learnProgress() {
	began := time.Now()
	lastWarning := time.Now()
	records := map[string]*ompb.GroupInfo{} // the answers that say which directory this om has used last
	for m.ctx.Err() == nil {
		answered := 1 // this om
		for id, a := range m.askPeers(m.ctx) {
			if a.err != nil {
				continue
			}
			m.progress.peer(a.info)
			answered++
			if a.info.Joined[m.cfg.ID] != 0 {
				records[id] = a.info
			}
		}
		// An om that has used a newer directory since must not vote with this one, until this one has caught up.
		isReplacedAndBehind := wasReplaced(m.cfg.ID, m.joined(), records) && m.node.CaughtUp() != nil
		m.progress.replaced.Store(isReplacedAndBehind)
		// The directory has now been compared with a peer's record, or there is no other voter that could have one.
		if len(records) > 0 || m.Voters() == 1 {
			m.progress.unchecked.Store(false)
		}
		// Silent oms delay the vote only for a limited time.
		if answered == len(m.cfg.Peers) || time.Since(began) > progressWait {
			m.progress.known.Store(true)
		}
		why := m.Incomplete()
		if why == nil && hasLeader(m.node) { // until the election, a datanode may still report more
			m.progress.complete.Store(true)
			return
		}
		if why != nil && time.Since(lastWarning) >= waitNotice {
			lastWarning = time.Now()
			m.log.Warn().Err(why).Msg("this metadata server does not vote yet")
		}
		ticks.Sleep(m.ctx, askPause)
	}
}

// Incomplete returns why this om cannot be elected yet, nil if it can.
func (m *Member) Incomplete() error {
	acknowledged, known := m.progress.acknowledged()
	last := m.node.LastIndex()
	switch {
	case m.progress.replaced.Load():
		return fmt.Errorf("this metadata server has used a newer directory than %s; mount that disk and restart, "+
			"or start all other metadata servers with their latest disks; "+
			"if those are lost for good, see docs/guides/metadata-recovery.md", m.cfg.Dir)
	case !known:
		return errors.New("waiting for the other metadata servers or a datanode to report the last acknowledged change")
	case last < acknowledged:
		return fmt.Errorf("the log of this metadata server ends at entry %d, but the cluster has acknowledged "+
			"changes up to entry %d; start the metadata servers that have them; "+
			"if they are lost for good, see docs/guides/metadata-recovery.md", last, acknowledged)
	}
	return nil
}

// ErrOutdated is the reason why an om ends if it leads without some acknowledged changes.
var ErrOutdated = errors.New("the metadata of this server is older than what it has acknowledged")

// Outdated ends this om because it leads without changes that a datanode reports in hb, for example because the only
// om was started with an older copy of its directory. It would use the ids of blocks again, and delete blocks that
// only the newer metadata lists. last is the index at which its log ended when it became the leader.
func (m *Member) Outdated(hb *dnpb.Heartbeat, last uint64) error {
	err := fmt.Errorf("%w: the log in %s ends at entry %d, but datanode %s reports changes up to entry %d; start the "+
		"metadata server with the newest copy of its directory, or accept the loss with: "+
		"ozone admin om recover --dir %s",
		ErrOutdated, m.cfg.Dir, last, hb.Node.Id, hb.Acknowledged, m.cfg.Dir)
	if m.Voters() == 1 { // it would lead again at each start, until its log is long enough to hide the loss
		err = errors.Join(err, m.node.Refuse(err))
	}
	m.Fail(err)
	return ozerr.Wrap(ozerr.Unavailable, err, "heartbeat")
}
