package fleet

import (
	"bytes"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Each change of a datanode is logged and counted once, however often Update is called.
func TestChangesOfDatanodesAreLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	counts := map[string]int{}
	w := NewWatch(zerolog.New(&out), func(e string) { counts[e]++ })
	heard := time.Unix(1_700_000_000, 0)
	broken := []*dnpb.Disk{{Path: "/d1"}, {Path: "/d2", Failed: true, Reason: "input/output error"}}
	for _, step := range []struct {
		status  Status
		opState ompb.NodeState
		message string // "" is none
	}{
		{Status{Health: Stale}, ompb.InService, ""}, // not heard yet, after a change of leader
		{Status{Health: Healthy, Seen: heard}, ompb.InService, ""},
		{Status{Health: Stale, Seen: heard}, ompb.InService, "is stale"},
		{Status{Health: Dead, Seen: heard}, ompb.InService, "is dead"},
		{Status{Health: Healthy, Seen: heard}, ompb.InService, "healthy again"},
		{Status{Health: Healthy, Seen: heard, Disks: broken}, ompb.InService, "input/output error"},
		{Status{Health: Healthy, Seen: heard, Disks: broken[:1]}, ompb.InService, ""},
		{Status{Health: Healthy, Seen: heard, Disks: broken}, ompb.Decommissioning, "DECOMMISSIONING"},
		{Status{Health: Healthy, Seen: heard, Disks: broken}, ompb.Decommissioned, "can be shut down"},
	} {
		step.status.ID = "dn1"
		out.Reset()
		for range 3 {
			w.observe(step.status, step.opState)
		}
		lines := strings.Count(out.String(), "\n")
		wantLines := 1
		if step.message == "" {
			wantLines = 0
		}
		if lines != wantLines {
			t.Errorf("%v: got the log %q, want %d lines", step.status, out.String(), wantLines)
		}
		if !strings.Contains(out.String(), step.message) {
			t.Errorf("%v: got the log %q, want %q in it", step.status, out.String(), step.message)
		}
	}
	want := map[string]int{"stale": 1, "dead": 1, "healthy": 1, "disk_failed": 1, "decommissioned": 1}
	if !maps.Equal(counts, want) {
		t.Errorf("counted %v, want %v", counts, want)
	}
}
