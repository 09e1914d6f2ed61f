package status

import (
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// rateWindow is the time over which a rate is averaged. It is long, because work advances in large steps. Work
	// that completes nothing for so long is stalled.
	rateWindow = 5 * time.Minute
	// readingEvery bounds the number of readings, however often the status is asked for.
	readingEvery = time.Second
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
		first := s.readings[0]
		if idle := now.Sub(s.lastProgress.at); idle >= rateWindow {
			w.StalledNs = int64(idle)
		} else if span := now.Sub(first.at); span >= readingEvery {
			w.Rate = float64(w.Done-first.done) / span.Seconds()
		}
	}
	m.series = active
}

// add records a reading of the progress. The series keeps readings that are at least readingEvery apart, and only as
// many as it takes to reach back over rateWindow.
func (s *series) add(r reading) {
	if r.done > s.lastProgress.done {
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
