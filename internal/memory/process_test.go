package memory

import (
	"context"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

func TestLimitRisesWithTheHeapAndFallsAgain(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	p, lines := &Process{Budget: 96 << 20, Share: 48 << 20, Least: LeastForStore}, make(chan string, 10)
	defer ticks.Go(t.Context(), func(ctx context.Context) { p.Limit(ctx, func(line string) { lines <- line }) })()
	want := "the memory budget of 96 MiB is too small: give the container 256 MiB, or set mini.memory to 192MB"
	if got := <-lines; got != want {
		t.Errorf("at the start: %q", got)
	}
	limit := func() int64 {
		runtime.GC()
		return debug.SetMemoryLimit(-1)
	}
	index := make([]byte, 100<<20)
	testenv.Eventually(t, "the limit leaves a margin above the heap", func() bool { return limit() > 115<<20 })
	runtime.KeepAlive(index)
	testenv.Eventually(t, "the limit is the share", func() bool { return limit() == 48<<20 })
}

func TestOnlyLastingDemandIsAShortage(t *testing.T) {
	p, began := &Process{Budget: 192 << 20, Share: 96 << 20, Least: LeastForStore}, time.Now()
	for _, step := range []struct{ second, demand, needed int64 }{
		{0, 50, 0}, {10, 500, 0}, {20, 50, 0}, {60, 500, 0}, {70, 120, 0}, {95, 500, 384}, {96, 120, 384}, {99, 50, 0},
	} {
		p.observe(began.Add(time.Duration(step.second)*time.Second), step.demand<<20)
		if got := p.needed.Load() >> 20; got != step.needed {
			t.Errorf("%+v: %d MiB are needed", step, got)
		}
	}
}
