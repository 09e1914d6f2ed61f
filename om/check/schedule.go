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
	// scheduledRest is how many times as long as it has worked a scheduled check rests, like the scrub of om's files.
	scheduledRest = 9
	// requestedRest is that for a check that an operator waits for. It rests only while clients send requests.
	requestedRest = 4
	// workSlice is the work between two rests.
	workSlice = 10 * time.Millisecond
	// pollWait is how long a request waits for the end of its check.
	pollWait = 200 * time.Millisecond
	// maxRuns is the number of requested checks that are remembered.
	maxRuns = 8
)

// Due reports whether a scheduled check is due. born is when the store began.
func Due(record *ompb.CheckRecord, born, now time.Time, interval time.Duration) bool {
	last := record.GetLast()
	if last == nil {
		return now.Sub(born) >= interval
	}
	if !last.Passed {
		// A failed check is repeated sooner, but a long one must not run most of the time.
		took := time.Duration(last.FinishedNs - last.StartedNs)
		interval = min(interval, max(retryFailed, scheduledRest*took))
	}
	age := now.Sub(time.Unix(0, last.FinishedNs))
	return age >= interval || age < -interval // a wrong clock must not end all checks
}

// Retry repeats a failed check early when its cause seems to have ended. If that check fails too, the store must be
// unsettled once more before the next early one. The zero value is ready for use.
type Retry struct {
	hasRetried      bool
	retryFinishedNs int64 // when the early check finished; 0: not known yet
}

// Due reports whether to repeat the last check now. settled reports whether all servers answer and no repair is left. A
// failed check is repeated early only once each time that the store has become settled.
func (r *Retry) Due(last *ompb.CheckReport, now time.Time, settled func() bool) bool {
	hasFailed := last != nil && !last.Passed
	if !hasFailed || !settled() {
		*r = Retry{}
		return false
	}
	// The report of the early check is recognized by the time at which it finished.
	if r.hasRetried && r.retryFinishedNs == 0 {
		r.retryFinishedNs = last.FinishedNs // the first report after an early check is that check's own
	}
	if last.FinishedNs == r.retryFinishedNs {
		return false // the early check has failed too, and nothing has happened since
	}
	// The pause is a multiple of the check's duration, so that a long check does not run most of the time.
	rest := max(leastRetry, scheduledRest*time.Duration(last.FinishedNs-last.StartedNs))
	if now.Sub(time.Unix(0, last.FinishedNs)) < rest {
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
	// Requests counts the requests of clients. If it is nil, the check is a scheduled one, which always rests.
	Requests func() uint64

	began    time.Time // the present slice
	requests uint64    // at the end of the last one
}

// nextRestFactor returns how many times as long as its last slice of work the check has to rest. A scheduled check
// always rests. A requested one rests only if clients have sent requests since the last call.
func (t *Throttle) nextRestFactor() time.Duration {
	if isScheduled := t.Requests == nil; isScheduled {
		return scheduledRest
	}
	before := t.requests
	t.requests = t.Requests()
	if t.requests == before {
		return 0
	}
	return requestedRest
}

// Rest is called between steps of the work. After each workSlice, it sleeps for a multiple of the time worked.
func (t *Throttle) Rest(ctx context.Context) {
	took := time.Since(t.began)
	if took < workSlice {
		return
	}
	factor := t.nextRestFactor()
	if !t.began.IsZero() && factor > 0 { // began is zero in the first call
		worked := min(took, 10*workSlice) // a longer step has waited for something
		ticks.Sleep(ctx, factor*worked)
	}
	t.began = time.Now()
}
