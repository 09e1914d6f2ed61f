// Package overload measures S3 servers with little memory, a full link or a slow disk. The servers have default
// settings, and the client never retries. The command needs root, and runs in a network namespace of its own.
//
//	bench overload [-only uploads] bin/ozone path/to/minio
package overload

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// row is one measurement.
type row struct {
	name    string
	folders int
	limits  limits
	load    func(context.Context, *clients)
}

const mib = 1 << 20

func rows(objects int) (all []row) {
	for _, folders := range []int{1, 4, 6} {
		all = append(all,
			row{"256 MiB: 256 uploads of 16 MiB", folders, limits{memory: 256 * mib}, uploads(256, 256, 16*mib)},
			row{fmt.Sprintf("256 MiB: %d small objects", objects), folders, limits{memory: 256 * mib},
				uploads(32, objects, 1<<10)})
	}
	all = append(all, row{"512 MiB: 1,000 slow downloads", 4, limits{memory: 512 * mib}, besideSlowDownloads})
	for _, callers := range []int{4, 40} {
		load := uploads(callers, 40, 5*mib)
		all = append(all,
			row{fmt.Sprintf("link of 100 Mbit/s: %d clients", callers), 4, limits{link: 100e6 / 8}, load},
			row{fmt.Sprintf("disk of 30 MB/s: %d clients", callers), 4, limits{disk: 30e6}, load})
	}
	return all
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("overload", flag.ExitOnError)
	only := flags.String("only", "", "regular expression for the rows to measure")
	objects := flags.Int("objects", 1_000_000, "number of small objects")
	inside := flags.Bool("inside", false, "the command is in its network namespace already")
	_ = flags.Parse(args) // exits after an error
	selected, err := regexp.Compile(*only)
	if err == nil && *inside {
		err = run(ctx, rows(*objects), selected, flags.Args())
	} else if err == nil {
		again := exec.Command("unshare", slices.Concat([]string{"--net", os.Args[0], "overload", "-inside"}, args)...)
		again.Stdout, again.Stderr = os.Stdout, os.Stderr
		err = again.Run()
	}
	return err
}

func run(ctx context.Context, rows []row, selected *regexp.Regexp, programs []string) error {
	for _, r := range rows {
		title := fmt.Sprintf("%s, folders: %d", r.name, r.folders)
		if !selected.MatchString(title) {
			continue
		}
		fmt.Println(title)
		for _, program := range programs {
			if err := measure(ctx, r, program); err != nil {
				return fmt.Errorf("%s: %w", program, err)
			}
		}
	}
	return nil
}

// measure starts a new store, puts the load of a row on it, and prints one line.
func measure(ctx context.Context, r row, program string) error {
	group, err := r.limits.apply()
	defer group.Remove()
	if err != nil {
		return err
	}
	server, err := meter.StartStore(ctx, program, meter.Folders(r.folders), group.Prefix()...)
	if err != nil {
		return err
	}
	defer server.Close()
	if err := meter.MakeBucket(ctx, server.Endpoint, "overload"); err != nil {
		return err
	}
	c := &clients{Load: meter.NewLoad(server.Endpoint+"/overload/", 256)}
	c.Sign = s3raw.SignAs(harness.RootUser, harness.RootPassword)
	defer c.HTTP.CloseIdleConnections()
	peak, began := meter.WatchMemory(server.Server.PID()), time.Now()
	r.load(ctx, c)
	took := time.Since(began).Seconds()
	fmt.Printf("  %s: %d done, %d failed, %.1f/s, %.1f MB/s, longest %v, peak %d MiB, %d killed\n", program, c.done,
		c.failed, float64(c.done)/took, float64(c.bytes)/took/1e6, c.longest.Round(time.Millisecond), peak(),
		group.Kills())
	if c.firstError != nil {
		fmt.Println("    first error:", c.firstError)
	}
	return ctx.Err()
}
