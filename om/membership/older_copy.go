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
	mu          sync.Mutex
	datanodes   map[string]heard  // by id: the latest index that the leader sent to the datanode
	indexByPeer map[string]uint64 // by id: the same of a peer and its datanodes

	hasEnoughReports     atomic.Bool // enough oms or datanodes have reported
	directoryReplaced    atomic.Bool // this om must not vote, because it has used a newer directory
	awaitsDirectoryCheck atomic.Bool // likewise, because no other om has said yet whether it has
	caughtUp             atomic.Bool // this om's log contains everything
}

type heard struct {
	index uint64 // of the raft log
	at    time.Time
}

// init sets the conditions that a starting om must meet before it may vote.
func (p *progress) init(cfg *Config) {
	// In some clusters, an om whose disk is missing carries on with a new metadata directory on another disk. If the
	// first disk returns, the om may start from its outdated directory. The peers must rule that out first.
	p.awaitsDirectoryCheck.Store(cfg.maySwitchDirectories())

	isOnlyOM := len(cfg.Peers) <= 1
	p.caughtUp.Store(isOnlyOM) // it has nobody to catch up with
}

// noteHeartbeat records up to which raft log index the cluster has acknowledged changes to clients, according to a
// datanode. Datanodes learn this index from the leader, and repeat it in their heartbeats to every om.
func (p *progress) noteHeartbeat(hb *dnpb.Heartbeat) {
	if hb.Acknowledged == 0 { // the datanode has not heard from a leader yet
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.datanodes == nil {
		p.datanodes = map[string]heard{}
	}
	p.datanodes[hb.Node.Id] = heard{index: hb.Acknowledged, at: time.Now()}
	p.hasEnoughReports.Store(true) // a starting om needs the index from only one datanode before it votes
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

// notePeer records up to which raft log index the cluster has acknowledged changes, according to another om. A starting
// om collects such reports before it votes, because its own log may be outdated.
func (p *progress) notePeer(info *ompb.GroupInfo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.indexByPeer == nil {
		p.indexByPeer = map[string]uint64{}
	}
	// The peer reports how far it has applied the log itself, and the highest index that datanodes have told it. The
	// cluster has reached both, so the higher one counts.
	fromDatanodes := info.Acknowledged
	p.indexByPeer[info.Id] = max(info.Applied, fromDatanodes)

	// The peer may be as outdated as this om, so its own index settles nothing. Datanodes hear the index from the
	// leader and do not depend on any om's disk, so one report from them is enough.
	if fromDatanodes > 0 {
		p.hasEnoughReports.Store(true)
	}
}

// acknowledged returns the raft index of the last change that clients were told had succeeded, as far as peers and
// datanodes have reported it. This om votes only for candidates whose log reaches that index. While mayVote is false,
// it must not vote at all.
func (p *progress) acknowledged() (index uint64, mayVote bool) {
	if p.caughtUp.Load() { // this om has every acknowledged change, so raft's own comparison of logs is enough
		return 0, true
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, report := range p.datanodes { // datanodes remember the index that a leader last sent them
		index = max(index, report.index)
	}
	for _, peerIndex := range p.indexByPeer {
		index = max(index, peerIndex)
	}

	if !p.hasEnoughReports.Load() {
		return index, false // the true index may be higher
	}
	if p.awaitsDirectoryCheck.Load() || p.directoryReplaced.Load() {
		return index, false // this om may have started from an old disk, and forgotten entries that it had stored
	}
	return index, true
}

// learnProgress polls the peers after a start, until this om has all acknowledged changes and knows a leader.
//
// The om may have been started with outdated metadata, and could then help to elect a leader that lacks changes. So it
// begins without a vote, and gets the vote back in two stages.
func (m *Member) learnProgress() {
	began := time.Now()
	lastWarning := time.Now()
	witnesses := map[string]*ompb.GroupInfo{} // filled by collectReports
	for m.ctx.Err() == nil {
		haveAllAnswered := m.collectReports(witnesses)
		// An om that has started from a replaced disk gets no vote, in either stage, until it has caught up.
		m.checkOwnDirectory(witnesses)

		// Stage 1: vote, but only for candidates that have all the reported changes. A peer that is down must not delay
		// this forever.
		if haveAllAnswered || time.Since(began) > progressWait {
			m.progress.hasEnoughReports.Store(true)
		}

		// Stage 2: vote by raft's normal rules. This waits for a leader, because until then a late report may still
		// reveal missing changes.
		err := m.CheckUpToDate()
		if err == nil && hasLeader(m.node) {
			m.progress.caughtUp.Store(true)
			return
		}

		if err != nil && time.Since(lastWarning) >= waitNotice {
			lastWarning = time.Now()
			m.log.Warn().Err(err).Msg("this metadata server does not vote yet")
		}
		ticks.Sleep(m.ctx, askPause)
	}
}

// collectReports asks all peers how far the cluster's log has got, and records the answers in m.progress. A peer that
// also remembers which metadata directory this om used last is added to witnesses.
func (m *Member) collectReports(witnesses map[string]*ompb.GroupInfo) (haveAllAnswered bool) {
	answered := 1 // this om
	for id, response := range m.askPeers(m.ctx) {
		if response.err != nil {
			continue
		}
		answered++
		m.progress.notePeer(response.info)
		directoryByOM := recordsKeptBy(response.info)
		if remembersThisOM := directoryByOM[m.cfg.ID] != 0; remembersThisOM {
			witnesses[id] = response.info
		}
	}
	return answered == len(m.cfg.Peers)
}

// checkOwnDirectory withholds this om's vote, through m.progress, while the om runs on an outdated metadata directory.
//
// An om whose disk is missing may carry on with a new directory. If the disk returns, the om may start from the old
// directory again. Only witnesses can tell: the peers that remember which directory this om used last.
func (m *Member) checkOwnDirectory(witnesses map[string]*ompb.GroupInfo) {
	isOutdated := false
	if wasReplaced(m.cfg.ID, m.knownDirectories(), witnesses) {
		// An old directory is fit for use again once it has caught up with the leader.
		hasCaughtUp := m.node.CheckCaughtUp() == nil
		isOutdated = !hasCaughtUp
	}
	m.progress.directoryReplaced.Store(isOutdated)

	// The check is complete once a witness has answered, or if no other voter exists that could be a witness.
	if len(witnesses) > 0 || m.Voters() == 1 {
		m.progress.awaitsDirectoryCheck.Store(false)
	}
}

// CheckUpToDate returns an error if this om may lack changes that the cluster has acknowledged. Such an om cannot be
// elected. The error tells the operator what to do.
func (m *Member) CheckUpToDate() error {
	acknowledged, known := m.progress.acknowledged()
	last := m.node.LastIndex()
	switch {
	case m.progress.directoryReplaced.Load():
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

// FailAsOutdated stops this om, the leader, after a datanode's heartbeat has shown that its log lacks acknowledged
// changes. lastIndex is where the log ended when this om was elected. The result is the error for the datanode.
//
// This happens, for example, if the only om is started with an older copy of its directory. If the om kept running, it
// would reuse block ids, and delete blocks that only the newer metadata lists.
func (m *Member) FailAsOutdated(hb *dnpb.Heartbeat, lastIndex uint64) error {
	err := fmt.Errorf("%w: the log in %s ends at entry %d, but datanode %s reports changes up to entry %d; start the "+
		"metadata server with the newest copy of its directory, or accept the loss with: "+
		"ozone admin om recover --dir %s",
		ErrOutdated, m.cfg.Dir, lastIndex, hb.Node.Id, hb.Acknowledged, m.cfg.Dir)
	if m.Voters() == 1 {
		// Make later starts fail too. The only voter would be elected and append entries each time, until its log is
		// long enough to hide the loss.
		err = errors.Join(err, m.node.Refuse(err))
	}
	m.Fail(err)
	return ozerr.Wrap(ozerr.Unavailable, err, "heartbeat")
}
