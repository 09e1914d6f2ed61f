// Package accesslog writes AWS's server access logs: a line for each request to a bucket. The lines are
// collected in memory and stored as objects in the bucket that the configuration names. As on AWS, the
// delivery is best effort: lines are lost if the gateway is killed, or if they cannot be stored for a
// long time.
package accesslog

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Finder returns where the log of a bucket goes, nil if it has none.
type Finder func(ctx context.Context, bucket string) (*Target, error)

const (
	maxObject            = 4 << 20     // bytes; with this many, lines are stored before the interval ends
	maxBatches           = 10_000      // buckets with requests since the last delivery
	maxAge               = time.Hour   // for which a failing delivery is retried
	maxBucketsWithoutLog = 10_000      // buckets that are cached as having no log
	quietTime            = time.Minute // how long a bucket is cached as having no log
	tick                 = time.Second
	retryTime            = 30 * time.Second // after a failure
	putTimeout           = 30 * time.Second
	stopGrace            = 3 * time.Second // for a delivery that is under way when Run ends
)

// Log collects lines and delivers them.
type Log struct {
	find       Finder
	interval   time.Duration // for which lines are collected for an object
	memory     int64         // bytes that all lines may take
	lost       func(lines float64)
	log        zerolog.Logger
	withoutLog simplelru.LRUCache[string, time.Time] // buckets without a log, with the time when the entry expires
	wake       chan struct{}                         // there is something to deliver

	Deliveries problems.Deliveries

	mu      sync.Mutex
	batches map[batchID]*batch
	size    int // of all lines
}

// batchID names the lines that can be in the same object.
type batchID struct {
	bucket string
	day    time.Time
}

type batch struct {
	lines       []byte // only ever appended to
	since       time.Time
	nextAttempt time.Time // when Run looks at the batch again
}

// New returns an empty access log. It collects lines for interval before Run delivers them, and buffers about memory
// bytes at most. lost is called with the number of lines that could not be stored.
func New(find Finder, interval time.Duration, memory int64, lost func(lines float64), log zerolog.Logger) *Log {
	bucketsWithoutLog, err := lru.New[string, time.Time](maxBucketsWithoutLog)
	if err != nil {
		panic(err) // the size is not positive
	}
	return &Log{
		find: find, interval: interval, memory: memory, lost: lost, log: log,
		withoutLog: bucketsWithoutLog, wake: make(chan struct{}, 1), batches: map[batchID]*batch{},
	}
}

// Wants reports whether the bucket could have a log. For others, callers need not create records.
func (l *Log) Wants(bucket string) bool {
	if l == nil {
		return false
	}
	until, ok := l.withoutLog.Get(bucket)
	return !ok || !time.Now().Before(until)
}

// Changed makes a new log configuration of the bucket effective immediately.
func (l *Log) Changed(bucket string) {
	if l != nil {
		l.withoutLog.Remove(bucket)
	}
}

// Add appends the line of a record to the batch of its bucket and day. It never waits: if the log is full, the line is
// counted as lost.
func (l *Log) Add(r *Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := batchID{r.Bucket, r.Time.UTC().Truncate(24 * time.Hour)}
	b := l.batches[id]
	outOfMemory := int64(l.size) > l.memory
	tooManyBatches := b == nil && len(l.batches) >= maxBatches
	if outOfMemory || tooManyBatches {
		l.lost(1)
		l.Deliveries.Dropped("access logs", 1, errors.New("too many lines were waiting"))
		return
	}
	if b == nil {
		b = &batch{since: time.Now()}
		l.batches[id] = b
		l.notify() // wakes Run, which finds out whether the bucket has a log
	}
	before := len(b.lines)
	b.lines = r.appendTo(b.lines)
	l.size += len(b.lines) - before
	justFilled := before < maxObject && len(b.lines) >= maxObject
	if justFilled {
		b.nextAttempt = time.Time{} // due at once
		l.notify()
	}
}

// notify wakes Run.
func (l *Log) notify() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Run delivers lines until ctx ends. A delivery that is under way then gets a little more time: if it were given up, it
// might be stored all the same, and Flush would store its lines again.
func (l *Log) Run(ctx context.Context) {
	delivering, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	cancelAfterGrace := func() { time.AfterFunc(stopGrace, cancel) }
	unregister := context.AfterFunc(ctx, cancelAfterGrace)
	defer unregister()
	for ticks.Wait(ctx, ticks.UntilNext(min(tick, l.interval)), l.wake) {
		const flush = false // only the batches that are due
		l.deliver(delivering, flush)
	}
}

// Flush delivers all lines. It is called when the gateway shuts down.
func (l *Log) Flush(ctx context.Context) { l.deliver(ctx, true) }

// deliver makes one attempt to store each batch of log lines whose next attempt is due. With flush, it stores all
// batches immediately.
func (l *Log) deliver(ctx context.Context, flush bool) {
	for id, pending := range l.due(flush) {
		if ctx.Err() != nil {
			return
		}
		doneBytes, err := l.store(ctx, id, pending, flush)
		switch {
		case err != nil:
			l.log.Warn().Err(err).Str("bucket", id.bucket).Msg("could not store the access log of a bucket, will retry")
			l.retryOrGiveUp(id)
		case doneBytes == 0:
			// The batch is still too small and too young. store has only checked that the bucket has logging enabled.
			l.keepCollecting(id)
		default:
			l.mu.Lock()
			l.dropLinesLocked(id, doneBytes, time.Now())
			l.mu.Unlock()
		}
	}
}

// due returns the batches that are due, or all of them. They are copies, so they can be stored without the lock.
func (l *Log) due(all bool) map[batchID]batch {
	l.mu.Lock()
	defer l.mu.Unlock()
	due := map[batchID]batch{}
	now := time.Now()
	for id, b := range l.batches {
		if all || !now.Before(b.nextAttempt) {
			due[id] = *b
		}
	}
	return due
}

// store writes a batch of lines as one log object, provided that the batch is full, or old enough, or flush is set.
//
// It returns how many bytes the caller can drop from the batch: all of them if they were written or the bucket has no
// log, and 0 if the batch should collect more lines. The count is meaningless if there is an error.
func (l *Log) store(ctx context.Context, id batchID, b batch, flush bool) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	title := "the access log of the bucket " + id.bucket
	lineCount := bytes.Count(b.lines, []byte("\n"))
	target, err := l.find(ctx, id.bucket)
	if errors.Is(err, errNoTarget) {
		l.Deliveries.Dropped(title, lineCount, err)
	} else if err != nil {
		return 0, err
	}
	if target == nil { // the bucket has no log, so its lines are dropped
		l.Deliveries.Attempted(title, nil)
		l.withoutLog.Add(id.bucket, time.Now().Add(quietTime))
		return len(b.lines), nil
	}
	stillCollecting := len(b.lines) < maxObject && time.Since(b.since) < l.interval
	if stillCollecting && !flush {
		return 0, nil
	}
	// The first field of each line is the owner of the bucket, who was not known when the line was added.
	content := make([]byte, 0, len(b.lines)+lineCount*(len(target.Owner)+1))
	for line := range bytes.Lines(b.lines) {
		content = append(content, target.Owner...)
		content = append(content, ' ')
		content = append(content, line...)
	}
	err = target.Put(ctx, target.key(id.bucket, id.day, time.Now()), content)
	l.Deliveries.Attempted(title, err)
	return len(b.lines), err
}

// retryOrGiveUp schedules another attempt for a batch of log lines whose delivery has failed. If the delivery is
// overdue by more than maxAge, it drops the lines instead, and counts them as lost.
func (l *Log) retryOrGiveUp(id batchID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pending := l.batches[id]
	now := time.Now()

	dueAt := pending.since.Add(l.interval)
	if now.After(dueAt.Add(maxAge)) {
		lineCount := bytes.Count(pending.lines, []byte("\n"))
		l.lost(float64(lineCount))
		l.Deliveries.Dropped("access logs", lineCount, errors.New("they could not be stored for an hour"))
		l.dropLinesLocked(id, len(pending.lines), now)
		return
	}
	pending.nextAttempt = now.Add(retryTime)
}

// keepCollecting postpones the delivery of a batch until it has collected log lines for a whole interval. A batch that
// has filled up in the meantime stays due.
func (l *Log) keepCollecting(id batchID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pending := l.batches[id]
	if len(pending.lines) < maxObject {
		pending.nextAttempt = pending.since.Add(l.interval)
	}
}

// dropLinesLocked removes the first size bytes from a batch, after those lines have been delivered or given up. It
// deletes the batch if nothing remains. The caller holds l.mu.
func (l *Log) dropLinesLocked(id batchID, size int, now time.Time) {
	pending := l.batches[id]
	l.size -= size
	pending.lines = bytes.Clone(pending.lines[size:]) // a subslice would keep the dropped lines in memory
	if len(pending.lines) == 0 {
		delete(l.batches, id)
		return
	}

	// More lines have arrived during the delivery. They begin the next log object, which is due after the usual
	// interval between deliveries.
	pending.since = now
	pending.nextAttempt = now.Add(l.interval)
}

// putLog stores an object of an access log.
func (s *Service) putLog(ctx context.Context, b client.Bucket, key string, content []byte) error {
	return s.encryption.PutAsOwner(ctx, b, key, bytes.NewReader(content), client.PutOptions{
		Size: int64(len(content)), Meta: client.Meta{Headers: map[string]string{"Content-Type": "text/plain"}},
	})
}
