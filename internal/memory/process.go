// This file keeps Go's heap within the budget, and notices when the budget is too small.

package memory

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// The smallest budgets that hold the buffers of a server that runs alone, and those of a whole store.
const (
	LeastForServer Budget = 64 << 20
	LeastForStore  Budget = 176 << 20
)

// shortageAfter is how long a process must exceed its share before the budget counts as too small.
const shortageAfter = 30 * time.Second

// Process is the memory of the running process. Only a program's own code may have one, because Go's limit applies to
// everything in the process.
type Process struct {
	Budget Budget // as the operator knows it
	Share  Budget // the part of Budget for this process
	Least  Budget // a smaller Budget is reported at the start

	needed        atomic.Int64 // the budget that would be enough; 0 if Budget suffices
	exceededSince time.Time    // from when the process has exceeded Share; zero if it does not
	lowestDemand  int64        // the lowest demand since then
}

// Limit keeps Go's memory limit at p.Share until ctx ends. If the process needs more, the limit rises with the demand,
// because Go would otherwise collect garbage all the time. GOMEMLIMIT in the environment takes precedence.
//
// p.Share is this process's part of the configured memory budget. If the demand stays above it, Limit calls report with
// a warning, and again whenever the shortage grows. Limit also returns free memory to the system when the process
// becomes idle.
func (p *Process) Limit(ctx context.Context, report func(line string)) {
	previousLimit := debug.SetMemoryLimit(-1) // a negative value only reads the limit
	defer debug.SetMemoryLimit(previousLimit)
	stopReleasing := ticks.Go(ctx, releaseWhenIdle)
	defer stopReleasing()

	var reported int64 // the largest needed budget so far
	for ctx.Err() == nil {
		// Go measures the live heap only in a garbage collection, so the loop runs once for each.
		collected := nextCollection()
		demand := currentDemand()
		if os.Getenv("GOMEMLIMIT") == "" {
			debug.SetMemoryLimit(max(int64(p.Share), demand))
		}

		// After a lasting shortage, observe sets p.needed to a budget that would be large enough.
		p.observe(time.Now(), demand)
		if p.needed.Load() > reported {
			reported = p.needed.Load()
			report(p.Shortage())
		}
		select {
		case <-collected:
		case <-ctx.Done():
		}
	}
}

// LimitCommand keeps the garbage of a command that moves files from doubling its memory, so that it fits into a
// container of 128 MiB. A command that needs more gets it. The caller must call stop.
func LimitCommand(ctx context.Context) (stop func()) {
	const budget = 88 << 20
	p := &Process{Budget: budget, Share: budget}
	return ticks.Go(ctx, func(ctx context.Context) { p.Limit(ctx, func(string) {}) })
}

// Shortage says in one line that the budget is too small, and what is needed. It returns "" if the budget is enough,
// or if p is nil.
func (p *Process) Shortage() string {
	if p == nil {
		return ""
	}
	neededMiB := p.needed.Load() >> 20
	if neededMiB == 0 {
		return ""
	}
	containerMiB := neededMiB / 3 * 4 // the default budget is three quarters of the container's limit
	return fmt.Sprintf("the memory budget of %d MiB is too small: give the container %d MiB, or set %s to %dMB",
		p.Budget>>20, containerMiB, Setting, neededMiB)
}

// observe detects a memory budget that is too small. demand is the number of bytes that the process needs now. There
// is a shortage if the demand stays above p.Share for the time shortageAfter. observe then records a budget that would
// suffice. That is based on the lowest demand in this time, so that short peaks do not count.
func (p *Process) observe(now time.Time, demand int64) {
	switch {
	case demand <= int64(p.Share):
		p.exceededSince = time.Time{}
		p.setNeededBudget(0) // no shortage
	case p.exceededSince.IsZero(): // the share has just been exceeded
		p.exceededSince = now
		p.lowestDemand = demand
		p.setNeededBudget(0)
	case now.Sub(p.exceededSince) < shortageAfter:
		p.lowestDemand = min(p.lowestDemand, demand)
	default:
		// Buffers grow with the budget, so a share that merely equals the demand would be exceeded again.
		const marginForBuffers = 1.5
		neededShare := marginForBuffers * float64(min(p.lowestDemand, demand))
		// The operator sets the whole budget, of which this process gets only a fraction.
		p.setNeededBudget(Budget(neededShare * float64(p.Budget) / float64(p.Share)))
		p.exceededSince = now
		p.lowestDemand = demand
	}
}

// setNeededBudget records the memory budget to recommend to the operator, which is never less than p.Least. If the
// configured budget is already large enough, it clears the recommendation.
func (p *Process) setNeededBudget(needed Budget) {
	needed = max(needed, p.Least)
	if needed <= p.Budget {
		p.needed.Store(0)
		return
	}

	// The operator is also told a container size, of which the budget is three quarters. Round the budget up so that
	// this size is a round number.
	const containerStep = 128 << 20
	const budgetStep = containerStep * 3 / 4
	roundedUp := (needed + budgetStep - 1) / budgetStep * budgetStep
	p.needed.Store(int64(roundedUp))
}

// currentDemand returns the lowest memory limit, in bytes, under which the process can work now. That is the live heap
// and the overhead of the Go runtime, plus some headroom.
func currentDemand() int64 {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/metadata/mspan/inuse:bytes"},
		{Name: "/memory/classes/metadata/other:bytes"},
		{Name: "/memory/classes/other:bytes"},
		{Name: "/memory/classes/profiling/buckets:bytes"},
	}
	metrics.Read(samples)
	var used int64
	for _, s := range samples {
		used += int64(s.Value.Uint64())
	}

	// Go collects garbage whenever the headroom is used up, so without any it would collect all the time. A larger heap
	// takes longer to collect, and therefore gets more headroom.
	const minHeadroom = 10 << 20
	headroom := max(used/6, minHeadroom)
	return used + headroom
}

// nextCollection returns a channel that is closed after the next garbage collection. Unlike a timer, it does not wake
// an idle server.
func nextCollection() <-chan struct{} {
	collected := make(chan struct{})
	// Nothing refers to the new object, so the next collection runs its cleanup.
	runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, collected)
	return collected
}
