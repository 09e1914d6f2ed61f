package replication

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// A resync is Completed only if everything that it has found is at the target.
func TestStateOfAResync(t *testing.T) {
	ended := time.Unix(1_700_000_000, 0)
	before := ended.Add(-time.Second)
	after := ended.Add(time.Second)
	for _, c := range []struct {
		name, want string
		target     client.Target
	}{
		{"no resync", "", client.Target{}},
		{"no resync, and a failed change", "", client.Target{Failed: 1, Oldest: after}},
		{"the first scan", "Ongoing", client.Target{Scanning: true}},
		{"a later scan", "Ongoing", client.Target{Scanning: true, ScanEnded: ended}},
		{"waiting changes", "Ongoing", client.Target{ScanEnded: ended, Waiting: 1, Oldest: before}},
		{"waiting and failed", "Ongoing", client.Target{ScanEnded: ended, Waiting: 1, Failed: 1, Oldest: before}},
		{"a failed change", "Failed", client.Target{ScanEnded: ended, Failed: 1, Oldest: before}},
		{"a failed change of the last batch", "Failed", client.Target{ScanEnded: ended, Failed: 1, Oldest: ended}},
		{"nothing left", "Completed", client.Target{ScanEnded: ended}},
		{"a later change waits", "Completed", client.Target{ScanEnded: ended, Waiting: 1, Oldest: after}},
		{"a later change has failed", "Completed", client.Target{ScanEnded: ended, Failed: 1, Oldest: after}},
		{"a restore since then", "", client.Target{ScanEnded: ended, WhyUnverified: "restored"}},
	} {
		if got := resyncState(c.target); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
