// Package features times every feature beside its peer, at a size and at a tenth of that size.
//
//	bench features [-setup one|four|separate] [-rounds 3] [-scale 0.1] [ROW-REGEXP...]
//	bench features -list
//
// The peer of a request is MinIO, and that of a command is MinIO's mc against our store, restic or rclone. A feature
// that they lack is compared with our own plain operation. The variables MINIO, MC, RESTIC, RCLONE and GOOFYS name the
// programs that are not in PATH. If a peer is missing, only our side is timed.
//
// The output is a Markdown table with the worst ratios first. Progress goes to standard error.
package features

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The setups of our store. MinIO gets four folders beside fourFolders, and otherwise one.
const (
	oneFolder   = "one"
	fourFolders = "four"
	separate    = "separate" // om, one datanode and s3g in open mode, as in compose/ozones3
)

// bench has what all rows of a run share.
type bench struct {
	bin, setup    string
	rounds        int
	scale         float64
	length, limit time.Duration
	oursOnly      bool

	programs map[string]string // the paths of the other programs that are installed
	dir      string            // for local files
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("features", flag.ExitOnError)
	var b bench
	flags.StringVar(&b.bin, "bin", "bin", "directory with the programs")
	flags.StringVar(&b.setup, "setup", oneFolder, "our store: one (folder), four (folders) or separate (servers)")
	flags.IntVar(&b.rounds, "rounds", 1, "rounds in which the sides take turns; the medians count")
	flags.Float64Var(&b.scale, "scale", 1, "factor for all sizes")
	flags.DurationVar(&b.length, "time", 500*time.Millisecond, "how long a short operation is repeated")
	flags.DurationVar(&b.limit, "limit", 10*time.Minute, "how long one side of a row may take, with its preparation")
	flags.BoolVar(&b.oursOnly, "ours", false, "leave the peers out")
	list := flags.Bool("list", false, "only list the rows")
	_ = flags.Parse(args) // exits after an error
	if !slices.Contains([]string{oneFolder, fourFolders, separate}, b.setup) {
		return fmt.Errorf("-setup is one, four or separate, not %q", b.setup)
	}
	if b.rounds < 1 || b.scale <= 0 {
		return errors.New("-rounds and -scale must be above 0")
	}
	rows, err := selectRows(allRows(), flags.Args())
	if err != nil {
		return err
	}
	if *list {
		for _, r := range rows {
			fmt.Printf("%-24s %-26s %s\n", r.name, r.size.format(b.scale), r.peer)
		}
		return nil
	}
	return b.run(ctx, rows)
}

// run measures the rows and prints their table. It returns the errors of all rows that have failed.
func (b *bench) run(ctx context.Context, rows []row) (err error) {
	if err := b.findPrograms(); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp("", "bench-features-*"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	var results []result
	var failures []error
	for _, r := range rows {
		if r.needs&goofys != 0 && b.programs["goofys"] == "" {
			continue
		}
		began := time.Now()
		res, err := b.measure(ctx, r)
		if ctx.Err() != nil {
			break // the table has the rows that were done before the interrupt
		}
		progress := "ratio " + formatRatio(res.ratio(large, wallTime))
		if err != nil {
			res = result{row: r, failed: true}
			failures = append(failures, fmt.Errorf("%s: %w", r.name, err))
			progress = "failed"
		}
		results = append(results, res)
		fmt.Fprintf(os.Stderr, "%-24s %4.0f s  %s\n", r.name, time.Since(began).Seconds(), progress)
	}
	fmt.Printf("Setup %s, rounds: %d, scale: %v.\n%s\n\n", b.setup, b.rounds, b.scale, legend)
	fmt.Println(markdownTable(results, b.scale))
	return errors.Join(append(failures, ctx.Err())...)
}

// findPrograms makes all paths absolute, because the programs run in other folders.
func (b *bench) findPrograms() (err error) {
	if b.bin, err = filepath.Abs(b.bin); err != nil {
		return err
	}
	b.programs = map[string]string{}
	if b.programs["ozone"], err = exec.LookPath(filepath.Join(b.bin, "ozone")); err != nil {
		return err
	}
	for _, name := range []string{"minio", "mc", "restic", "rclone", "goofys"} {
		variable := strings.ToUpper(name)
		path, err := exec.LookPath(cmp.Or(os.Getenv(variable), name))
		if err != nil && os.Getenv(variable) != "" {
			return fmt.Errorf("%s: %w", variable, err)
		} else if err != nil {
			fmt.Fprintf(os.Stderr, "%s is not in PATH and %s is not set, so it is left out\n", name, variable)
		} else if b.programs[name], err = filepath.Abs(path); err != nil {
			return err
		}
	}
	return nil
}

// measure runs all trials of a row. The row gets new stores, so that no earlier row adds to their work or memory.
func (b *bench) measure(ctx context.Context, r row) (res result, err error) {
	stores := &stores{bench: b, needs: r.needs}
	defer func() { err = errors.Join(err, stores.close()) }()
	res.row = r
	sides := []side{ours}
	if program := r.peer.program(); r.peer != noPeer && b.programs[program] != "" && !b.oursOnly {
		sides = append(sides, theirs)
	}
	for size, n := range r.size.scaled(b.scale) {
		for range b.rounds {
			for _, side := range sides {
				s, err := b.runTrial(ctx, r, side, n, stores)
				if err != nil {
					return result{}, fmt.Errorf("%s, %d %s: %w", side, n, r.size.unit, err)
				}
				res.samples[side][size] = append(res.samples[side][size], s)
			}
			slices.Reverse(sides) // the second side may meet the background work of the first
		}
	}
	return res, nil
}
