package compare

import (
	"context"
	"fmt"
	"os"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// smallUploads is the number of small objects before the pause. A fixed time would give a faster store more to hold.
const smallUploads = 10_000

// idleAfterLoad measures the memory that stores keep after uploads.
type idleAfterLoad struct {
	large  bool          // four callers upload large objects, instead of smallUploads
	length time.Duration // of the large uploads
	pause  time.Duration
}

// run loads one store after the other. Their pauses overlap.
func (b idleAfterLoad) run(ctx context.Context, paths []string,
	start func(context.Context, string) (*store, error)) error {
	ctx, cancel := context.WithCancel(ctx)
	var pauses errgroup.Group
	defer pauses.Wait()
	defer cancel()
	rows := make([]string, len(paths))
	for i, path := range paths {
		s, err := start(ctx, path)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		defer s.stop()
		atStart := meter.Memory(s.pids...)
		if err := b.upload(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		pauses.Go(func() error {
			cells, err := b.watch(ctx, s)
			rows[i] = fmt.Sprintf("%s\t%d\t%s", path, atStart, cells)
			return err
		})
	}
	fmt.Printf("Idle after load, for %v\n", b.pause)
	if err := pauses.Wait(); err != nil {
		return err
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "server\tMiB at start\tafter load\tafter a quarter of the pause\tafter the pause\tCPU in pause\tnext PUT")
	for _, row := range rows {
		fmt.Fprintln(w, row)
	}
	return w.Flush()
}

func (b idleAfterLoad) upload(ctx context.Context, s *store) error {
	if b.large {
		return s.measure(ctx, b.length, job{size: meter.Large, callers: 4}, new(result))
	}
	load := s.load(32)
	defer load.HTTP.CloseIdleConnections()
	body := make([]byte, meter.Small)
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(load.Callers)
	for n := range int64(smallUploads) {
		uploads.Go(func() error { return load.Put(ctx, s.key(meter.Small, n), body) })
	}
	return uploads.Wait()
}

// watch waits for the pause, and returns the cells of the report from "after load" on.
func (b idleAfterLoad) watch(ctx context.Context, s *store) (cells string, err error) {
	userBefore, systemBefore, err := meter.ProcessorTime(s.pids...)
	if err != nil {
		return "", err
	}
	for _, wait := range []time.Duration{0, b.pause / 4, b.pause - b.pause/4} {
		if !ticks.Sleep(ctx, wait) {
			return "", ctx.Err()
		}
		cells += fmt.Sprintf("%d\t", meter.Memory(s.pids...))
	}
	user, system, err := meter.ProcessorTime(s.pids...)
	if err != nil {
		return "", err
	}
	load := s.load(1)
	defer load.HTTP.CloseIdleConnections()
	began := time.Now()
	err = load.Put(ctx, "after-the-pause", make([]byte, meter.Small))
	latency := time.Since(began).Round(100 * time.Microsecond)
	return fmt.Sprintf("%s%v\t%v", cells, user+system-userBefore-systemBefore, latency), err
}
