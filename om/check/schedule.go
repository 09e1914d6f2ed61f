// When checks run, and how fast.

package check

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// retryFailed is the time after which a check that has not passed is repeated. Repairs may have ended by then.
	retryFailed = time.Hour
	// leastRetry gives om the time to begin the repairs for which a failed check has asked.
	leastRetry = 30 * time.Second
	// scheduledRestFactor is how many times as long as it has worked a scheduled check rests, like the scrub of om's
	// files.
	scheduledRestFactor = 9
	// requestedRestFactor is that for a check that an operator waits for. It rests only while clients send requests.
	requestedRestFactor = 4
	// workSlice is the work between two rests.
	workSlice = 10 * time.Millisecond
	// pollWait is how long a request waits for the end of its check.
	pollWait = 200 * time.Millisecond
	// maxRuns is the number of requested checks that are remembered.
	maxRuns = 8
)

// Due reports whether a scheduled check is due. Checks run once per interval, counted from the creation of the store or
// from the end of the last check. A check that has not passed is repeated sooner.
func Due(record *ompb.CheckRecord, storeCreated, now time.Time, interval time.Duration) bool {
	last := record.GetLast()
	if last == nil {
		return now.Sub(storeCreated) >= interval
	}

	wait := interval
	if !last.Passed {
		wait = min(interval, retryDelay(last, retryFailed))
	}
	age := now.Sub(time.Unix(0, last.FinishedNs))
	// If a wrong clock has dated the last check far in the future, waiting for that date would suspend all checks.
	isDatedInFuture := age < -wait
	return age >= wait || isDatedInFuture
}

// retryDelay returns how long to wait before repeating a failed check: at least minDelay, and longer if the check took
// long, so that a large store does not spend most of its time being checked.
func retryDelay(failed *ompb.CheckReport, minDelay time.Duration) time.Duration {
	took := time.Duration(failed.FinishedNs - failed.StartedNs)
	return max(minDelay, scheduledRestFactor*took)
}

// Retry repeats a failed check early when its cause seems to have ended. If that check fails too, the store must be
// unsettled once more before the next early one. The zero value is ready for use.
type Retry struct {
	hasRetried      bool  // TryBegin has returned true, and the store has been settled ever since
	retryFinishedNs int64 // identifies the report of that retry; 0: not seen yet
}

// TryBegin decides whether to repeat a failed check now, ahead of the schedule. If it returns true, it has recorded the
// retry, and the caller must run the check before calling again.
//
// A check often fails only because a server is down or a repair is under way. So a retry is worthwhile as soon as the
// store is settled, which means that all servers respond and no repair is left.
func (r *Retry) TryBegin(last *ompb.CheckReport, now time.Time, isSettled func() bool) bool {
	hasFailed := last != nil && !last.Passed
	if !hasFailed || !isSettled() {
		*r = Retry{} // forget any earlier retry, so that a new one is allowed once the store has settled
		return false
	}
	// Do not retry a failed retry: the store has been settled all along, so the result would be the same.
	retryHasJustFailed := r.hasRetried && r.retryFinishedNs == 0
	if retryHasJustFailed {
		r.retryFinishedNs = last.FinishedNs // lets later calls recognize the retry's report
		return false
	}
	if isReportOfRetry := last.FinishedNs == r.retryFinishedNs; isReportOfRetry {
		return false
	}
	// Give om the time to begin the repairs for which the failed check has asked.
	if age := now.Sub(time.Unix(0, last.FinishedNs)); age < retryDelay(last, leastRetry) {
		return false
	}

	*r = Retry{hasRetried: true}
	return true
}

// Queue holds the checks that operators have requested in one term of the leader. The zero value is ready for use. All
// methods are safe for concurrent use.
type Queue struct {
	mu   sync.Mutex
	runs []*Requested // the oldest first
}

// Requested is a check that an operator waits for.
type Requested struct {
	*ompb.CheckStore
	ended chan struct{}

	mu     sync.Mutex
	report *ompb.CheckReport
	err    error
}

// Poll queues a check unless its id is known, waits briefly for its end, and returns its report so far.
func (q *Queue) Poll(ctx context.Context, req *ompb.CheckStore) (*ompb.CheckReport, error) {
	r := q.findOrAdd(req)
	if r == nil { // the queue is full; an empty report makes the caller poll again
		ticks.Sleep(ctx, pollWait)
		return &ompb.CheckReport{}, nil
	}
	ticks.Wait(ctx, pollWait, r.ended)
	r.mu.Lock()
	defer r.mu.Unlock()
	return proto.CloneOf(r.report), r.err
}

// findOrAdd returns the check with the id of the request, and queues it if it is new. It returns nil if the queue is
// full.
func (q *Queue) findOrAdd(req *ompb.CheckStore) *Requested {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.IndexFunc(q.runs, func(r *Requested) bool { return r.Id == req.Id }); i >= 0 {
		return q.runs[i]
	}
	// The queue also holds finished checks. When it is full, drop the oldest check, but only if that has ended.
	if len(q.runs) == maxRuns {
		if !q.runs[0].hasEnded() {
			return nil
		}
		q.runs = q.runs[1:]
	}
	r := &Requested{CheckStore: proto.CloneOf(req), ended: make(chan struct{}), report: &ompb.CheckReport{}}
	q.runs = append(q.runs, r)
	return r
}

// Next returns the oldest check that has not ended, or nil.
func (q *Queue) Next() *Requested {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.IndexFunc(q.runs, func(r *Requested) bool { return !r.hasEnded() }); i >= 0 {
		return q.runs[i]
	}
	return nil
}

func (r *Requested) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// Advance notes the progress of a check that has begun at a time.
func (r *Requested) Advance(began time.Time, done float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.StartedNs = began.UnixNano()
	r.report.Progress = max(done, r.report.Progress)
}

// End gives the result to the operator. It must be called once.
func (r *Requested) End(report *ompb.CheckReport, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report = report
	r.err = err
	close(r.ended)
}

// Throttle lets a check rest after each slice of work.
type Throttle struct {
	// CountRequests counts the requests of clients. If it is nil, the check is a scheduled one, which always rests.
	CountRequests func() uint64

	began            time.Time // the present slice
	lastRequestCount uint64    // at the end of the last one
}

// nextRestFactor returns the ratio of rest to work for the next pause. For example, 4 means that 10 ms of work are
// followed by 40 ms of rest.
func (t *Throttle) nextRestFactor() int {
	if isScheduled := t.CountRequests == nil; isScheduled {
		return scheduledRestFactor // nobody waits for a scheduled check, so it always rests
	}

	// An operator is waiting for this check. It rests only if clients have sent requests since the last call.
	requestCount := t.CountRequests()
	if requestCount == t.lastRequestCount {
		return 0
	}
	t.lastRequestCount = requestCount
	return requestedRestFactor
}

// Rest is called between steps of the work. After each workSlice, it sleeps for a multiple of the time worked.
func (t *Throttle) Rest(ctx context.Context) {
	took := time.Since(t.began)
	if took < workSlice {
		return
	}
	factor := t.nextRestFactor()
	if !t.began.IsZero() && factor > 0 { // began is zero in the first call
		worked := min(took, 10*workSlice) // time beyond this is assumed to be waiting rather than work
		ticks.Sleep(ctx, time.Duration(factor)*worked)
	}
	t.began = time.Now()
}
