// Package growth measures how `ozone server` changes as a bucket grows. For each number of keys it fills the bucket,
// starts the server with an empty page cache, and measures requests at random places in the bucket, the work that
// follows many deletions, and an om that joins. It prints two tables, and plots the processor time of the requests,
// which other work on the machine hardly changes.
//
//	bench growth [-bin bin] [-keys 10000,100000,1000000,10000000,100000000]
//	       [-time 3s] [-dir DIR] [-join=false] [-plot growth.svg]
package growth

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

// bucket has all the keys.
const bucket = "growth"

// pageKeys is the number of keys in a page of a listing.
const pageKeys = 1000

// size has the measurements of a bucket with a number of keys.
type size struct {
	keys           int
	put, get, list cost
	start          time.Duration // until the first GET has been answered
	memory, disk   int64         // of the process, and of om's data, in bytes
	background     background
	join           join
}

// cost is the cost of one kind of request.
type cost struct {
	rate float64 // per second
	cpu  float64 // processor time of the server for each, in microseconds
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("growth", flag.ExitOnError)
	bin := flags.String("bin", "bin", "directory with the programs")
	keys := flags.String("keys", "10000,100000,1000000,10000000,100000000", "numbers of keys, in ascending order")
	length := flags.Duration("time", 3*time.Second, "length of each measurement; the median of three counts")
	dir := flags.String("dir", "", "a folder that keeps the stores, so that the next run need not fill them again")
	joins := flags.Bool("join", true, "measure an om that joins, which needs room for three more copies of the metadata")
	plot := flags.String("plot", "", "SVG file to write")
	_ = flags.Parse(args) // exits after an error
	return run(ctx, *bin, *keys, *dir, *plot, *length, *joins)
}

func run(ctx context.Context, bin, keys, stores, plot string, length time.Duration, joins bool) (err error) {
	if stores == "" {
		if stores, err = os.MkdirTemp("", "growth-*"); err != nil {
			return err
		}
		defer os.RemoveAll(stores)
	}
	var sizes []size
	for text := range strings.SplitSeq(keys, ",") {
		s := size{}
		if s.keys, err = strconv.Atoi(text); err != nil {
			return err
		}
		have := 0
		if len(sizes) > 0 {
			have = sizes[len(sizes)-1].keys
		}
		dir, err := storeWith(ctx, stores, have, s.keys)
		if err != nil {
			return fmt.Errorf("write %d keys: %w", s.keys, err)
		}
		if err = s.measure(ctx, bin, dir, length); err == nil && joins {
			err = s.join.measure(ctx, bin, dir)
		}
		if err != nil {
			return fmt.Errorf("with %d keys: %w", s.keys, err)
		}
		fmt.Fprintf(os.Stderr, "%+v\n", s)
		sizes = append(sizes, s)
	}
	if err := printTable(sizes); err != nil || plot == "" {
		return err
	}
	return writePlot(plot, sizes)
}

// keyName returns key n. Consecutive keys are far apart in the bucket, as those of many users are.
func keyName(n int) string { return fmt.Sprintf("%08x/object", uint32(n)*2654435761) }

func (s *size) measure(ctx context.Context, bin, dir string, length time.Duration) error {
	server, took, err := coldStart(ctx, bin, dir)
	if err != nil {
		return err
	}
	defer server.Close()
	s.start = took
	if err := errors.Join(server.settle(ctx), s.measureRequests(ctx, server, length)); err != nil {
		return err
	}
	if s.memory, err = meter.ResidentMemory(server.Server.PID()); err != nil {
		return err
	}
	if s.disk, err = meter.DiskUse(filepath.Join(dir, "om")); err != nil {
		return err
	}
	return errors.Join(s.background.measure(ctx, server), server.Stop()) // the next measurement copies the store
}

func (s *size) measureRequests(ctx context.Context, server *store, length time.Duration) error {
	url := server.Endpoint + "/" + bucket + "/"
	body, run := make([]byte, meter.Small), rand.Uint64()
	for _, m := range []struct {
		cost    *cost
		callers int
		do      func(l *meter.Load, n int64) error
	}{
		{&s.get, 32, func(l *meter.Load, _ int64) error { return l.Get(ctx, keyName(rand.IntN(s.keys)), 0) }},
		{&s.list, 4, func(l *meter.Load, _ int64) error {
			return l.Get(ctx, fmt.Sprintf("?list-type=2&max-keys=%d&start-after=%08x", pageKeys, rand.Uint32()/2), pageKeys)
		}},
		{&s.put, 32, func(l *meter.Load, n int64) error {
			return l.Put(ctx, fmt.Sprintf("%08x/new-%x-%d", rand.Uint32(), run, n), body)
		}},
	} {
		load := meter.NewLoad(url, m.callers)
		var rates, cpu []float64
		for range 3 {
			before, err := processorTime(server.Server.PID())
			if err != nil {
				return err
			}
			began := time.Now()
			rate, err := load.Rate(ctx, length, func(_ context.Context, n int64) error { return m.do(load, n) })
			if err != nil {
				return err
			}
			requests := rate * time.Since(began).Seconds()
			after, err := processorTime(server.Server.PID())
			if err != nil {
				return err
			}
			rates, cpu = append(rates, rate), append(cpu, float64((after-before).Microseconds())/requests)
			run++
		}
		*m.cost = cost{meter.Median(rates), meter.Median(cpu)}
	}
	return nil
}

func printTable(sizes []size) error {
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 1, ' ', 0)
	fmt.Fprintln(w, "| keys\t| PUT 4 KiB\t| GET\t| LIST 1,000 keys\t| cold start\t| memory\t| om on disk\t|")
	fmt.Fprintln(w, "|--:\t|--:\t|--:\t|--:\t|--:\t|--:\t|--:\t|")
	for _, s := range sizes {
		fmt.Fprintf(w, "| %s\t| %.0f/s, %.0f µs\t| %.0f/s, %.0f µs\t| %.0f/s, %.1f ms\t| %.1f s\t| %s\t| %s\t|\n", humanize.Comma(int64(s.keys)),
			s.put.rate, s.put.cpu, s.get.rate, s.get.cpu, s.list.rate, s.list.cpu/1000,
			s.start.Seconds(), humanize.IBytes(uint64(s.memory)), humanize.IBytes(uint64(s.disk)))
	}
	fmt.Fprintln(w, "\n| keys\t| an om joins: snapshots, time, its processor time\t| PUTs meanwhile\t| next backup\t"+
		"| freeing a block\t| emptied folder\t| range GET\t|")
	fmt.Fprintln(w, "|--:\t|--:\t|--:\t|--:\t|--:\t|--:\t|--:\t|")
	for _, s := range sizes {
		j, b := s.join, s.background
		fmt.Fprintf(w, "| %s\t| %d, %.0f s, %.1f s\t| %.0f/s\t| %.0f s\t| %d µs\t| %.2f ms\t| %.2f ms\t|\n", humanize.Comma(int64(s.keys)),
			j.snapshots, j.took.Seconds(), j.cpu.Seconds(), j.rate, b.backupAge.Seconds(), b.freed.Microseconds(),
			b.firstKey.Seconds()*1000, b.rangeGet.Seconds()*1000)
	}
	return w.Flush()
}
