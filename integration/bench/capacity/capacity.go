// Package capacity fills `ozone server` on four folders with small objects, while its processes and their page cache
// share a memory limit. At each number of objects, it restarts the server with an empty page cache, reads objects, and
// makes 64 large uploads at once. At the last number, it also runs a check, a backup and the rebuild of a disk. No
// request is retried, and any error or kill ends the benchmark. It needs root.
//
//	bench capacity [-bin bin] [-objects 100000,1000000,10000000] [-memory 512MiB] [-dir DIR] [-plot capacity.svg]
package capacity

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

// step is one piece of work that is measured.
type step struct {
	name string
	do   func(context.Context) error
}

// result is the measurement of a step.
type result struct {
	objects int
	step    string
	took    time.Duration
	peakMiB int64 // anonymous memory of all processes
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("capacity", flag.ExitOnError)
	bin := flags.String("bin", "bin", "directory with the programs")
	objects := flags.String("objects", "100000,2000000,4000000,6000000,8000000,10000000", "numbers in ascending order")
	memory := flags.String("memory", "512MiB", "limit of all processes")
	dir := flags.String("dir", "", "a folder that keeps the store, so that the next run continues to fill it")
	plot := flags.String("plot", "", "SVG file to write")
	_ = flags.Parse(args) // exits after an error
	limit, err := humanize.ParseBytes(*memory)
	if err != nil {
		return err
	}
	if *dir == "" {
		if *dir, err = os.MkdirTemp("", "capacity-*"); err != nil {
			return err
		}
		defer os.RemoveAll(*dir)
	}
	group, err := meter.LimitMemory(int64(limit))
	defer group.Remove()
	if err != nil {
		return err
	}
	s, err := open(ctx, *bin, *dir, group)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.grow(ctx, strings.Split(*objects, ",")); err != nil || *plot == "" {
		return err
	}
	return writePlot(*plot, s.results)
}

func (s *store) grow(ctx context.Context, numbers []string) error {
	fmt.Println("| objects | step | time | peak memory |\n|--:|---|--:|--:|")
	for _, text := range numbers {
		objects, err := strconv.Atoi(text)
		if err != nil {
			return err
		}
		fill := func(ctx context.Context) error { return s.fill(ctx, objects) }
		if err := s.measure(ctx, step{"filling", fill}); err != nil {
			return err
		}
		if err := errors.Join(s.Stop(), meter.Evict(s.Dir)); err != nil {
			return err
		}
		err = s.measure(ctx, step{"start", s.start}, step{"reads", s.readSample}, step{"64 uploads", s.uploadAtOnce})
		if err != nil {
			return err
		}
	}
	err := s.measure(ctx, step{"check", s.check}, step{"backup", s.backUp}, step{"rebuild", s.rebuildDisk})
	return errors.Join(err, s.Stop())
}

// measure runs the steps in order, and prints a row for each.
func (s *store) measure(ctx context.Context, steps ...step) error {
	for _, step := range steps {
		began, stopWatching := time.Now(), s.group.WatchMemory()
		err := step.do(ctx)
		r := result{s.objects, step.name, time.Since(began), stopWatching()}
		if kills := s.group.Kills(); kills > 0 {
			err = errors.Join(err, fmt.Errorf("%d processes were killed for lack of memory", kills))
		}
		if err != nil {
			return fmt.Errorf("%s with %d objects and %d MiB: %w", step.name, s.objects, r.peakMiB, err)
		}
		fmt.Printf("| %s | %s | %.1f s | %d MiB |\n", humanize.Comma(int64(r.objects)), r.step,
			r.took.Seconds(), r.peakMiB)
		s.results = append(s.results, r)
	}
	return nil
}
