// Package truetime returns the true time even if the clock of this machine is wrong. It compares this
// clock with those of the other oms and of the datanodes, and with the monotonic clock, which never
// jumps.
//
// The package does no I/O. Its caller passes in the times that other machines report.
package truetime

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// startup is the time after New, and after the first response of a peer, in which every time is
	// accepted that the clocks agree on. At its end, all clocks have been heard.
	startup = 10 * time.Second
	// backwardWait is the longest time after which a jump back is accepted.
	backwardWait = 10 * time.Minute
	// expiry is the time after the last report of a clock in which it is still used.
	expiry = 10 * time.Minute
	// When a machine starts, its clock is later than the last known time, because the machine was off or
	// because the clock is wrong. In the first quiet period, a time server or an administrator can set it.
	// Then each hour that it runs confirms a day.
	quietPeriod = time.Hour
	catchUpRate = 24
	// samples is how many reports of each clock are kept. A delayed message makes a clock look slow,
	// so the largest sample counts.
	samples = 4
)

// Reading is one reading of the clock. In normal operation the three are equal.
type Reading struct {
	// Date is the best estimate of the true time.
	Date time.Time
	// The true time is between Earliest and Latest. A period such as a retention has ended when
	// Earliest is past its end. A period that begins now is counted from Latest.
	Earliest, Latest time.Time
}

// Certain returns the reading of a clock that is known to be right.
func Certain(t time.Time) Reading { return Reading{Date: t, Earliest: t, Latest: t} }

// Config of a Clock.
type Config struct {
	// MaxOffset is the largest difference between clocks that is ignored.
	MaxOffset time.Duration
	// Peers is true if there are other oms. Until one of them has answered, or StopWaitingForPeers is called,
	// Earliest is in 1970.
	Peers bool
	// Wall is the clock of the machine; nil: time.Now.
	Wall func() time.Time
	// Elapsed is the monotonic clock; nil: the time since New.
	Elapsed func() time.Duration
}

// Clock is safe for concurrent use. Each clock is represented by its origin: the time,
// in Unix nanoseconds, that it showed when the monotonic clock was at zero. The origin
// of a correct clock is constant.
type Clock struct {
	cfg  Config
	view atomic.Pointer[view]

	mu            sync.Mutex
	others        map[string]*other
	peerWaitEnded bool          // a peer has answered, or there is none
	startupEnd    time.Duration // when the startup time is over
	jumpSeenAt    time.Duration // when the clocks left view.lastAgreed; negative: they have not
	checkedAt     time.Duration // when Check was called last
	pastRecorded  bool          // RecordPastTime was called
}

// view holds the input of Now. It is never changed, only replaced.
type view struct {
	others        []int64 // origins of the other clocks, sorted
	earliestLimit int64   // origin of the earliest possible time according to the log, or noLimit
	lastAgreed    int64   // origin of the time that the clocks agreed on before an unexplained jump
	starting      bool    // not all clocks have been heard yet
	awaitsPeer    bool    // no peer has answered yet
}

// noLimit is the value of view.earliestLimit when the clock is confirmed.
const noLimit = math.MaxInt64

// noJump is the value of Clock.jumpSeenAt while no jump of the clocks is waiting to be accepted.
const noJump = -1

// other is the clock of another server.
type other struct {
	origins   []int64
	heard     time.Duration
	elsewhere bool // on another machine
}

// New returns a Clock that knows only the clock of this machine. The caller adds the clocks of other servers with Peer
// and Heard.
func New(cfg Config) *Clock {
	if cfg.Wall == nil {
		cfg.Wall = time.Now
	}
	if cfg.Elapsed == nil {
		start := time.Now()
		cfg.Elapsed = func() time.Duration { return time.Since(start) }
	}
	c := &Clock{cfg: cfg, others: map[string]*other{}, startupEnd: startup, jumpSeenAt: noJump}

	// Now needs a view of the clocks even before Check has compared them for the first time.
	ownClock, _ := c.ownOrigin()
	c.view.Store(&view{
		earliestLimit: noLimit,  // RecordPastTime may set a limit on Reading.Earliest later
		lastAgreed:    ownClock, // there is no other clock yet that could disagree
		starting:      true,
		awaitsPeer:    cfg.Peers,
	})
	return c
}

// ownOrigin returns the origin of the machine's clock, and the monotonic time.
func (c *Clock) ownOrigin() (origin int64, elapsed time.Duration) {
	elapsed = c.cfg.Elapsed()
	return c.cfg.Wall().UnixNano() - int64(elapsed), elapsed
}

// Now returns the best estimate of the time, and an interval that contains the true time.
//
// Clocks are compared by their origins. The origin of a clock is the time that it shows minus the monotonic time.
func (c *Clock) Now() Reading {
	clocks := c.view.Load()
	own, elapsed := c.ownOrigin()

	// This machine's clock gives the date, unless the majority of the clocks clearly disagrees.
	lowMedian, highMedian := median(clocks.others, own)
	date := own
	if majority := clamp(own, lowMedian, highMedian); c.differ(own, majority) {
		date = majority
	}

	timeOf := func(origin int64) time.Time { return time.Unix(0, origin+int64(elapsed)) }
	reading := Reading{
		Date:     timeOf(date),
		Earliest: timeOf(c.lowerBound(clocks, date, lowMedian)),
		Latest:   timeOf(c.upperBound(clocks, date, highMedian)),
	}
	// Things expire when Earliest is past their end. Nothing may expire before a peer's clock has been heard.
	if clocks.awaitsPeer {
		reading.Earliest = time.Unix(0, 0)
	}
	return reading
}

// lowerBound returns the earliest time that may be the true time. date is the best estimate, and lowMedian is the lower
// median of all clocks. All values are origins: a time minus the monotonic time.
func (c *Clock) lowerBound(clocks *view, date, lowMedian int64) int64 {
	earliest := min(date, lowMedian)

	// Until all clocks have been heard, even the slowest one may turn out to be in the majority.
	if clocks.starting && len(clocks.others) > 0 {
		slowest := clocks.others[0] // the list is sorted
		earliest = min(earliest, slowest)
	}
	// If all clocks have jumped forward together, the time that they agreed on before the jump may be right.
	earliest = min(earliest, clocks.lastAgreed)
	// The machine may have booted with a clock that is ahead. The limit is infinite once that is ruled out.
	earliest = min(earliest, clocks.earliestLimit)

	if !c.differ(earliest, date) { // differences of up to MaxOffset are ignored
		return date
	}
	return earliest
}

// upperBound returns the latest time that may be the true time. date is the best estimate, and highMedian is the upper
// median of all clocks. All values are origins: a time minus the monotonic time.
func (c *Clock) upperBound(clocks *view, date, highMedian int64) int64 {
	// If all clocks have jumped back together, the time that they agreed on before the jump may be right.
	latest := max(date, highMedian, clocks.lastAgreed)
	if !c.differ(latest, date) { // differences of up to MaxOffset are ignored
		return date
	}
	return latest
}

// RecordPastTime tells the Clock a time that is known to be in the past, such as the time of the last change in the
// raft log. unixNano is 0 if no such time is known.
//
// A machine can boot with a clock that is far ahead, and objects would then expire early. To prevent that, the first
// call limits Reading.Earliest, on which expiry depends: it counts on from the given time until Check has confirmed the
// machine's clock. So the first call must come before om lets anything expire. Later calls can only raise the limit.
func (c *Clock) RecordPastTime(unixNano int64) {
	own, elapsed := c.ownOrigin()
	c.mu.Lock()
	defer c.mu.Unlock()

	isFirstCall := !c.pastRecorded
	c.pastRecorded = true
	if unixNano == 0 {
		return
	}

	// Like own, the limit is kept relative to the monotonic clock, so that it advances as time passes.
	limit := unixNano - int64(elapsed)
	clockAheadBy := time.Duration(own - limit)
	if isFirstCall && clockAheadBy <= c.cfg.MaxOffset {
		return // the machine's clock cannot be too far ahead, so no limit is needed
	}

	updated := *c.view.Load()
	if !isFirstCall && limit <= updated.earliestLimit {
		return
	}
	updated.earliestLimit = limit
	c.view.Store(&updated)
}

// Peer records the time that another om has just reported, 0 if its version reports none. elsewhere is true
// if it runs on another machine.
func (c *Clock) Peer(id string, unixNano int64, elsewhere bool) {
	first := c.StopWaitingForPeers()
	c.Heard("om/"+id, unixNano, elsewhere)
	if first {
		c.Check()
	}
}

// StopWaitingForPeers ends the initial wait for the clock of another om, and reports whether the Clock was still
// waiting. It is called when a peer answers, or when this om turns out to be the only raft member.
func (c *Clock) StopWaitingForPeers() (wasWaiting bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.peerWaitEnded {
		return false
	}
	c.peerWaitEnded = true

	// Restart the startup period, to give the remaining servers time to report their clocks.
	c.startupEnd = c.cfg.Elapsed() + startup
	return true
}

// Heard records the time that another server has just reported. It ignores 0. elsewhere is true if the server
// runs on another machine, and so has another clock.
func (c *Clock) Heard(id string, unixNano int64, elsewhere bool) {
	if unixNano == 0 {
		return
	}
	elapsed := c.cfg.Elapsed()
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.others[id]
	if o == nil {
		o = &other{}
		c.others[id] = o
	}
	if len(o.origins) == samples {
		o.origins = o.origins[1:]
	}
	// The sample is kept as an origin, the time minus the monotonic clock, which stays constant for a correct clock.
	o.origins = append(o.origins, unixNano-int64(elapsed))
	o.heard = elapsed
	o.elsewhere = elsewhere
}

// Offset returns how far the clock of the server id is ahead of the estimated true time, negative if it is behind. It
// returns 0 if the difference is within MaxOffset, or if the server has not reported its time recently.
func (c *Clock) Offset(id string) time.Duration {
	now := c.Now().Date
	elapsed := c.cfg.Elapsed()
	c.mu.Lock()
	defer c.mu.Unlock()
	clock := c.others[id]
	if clock == nil {
		return 0
	}

	// The origin is what the server's clock showed when our monotonic clock was at zero.
	serverNow := time.Unix(0, clock.origin()+int64(elapsed))
	if offset := serverNow.Sub(now); offset.Abs() > c.cfg.MaxOffset {
		return offset
	}
	return 0
}

// origin estimates what the other server's clock showed when our monotonic clock was at zero. A delayed report makes a
// clock look slow, so the largest of the recent samples is the most accurate.
func (o *other) origin() int64 { return slices.Max(o.origins) }

// Check compares the clocks, publishes the result for Now, and returns what is wrong with them. It must be called about
// once a second.
//
// Clocks are compared by their origins. The origin of a clock is the time that it shows minus the monotonic time.
func (c *Clock) Check() Status {
	own, elapsed := c.ownOrigin()
	c.mu.Lock()
	defer c.mu.Unlock()

	c.forgetSilentClocks(elapsed)
	updated := *c.view.Load()
	updated.others = c.sortedOrigins()
	updated.starting = elapsed < c.startupEnd
	updated.awaitsPeer = c.cfg.Peers && !c.peerWaitEnded

	// An even number of clocks has two medians. No majority contradicts a time between them, so the best estimate is
	// the time in that range that is closest to this machine's clock.
	lowMedian, highMedian := median(updated.others, own)
	estimate := clamp(own, lowMedian, highMedian)

	pendingJump := c.followMajority(&updated, lowMedian, highMedian, elapsed)
	updated.earliestLimit = c.advanceEarliestLimit(updated.earliestLimit, estimate, elapsed)
	c.view.Store(&updated)

	status := Status{Others: len(updated.others), Blind: updated.awaitsPeer, Jump: pendingJump}
	if updated.earliestLimit != noLimit { // the clock is unconfirmed since the start, so Reading.Earliest lags behind
		status.Gap = time.Duration(estimate - updated.earliestLimit)
	}
	if c.differ(own, estimate) {
		status.Offset = time.Duration(own - estimate)
	}
	return status
}

// forgetSilentClocks drops the clocks of servers that have stopped reporting. elapsed is the monotonic time. The caller
// holds c.mu.
func (c *Clock) forgetSilentClocks(elapsed time.Duration) {
	for id, clock := range c.others {
		if elapsed-clock.heard > expiry {
			delete(c.others, id)
		}
	}
}

// sortedOrigins returns what the clock of each other server showed when our monotonic clock was at zero, in ascending
// order. The caller holds c.mu.
func (c *Clock) sortedOrigins() []int64 {
	var origins []int64
	for _, clock := range c.others {
		origins = append(origins, clock.origin())
	}
	slices.Sort(origins)
	return origins
}

// followMajority moves clocks.lastAgreed, the time that most clocks have shown so far, into the range between their
// present medians. The caller holds c.mu.
//
// These times are relative to the monotonic clock, so they normally stay constant. A large move means that the clocks
// have jumped together, perhaps to a wrong time. Such a jump is followed only after a wait. During the wait,
// followMajority returns the size of the jump, and otherwise 0.
func (c *Clock) followMajority(clocks *view, lowMedian, highMedian int64, elapsed time.Duration) time.Duration {
	agreedNow := clamp(clocks.lastAgreed, lowMedian, highMedian)
	jump := time.Duration(agreedNow - clocks.lastAgreed)

	// During startup, the medians also move because more and more clocks are heard. That needs no wait.
	isCollectingClocks := clocks.starting && len(clocks.others) > 0
	if !c.acceptJump(jump, elapsed, isCollectingClocks) {
		return jump
	}
	clocks.lastAgreed = agreedNow
	return 0
}

// advanceEarliestLimit returns the next value of the limit on Reading.Earliest, or noLimit once the estimated time can
// be trusted. limit and estimate are relative to the monotonic time, elapsed. The caller holds c.mu.
//
// A machine can boot with a clock that is far ahead, so the limit starts at the time of the last change in the raft
// log. The clock of another machine can confirm the estimate at once. Without another machine, trust grows with the
// time in which nobody corrects the clock: each hour brings the limit catchUpRate hours closer to the estimate.
func (c *Clock) advanceEarliestLimit(limit, estimate int64, elapsed time.Duration) int64 {
	previousCheck := c.checkedAt
	c.checkedAt = elapsed
	if limit == noLimit {
		return noLimit
	}

	confirmed, contradicted := c.compareWithOtherMachines(estimate)
	if confirmed {
		return noLimit
	}
	// The quiet period after the start does not count. It lets a time server or an administrator set the clock.
	countFrom := max(previousCheck, quietPeriod)
	if !contradicted && elapsed > countFrom {
		limit += int64(catchUpRate * (elapsed - countFrom))
	}

	if limit >= estimate {
		return noLimit
	}
	return limit
}

// compareWithOtherMachines checks that an estimate of the time is not too late. The estimate is confirmed if the clock
// of any other machine has reached it, and contradicted if all their clocks are behind it. Both results are false if no
// other machine is known. estimate is an origin: a time minus the monotonic time. The caller holds c.mu.
func (c *Clock) compareWithOtherMachines(estimate int64) (confirmed, contradicted bool) {
	for _, clock := range c.others {
		if !clock.elsewhere { // a server on this machine reads the same clock as we do
			continue
		}
		if clock.origin() >= estimate-int64(c.cfg.MaxOffset) {
			return true, false
		}
		contradicted = true
	}
	return false, contradicted
}

// acceptJump reports whether a jump of all clocks may be taken for the true time. elapsed is the monotonic time. A jump
// forward is accepted when it has lasted for as long as it is large, so that nothing expires early. A jump back waits
// for at most backwardWait.
func (c *Clock) acceptJump(jump, elapsed time.Duration, starting bool) bool {
	// c.jumpSeenAt is when the pending jump was first seen, or noJump if none is pending.
	if starting || jump.Abs() <= c.cfg.MaxOffset {
		c.jumpSeenAt = noJump
		return true
	}
	if c.jumpSeenAt < 0 {
		c.jumpSeenAt = elapsed
	}
	wait := jump
	if jump < 0 {
		wait = min(-jump, backwardWait)
	}
	if elapsed-c.jumpSeenAt < wait {
		return false
	}
	c.jumpSeenAt = noJump
	return true
}

func (c *Clock) differ(a, b int64) bool { return time.Duration(a-b).Abs() > c.cfg.MaxOffset }

func clamp(x, low, high int64) int64 { return min(max(x, low), high) }

// median returns the lower and the upper median of the sorted others and own.
func median(others []int64, own int64) (low, high int64) {
	at, _ := slices.BinarySearch(others, own)
	// nth returns an element of the list that inserting own would give, without allocating that list.
	nth := func(n int) int64 {
		switch {
		case n < at:
			return others[n]
		case n == at:
			return own
		}
		return others[n-1]
	}
	return nth(len(others) / 2), nth((len(others) + 1) / 2)
}
