package s3g

import (
	"reflect"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
)

func TestOnlyLongAndRecentWaitsAreAnnounced(t *testing.T) {
	var s saturation
	now, long, short := time.Now(), fairqueue.Stats{Saturated: 8 * time.Second}, fairqueue.Stats{Saturated: time.Second}
	s.update(now, fairqueue.Stats{}, client.Load{}, 0)
	load := client.Load{Uploads: long, Writes: map[string]fairqueue.Stats{"slow": long, "quick": short}}
	for _, want := range []client.Waits{{Memory: true, Processors: true, Datanodes: []string{"slow"}}, {}} {
		now = now.Add(10 * time.Second)
		if got := s.update(now, short, load, time.Minute); !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

func TestRefusalsAreForgottenAfterAPause(t *testing.T) {
	var r refusals
	began := time.Now()
	for _, step := range []struct{ minute, total, want int }{{0, 0, 0}, {1, 3, 3}, {10, 5, 5}, {24, 5, 5}, {26, 5, 0}, {27, 6, 1}} {
		if got := r.update(began.Add(time.Duration(step.minute)*time.Minute), step.total); got != step.want {
			t.Errorf("%+v: %d", step, got)
		}
	}
}
