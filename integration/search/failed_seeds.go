package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

const failedSeedsFile = "integration/search/failed_seeds.txt"

// failure is a top-level test, and a seed with which it has failed.
type failure struct {
	folder, test string
	seed         uint64
}

// failureOf describes a failed test or subtest. A test that tries many seeds has each seed in the name of a subtest,
// as in TestFaults/seed=7, so that a replay can begin with the seed that has failed.
func failureOf(importPath, name string, seed uint64) failure {
	test, subtest, _ := strings.Cut(name, "/")
	if _, number, ok := strings.Cut(subtest, "seed="); ok {
		_, _ = fmt.Sscanf(number, "%d", &seed) // without a number, the seed of the round stays
	}
	return failure{strings.Replace(importPath, module, ".", 1), test, seed}
}

func (f failure) isSameTest(other failure) bool {
	return f.folder == other.folder && f.test == other.test
}

func readFailedSeeds(file string) ([]failure, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var all []failure
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var f failure
		if _, err := fmt.Sscan(line, &f.folder, &f.test, &f.seed); err != nil {
			return nil, fmt.Errorf("%s: %q needs a package, a test and a seed", file, line)
		}
		all = append(all, f)
	}
	return all, nil
}

// recordFailedSeeds appends the failures that the file does not have yet.
func recordFailedSeeds(file string, failures []failure) error {
	known, err := readFailedSeeds(file)
	if err != nil {
		return err
	}
	var lines []byte
	for _, f := range failures {
		if !slices.Contains(known, f) {
			lines = fmt.Appendln(lines, f.folder, f.test, f.seed)
		}
	}
	out, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = out.Write(lines)
	return errors.Join(err, out.Close())
}

// replayFailedSeeds runs each recorded test once with its seed.
func replayFailedSeeds(ctx context.Context) error {
	all, err := readFailedSeeds(failedSeedsFile)
	if err != nil {
		return err
	}
	for _, f := range all {
		cmd := goTest(ctx, f.seed, "-run", "^"+f.test+"$", f.folder)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s %s with seed %d: %w", f.folder, f.test, f.seed, err)
		}
	}
	return nil
}
