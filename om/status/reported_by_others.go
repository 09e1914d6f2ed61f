package status

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	reportAge  = 15 * time.Minute // older reports are forgotten
	maxSources = 1000
)

// Reports holds the problems that other servers have found. The zero value is ready.
type Reports struct {
	mu       sync.Mutex
	bySource map[string]report
}

type report struct {
	at       time.Time
	problems []*ompb.Problem
}

// Set replaces the last report of a server.
func (r *Reports) Set(now time.Time, req *ompb.ReportProblems) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.bySource, func(source string, old report) bool {
		return source == req.Source || now.Sub(old.at) >= reportAge
	})
	if len(req.Problems) == 0 || len(r.bySource) >= maxSources {
		return
	}
	if r.bySource == nil {
		r.bySource = map[string]report{}
	}
	r.bySource[req.Source] = report{now, req.Problems}
}

// Current returns the problems in recent reports.
func (r *Reports) Current(now time.Time) (all []*ompb.Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, source := range slices.Sorted(maps.Keys(r.bySource)) {
		if report := r.bySource[source]; now.Sub(report.at) < reportAge {
			all = append(all, report.problems...)
		}
	}
	return all
}

// merge adds problems to a list. It combines problems of the same kind into one with all their
// items, and with the words of the most severe one.
func merge(to, more []*ompb.Problem) []*ompb.Problem {
	for _, p := range more {
		i := slices.IndexFunc(to, func(other *ompb.Problem) bool { return other.Kind == p.Kind })
		if i < 0 {
			to = append(to, problem(p.Kind, p.Severity, p.Title, p.Meaning, p.Action, slices.Clone(p.Items)))
			continue
		}
		if p.Severity > to[i].Severity {
			to[i].Severity, to[i].Title, to[i].Meaning, to[i].Action = p.Severity, p.Title, p.Meaning, p.Action
		}
		for _, item := range p.Items {
			if !slices.Contains(to[i].Items, item) {
				to[i].Items = append(to[i].Items, item)
				to[i].Count++
			}
		}
	}
	return to
}
