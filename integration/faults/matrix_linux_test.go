package faults

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/integration"
	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
)

var (
	matrixFor = flag.Duration("faults.for", 0, "TestEveryFault begins trials for so long; 0: it is skipped")
	atOnce    = flag.Int("faults.parallel", 4, "number of trials of TestEveryFault at a time; they mostly wait")
	skipFirst = flag.Int("faults.from", 0, "TestEveryFault leaves out so many trials at the beginning of each layout")
)

// binDir is the directory for the compiled programs.
var binDir string

// TestMain provides a directory for the programs. MINI_OZONE_BIN can name a directory that already has them.
func TestMain(m *testing.M) {
	intercept.Launch()
	flag.Parse()
	runtime.GOMAXPROCS(2**atOnce + 4) // a supervisor keeps its processor while it waits for the next call
	os.Exit(runTests(m))
}

func runTests(m *testing.M) int {
	if binDir = os.Getenv("MINI_OZONE_BIN"); binDir == "" {
		dir, err := os.MkdirTemp("", "mini-ozone-faults-bin")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(dir)
		binDir = dir
	}
	return m.Run()
}

var build = sync.OnceValue(func() error {
	if os.Getenv("MINI_OZONE_BIN") != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	return integration.BuildAll(ctx, binDir)
})

func programs(t *testing.T) string {
	t.Helper()
	if err := build(); err != nil {
		t.Fatal(err)
	}
	return binDir
}

// TestEveryFault runs the workload of each layout without a fault, to see which calls it makes, and then once for each
// fault. `make soak` runs it. The name of a subtest repeats one trial.
func TestEveryFault(t *testing.T) {
	if *matrixFor == 0 {
		t.Log("only with -faults.for")
		return
	}
	for _, l := range layouts() {
		t.Run(l.name, func(t *testing.T) {
			all := census(t, l)
			struck, failed := runTrials(t, l, all[min(*skipFirst, len(all)):])
			t.Logf("%s: %d of %d faults have struck, %d trials have failed", l.name, struck, len(all), failed)
		})
	}
}

// census runs the workload without a fault, and returns all faults that it offers.
func census(t *testing.T, l layout) []fault {
	plain := newTrial(t, l, fault{})
	plain.run()
	plain.cluster.Kill()
	return plain.injector.faults()
}

// runTrials makes a trial for each fault until the time is over, and counts those in which the fault has struck.
func runTrials(t *testing.T, l layout, all []fault) (struck, failed int) {
	var running sync.WaitGroup
	var mu sync.Mutex
	free, end := make(chan struct{}, *atOnce), time.Now().Add(*matrixFor)
	for _, f := range all {
		if free <- struct{}{}; time.Now().After(end) {
			break
		}
		running.Go(func() {
			defer func() { <-free }()
			t.Run(f.String(), func(t *testing.T) {
				var tr *trial
				t.Cleanup(func() {
					mu.Lock()
					defer mu.Unlock()
					if t.Failed() {
						failed++
					}
					if tr != nil && tr.hasStruck() {
						struck++
					}
				})
				if tr = newTrial(t, l, f); !tr.run() {
					t.Log("the fault did not strike")
				}
			})
		})
	}
	running.Wait()
	return struck, failed
}

// faults returns the faults for the calls that were seen. At each site, the first four calls fail, and of the later ones
// the 8th, the 16th and so on. The order is such that a run which ends early has tried as many kinds as possible.
func (in *injector) faults() (all []fault) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for at, used := range in.seen {
		for n := range slices.Max(slices.Collect(maps.Values(used.calls))) + 1 {
			switch {
			case n == 0 || at.step == "end":
			case at.call == flip:
				all = append(all, fault{site: at, n: n})
			case n <= 4 || n&(n-1) == 0:
				for _, errno := range []unix.Errno{unix.EIO, unix.ENOSPC, unix.EROFS} {
					if (intercept.Call{Effect: used.effect}).CanGet(errno) {
						all = append(all, fault{at, n, errno, false}, fault{at, n, errno, true})
					}
				}
			}
		}
	}
	return inRounds(all)
}

// inRounds shuffles faults, always in the same way. Each round then has one fault for each kind of call and file.
func inRounds(all []fault) []fault {
	hash := func(f fault) uint32 { return crc32.ChecksumIEEE([]byte(f.String())) }
	slices.SortFunc(all, func(a, b fault) int { return cmp.Compare(hash(a), hash(b)) })
	round, rounds := map[fault]int{}, map[site]int{}
	for _, f := range all {
		kind := site{file: f.file, call: f.call}
		round[f] = rounds[kind]
		rounds[kind]++
	}
	slices.SortStableFunc(all, func(a, b fault) int { return cmp.Compare(round[a], round[b]) })
	return all
}
