package status

import (
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// rateWindow is the time over which a rate is averaged. Work that copies nothing for so long is stalled.
	rateWindow = 5 * time.Minute
	// readingEvery bounds the number of readings, however often the status is asked for.
	readingEvery = time.Second
	// shortestSpan is the least time over which a rate is measured. It covers several heartbeats.
	shortestSpan = 5 * time.Second
	// steadyFactor is how far the earlier and the recent rate may differ, if they are to predict the time left.
	steadyFactor = 1.5
)

// Meter measures the rate of work from one status to the next. The zero value is ready for concurrent use.
type Meter struct {
	mu     sync.Mutex
	series map[string]*series // by ompb.Work.Key
}

// series has the readings of some work since it last waited.
type series struct {
	readings     []reading // the oldest first; only that one may be older than rateWindow
	lastProgress reading   // the first with the present amount
}

type reading struct {
	at   time.Time
	done uint64
}

// Measure records the progress of each work that is not waiting, and sets its Rate, or StalledNs if it has made no
// progress for rateWindow. The readings of work that waits or has ended are dropped.
func (m *Meter) Measure(now time.Time, all []*ompb.Work) {
	m.mu.Lock()
	defer m.mu.Unlock()
	active := map[string]*series{}
	for _, w := range all {
		if w.WaitsFor != "" {
			continue
		}
		latest := reading{now, w.Done}
		s := m.series[w.Key()]
		if isNewOrRestarted := s == nil || w.Done < s.lastProgress.done; isNewOrRestarted {
			s = &series{readings: []reading{latest}, lastProgress: latest}
		}
		s.add(latest)
		active[w.Key()] = s
		if idle := now.Sub(s.lastProgress.at); idle >= rateWindow {
			w.StalledNs = int64(idle)
		} else {
			w.Rate = s.steadyRate(latest)
		}
	}
	m.series = active
}

// steadyRate returns the average rate, or 0 if the last third of the time disagrees with the rest. No time left is
// better than a wrong one.
func (s *series) steadyRate(latest reading) float64 {
	first := s.readings[0]
	recentSpan := max(latest.at.Sub(first.at)/3, shortestSpan)
	split := first
	for _, r := range s.readings {
		if latest.at.Sub(r.at) >= recentSpan {
			split = r
		}
	}
	if split.at.Sub(first.at) < shortestSpan {
		return 0
	}
	earlier := split.rateSince(first)
	recent := latest.rateSince(split)
	if max(earlier, recent) > steadyFactor*min(earlier, recent) {
		return 0
	}
	return latest.rateSince(first)
}

func (r reading) rateSince(earlier reading) float64 {
	return float64(r.done-earlier.done) / r.at.Sub(earlier.at).Seconds()
}

// add records a reading of the progress. The series keeps readings that are at least readingEvery apart, and only as
// many as it takes to reach back over rateWindow.
func (s *series) add(r reading) {
	if r.done > s.lastProgress.done {
		if hasStoodStill := s.lastProgress.done == s.readings[0].done && len(s.readings) > 1; hasStoodStill {
			s.readings = []reading{r} // the wait for the first bytes says nothing about the rate
		}
		s.lastProgress = r // the latest reading that shows progress
	}
	if r.at.Sub(s.readings[len(s.readings)-1].at) >= readingEvery {
		s.readings = append(s.readings, r)
	}
	// The oldest reading can go once the second one is old enough to span the window.
	for len(s.readings) > 1 && r.at.Sub(s.readings[1].at) >= rateWindow {
		s.readings = s.readings[1:]
	}
}
