package daemon

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// shortageInterval is the time between reports. They are repeated, because a new leader does not know them.
const shortageInterval = 15 * time.Second

// Reporter is a Service through which the problems of its process get into the status of the store.
type Reporter interface {
	SubmitToLeader(context.Context, *ompb.Request) (*ompb.Response, error)
}

// reportShortage keeps the status up to date until ctx ends. A server with enough memory sends a single empty report,
// which replaces the report from before its restart.
func reportShortage(ctx context.Context, to Reporter, server string, shortage func() string) {
	cleared := false // the leader has accepted an empty report, which need not be repeated
	for range ticks.Every(ctx, shortageInterval) {
		report := &ompb.ReportProblems{Source: "memory of " + server}
		if line := shortage(); line != "" {
			report.Problems = []*ompb.Problem{problems.MemoryTooSmall.Of(server + ": " + line)}
		} else if cleared {
			continue
		}
		_, err := to.SubmitToLeader(ctx, ompb.New(report))
		cleared = err == nil && report.Problems == nil
	}
}

// ReporterFunc is a function that serves as a Reporter.
type ReporterFunc func(context.Context, *ompb.Request) (*ompb.Response, error)

// SubmitToLeader implements Reporter.
func (f ReporterFunc) SubmitToLeader(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	return f(ctx, req)
}
