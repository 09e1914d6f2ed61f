package features

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

type side int

const (
	ours side = iota
	theirs
)

func (s side) String() string { return [...]string{ours: "our side", theirs: "the peer"}[s] }

// trial is one side of a row, at one size, in one round. Like a test, it carries its context.
type trial struct {
	*bench
	ctx    context.Context
	isPeer bool
	n      int
	unit   string

	stores   *stores
	store    *store
	s3       *meter.Load
	bucket   string   // new and empty, until a step chooses another
	scratch  string   // a new folder
	env      []string // further variables for commands
	printed  output   // by the last command
	cleanups []func() error

	// For the measurement:
	sample      sample
	commands    usage          // of the commands that have ended
	daemons     []int          // clients that keep running
	serverPeaks []func() int64 // one for each start of the store; nil outside a measurement
}

// sample is the cost of one operation or job.
type sample struct {
	wall           time.Duration
	server, client usage
}

type usage struct {
	time time.Duration // of the processor
	peak int64         // MiB; 0 for the client in this process
}

func (b *bench) runTrial(ctx context.Context, r row, side side, n int, stores *stores) (_ sample, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, b.limit, fmt.Errorf("not done within -limit %v", b.limit))
	defer cancel()
	t := &trial{bench: b, ctx: ctx, isPeer: side == theirs, n: n, unit: r.size.unit, stores: stores, bucket: newName()}
	if t.scratch, err = os.MkdirTemp(b.dir, "trial-*"); err != nil {
		return sample{}, err
	}
	defer func() {
		for _, cleanup := range slices.Backward(t.cleanups) {
			err = errors.Join(err, cleanup())
		}
		if r.needs&emptyStore != 0 {
			err = errors.Join(err, stores.close())
		}
		err = errors.Join(err, os.RemoveAll(t.scratch))
	}()
	if err := t.connect(r.peer); err != nil {
		return sample{}, err
	}
	if err := inOrder(r.steps...)(t); err != nil {
		return sample{}, errors.Join(err, context.Cause(ctx))
	}
	if t.sample.wall == 0 {
		return sample{}, errors.New("no step has measured anything")
	}
	return t.sample, nil
}

// connect gives the trial its store and its bucket.
func (t *trial) connect(p peer) error {
	if t.isPeer && p == restic {
		return nil
	}
	role := ourStore
	if t.isPeer && p == minio {
		role = minioStore
	}
	s, err := t.stores.get(t.ctx, role)
	if err != nil {
		return err
	}
	t.use(s)
	return t.put(t.bucket, nil)
}

func (t *trial) use(s *store) {
	t.store = s
	t.s3 = s.s3
}

// newName returns a new name for a bucket or a user.
func newName() string { return "b" + strings.ToLower(rand.Text()[:12]) }

// once times a job.
func (t *trial) once(job func() error) error {
	return t.measure(func() ([]float64, error) {
		began := time.Now()
		err := job()
		return []float64{float64(time.Since(began))}, err
	})
}

// repeat times a short operation by calling it again and again, with the numbers from 0.
func (t *trial) repeat(operation func(i int) error) error {
	return t.measure(func() (times []float64, err error) {
		for end := time.Now().Add(t.length); err == nil && (len(times) == 0 || time.Now().Before(end)); {
			began := time.Now()
			err = operation(len(times))
			times = append(times, float64(time.Since(began)))
		}
		return times, err
	})
}

// measure sets the sample to the median time and the mean processor time of some operations.
func (t *trial) measure(operations func() (times []float64, err error)) error {
	syscall.Sync() // or else the first fsync would pay for the preparation
	t.commands = usage{}
	before, err := t.processorTimes()
	if err != nil {
		return err
	}
	t.serverPeaks = []func() int64{meter.WatchMemorySparingly(t.store.pids()...)}
	daemonPeak := meter.WatchMemorySparingly(t.daemons...)
	times, err := operations()
	after, timeErr := t.processorTimes()
	t.sample.client.peak = daemonPeak() + t.commands.peak
	for _, peak := range t.serverPeaks {
		t.sample.server.peak = max(t.sample.server.peak, peak())
	}
	t.serverPeaks = nil
	t.sample.wall = time.Duration(meter.Median(times))
	if after.server >= before.server { // or else it has stopped, and its time is unknown
		// Beside a command, this process only samples, polls and plays the slow link.
		client := cmp.Or(t.commands.time+after.daemons-before.daemons, after.own-before.own)
		t.sample.client.time = client / time.Duration(len(times))
		t.sample.server.time = (after.server - before.server) / time.Duration(len(times))
	}
	return errors.Join(err, timeErr)
}

type processorTimes struct{ server, daemons, own time.Duration }

func (t *trial) processorTimes() (processorTimes, error) {
	serverUser, serverSystem, serverErr := meter.ProcessorTime(t.store.pids()...)
	daemonUser, daemonSystem, daemonErr := meter.ProcessorTime(t.daemons...)
	var own syscall.Rusage
	ownErr := syscall.Getrusage(syscall.RUSAGE_SELF, &own)
	return processorTimes{serverUser + serverSystem, daemonUser + daemonSystem,
		time.Duration(own.Utime.Nano() + own.Stime.Nano())}, errors.Join(serverErr, daemonErr, ownErr)
}

// startStore starts the store. During a measurement, its memory counts from then on.
func (t *trial) startStore() error {
	err := t.store.start(t.ctx)
	if t.serverPeaks != nil {
		t.serverPeaks = append(t.serverPeaks, meter.WatchMemorySparingly(t.store.pids()...))
	}
	return err
}

// until polls, because nothing tells this process of the work in a store.
func until(ctx context.Context, done func() (bool, error)) error {
	for {
		if isDone, err := done(); isDone || err != nil {
			return err
		}
		if !ticks.Sleep(ctx, 10*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

func expect[V comparable](what string, got, want V) error {
	if got != want {
		return fmt.Errorf("%s: got %v, want %v", what, got, want)
	}
	return nil
}
