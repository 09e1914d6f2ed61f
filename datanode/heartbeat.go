package datanode

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/version"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Times of heartbeats besides the configured interval.
const (
	firstRetry       = 20 * time.Millisecond // doubled after each failure, up to longestRetry
	longestRetry     = time.Second
	coalesceTime     = 20 * time.Millisecond // between a change and its report
	heartbeatTimeout = 5 * time.Second
)

// sinceBeginning makes store.Set.Reports describe all replicas and shards, not just those that have changed.
const sinceBeginning = 0

// link sends heartbeats to one om. Each om has its own, so that one that is down or slow
// does not delay the others.
type link struct {
	s    *Server
	om   OM
	wake chan struct{}
	// process distinguishes the heartbeats of this process from delayed ones of an earlier process.
	process uint64
	version string // of this build

	// Only run uses these.
	reportedUpTo uint64 // clock up to which this om knows all changes; 0: it knows none
	lastFull     time.Time
	sent         uint64 // heartbeats, answered or not

	alive atomic.Bool // the last heartbeat was answered

	mu           sync.Mutex
	doneOrders   []uint64 // orders to acknowledge
	failedOrders []*dnpb.OrderFailure
	foreign      error // why om is ignored: it has other metadata
}

func newLink(s *Server, om OM) *link {
	return &link{s: s, om: om, wake: make(chan struct{}, 1), process: rand.Uint64(), version: version.Get().Version}
}

// beatSoon requests a heartbeat before the end of the interval.
func (l *link) beatSoon() { signal(l.wake) }

// maxDone bounds the finished orders that are kept for an om that does not answer. om repeats those that it misses.
const maxDone = 8 * maxOrders

// acknowledge arranges for the next heartbeat to tell om that an order is done.
func (l *link) acknowledge(order uint64) {
	l.mu.Lock()
	// The list must not grow without bound while om is unreachable. Dropping an entry is safe, because om repeats an
	// order until it hears the result.
	if len(l.doneOrders) < maxDone {
		l.doneOrders = append(l.doneOrders, order)
	}
	l.mu.Unlock()
	l.beatSoon()
}

// hasUnreportedResult reports whether an order has ended, and om does not know it yet.
func (l *link) hasUnreportedResult(order uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.doneOrders, order) ||
		slices.ContainsFunc(l.failedOrders, func(f *dnpb.OrderFailure) bool { return f.GetId() == order })
}

// maxFails bounds the failed orders that are kept for an om that does not answer.
const maxFails = 2 * maxOrders

// maxLost is how many lost blocks one failure lists.
const maxLost = 10_000

// reportFailure arranges for the next heartbeat to tell om that an order has failed.
func (l *link) reportFailure(order uint64, err error) {
	l.mu.Lock()
	if len(l.failedOrders) < maxFails { // dropping a failure is safe: om repeats an order until it hears the result
		failure := &dnpb.OrderFailure{Id: order, Code: string(ozerr.CodeOf(err)), Reason: oneLine(err.Error())}
		// A failed repair also tells om how bad the damage is. Either some blocks are lost, or the damaged file could
		// not be replaced although all its blocks can still be read.
		if lost, ok := errors.AsType[*lostError](err); ok {
			failure.Lost = lost.locals[:min(len(lost.locals), maxLost)]
		}
		_, failure.Readable = errors.AsType[*readableError](err)
		l.failedOrders = append(l.failedOrders, failure)
	}
	l.mu.Unlock()
	l.beatSoon()
}

// run sends heartbeats to one om until ctx ends. After a failure it retries with backoff.
func (l *link) run(ctx context.Context) {
	backoff := ticks.Backoff{First: firstRetry, Longest: longestRetry}
	hasWarned := false
	for ctx.Err() == nil {
		urgent, err := l.sendHeartbeat(ctx)
		if err == nil {
			backoff.Reset()
			l.alive.Store(true)
			l.waitForNextHeartbeat(ctx, urgent)
			continue
		}

		// Warn at once if om stops answering. An om that has never answered may still be starting, so give it until the
		// backoff reaches its maximum.
		retryDelay := backoff.Next()
		wasAlive := l.alive.Swap(false)
		firstWarningIsDue := !hasWarned && retryDelay == longestRetry
		if wasAlive || firstWarningIsDue {
			hasWarned = true
			l.s.log.Warn().Err(err).Msg("no answer from the metadata server that this datanode can use")
		}
		// The oms may return with other metadata, so our replicas must be compared with their block lists again.
		l.s.comparison.startOverIfNoOMAnswers()
		ticks.Sleep(ctx, retryDelay)
	}
}

// waitForNextHeartbeat pauses between two heartbeats. A signal on l.wake, which means that there is a change to report,
// cuts the pause short.
func (l *link) waitForNextHeartbeat(ctx context.Context, urgent bool) {
	if urgent {
		// om is waiting for this heartbeat, so pause only for a few milliseconds. Without any pause, a series of urgent
		// heartbeats would be a busy loop.
		const longestPause = coalesceTime
		ticks.Wait(ctx, longestPause, l.wake)
		return
	}

	if !ticks.Wait(ctx, untilHeartbeat(l.s.cfg.Heartbeat), l.wake) {
		return // ctx has ended
	}
	// Changes come in bursts. If the first one has just woken us, linger so that the rest can share its heartbeat.
	ticks.Sleep(ctx, coalesceTime)
}

// untilHeartbeat returns the pause before a regular heartbeat, which is between two thirds of interval and all of it.
//
// The pause ends when the clock reaches a multiple of interval/3. With an interval of 3 s, that is on a full second.
// This way the datanodes in one process share their wake-ups, without all having to report at once.
func untilHeartbeat(interval time.Duration) time.Duration {
	step := interval / 3
	return interval - step + ticks.UntilNext(step)
}

// foreignErr returns an error if om has other metadata than this datanode follows.
func (l *link) foreignErr() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.foreign
}

// setForeignErr records why om is ignored, nil if it is not.
func (l *link) setForeignErr(why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.foreign = why
}

// sendHeartbeat sends one heartbeat and acts on the response. again reports that om needs another heartbeat at once.
//
// A datanode follows only the oms of its own cluster and recovery (each restore of om's metadata begins a new
// recovery). Any other om is "foreign", and its response is rejected with an error.
func (l *link) sendHeartbeat(ctx context.Context) (again bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	node, err := l.s.node(ctx)
	if err != nil {
		return false, err
	}

	lastProbe := l.s.probes.latest() // the heartbeat will carry the findings of all health probes up to this one
	wasForeign := l.foreignErr() != nil
	hb, changesUpTo := l.newHeartbeat(node, wasForeign)
	response, err := l.om.Heartbeat(ctx, hb)
	if errors.Is(err, ozerr.DuplicateNode) { // another datanode has the same id, so this one stops
		l.s.fail(err)
	}
	if err != nil {
		return false, err
	}

	// The response shows which cluster and recovery om belongs to. followOrReject may accept an om that was foreign so
	// far, or switch the datanode to om's recovery.
	if err := l.followOrReject(ctx, response); err != nil {
		return false, err
	}
	hasSwitchedRecovery := func() bool { return hb.Recovery != l.s.followedRecovery() }
	if wasForeign || hasSwitchedRecovery() {
		// We have only just begun to follow this om, so it has ignored our container reports. Send all of them again.
		l.setForeignErr(nil)
		l.reportedUpTo = sinceBeginning
		return true, nil
	}

	l.applyResponse(hb, response, changesUpTo, lastProbe)
	return response.GetWantFullReport(), nil
}

// applyResponse passes om's response to the heartbeat hb on to the parts of the datanode that depend on it.
//
// Changes to containers and health probes each have sequence numbers. hb has reported the changes up to changesUpTo and
// the probes up to lastProbe, so the response confirms that om knows about those.
func (l *link) applyResponse(hb *dnpb.Heartbeat, response *dnpb.HeartbeatResponse, changesUpTo, lastProbe uint64) {
	l.s.guard.addKeys(response.GetTokenKeys()) // for verifying the block tokens of clients
	l.markReported(hb, changesUpTo, response)
	if response.GetLeader() {
		l.obeyLeader(hb, response)
	}
	l.s.comparison.handleResponse(l, response) // the task that compares our replicas with om's block lists
	l.s.probes.handleResponse(lastProbe, hb, response)
}

// followOrReject returns nil if this datanode follows the om that has sent response, or begins to follow it now.
// tryFollowOM makes that decision. If om turns out to be foreign, as when it belongs to another cluster, the link
// remembers the reason.
func (l *link) followOrReject(ctx context.Context, response *dnpb.HeartbeatResponse) error {
	err := l.s.tryFollowOM(ctx, l, response)
	if !errors.Is(err, errForeignOM) {
		return err
	}

	l.setForeignErr(err)
	if hasOnlyInProcessOM := l.s.cfg.Cluster == nil; hasOnlyInProcessOM {
		// No other om will ever answer, so the datanode stops.
		l.s.fail(err)
	}
	return err
}

// obeyLeader acts on the parts of a response that only om's leader sends, above all its orders. hb is the heartbeat
// that the leader has answered.
func (l *link) obeyLeader(hb *dnpb.Heartbeat, response *dnpb.HeartbeatResponse) {
	// Record which metadata the leader has: the restore that it stems from, and its position in the Raft log.
	leaderState := omState{recovery: response.GetRecovery(), acknowledged: response.GetAcknowledged()}
	if !l.s.latestOM.acceptLeader(leaderState) {
		return // the datanode has just switched to restored metadata, which this leader does not have
	}

	// The leader also says whether this datanode's data has been rebuilt, or what the rebuild is waiting for.
	l.s.rebuild.updateFromLeader(response)
	l.s.badBlocks.markDelivered(hb.BadBlocks, response.GetTerm())
	// While om has stopped all deletions, quarantined blocks must not expire either.
	l.s.store.KeepQuarantine(response.GetDeletionsStopped())
	l.s.orders.add(response.GetOrders(), l)
}

// markReported notes that om has received hb, so that the next heartbeat carries only what is new. hb has covered the
// changes of the store up to the number changesUpTo.
func (l *link) markReported(hb *dnpb.Heartbeat, changesUpTo uint64, response *dnpb.HeartbeatResponse) {
	l.reportedUpTo = changesUpTo
	if hb.FullReport {
		l.lastFull = time.Now()
	}
	if response.GetWantFullReport() {
		l.reportedUpTo = sinceBeginning
	}
	l.mu.Lock()
	// Orders that have ended during the call stay for the next heartbeat.
	l.doneOrders = l.doneOrders[len(hb.DoneOrders):]
	l.failedOrders = l.failedOrders[len(hb.FailedOrders):]
	l.mu.Unlock()
}

// newHeartbeat builds the next heartbeat. The store numbers its changes, and changesUpTo is the last change that the
// heartbeat reports.
//
// omIsForeign says that the datanode does not follow this om, as when it belongs to another cluster. Such an om gets no
// container reports, and the caller must disregard changesUpTo.
func (l *link) newHeartbeat(node *commonpb.Node, omIsForeign bool) (hb *dnpb.Heartbeat, changesUpTo uint64) {
	l.sent++
	hb = &dnpb.Heartbeat{Node: node, Process: l.process, Sequence: l.sent, Version: l.version}

	since := l.reportedUpTo
	const fullReportInterval = time.Hour
	if time.Since(l.lastFull) > fullReportInterval { // the periodic report of all containers is due
		since = sinceBeginning
	}

	// Read the finished orders before the containers, so that the container reports show the effect of each such order.
	l.mu.Lock()
	hb.DoneOrders = slices.Clone(l.doneOrders)
	hb.FailedOrders = slices.Clone(l.failedOrders)
	l.mu.Unlock()

	reports, changesUpTo, isFull := l.s.store.Reports(since)
	if !omIsForeign { // a foreign om would ignore the reports
		hb.Containers, hb.Shards = splitReports(reports)
		hb.FullReport = isFull
	}

	// Describe the newest metadata that we have seen at a leader: the restore that it stems from, and its position in
	// the Raft log. This lets om notice if its own metadata is out of date.
	followed := l.s.latestOM.get()
	hb.Recovery = followed.recovery
	hb.Acknowledged = followed.acknowledged

	l.s.addDamageReport(hb)
	l.s.addStatus(hb)
	return hb, changesUpTo
}

// splitReports separates the reports about whole replicas from those about erasure-coded shards.
func splitReports(reports []*dnpb.ContainerReport) (replicas, shards []*dnpb.ContainerReport) {
	for _, report := range reports {
		if report.Shard == 0 {
			replicas = append(replicas, report)
		} else {
			shards = append(shards, report)
		}
	}
	return replicas, shards
}

// addDamageReport adds the unreported bad blocks to a heartbeat. It sets hb.Comparing if om should expect more.
func (s *Server) addDamageReport(hb *dnpb.Heartbeat) {
	// A background task compares our replicas with om's block lists, and queues what it finds as bad blocks. Read its
	// progress first, or the heartbeat could declare the task finished and yet miss its last findings.
	stillComparing, leaderTerm := s.comparison.progress()
	hb.BadBlocks = s.badBlocks.next()

	mayBeTruncated := len(hb.BadBlocks) == maxBadSent
	hb.Comparing = stillComparing || mayBeTruncated
	// The task delivers its findings to one particular leader. Name that leader's Raft term, so that a new leader does
	// not take "finished" to mean that it has received them.
	hb.ReportedTerm = leaderTerm
}

// addStatus fills in the fields of a heartbeat that describe the datanode as a whole.
func (s *Server) addStatus(hb *dnpb.Heartbeat) {
	hb.ClusterId = s.joinedCluster()
	hb.Disks = s.store.Disks()
	hb.Copying = s.orders.copying()
	hb.CopiedBytes = s.orders.copiedBytes()
	hb.LedNs = int64(s.latestOM.sinceLeaderAnswered()) // how long ago om last had a leader, as far as we know

	// This datanode keeps a backup of om's metadata. OldBackupNs is the age of that backup if it is too old, or else 0.
	hb.OldBackupNs = int64(s.backupAge.ageIfOverdue())
	hb.Backup = s.describeBackup()

	hb.TimeNs = time.Now().UnixNano()
	hb.BootId = s.bootID
	hb.AwaitsRebuild = s.rebuild.pending() != nil
	hb.FeatureLevel = ompb.FeatureLevel

	hb.Capacity, hb.Used, hb.Remaining = s.space(hb.Disks)
	hb.MetadataBytes = s.store.IndexBytes() + s.backupBytes.Load()
}

// space returns the space of the disks that work.
func (s *Server) space(disks []*dnpb.Disk) (capacity, used, remaining uint64) {
	var space dnpb.Space
	// Add counts a file system that several disks share only once, provided that it gets some id for their machine.
	machineID := cmp.Or(s.bootID, s.id.node)
	space.Add(machineID, disks)
	for _, d := range disks {
		if !d.Failed {
			used += d.Used
		}
	}
	return space.Capacity, used, space.Remaining
}

// String returns om's address, if it has one.
func (l *link) String() string {
	if om, ok := l.om.(interface{ Addr() string }); ok {
		return "the metadata server at " + om.Addr()
	}
	return "the metadata server"
}
