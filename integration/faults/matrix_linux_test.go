package faults

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var (
	matrixFor = flag.Duration("faults.for", 0, "TestEveryFault begins trials for so long; 0: it is skipped")
	atOnce    = flag.Int("faults.parallel", 4, "number of trials of TestEveryFault at a time; they mostly wait")
	record    = flag.String("faults.record", "", "file of the trials that have passed; TestEveryFault goes on from there")
	rounds    = flag.Int("faults.rounds", math.MaxInt, "TestEveryFault ends after so many faults of each kind")
	part      = flag.Uint("faults.part", 0, "the part of the faults that TestEveryFault tries, from 0")
	parts     = flag.Uint("faults.of", 1, "number of parts")
	brief     = flag.Bool("faults.brief", false, "trials leave out the steps that their fault does not need")
)

func TestMain(m *testing.M) {
	intercept.Launch()
	flag.Parse()
	runtime.GOMAXPROCS(2**atOnce + 4) // a supervisor keeps its processor while it waits for the next call
	m.Run()
}

// TestEveryFault runs the workload of each layout without a fault, to see which calls it makes, and then once for each
// fault. `make search` runs it.
func TestEveryFault(t *testing.T) {
	testenv.Long(t)
	if *matrixFor == 0 {
		t.Skip("only with -faults.for")
	}
	for _, l := range layouts() {
		t.Run(l.name, func(t *testing.T) {
			p := newPlan(census(t, l), recorded(t, l))
			t.Logf("%s has %d faults of %d kinds", l.name, p.faults, len(p.kinds))
			runTrials(t, l, p)
			t.Logf("%s: %s", l.name, p)
		})
	}
}

// census runs the workload without a fault, and returns the faults that it offers for -faults.part.
func census(t *testing.T, l layout) []fault {
	plain := newTrial(t, l, fault{})
	plain.run()
	plain.cluster.Kill()
	files := regexp.MustCompile(l.files)
	return slices.DeleteFunc(plain.injector.faults(), func(f fault) bool {
		return !files.MatchString(f.file) || uint(f.hash())%*parts != *part
	})
}

// runTrials makes a trial for each fault of a plan until the time is over.
func runTrials(t *testing.T, l layout, p *plan) {
	var running sync.WaitGroup
	end := time.Now().Add(*matrixFor)
	for range *atOnce {
		running.Go(func() {
			for time.Now().Before(end) {
				f, ok := p.next(*rounds)
				if !ok {
					return
				}
				struck := false
				passed := t.Run(f.String(), func(t *testing.T) {
					tr := newTrial(t, l, f)
					defer func() { struck = tr.hasStruck() }()
					if !tr.run() {
						t.Log("the fault did not strike")
					}
				})
				p.finish(f, struck)
				if struck && passed {
					addToRecord(t, l, f)
				}
			}
		})
	}
	running.Wait()
}

// recorded returns the faults of a layout in the file of -faults.record.
func recorded(t *testing.T, l layout) (passed []fault) {
	content, err := os.ReadFile(*record)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for line := range strings.FieldsSeq(string(content)) {
		if name, ok := strings.CutPrefix(line, l.name+"/"); ok {
			f, err := parseFault(name)
			if err != nil {
				t.Fatal(err)
			}
			passed = append(passed, f)
		}
	}
	return passed
}

func addToRecord(t *testing.T, l layout, f fault) {
	if *record == "" {
		return
	}
	file, err := os.OpenFile(*record, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
	if err == nil {
		_, err = fmt.Fprintf(file, "%s/%s\n", l.name, f)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		t.Error(err)
	}
}

// faults returns the faults for the calls that were seen. At each site, the first four calls fail, and of the later
// ones the 8th, the 16th and so on.
func (in *injector) faults() (all []fault) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for at, used := range in.seen {
		for n := range slices.Max(slices.Collect(maps.Values(used.calls))) + 1 {
			switch {
			case n == 0 || at.step == unharmed:
			case at.isDamage():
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
	return all
}
