// Package ageing lets `ozone server` age: a steady stream of overwrites, deletions, multipart uploads and expiry
// turns the data over many times. It prints a line for each minute, and plots what must not grow.
//
//	bench ageing [-bin bin] [-minutes 60] [-rate 40] [-dir DIR] [-plot ageing.svg]
package ageing

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// minute has the measurements of one minute, and the sizes at its end in MiB.
type minute struct {
	objects, tables, log, memory float64
	latency, cpu                 float64 // of a small PUT (the median), and of the server for each step; milliseconds
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("ageing", flag.ExitOnError)
	bin := flags.String("bin", "bin", "directory with the programs")
	minutes := flags.Int("minutes", 60, "length of the run")
	rate := flags.Int("rate", 40, "steps of the churn in a second, at most")
	parent := flags.String("dir", "", "where the data goes (default: the directory for temporary files)")
	plot := flags.String("plot", "", "SVG file to write")
	_ = flags.Parse(args) // exits after an error
	all, err := run(ctx, *bin, *parent, *minutes, *rate)
	if err == nil && *plot != "" {
		err = writePlot(*plot, all)
	}
	return err
}

func run(ctx context.Context, bin, parent string, minutes, rate int) (all []minute, err error) {
	dir, err := os.MkdirTemp(parent, "ageing-*")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	// Days become minutes and containers are small, so that everything ends and begins again many times in an hour.
	server, err := harness.Launch(ctx, harness.Options{Bin: bin, Folders: dir, Conf: map[string]string{
		"mini.om.undo.window": "2m", "ozone.lifecycle.debug.day": "1m", "ozone.scm.container.size": "256MB"}})
	if err != nil {
		return nil, err
	}
	defer server.Close()
	c, err := newChurn(ctx, server)
	if err != nil {
		return nil, err
	}
	fmt.Println("minute  steps  datanode MiB  tables MiB  log MiB  memory MiB  PUT ms  processor ms")
	for i := range minutes {
		before := c.steps
		m, err := runMinute(ctx, c, server.Server.PID(), rate)
		if err = errors.Join(err, ctx.Err(), m.readSizes(server.Server.PID(), dir)); err != nil {
			return nil, err
		}
		fmt.Printf("%6d %6d %13.0f %11.1f %8.0f %11.0f %7.1f %13.2f\n",
			i+1, c.steps-before, m.objects, m.tables, m.log, m.memory, m.latency, m.cpu)
		all = append(all, m)
	}
	live, err := c.verify(ctx)
	fmt.Printf("%d steps wrote %d MiB, %d times the %d MiB that are left\n",
		c.steps, c.written>>20, c.written/max(live, 1), live>>20)
	return all, err
}

func runMinute(ctx context.Context, c *churn, pid, rate int) (m minute, err error) {
	user, system, err := meter.ProcessorTime(pid)
	if err != nil {
		return m, err
	}
	first, used := c.steps, user+system
	c.latencies = nil
	during, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for range ticks.Every(during, time.Second/time.Duration(rate)) {
		if err := c.step(ctx); err != nil {
			return m, err
		}
	}
	if len(c.latencies) > 0 {
		m.latency = meter.Median(c.latencies)
	}
	user, system, err = meter.ProcessorTime(pid)
	m.cpu = (user + system - used).Seconds() * 1000 / float64(c.steps-first)
	return m, err
}

func (m *minute) readSizes(pid int, dir string) error {
	var errs []error
	mib := func(bytes int64, err error) float64 {
		errs = append(errs, err)
		return float64(bytes) / (1 << 20)
	}
	m.memory = mib(meter.ResidentMemory(pid))
	m.objects = mib(meter.DiskUse(filepath.Join(dir, "datanode-1")))
	m.tables = mib(meter.DiskUse(filepath.Join(dir, "om", "table")))
	m.log = mib(meter.DiskUse(filepath.Join(dir, "om"))) - m.tables
	return errors.Join(errs...)
}
