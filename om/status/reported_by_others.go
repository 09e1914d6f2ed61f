package status

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	maxReportAge = 15 * time.Minute // older reports are forgotten
	maxSources   = 1000
)

// Reports holds the problems that other servers have found. The zero value is ready.
type Reports struct {
	mu       sync.Mutex
	bySource map[string]report
}

type report struct {
	at       time.Time
	problems []*ompb.Problem
	notes    []*ompb.Note
}

// Set replaces the problems that a server has reported, and drops the expired reports of all servers. A report without
// problems just clears the previous one. At most maxSources servers are tracked, and further ones are ignored.
func (r *Reports) Set(now time.Time, req *ompb.ReportProblems) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.bySource, func(source string, old report) bool {
		return source == req.Source || now.Sub(old.at) >= maxReportAge
	})
	if len(req.Problems)+len(req.Notes) == 0 || len(r.bySource) >= maxSources {
		return
	}
	if r.bySource == nil {
		r.bySource = map[string]report{}
	}
	r.bySource[req.Source] = report{now, req.Problems, req.Notes}
}

// Current returns the problems in recent reports.
func (r *Reports) Current(now time.Time) (all []*ompb.Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, source := range slices.Sorted(maps.Keys(r.bySource)) {
		if report := r.bySource[source]; now.Sub(report.at) < maxReportAge {
			all = append(all, report.problems...)
		}
	}
	return all
}

// Notes returns the notes in recent reports.
func (r *Reports) Notes(now time.Time) (all []*ompb.Note) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, report := range r.bySource {
		if now.Sub(report.at) < maxReportAge {
			all = append(all, report.notes...)
		}
	}
	return all
}
