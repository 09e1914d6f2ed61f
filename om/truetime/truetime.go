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
	quiet   = time.Hour
	catchUp = 24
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
	// Peers is true if there are other oms. Until one of them has answered, or Alone is called, Earliest is
	// in 1970.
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

	mu         sync.Mutex
	others     map[string]*other
	answered   bool          // a peer has answered, or there is none
	startupEnd time.Duration // when the startup time is over
	jumpSeenAt time.Duration // when the clocks left view.lastAgreed; negative: they have not
	checkedAt  time.Duration // when Check was called last
	resumed    bool          // Passed was called
}

// view holds the input of Now. It is never changed, only replaced.
type view struct {
	others        []int64 // origins of the other clocks, sorted
	earliestByLog int64   // origin of the earliest possible time according to the log; certain: no limit
	lastAgreed    int64   // origin of the time that the clocks agreed on before an unexplained jump
	starting      bool    // not all clocks have been heard yet
	awaitsPeer    bool    // no peer has answered yet
}

// certain is the value of view.earliestByLog when the clock is confirmed.
const certain = math.MaxInt64

type other struct {
	origins   []int64
	heard     time.Duration
	elsewhere bool // on another machine
}

// New returns a Clock that knows only the clock of this machine.
func New(cfg Config) *Clock {
	if cfg.Wall == nil {
		cfg.Wall = time.Now
	}
	if cfg.Elapsed == nil {
		start := time.Now()
		cfg.Elapsed = func() time.Duration { return time.Since(start) }
	}
	// A negative jumpSeenAt means that no jump is being watched.
	c := &Clock{cfg: cfg, others: map[string]*other{}, startupEnd: startup, jumpSeenAt: -1}
	own, _ := c.ownOrigin()
	// Until Passed is called, the log sets no limit on the earliest time. With peers, nothing expires until one
	// answers.
	c.view.Store(&view{earliestByLog: certain, lastAgreed: own, starting: true, awaitsPeer: cfg.Peers})
	return c
}

// ownOrigin returns the origin of the machine's clock, and the monotonic time.
func (c *Clock) ownOrigin() (origin int64, elapsed time.Duration) {
	elapsed = c.cfg.Elapsed()
	return c.cfg.Wall().UnixNano() - int64(elapsed), elapsed
}

// Now returns the best estimate of the time, and an interval that contains the true time. It computes with origins:
// what each clock showed when the monotonic clock was at zero. At the end, it adds the monotonic time again.
func (c *Clock) Now() Reading {
	v := c.view.Load()
	own, elapsed := c.ownOrigin()
	// An even number of clocks has two medians.
	low, high := median(v.others, own)
	date := own
	if majority := clamp(own, low, high); c.differ(own, majority) { // most clocks overrule this machine's
		date = majority
	}
	if v.starting && len(v.others) > 0 { // not all clocks have been heard, so even the slowest may be right
		low = min(low, v.others[0])
	}
	// The interval covers two more estimates. v.lastAgreed leaves out an unexplained jump of the clock.
	// v.earliestByLog follows from the log, and applies from a start until the clock is confirmed.
	earliest := min(date, low, v.lastAgreed, v.earliestByLog)
	latest := max(date, high, v.lastAgreed)
	// Differences of up to MaxOffset are ignored.
	if !c.differ(earliest, date) {
		earliest = date
	}
	if !c.differ(latest, date) {
		latest = date
	}
	at := func(origin int64) time.Time { return time.Unix(0, origin+int64(elapsed)) }
	r := Reading{Date: at(date), Earliest: at(earliest), Latest: at(latest)}
	if v.awaitsPeer { // nothing may expire before the clock has been compared with a peer's
		r.Earliest = time.Unix(0, 0)
	}
	return r
}

// Passed tells the clock a time that is certainly over, such as that of the last change, in Unix nanoseconds; 0: there
// is none. After a start, Reading.Earliest continues from that time until the machine's clock is confirmed. The first
// call must come before anything is deleted. Later calls can only move that limit forward.
func (c *Clock) Passed(unixNano int64) {
	own, elapsed := c.ownOrigin()
	c.mu.Lock()
	defer c.mu.Unlock()
	v := *c.view.Load()
	// Like own, past is an origin: a time minus the monotonic clock.
	past := unixNano - int64(elapsed)
	first := !c.resumed
	c.resumed = true
	if unixNano == 0 {
		return
	}
	if first && own-past <= int64(c.cfg.MaxOffset) {
		return // the clock is hardly later, and needs no confirmation
	}
	if !first && past <= v.earliestByLog {
		return // that time is known to be over already
	}
	v.earliestByLog = past
	c.view.Store(&v)
}

// Peer records the time that another om has just reported, 0 if its version reports none. elsewhere is true
// if it runs on another machine.
func (c *Clock) Peer(id string, unixNano int64, elsewhere bool) {
	first := c.Alone()
	c.Heard("om/"+id, unixNano, elsewhere)
	if first {
		c.Check()
	}
}

// Alone ends the wait for another om. It reports whether this om was still waiting.
func (c *Clock) Alone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answered {
		return false
	}
	c.answered = true
	// The startup time begins anew, in which the other clocks are heard and any time that they agree on is accepted.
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

// Offset returns how far another clock is ahead of the date, negative if it is behind. It is 0 if they
// agree, and for a clock without recent reports.
func (c *Clock) Offset(id string) time.Duration {
	date := c.Now().Date
	elapsed := c.cfg.Elapsed()
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.others[id]
	if o == nil {
		return 0
	}
	// An origin plus the monotonic time is what that clock shows now. A delayed report makes a clock look slow, so the
	// largest sample counts.
	there := time.Unix(0, slices.Max(o.origins)+int64(elapsed))
	if d := there.Sub(date); d.Abs() > c.cfg.MaxOffset {
		return d
	}
	return 0
}

// Check compares the clocks, publishes the result for Now, and returns what is wrong. It must be called about once a
// second. All clocks are compared as origins: what they showed when the monotonic clock was at zero.
func (c *Clock) Check() Status {
	own, elapsed := c.ownOrigin()
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.view.Load()
	v := &view{
		earliestByLog: old.earliestByLog, lastAgreed: old.lastAgreed,
		starting: elapsed < c.startupEnd, awaitsPeer: c.cfg.Peers && !c.answered,
	}
	for id, o := range c.others {
		if elapsed-o.heard > expiry {
			delete(c.others, id)
			continue
		}
		// A delayed report makes a clock look slow, so the largest sample counts.
		v.others = append(v.others, slices.Max(o.origins))
	}
	slices.Sort(v.others)
	low, high := median(v.others, own)
	// v.lastAgreed is what the clocks have agreed on so far. If the median has moved away from it, they have jumped
	// together, which is accepted only after a wait.
	agreed := clamp(v.lastAgreed, low, high)
	jump := time.Duration(agreed - v.lastAgreed)
	skipsWait := v.starting && len(v.others) > 0
	if c.acceptJump(jump, elapsed, skipsWait) {
		v.lastAgreed = agreed
	}
	date := clamp(own, low, high)
	// After a start, the earliest possible time lags behind the date until the date is confirmed.
	v.earliestByLog = c.confirm(v.earliestByLog, date, elapsed)
	c.view.Store(v)
	s := Status{Others: len(v.others), Blind: v.awaitsPeer}
	if v.earliestByLog != certain {
		s.Gap = time.Duration(date - v.earliestByLog)
	}
	if c.differ(own, date) {
		s.Offset = time.Duration(own - date)
	}
	if c.differ(agreed, v.lastAgreed) {
		s.Jump = time.Duration(agreed - v.lastAgreed)
	}
	return s
}

// confirm returns the new earliest time, or certain once the date can be trusted. After a start, the machine's clock
// may be ahead. So the earliest possible time continues from the last change in the log.
//
// A clock on another machine confirms the date at once, or contradicts it and so stops earliest. Without such a clock,
// earliest gains catchUp hours in each hour until it reaches the date.
func (c *Clock) confirm(earliest, date int64, elapsed time.Duration) int64 {
	// Only the time since the last check counts, and none of the quiet period after the start.
	step := catchUp * max(0, elapsed-max(c.checkedAt, quiet))
	c.checkedAt = elapsed
	if earliest == certain {
		return certain
	}
	for _, o := range c.others {
		if !o.elsewhere {
			continue
		}
		if slices.Max(o.origins) >= date-int64(c.cfg.MaxOffset) {
			return certain
		}
		step = 0 // another machine says that it is earlier
	}
	earliest += int64(step)
	if earliest >= date {
		return certain
	}
	return earliest
}

// acceptJump reports whether a jump of all clocks may be taken for the true time. elapsed is the monotonic time. A jump
// forward is accepted when it has lasted for as long as it is large, so that nothing expires early. A jump back waits
// for at most backwardWait.
func (c *Clock) acceptJump(jump, elapsed time.Duration, starting bool) bool {
	// c.jumpSeenAt is when the pending jump was first seen, or -1 if none is pending.
	if starting || jump.Abs() <= c.cfg.MaxOffset {
		c.jumpSeenAt = -1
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
	c.jumpSeenAt = -1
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
