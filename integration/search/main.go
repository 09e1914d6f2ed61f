// Command search varies the seeds, the timing and the sizes of the tests that "make test-all" runs once. In each round
// it draws a new seed, and runs the suites in a random order, followed by the long suites. It says how to repeat each
// failure, and adds the seed to the gate. "make search" runs it in the root of the repository, see
// docs/internals/testing.md.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// search holds the options of the command.
type search struct {
	limit    time.Duration
	seed     uint64
	only     string
	run      string
	logs     string
	part, of int
}

func main() {
	var s search
	flag.DurationVar(&s.limit, "for", time.Hour, "the time limit; 0: run one round to its end")
	replay := flag.Bool("failed-seeds", false, "only replay the seeds that have failed before, as the gate does")
	flag.Uint64Var(&s.seed, "seed", 0, "run a single round with this seed")
	flag.StringVar(&s.only, "only", "", "the names of the suites to run, separated by commas (default: all)")
	flag.StringVar(&s.run, "run", "", "run only the tests that match this regular expression")
	flag.StringVar(&s.logs, "logs", "search-logs", "the directory for the output of the suites")
	flag.IntVar(&s.part, "part", 0, "the part of the suites that this machine runs, from 0")
	flag.IntVar(&s.of, "of", 1, "the number of parts")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if s.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.limit)
		defer cancel()
	}
	work := s.rounds
	if *replay {
		work = replayFailedSeeds
	}
	if err := work(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "search:", err)
		os.Exit(1)
	}
}

// rounds runs the suites again and again, until the time is up or a round has found something.
func (s search) rounds(ctx context.Context) error {
	packages, err := testedPackages(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.logs, 0o755); err != nil {
		return err
	}
	for {
		seed := cmp.Or(s.seed, 1+rand.Uint64N(1<<32))
		suites, err := s.choose(fullSuites(packages), seed)
		if err != nil {
			return err
		}
		err = s.round(ctx, suites, seed)
		if s.limit == 0 {
			return errors.Join(err, ctx.Err()) // a release relies on the whole round
		}
		if err != nil || s.seed != 0 || ctx.Err() != nil {
			return err
		}
	}
}

// choose returns the suites of a round. The order of the full suites depends on the seed, so that short searches do
// not always leave out the same ones.
func (s search) choose(full []suite, seed uint64) ([]suite, error) {
	var names []string
	var chosen []suite
	shuffled := 0
	only := strings.FieldsFunc(s.only, func(r rune) bool { return r == ',' })
	for i, candidate := range slices.Concat(full, longSuites()) {
		names = append(names, candidate.name)
		if i%max(s.of, 1) == s.part && (len(only) == 0 || slices.Contains(only, candidate.name)) {
			chosen = append(chosen, candidate)
		}
		if i < len(full) {
			shuffled = len(chosen)
		}
	}
	if len(chosen) == 0 || slices.ContainsFunc(only, func(name string) bool { return !slices.Contains(names, name) }) {
		return nil, fmt.Errorf("choose among these suites: %s", strings.Join(names, ", "))
	}
	rand.New(rand.NewPCG(seed, 0)).Shuffle(shuffled, func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
	return chosen, nil
}

// round runs suites with one seed, and prints their results.
func (s search) round(ctx context.Context, suites []suite, seed uint64) error {
	var failures []error
	var unreached []string
	for _, next := range suites {
		if ctx.Err() != nil {
			unreached = append(unreached, next.name)
			continue
		}
		began := time.Now()
		fmt.Printf("== %s %s, seed %d: %s (goal: %s)\n",
			began.Format(time.TimeOnly), next.name, seed, next.what, next.want)
		r, err := s.runSuite(ctx, next, seed)
		fmt.Printf("%s, in %v\n", r, time.Since(began).Round(time.Second))
		if ctx.Err() != nil {
			fmt.Println("The search has ended before this suite was finished.")
		}
		for _, f := range r.failures {
			fmt.Printf("FAIL %s %s\n  To repeat it: make search SEARCH='-seed %d -only %s -run %s'\n",
				f.folder, f.test, seed, next.name, f.test)
		}
		if err := errors.Join(err, recordFailedSeeds(failedSeedsFile, r.failures)); err != nil {
			failures = append(failures, fmt.Errorf("%s with seed %d: %w", next.name, seed, err))
		}
	}
	if len(unreached) > 0 {
		fmt.Println("There was no time left in this round for:", strings.Join(unreached, ", "))
	}
	return errors.Join(failures...)
}
