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
	pageSize      = 1000 // changes in one request to om

	busyPause  = 100 * time.Millisecond // between two questions to om
	idlePause  = 500 * time.Millisecond
	retryEvery = time.Minute // for failed changes
	idleAfter  = time.Minute // without work, after which idlePause applies
)

// queue fetches the changes of one target from om, has them sent, and reports the results. It lasts for one lease.
//
// Invariant: the changes of one key are sent one after the other, and each reads the version from the store only when
// its turn comes. So the last request about a version reflects its last change, and a copy cannot overtake a deletion.
type queue struct {
	*sender
	waitingCursor, failedCursor cursor
	nextRetry                   time.Time

	workers sync.WaitGroup
	slots   chan struct{}
	mu      sync.Mutex
	byKey   map[string]*keyChanges // a key is in it while it has a goroutine
	results []sendResult           // not yet reported to om
}

// sendResult is the outcome of an attempt to send a change.
type sendResult struct {
	change    client.Unsent // its fields Error and Bytes describe the attempt
	fetchedBy *cursor       // counts the change as in progress until om has the result
}

// keyChanges are the changes of one key that wait for their turn.
type keyChanges struct {
	versionOrder []string // the ids of the versions, in the order of their first changes
	byVersion    map[string][]client.Unsent
}

func (k *keyChanges) add(row client.Unsent) {
	if k.byVersion[row.VersionID] == nil {
		k.versionOrder = append(k.versionOrder, row.VersionID)
	}
	k.byVersion[row.VersionID] = append(k.byVersion[row.VersionID], row)
}

// cursor is how far the waiting or the failed changes have been fetched.
type cursor struct {
	position   []byte
	inProgress int // fetched, and not yet reported as finished
}

// errTargetChanged stops a queue. The next queue uses the new address, or drops the changes.
var errTargetChanged = errors.New("the target has changed")

// run replicates to the target until the target's settings change, or this gateway loses its lease: the exclusive right
// to send to that target. leaseCtx ends when the lease does.
func (q *queue) run(leaseCtx context.Context) error {
	q.leaseCtx = leaseCtx
	q.slots = make(chan struct{}, q.Memory.Replications())
	q.byKey = map[string]*keyChanges{}

	// The workers get their own context, because they must also stop if run returns while the lease is still held.
	workCtx, stopWorkers := context.WithCancel(leaseCtx)
	defer func() {
		stopWorkers()
		q.workers.Wait()
		q.disconnect()
	}()
	return q.pollOM(workCtx)
}

// pollOM exchanges results for new changes with om, until ctx ends or the target's settings change. It polls often
// while there is work, and less often after an error or a quiet period.
func (q *queue) pollOM(ctx context.Context) error {
	lastBusy := time.Now()
	for {
		hasMore, err := q.step(ctx)
		if errors.Is(err, errTargetChanged) {
			return err
		}
		q.omTrouble.set(ctx, err) // shown in the status of the target; nil clears it

		pause := busyPause
		switch {
		case err != nil:
			pause = idlePause
		case hasMore:
			pause = 0
		case q.waitingCursor.inProgress+q.failedCursor.inProgress > 0: // changes are being sent
			lastBusy = time.Now()
		case time.Since(lastBusy) > idleAfter:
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
	hasCapacity := q.waitingCursor.inProgress < maxInProgress

	// om's scan for existing objects does not run by itself: each report of results moves it one batch further.
	advanceScan := hasCapacity && isScanReadyForNextBatch(q.target.Load())
	hasMoreResults, err := q.reportResults(ctx, advanceScan)
	if err != nil {
		return false, err
	}

	// Without capacity this fetches no changes, but still refreshes the target's settings.
	fetched, err := q.fetchWaiting(ctx, hasCapacity)
	if err != nil {
		return false, err
	}
	retried, err := q.retryFailed(ctx)

	moreToReport := hasMoreResults || advanceScan
	moreToFetch := fetched == pageSize || retried == pageSize // a full page may not be the last
	return moreToReport || moreToFetch, err
}

// isScanReadyForNextBatch reports whether om is scanning a bucket for existing objects to send to target, and the
// backlog is small enough to take more of them.
func isScanReadyForNextBatch(target *client.Target) bool {
	return target.Scanning && target.Waiting < maxInProgress
}

// om keeps two lists of unsent changes for each target. These values of the parameter "failed" select a list.
const (
	waitingList = false
	failedList  = true
)

// fetchWaiting fetches the next page of waiting changes, starts to send them, and returns their number. hasCapacity is
// false if too many changes are in progress already.
func (q *queue) fetchWaiting(ctx context.Context, hasCapacity bool) (int, error) {
	position := q.waitingCursor.position
	if !hasCapacity {
		// We want no more changes, but still need om's reply, which has the target's current settings. So ask for the
		// empty page at the end of the list.
		position = endOfList(position)
	}
	changes, err := q.fetch(ctx, waitingList, position)
	if err != nil {
		return 0, err
	}
	q.dispatch(ctx, changes, &q.waitingCursor)

	isIdle := len(changes) == 0 && q.waitingCursor.inProgress == 0
	if isIdle && q.target.Load().Waiting > 0 {
		// We have finished the whole list, yet om still counts waiting changes. They must lie before our position,
		// which happens if om has gone back to an older state. Start again from the beginning.
		q.waitingCursor.position = nil
	}
	return len(changes), nil
}

// endOfList returns a position that sorts after every change in om's list. All positions are byte strings of the same
// length, which endOfList takes from samplePosition.
func endOfList(samplePosition []byte) []byte {
	return bytes.Repeat([]byte{0xff}, len(samplePosition))
}

// retryFailed starts another attempt at the next page of failed changes, and returns their number. Successive calls
// walk through om's whole list of failed changes, and then pause for retryEvery.
func (q *queue) retryFailed(ctx context.Context) (int, error) {
	target := q.target.Load()
	if nothingHasFailed := target.Failed+target.Awaited == 0; nothingHasFailed {
		q.nextRetry = time.Now().Add(retryEvery) // so that a new failure waits a whole interval for its retry
		return 0, nil
	}
	// A disabled target needs no pause: the workers discard its changes instead of sending them.
	if target.Enabled && time.Now().Before(q.nextRetry) {
		return 0, nil
	}
	// Retry only one page at a time, so that failing changes do not crowd out new ones.
	if q.failedCursor.inProgress > 0 {
		return 0, nil
	}

	changes, err := q.fetch(ctx, failedList, q.failedCursor.position)
	if err != nil {
		return 0, err
	}
	q.dispatch(ctx, changes, &q.failedCursor) // advances the cursor
	if wasLastPage := len(changes) < pageSize; wasLastPage {
		q.failedCursor.position = nil
		q.nextRetry = time.Now().Add(retryEvery)
	}
	return len(changes), nil
}

// fetch returns the page of changes that follows a position in om's list of failed changes, or in its list of waiting
// ones.
//
// om's reply also has the current state of the target, which the queue adopts. Only these replies include the target's
// secret key. So the first fetch is also when the queue connects to the target, and begins to watch it for outages.
func (q *queue) fetch(ctx context.Context, wantFailed bool, position []byte) ([]client.Unsent, error) {
	target, changes, err := q.Store.ListUnsent(ctx, q.target.Load(), wantFailed, position)
	if err != nil {
		return nil, err
	}

	wasConnected := q.targetClient != nil
	if err := q.updateTarget(&target); err != nil { // connects if necessary
		return nil, err
	}
	// Deciding once is enough: when a target is enabled or disabled, its queue is replaced by a new one.
	if !wasConnected && target.Enabled {
		q.workers.Go(func() { q.watchTarget(ctx) })
	}
	return changes, nil
}

// dispatch hands newly fetched changes to the goroutines that send them, and advances the cursor past them.
func (q *queue) dispatch(ctx context.Context, changes []client.Unsent, listCursor *cursor) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, change := range changes {
		listCursor.position = change.Position
		listCursor.inProgress++

		// Each key has one goroutine, so that its changes are sent in order. A new goroutine waits for q.mu, and thus
		// finds the change that is added below.
		if _, hasWorker := q.byKey[change.Key]; !hasWorker {
			q.byKey[change.Key] = &keyChanges{byVersion: map[string][]client.Unsent{}}
			q.workers.Go(func() { q.sendKey(ctx, change.Key) })
		}
		q.byKey[change.Key].add(change)
	}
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
		sent, err := q.sendWithRetries(ctx, merge(rows))
		<-q.slots
		// An interrupted change gets no result. It stays in om for the next holder of the lease.
		if ctx.Err() != nil || q.leaseCtx.Err() != nil {
			return
		}
		more = q.recordResult(rows, sent, err)
	}
}

// take removes and returns all changes of the version whose turn it is.
func (q *queue) take(key string) (rows []client.Unsent) {
	q.mu.Lock()
	defer q.mu.Unlock()
	k := q.byKey[key]
	id := k.versionOrder[0]
	rows = k.byVersion[id]
	k.versionOrder = k.versionOrder[1:]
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
		all.OnlyCheck = all.OnlyCheck && row.OnlyCheck
		all.Resync = all.Resync || row.Resync
		// A change can override the date that the copy gets. The latest such change wins.
		if !row.Date.IsZero() {
			all.Date = row.Date
		}
	}
	return all
}

// recordResult saves the outcome of a send for the next report to om. changes all belong to one version, and were sent
// together. It reports whether more versions of the same key are queued. If not, it removes the key from the queue.
func (q *queue) recordResult(changes []client.Unsent, sentBytes int64, sendErr error) (keyHasMore bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	changes[0].Bytes = uint64(sentBytes) // the content was sent once, so only one change accounts for it
	for _, change := range changes {
		// Remember which cursor fetched the change, so that reportResults can lower that cursor's count of changes in
		// progress. cursorOf tells by the old change.Error, so it must run before that field is overwritten.
		listCursor := q.cursorOf(change)
		change.Error = describe(sendErr) // "" after a success
		q.results = append(q.results, sendResult{change: change, fetchedBy: listCursor})
	}

	key := changes[0].Key
	if queuedVersions := q.byKey[key].versionOrder; len(queuedVersions) > 0 {
		return true
	}
	delete(q.byKey, key)
	return false
}

// cursorOf returns the cursor with which a change was fetched. om keeps waiting and failed changes in separate lists,
// and only the failed ones arrive with an error.
func (q *queue) cursorOf(fetched client.Unsent) *cursor {
	if fetched.Error != "" {
		return &q.failedCursor
	}
	return &q.waitingCursor
}

// reportResults tells om the outcome of up to a page of changes, so that om drops them from its backlog or marks them
// as failed. more means that another full page of results is ready.
//
// om may be scanning the bucket to queue the objects that already exist, as in a resync. That scan moves one batch
// further with each report. With advanceScan, a report is therefore sent even if there are no results.
func (q *queue) reportResults(ctx context.Context, advanceScan bool) (more bool, err error) {
	q.mu.Lock()
	batch := q.results[:min(len(q.results), pageSize)] // stays valid without the lock, because the workers only append
	q.mu.Unlock()
	if len(batch) == 0 && !advanceScan {
		return false, nil
	}

	attempted := make([]client.Unsent, len(batch))
	for i, result := range batch {
		attempted[i] = result.change // its fields Error and Bytes hold the outcome
	}
	if err := q.Store.FinishUnsent(ctx, q.target.Load(), attempted); err != nil {
		return false, err // the batch stays in q.results for the next call
	}

	// Now that om knows the outcome, the changes no longer count against the limits on fetching.
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, result := range batch {
		result.fetchedBy.inProgress--
	}
	q.results = q.results[len(batch):]
	return len(q.results) >= pageSize, nil
}
