package replication

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	maxRequests   = 128  // connections to one target
	maxInProgress = 5000 // changes in memory, after which no more are fetched
	page          = 1000 // changes in one request to om

	busyPause  = 100 * time.Millisecond // between two questions to om
	idlePause  = 500 * time.Millisecond
	retryEvery = time.Minute // for failed changes
)

// queue fetches the changes of one target from om, has them sent, and reports the results. It lasts for one lease.
//
// Invariant: the changes of one key are sent one after the other, and each reads the version from the store only when
// its turn comes. So the last request about a version reflects its last change, and a copy cannot overtake a deletion.
type queue struct {
	*sender
	waiting, failed cursor
	nextRetry       time.Time

	workers sync.WaitGroup
	slots   chan struct{}
	mu      sync.Mutex
	byKey   map[string]*keyChanges // a key is in it while it has a goroutine
	results []client.Unsent
	origins []*cursor // where each result came from
}

// keyChanges are the changes of one key that wait for their turn.
type keyChanges struct {
	turns     []string // the ids of the versions, in the order of their first changes
	byVersion map[string][]client.Unsent
}

func (k *keyChanges) add(row client.Unsent) {
	if k.byVersion[row.VersionID] == nil {
		k.turns = append(k.turns, row.VersionID)
	}
	k.byVersion[row.VersionID] = append(k.byVersion[row.VersionID], row)
}

// cursor is how far the waiting or the failed changes have been fetched.
type cursor struct {
	after      []byte
	inProgress int // fetched, and not yet reported as finished
}

// errTargetChanged stops a queue. The next queue uses the new address, or drops the changes.
var errTargetChanged = errors.New("the target has changed")

// run sends the changes of the target until ctx ends, or the target's settings change. ctx is the lease. run polls om
// often while there is work, and less often after an error or a quiet period.
func (q *queue) run(ctx context.Context) error {
	q.lease = ctx
	q.slots = make(chan struct{}, q.Memory.Replications())
	q.byKey = map[string]*keyChanges{}
	defer q.disconnect()
	defer q.workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for lastWork := time.Now(); ; {
		more, err := q.step(ctx)
		if errors.Is(err, errTargetChanged) {
			return err
		}
		q.omTrouble.set(err)
		pause := busyPause
		switch {
		case err != nil:
			pause = idlePause
		case more:
			pause = 0
		case q.waiting.inProgress+q.failed.inProgress > 0: // changes are being sent
			lastWork = time.Now()
		case time.Since(lastWork) > retryEvery:
			pause = idlePause
		}
		if !ticks.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// step is one round of the exchange with om. It reports the results of sent changes, fetches new changes, and retries
// failed ones. It returns true if the next round should follow at once.
func (q *queue) step(ctx context.Context) (more bool, err error) {
	t := q.target.Load()
	// q.waiting counts the changes in this gateway, and t.Waiting all that wait in om.
	hasCapacity := q.waiting.inProgress < maxInProgress
	smallBacklog := hasCapacity && t.Waiting < maxInProgress
	scan := t.Scanning && smallBacklog // the scan of existing objects adds to the backlog
	moreResults, err := q.reportResults(ctx, scan)
	if err != nil {
		return false, err
	}
	fetched, err := q.fetchWaiting(ctx, hasCapacity)
	if err != nil {
		return false, err
	}
	retried, err := q.retryFailed(ctx)
	moreToFinish := moreResults || scan
	moreToFetch := fetched == page || retried == page // a full page may not be the last
	return moreToFinish || moreToFetch, err
}

// fetchWaiting fetches the next page of waiting changes, starts to send them, and returns their number.
func (q *queue) fetchWaiting(ctx context.Context, hasCapacity bool) (int, error) {
	after := q.waiting.after
	// Without capacity for more changes, om is still asked, because its reply shows whether the target has changed.
	if !hasCapacity {
		after = bytes.Repeat([]byte{0xff}, len(after)) // the highest position, so that no change follows
	}
	n, err := q.fetch(ctx, &q.waiting, after)
	if err != nil {
		return 0, err
	}
	caughtUp := n == 0 && q.waiting.inProgress == 0
	if caughtUp && q.target.Load().Waiting > 0 {
		// om has waiting changes, but none after the cursor. So om has gone back to an older state, and the fetching
		// starts from the beginning.
		q.waiting.after = nil
	}
	return n, nil
}

// retryFailed fetches the failed changes again, a page at a time, so that they do not hold up the others. It returns
// their number.
func (q *queue) retryFailed(ctx context.Context) (n int, err error) {
	t := q.target.Load()
	// While nothing has failed, the timer restarts, so that a new failure waits a whole interval for its retry.
	if t.Failed == 0 {
		q.nextRetry = time.Now().Add(retryEvery)
		return 0, nil
	}
	// A disabled target need not wait, because its changes are only dropped, and not sent.
	tooEarly := t.Enabled && time.Now().Before(q.nextRetry)
	if q.failed.inProgress > 0 || tooEarly { // the previous page must be finished first
		return 0, nil
	}
	n, err = q.fetch(ctx, &q.failed, q.failed.after)
	wasLastPage := err == nil && n < page
	if wasLastPage {
		q.failed.after = nil
		q.nextRetry = time.Now().Add(retryEvery)
	}
	return n, err
}

// fetch gets the next changes from om and starts to send them. It returns their number.
func (q *queue) fetch(ctx context.Context, from *cursor, after []byte) (int, error) {
	wantFailed := from == &q.failed
	t, rows, err := q.Store.ListUnsent(ctx, q.target.Load(), wantFailed, after)
	if err != nil {
		return 0, err
	}
	isFirst := q.remote == nil // updateTarget connects on its first call
	if err := q.updateTarget(&t); err != nil {
		return 0, err
	}
	if isFirst && t.Enabled {
		q.workers.Go(func() { q.watchTarget(ctx) })
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, row := range rows {
		from.after = row.Position
		from.inProgress++
		// Each key has one goroutine, so that its changes are sent in order.
		if _, started := q.byKey[row.Key]; !started {
			q.byKey[row.Key] = &keyChanges{byVersion: map[string][]client.Unsent{}}
			q.workers.Go(func() { q.sendKey(ctx, row.Key) })
		}
		q.byKey[row.Key].add(row)
	}
	return len(rows), nil
}

// sendKey sends the changes of a key until it has no more.
func (q *queue) sendKey(ctx context.Context, key string) {
	for more := true; more; {
		// q.slots limits how many changes of all keys are sent at the same time.
		select {
		case q.slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		rows := q.take(key)
		sent, err := q.sendPatiently(ctx, merge(rows))
		<-q.slots
		// An interrupted change gets no result. It stays in om for the next holder of the lease.
		if ctx.Err() != nil || q.lease.Err() != nil {
			return
		}
		more = q.record(rows, sent, err)
	}
}

// take removes and returns all changes of the version whose turn it is.
func (q *queue) take(key string) (rows []client.Unsent) {
	q.mu.Lock()
	defer q.mu.Unlock()
	k := q.byKey[key]
	id := k.turns[0]
	rows = k.byVersion[id]
	k.turns = k.turns[1:]
	delete(k.byVersion, id)
	return rows
}

// merge combines several changes of one version into a single change.
func merge(rows []client.Unsent) client.Unsent {
	all := rows[0]
	for _, row := range rows[1:] {
		all.Written = all.Written || row.Written
		all.Removed = all.Removed || row.Removed
		// Scanned means that only a scan has found the version, unchanged. One real change makes that untrue.
		all.Scanned = all.Scanned && row.Scanned
		all.Resync = all.Resync || row.Resync
		// A change can override the date that the copy gets. The latest such change wins.
		if !row.Date.IsZero() {
			all.Date = row.Date
		}
	}
	return all
}

// record queues the outcome of sending rows, which are changes of one version, for the next report to om. It returns
// whether other changes of the same key wait for their turn.
func (q *queue) record(rows []client.Unsent, sent int64, err error) (more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	rows[0].Bytes = uint64(sent) // the rows were sent as one change, so the bytes count once
	for _, row := range rows {
		from := &q.waiting   // the list from which the row was fetched
		if row.Error != "" { // of an earlier attempt
			from = &q.failed
		}
		row.Error = describe(err)
		q.results = append(q.results, row)
		q.origins = append(q.origins, from)
	}
	key := rows[0].Key
	more = len(q.byKey[key].turns) > 0
	if !more {
		delete(q.byKey, key)
	}
	return more
}

// reportResults reports a page of results to om. If scan is set, it calls om even without results, because each call
// advances the scan of existing objects. more means that another full page of results is ready.
func (q *queue) reportResults(ctx context.Context, scan bool) (more bool, err error) {
	q.mu.Lock()
	results := q.results[:min(len(q.results), page)]
	q.mu.Unlock()
	if len(results) == 0 && !scan {
		return false, nil
	}
	if err := q.Store.FinishUnsent(ctx, q.target.Load(), results); err != nil {
		return false, err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	// Each change was fetched from the list of waiting or of failed changes, and is counted there.
	for _, from := range q.origins[:len(results)] {
		from.inProgress--
	}
	q.results = q.results[len(results):]
	q.origins = q.origins[len(results):]
	return len(q.results) >= page, nil
}
