// Command bench measures the real programs, see docs/reference/performance.md. Each subcommand is a package below this
// one.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"

	"github.com/mini-ozone/mini-ozone/integration/bench/ageing"
	"github.com/mini-ozone/mini-ozone/integration/bench/backup"
	"github.com/mini-ozone/mini-ozone/integration/bench/capacity"
	"github.com/mini-ozone/mini-ozone/integration/bench/compare"
	"github.com/mini-ozone/mini-ozone/integration/bench/convert"
	"github.com/mini-ozone/mini-ozone/integration/bench/erasure"
	"github.com/mini-ozone/mini-ozone/integration/bench/features"
	"github.com/mini-ozone/mini-ozone/integration/bench/fill"
	"github.com/mini-ozone/mini-ozone/integration/bench/growth"
	"github.com/mini-ozone/mini-ozone/integration/bench/mixed"
	"github.com/mini-ozone/mini-ozone/integration/bench/overload"
)

type benchmark struct {
	name string
	run  func(ctx context.Context, args []string) error
	what string
}

func benchmarks() []benchmark {
	return []benchmark{
		{"compare", compare.Run, "the speed of several builds, MinIO and SeaweedFS, side by side"},
		{"features", features.Run, "every feature at two sizes, beside MinIO, mc, restic or rclone"},
		{"overload", overload.Run, "little memory, a full link or a slow disk; needs root"},
		{"growth", growth.Run, "speed, memory and start time, from ten thousand to a hundred million keys"},
		{"capacity", capacity.Run, "ten million objects on four folders in 512 MiB; needs root"},
		{"ageing", ageing.Run, "an hour of churn, in which nothing may grow without a limit"},
		{"erasure", erasure.Run, "erasure coding beside replicas: space, reads, conversion and rebuilding"},
		{"fill", fill.Run, "how full one upload makes empty disks, and the bytes written per byte"},
		{"mixed", mixed.Run, "warp mixed on a small disk, with and without undo; needs warp"},
		{"backup", backup.Run, "a backup and its restore over a slow link"},
		{"convert", convert.Run, "the first start on a folder of MinIO, beside mc mirror; needs minio and mc"},
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	usage := "name a benchmark; with -h, it shows its flags:"
	for _, b := range benchmarks() {
		if len(args) > 0 && args[0] == b.name {
			return b.run(ctx, args[1:])
		}
		usage += fmt.Sprintf("\n  %-9s %s", b.name, b.what)
	}
	return errors.New(usage)
}
