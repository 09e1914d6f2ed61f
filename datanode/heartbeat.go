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

func (l *link) acknowledge(order uint64) {
	l.mu.Lock()
	if len(l.doneOrders) < maxDone {
		l.doneOrders = append(l.doneOrders, order)
	}
	l.mu.Unlock()
	l.beatSoon()
}

// unreported reports whether an order has ended, and om does not know it yet.
func (l *link) unreported(order uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.doneOrders, order) ||
		slices.ContainsFunc(l.failedOrders, func(f *dnpb.OrderFailure) bool { return f.GetId() == order })
}

// maxFails bounds the failed orders that are kept for an om that does not answer.
const maxFails = 2 * maxOrders

// maxLost is how many lost blocks one failure lists.
const maxLost = 10_000

// reportFailure reports the failure of an order with the next heartbeat. For a repair it adds which blocks are lost, or
// that all are readable.
func (l *link) reportFailure(order uint64, err error) {
	l.mu.Lock()
	if len(l.failedOrders) < maxFails {
		f := &dnpb.OrderFailure{Id: order, Code: string(ozerr.CodeOf(err)), Reason: oneLine(err.Error())}
		if lost, ok := errors.AsType[*lostError](err); ok {
			f.Lost = lost.locals[:min(len(lost.locals), maxLost)]
		}
		_, f.Readable = errors.AsType[*readableError](err)
		l.failedOrders = append(l.failedOrders, f)
	}
	l.mu.Unlock()
	l.beatSoon()
}

// run sends heartbeats until ctx ends.
func (l *link) run(ctx context.Context) {
	backoff := ticks.Backoff{First: firstRetry, Longest: longestRetry}
	warned := false
	for ctx.Err() == nil {
		again, err := l.sendHeartbeat(ctx)
		if err != nil {
			wait := backoff.Next()
			wasAlive := l.alive.Swap(false)
			// An om that has never answered may be starting too, so that warning waits for the longest pause.
			staysSilent := wait == longestRetry && !warned
			if wasAlive || staysSilent {
				warned = true
				l.s.log.Warn().Err(err).Msg("no answer from the metadata server that this datanode can use")
			}
			l.s.compare.noResponse()
			ticks.Sleep(ctx, wait)
			continue
		}
		backoff.Reset()
		l.alive.Store(true)
		if again { // om wants the next heartbeat at once
			ticks.Wait(ctx, coalesceTime, l.wake)
			continue
		}
		stillRunning := ticks.Wait(ctx, untilHeartbeat(l.s.cfg.Heartbeat), l.wake)
		if stillRunning {
			ticks.Sleep(ctx, coalesceTime) // so that a burst of changes shares one heartbeat
		}
	}
}

// untilHeartbeat returns the pause before a regular heartbeat, which is at most interval. The pause ends at a third of
// the interval on the clock. So the datanodes of a process share their wake-ups, but need not all report at once.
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

// sendHeartbeat sends one heartbeat and handles the response. again reports that om wants
// another one at once.
func (l *link) sendHeartbeat(ctx context.Context) (again bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	node, err := l.s.node(ctx)
	if err != nil {
		return false, err
	}
	wasForeign := l.foreignErr() != nil // this om had other metadata at its last response
	lastProbe := l.s.probes.latest()    // first, because the heartbeat covers only probes that began before it
	hb, changesUpTo := l.newHeartbeat(node, wasForeign)
	response, err := l.om.Heartbeat(ctx, hb)
	if errors.Is(err, ozerr.DuplicateNode) { // another datanode has the same id, so this one stops
		l.s.fail(err)
	}
	if err != nil {
		return false, err
	}
	err = l.s.checkOM(ctx, l, response)
	if errors.Is(err, errForeignOM) {
		l.setForeignErr(err)
		if l.s.cfg.Cluster == nil { // the only om is the one in this process
			l.s.fail(err) // no other om can answer
		}
	}
	if err != nil {
		return false, err
	}
	// The datanode follows this om now, but did not when it built the heartbeat. So the om has not taken the reports,
	// and gets a full report at once.
	if wasForeign || hb.Recovery != l.s.latest.get().recovery {
		l.setForeignErr(nil)
		l.reportedUpTo = 0
		return true, nil
	}
	l.s.guard.addKeys(response.GetTokenKeys())
	l.markReported(hb, changesUpTo, response)
	reported := omState{recovery: response.GetRecovery(), acknowledged: response.GetAcknowledged()}
	if response.GetLeader() && l.s.latest.acceptLeader(reported) {
		l.s.rebuild.note(response)
		l.s.bad.markDelivered(hb.BadBlocks, response.GetTerm())
		l.s.set.KeepQuarantine(response.GetDeletionsStopped())
		l.s.orders.add(response.GetOrders(), l)
	}
	l.s.compare.handleResponse(l, response)
	l.s.probes.handleResponse(lastProbe, hb, response)
	return response.GetWantFullReport(), nil
}

// markReported notes that om has received hb, so that the next heartbeat carries only what is new. hb has covered the
// changes of the store up to the number changesUpTo.
func (l *link) markReported(hb *dnpb.Heartbeat, changesUpTo uint64, response *dnpb.HeartbeatResponse) {
	l.reportedUpTo = changesUpTo
	if hb.FullReport {
		l.lastFull = time.Now()
	}
	if response.GetWantFullReport() {
		l.reportedUpTo = 0
	}
	l.mu.Lock()
	// Orders that have ended during the call stay for the next heartbeat.
	l.doneOrders = l.doneOrders[len(hb.DoneOrders):]
	l.failedOrders = l.failedOrders[len(hb.FailedOrders):]
	l.mu.Unlock()
}

// newHeartbeat returns the next heartbeat, and the store's counter of changes up to which it reports the containers.
// foreign says that the om has other metadata than this datanode follows. Such an om gets no container reports.
func (l *link) newHeartbeat(node *commonpb.Node, foreign bool) (*dnpb.Heartbeat, uint64) {
	since := l.reportedUpTo
	if time.Since(l.lastFull) > l.s.cfg.FullReport {
		since = 0 // all containers, not only the changed ones
	}
	// Orders are read first, so that the reports show the effect of every finished order.
	l.mu.Lock()
	done := slices.Clone(l.doneOrders)
	fails := slices.Clone(l.failedOrders)
	l.mu.Unlock()
	reports, changesUpTo, full := l.s.set.Reports(since)
	var replicas, shards []*dnpb.ContainerReport
	if foreign {
		reports = nil // om ignores them
		full = false
	}
	for _, r := range reports {
		if r.Shard == 0 {
			replicas = append(replicas, r)
		} else {
			shards = append(shards, r)
		}
	}
	l.sent++
	latest := l.s.latest.get()
	// The comparison with om's lists reports its findings as bad blocks. Its progress is read first, so that no
	// heartbeat calls it finished without carrying the findings.
	comparing, term := l.s.compare.progress()
	hb := &dnpb.Heartbeat{
		Process: l.process, Sequence: l.sent, Shards: shards,
		DoneOrders: done, FailedOrders: fails, BadBlocks: l.s.bad.next(),
		Node: node, ClusterId: l.s.cluster(), Version: l.version,
		FullReport: full, Containers: replicas, Disks: l.s.set.Disks(), Copying: l.s.orders.copying(),
		Recovery: latest.recovery, Acknowledged: latest.acknowledged, LedNs: int64(l.s.latest.sinceLed()),
		OldBackupNs: int64(l.s.backup.ageIfOverdue()), Backup: l.s.describeBackup(),
		TimeNs: time.Now().UnixNano(), BootId: l.s.bootID,
		AwaitsRebuild: l.s.rebuild.pending() != nil, FeatureLevel: ompb.FeatureLevel,
	}
	hb.Comparing = comparing || len(hb.BadBlocks) == maxBadSent // a full list may have left some out
	hb.ReportedTerm = term
	hb.Capacity, hb.Used, hb.Remaining = l.s.space(hb.Disks)
	hb.MetadataBytes = l.s.set.IndexBytes() + l.s.backupBytes.Load()
	return hb, changesUpTo
}

// space returns the space of the disks that work.
func (s *Server) space(disks []*dnpb.Disk) (capacity, used, remaining uint64) {
	var space dnpb.Space
	machine := cmp.Or(s.bootID, s.id.node)
	space.Add(machine, disks) // counts a file system once, even if several directories are on it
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
