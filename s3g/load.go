package s3g

import (
	"fmt"
	runtimemetrics "runtime/metrics"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/problems"
)

const (
	saturationPeriod = 5 * time.Second  // a queue is saturated if requests have waited in it for half of this time
	refusalsShown    = 15 * time.Minute // after the last refusal
)

// saturation finds out for what the requests of a gateway have been waiting lately. The zero value is ready.
type saturation struct {
	mu       sync.Mutex
	previous waitSample   // taken at the end of the last complete period
	waits    client.Waits // the bottlenecks of that period
}

// waitSample holds the waiting times that have added up between the start of the process and the time at.
type waitSample struct {
	at       time.Time
	requests fairqueue.Stats // the queue in which requests wait for memory
	queues   client.Load     // the queues of the store's client library
	runnable time.Duration   // see timeRunnable
}

// update returns the gateway's bottlenecks in the last complete measuring period, and begins a new period if one is
// due. The arguments after now are the cumulative waiting times of requests, of transfers, and of runnable goroutines.
func (s *saturation) update(now time.Time, requests fairqueue.Stats, queues client.Load,
	runnable time.Duration) client.Waits {
	s.mu.Lock()
	defer s.mu.Unlock()

	if now.Sub(s.previous.at) >= saturationPeriod {
		current := waitSample{at: now, requests: requests, queues: queues, runnable: runnable}
		s.waits = bottlenecksBetween(s.previous, current)
		s.previous = current
	}
	return s.waits
}

// bottlenecksBetween compares two samples of cumulative waiting times, and returns what the gateway was short of in the
// period between them: memory, certain datanodes, or processors.
func bottlenecksBetween(start, end waitSample) (waits client.Waits) {
	// A queue is a bottleneck if something was waiting in it for at least half of the period.
	period := end.at.Sub(start.at)
	isBottleneck := func(before, after fairqueue.Stats) bool { return after.Saturated-before.Saturated >= period/2 }

	// Three queues hand out memory: for requests, for the buffers of uploads, and for data in transit.
	waits.Memory = isBottleneck(start.requests, end.requests) ||
		isBottleneck(start.queues.Uploads, end.queues.Uploads) ||
		isBottleneck(start.queues.InTransit, end.queues.InTransit)

	// Each datanode has one queue for reads and one for writes.
	addDatanodes := func(before, after map[string]fairqueue.Stats) {
		for id := range after {
			if isBottleneck(before[id], after[id]) && !slices.Contains(waits.Datanodes, id) {
				waits.Datanodes = append(waits.Datanodes, id)
			}
		}
	}
	addDatanodes(start.queues.Reads, end.queues.Reads)
	addDatanodes(start.queues.Writes, end.queues.Writes)

	// Processors are a bottleneck if, on average, at least one goroutine was waiting to run.
	waits.Processors = end.runnable-start.runnable >= period
	return waits
}

// timeRunnable estimates how long all goroutines together have waited for a processor since the process started.
func timeRunnable() time.Duration {
	const sampling = 8 // Go measures every eighth wait
	sample := []runtimemetrics.Sample{{Name: "/sched/latencies:seconds"}}
	runtimemetrics.Read(sample)
	waits := sample[0].Value.Float64Histogram()
	seconds := 0.0
	for i, count := range waits.Counts {
		// Each wait counts with the lower bound of its bucket. That of the first bucket is minus infinity.
		seconds += float64(count) * max(waits.Buckets[i], 0)
	}
	return time.Duration(sampling * seconds * float64(time.Second))
}

// waits returns what the gateway announces about its load.
func (s *Server) waits() client.Waits {
	waits := s.saturation.update(time.Now(), s.gateway.admission.Stats(), s.store.Load(), timeRunnable())
	waits.Local = s.cfg.Process != nil
	return waits
}

// refusals counts the refused requests of the current overload. The zero value is ready.
type refusals struct {
	total   int       // since the start
	earlier int       // the part of total from before the current overload
	last    time.Time // when total last grew
}

// update takes the number of refused requests since the gateway started, and returns how many of them belong to the
// current overload. An overload is over once no request has been refused for the duration refusalsShown.
func (r *refusals) update(now time.Time, total int) int {
	if now.Sub(r.last) > refusalsShown { // the overload is over, so its refusals no longer count
		r.earlier = r.total
	}
	if total > r.total {
		r.total = total
		r.last = now
	}
	return r.total - r.earlier
}

// loadProblems reports refused requests, and a memory budget that is too small.
func (s *Server) loadProblems(now time.Time) (all []problems.Found) {
	if n := s.refusals.update(now, int(s.gateway.metrics.refused.Load())); n > 0 {
		all = append(all, problems.Found{
			Kind:  problems.RequestsRefused,
			Items: []string{fmt.Sprintf("%s on %s", english.Plural(n, "request", ""), s.name())},
		})
	}
	if shortage := s.cfg.Process.Shortage(); shortage != "" {
		all = append(all, problems.Found{Kind: problems.MemoryTooSmall, Items: []string{shortage}})
	}
	return all
}
