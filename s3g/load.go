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
	at       time.Time // of requests and queues
	requests fairqueue.Stats
	queues   client.Load
	runnable time.Duration // see timeRunnable
	waits    client.Waits
}

// update returns the bottlenecks of the last complete period: memory, datanodes or processors. The arguments are
// waiting times since the start of the process. Once a period is over, update compares them with their previous values
// in s, and stores them. runnable is the time that goroutines have waited for a processor.
func (s *saturation) update(now time.Time, requests fairqueue.Stats, queues client.Load,
	runnable time.Duration) client.Waits {
	s.mu.Lock()
	defer s.mu.Unlock()
	period := now.Sub(s.at)
	if period < saturationPeriod {
		return s.waits
	}
	// Stats.Saturated is the total time in which requests have waited. Half of the period counts as saturation.
	saturated := func(before, after fairqueue.Stats) bool { return after.Saturated-before.Saturated >= period/2 }
	transfersWaited := saturated(s.queues.Uploads, queues.Uploads) || saturated(s.queues.InTransit, queues.InTransit)
	s.waits = client.Waits{Memory: saturated(s.requests, requests) || transfersWaited}
	addDatanodes := func(before, after map[string]fairqueue.Stats) {
		for id := range after {
			if saturated(before[id], after[id]) && !slices.Contains(s.waits.Datanodes, id) {
				s.waits.Datanodes = append(s.waits.Datanodes, id)
			}
		}
	}
	addDatanodes(s.queues.Reads, queues.Reads)
	addDatanodes(s.queues.Writes, queues.Writes)
	s.waits.Processors = runnable-s.runnable >= period // on average, a goroutine was waiting
	s.at = now
	s.requests = requests
	s.queues = queues
	s.runnable = runnable
	return s.waits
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
