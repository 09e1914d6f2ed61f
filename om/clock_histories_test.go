package om

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestRandomClockHistories takes one machine through boots, sleeps and steps of its clock. The true time decides what
// may have expired, what must have, and which state a date names. Each exception is one of docs/limits.md.
func TestRandomClockHistories(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	for i := range testenv.Cases(30) {
		mode := []string{"secure", "open", "secured later"}[i%3]
		t.Run(fmt.Sprint(i, " ", mode), func(t *testing.T) {
			simnet.Run(t, func(t *testing.T) {
				h := newClockHistory(t, rand.New(rand.NewPCG(testenv.Seed(t), uint64(i))), mode == "secure")
				defer func() { closeServer(t, h.s) }()
				for event := range 16 {
					h.willBeSecured = mode == "secured later" && !h.cfg.Secure
					h.securesAtBoot = h.willBeSecured && event >= 4
					h.randomEvent()
				}
				h.wantExpiryCaughtUp()
			})
		})
	}
}

// stepBackWait is a little more than the time for which om doubts a clock that was set back.
const stepBackWait = 11 * time.Minute

// clockHistory is a store on one machine, with a record of what has truly happened.
type clockHistory struct {
	*testing.T
	random        *rand.Rand
	cfg           Config
	s             *Server
	node          *fakeNode
	plain, locked *ompb.BucketRef
	willBeSecured bool
	securesAtBoot bool

	wall         wallClock
	slept        time.Duration // the true time that the monotonic clock has missed
	offset       time.Duration // how far the machine's date is ahead of the true time
	doubtedUntil time.Time     // by the monotonic clock: changes may still get the date from before a step back

	writes        []trueWrite
	locks         []*ompb.KeyInfo
	promisedFrom  time.Time // an exception applies to the history before this time
	caughtUpAt    time.Time // when expiry was last seen to be on time
	hasMissedTime bool      // since then
	wasAhead      bool      // a change has a date in the next days, which may prolong the history
}

// trueWrite is an overwrite of the only key.
type trueWrite struct {
	at            time.Time
	before, after uint64 // raft indexes
	ahead, behind bool   // its date may be wrong
}

func (w trueWrite) hasTrueDate() bool { return !w.ahead && !w.behind }

func newClockHistory(t *testing.T, random *rand.Rand, secure bool) *clockHistory {
	h := &clockHistory{T: t, random: random, node: newNode(t, nil, "dn1")}
	h.cfg, _ = testConfig(t, testenv.FastTempDir(t))
	h.cfg.WallClock = h.wall.now
	h.cfg.Now = nil
	h.cfg.Secure = secure
	h.cfg.History = DefaultConfig().History
	h.cfg.Placement = DefaultConfig().Placement
	h.cfg.Lifecycle.Enabled = false
	h.cfg.TaskInterval = time.Second
	h.cfg.Blocks = DefaultConfig().Blocks
	h.cfg.Events.PollInterval = time.Minute
	h.cfg.DiskSpace = func() (uint64, uint64, error) { return 100 << 30, 50 << 30, nil }
	h.start()
	h.plain = makeBucket(t, h.s)
	h.locked = lockedBucket(t, h.s)
	h.caughtUpAt = h.now()
	h.work()
	return h
}

// now returns the true time.
func (h *clockHistory) now() time.Time { return time.Now().Add(h.slept).UTC() }

func (h *clockHistory) note(what ...any) { h.Log(h.now().Format(time.DateTime), what) }

func (h *clockHistory) oneOf(d ...time.Duration) time.Duration { return d[h.random.IntN(len(d))] }

func (h *clockHistory) maybe() bool { return h.random.IntN(2) == 0 }

func (h *clockHistory) randomEvent() {
	length := h.oneOf(time.Minute, time.Hour, 5*time.Hour, 20*time.Hour, 2*testDay, 9*testDay)
	switch h.random.IntN(8) {
	case 0:
		h.boot(length, 0)
	case 1:
		h.note("sleep", length)
		h.miss(length)
		h.run(0)
	case 2:
		h.beAhead()
	case 3, 4:
		h.beBehind()
	case 5:
		h.wantExpiryCaughtUp()
	default:
		h.run(length)
	}
	h.wantHistory()
	if h.maybe() {
		h.work()
		h.wantHistory()
	}
}

// beAhead sets the clock ahead once or twice, and corrects it within the hour that secure mode allows.
func (h *clockHistory) beAhead() {
	isBelieved := !h.cfg.Secure
	securesAtBoot := h.securesAtBoot
	h.securesAtBoot = false // that would be a first start with a wrong date
	step := h.oneOf(2*time.Hour, 30*time.Hour, 200*testDay, 400*testDay)
	h.wasAhead = h.wasAhead || step < 90*testDay
	for range 1 + h.random.IntN(2) {
		h.bootOrStep(h.offset + step)
		h.run(h.oneOf(15*time.Second, 5*time.Minute))
		h.work()
	}
	h.securesAtBoot = securesAtBoot
	if h.maybe() {
		h.boot(time.Minute, 0)
	} else {
		h.setClock(0)
		h.run(0)
		h.doubtedUntil = time.Now().Add(stepBackWait)
	}
	if isBelieved {
		h.promisedFrom = h.now()
	}
}

// beBehind sets the clock back once or twice, and corrects it.
func (h *clockHistory) beBehind() {
	h.securesAtBoot = false
	if time.Now().Before(h.doubtedUntil) { // the ten minutes count from the first step back
		h.run(stepBackWait)
	}
	// Until expiry has caught up with a sleep or a stop, going back looks like the correction of a jump forward.
	if h.hasMissedTime && h.random.IntN(4) > 0 {
		h.wantExpiryCaughtUp()
	}
	looksLikeCorrection := h.hasMissedTime
	behind := h.oneOf(50*time.Minute, 19*time.Hour+30*time.Minute, 90*testDay, h.now().Sub(time.Unix(30, 0)))
	length := h.oneOf(0, 0, 4*time.Minute, 3*time.Hour)
	works := h.random.IntN(4) > 0
	for range 1 + h.random.IntN(2) {
		h.bootOrStep(-behind)
		h.run(length)
		if works {
			h.work()
		}
	}
	h.bootOrStep(0)
	if isBelieved := !h.cfg.Secure || length > stepBackWait || looksLikeCorrection; isBelieved && works {
		h.promisedFrom = h.now()
	}
	if h.willBeSecured { // secure mode begins with the last date that open mode has recorded
		h.run(time.Minute)
		h.work()
	}
}

func (h *clockHistory) bootOrStep(offset time.Duration) {
	if h.maybe() {
		h.boot(time.Minute, offset)
		return
	}
	h.setClock(offset)
	h.run(0)
}

func (h *clockHistory) setClock(offset time.Duration) {
	h.note("clock", offset)
	h.wall.advance(offset - h.offset)
	h.offset = offset
}

// miss lets time pass in which the machine does not run.
func (h *clockHistory) miss(d time.Duration) {
	h.slept += d
	h.hasMissedTime = true
	h.wall.advance(d)
}

func (h *clockHistory) boot(downtime, offset time.Duration) {
	closeServer(h, h.s)
	h.miss(downtime)
	h.setClock(offset)
	h.cfg.Secure = h.cfg.Secure || h.securesAtBoot
	h.note("boot, secure:", h.cfg.Secure)
	h.start()
}

func (h *clockHistory) start() {
	h.s = openServer(h, h.cfg)
	h.node.s = h.s
	if _, err := h.s.leader(testContext(h)); err != nil {
		h.Fatal(err)
	}
	h.run(0)
}

// run lets the machine run for d, and for a few more seconds in which om does its background work.
func (h *clockHistory) run(d time.Duration) {
	if d > 0 {
		h.note("run", d)
		simnet.Skip(d)
	}
	h.node.beat.TimeNs = h.wall.now().UnixNano()
	h.node.heartbeat()
	time.Sleep(3 * time.Second) // simulated
}

// work overwrites the key, locks a new version, and tries to delete all locked ones.
func (h *clockHistory) work() {
	w := trueWrite{
		at: h.now(), before: h.s.node.Applied(),
		ahead: h.offset > 0 || time.Now().Before(h.doubtedUntil), behind: h.offset < 0,
	}
	putLocked(h, h.s, h.plain, "k", time.Time{})
	w.after = h.s.node.Applied()
	h.note("write", w.after)
	h.writes = append(h.writes, w)
	if believesFuture := !h.cfg.Secure && h.offset > 0; !believesFuture {
		h.locks = slices.DeleteFunc(h.locks, h.deletes)
	}
	if h.offset == 0 {
		until := h.now().Add(h.oneOf(time.Minute, time.Hour, testDay, 10*testDay))
		h.locks = append(h.locks, putLocked(h, h.s, h.locked, "k", until))
	}
	h.run(0)
}

func (h *clockHistory) lockLeft(v *ompb.KeyInfo) time.Duration {
	return time.Unix(0, v.Retention.UntilNs).Sub(h.now())
}

func (h *clockHistory) deletes(v *ompb.KeyInfo) bool {
	isDeleted := deleteVersion(h, h.s, h.locked, v) == nil
	if left := h.lockLeft(v); isDeleted && left > h.cfg.MaxClockOffset {
		h.Fatalf("a lock has ended early, by %s", left)
	}
	return isDeleted
}

// keepsReplaced reports whether the history has the version that w has replaced.
func (h *clockHistory) keepsReplaced(w trueWrite) bool {
	at := &ompb.At{Point: &ompb.At_Index{Index: w.before}}
	_, err := h.s.Submit(testContext(h), ompb.New(&ompb.GetKey{Ref: h.plain, Key: "k", At: at}))
	return err == nil
}

// wantExpiryCaughtUp waits for as long as expiry may need if the machine had been off since the last call.
func (h *clockHistory) wantExpiryCaughtUp() {
	gap := h.now().Sub(h.caughtUpAt)
	h.run(time.Hour)
	h.run(gap/24 + time.Minute)
	h.caughtUpAt = h.now()
	h.hasMissedTime = false
	h.work()
	for _, v := range h.locks {
		if left := h.lockLeft(v); left < -time.Minute {
			h.Fatalf("a lock holds too long, by %s", -left)
		}
	}
	for _, w := range h.writes[1:] {
		age := h.now().Sub(w.at)
		isDue := age > testDay+time.Minute && w.hasTrueDate() && w.at.After(h.promisedFrom)
		if isDue && !h.wasAhead && h.keepsReplaced(w) {
			h.Fatalf("history stays too long: that of write %d, after %s", w.after, age)
		}
	}
}

// wantHistory checks the versions of the last day, and the dates around each write.
func (h *clockHistory) wantHistory() {
	isPromised := func(t time.Time) bool { return !t.Before(h.promisedFrom) && h.now().Sub(t) < testDay-time.Minute }
	for i, w := range h.writes[1:] {
		if isPromised(w.at) && !w.behind && !h.keepsReplaced(w) {
			h.Fatalf("history has gone early: that of write %d, after %s", w.after, h.now().Sub(w.at))
		}
		previous := h.writes[i].at
		for _, date := range []time.Time{previous.Add(2 * time.Second), w.at.Add(-time.Second)} {
			if isPromised(date) {
				h.wantStateAt(date)
			}
		}
	}
	h.wantStateAt(h.now())
}

// wantStateAt checks the state that an undo chooses. Only writes with a wrong date may be on the wrong side of it.
func (h *clockHistory) wantStateAt(date time.Time) {
	at := &ompb.At{Point: &ompb.At_TimeNs{TimeNs: date.UnixNano()}}
	plan := submit(h, h.s, ompb.New(&ompb.PlanUndo{Ref: h.plain, At: at, AcceptIncomplete: true})).GetUndoPlan()
	mustBeComplete := false
	for _, w := range h.writes {
		isEarlier := w.at.Before(date)
		if isIncluded := plan.AtIndex > w.before; w.hasTrueDate() && isIncluded != isEarlier {
			h.Fatalf("an undo chooses a wrong state: %d for %s, but write %d was at %s", plan.AtIndex, date, w.after, w.at)
		}
		if isEarlier {
			mustBeComplete = w.hasTrueDate()
		} else if w.behind {
			mustBeComplete = false
		}
	}
	if mustBeComplete && plan.Incomplete {
		h.Fatalf("an undo finds the history incomplete: at %s", date)
	}
}
