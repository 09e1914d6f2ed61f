package client

import (
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Work is the progress of a rebuild, a removal, a conversion, a restore or a resync. See ompb.Work.
type Work struct {
	Kind           string  `json:"kind"`
	Job            string  `json:"job,omitempty"` // of a resync
	Title          string  `json:"title"`
	Summary        string  `json:"summary"` // the following fields in words
	Unit           string  `json:"unit"`
	Done           uint64  `json:"done"`
	Total          uint64  `json:"total"` // 0: unknown
	PerSecond      float64 `json:"perSecond,omitempty"`
	SecondsLeft    int64   `json:"secondsLeft,omitempty"`
	WaitsFor       string  `json:"waitsFor,omitempty"`
	StalledSeconds int64   `json:"stalledSeconds,omitempty"`
}

func workFrom(w *ompb.Work) Work {
	return Work{
		Kind:           w.Kind,
		Job:            w.Job,
		Title:          w.Title(),
		Summary:        w.Summary(),
		Unit:           w.Unit(),
		Done:           w.Done,
		Total:          w.Total,
		PerSecond:      w.Rate,
		SecondsLeft:    int64(w.TimeLeft() / time.Second),
		WaitsFor:       w.WaitsFor,
		StalledSeconds: w.StalledNs / int64(time.Second),
	}
}
