package status

import (
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestMeterTellsProgressFromStandstill(t *testing.T) {
	var meter Meter
	for _, step := range []struct {
		second, done   int64
		waitsFor, want string
	}{
		{0, 0, "", "0 B of 1000 B (0%), the rate is not known yet"},
		{5, 50, "", "50 B of 1000 B (5%), the rate is not known yet"},
		{10, 100, "", "100 B of 1000 B (10%), 10 B/s, about 90s left"},
		{610, 100, "", "100 B of 1000 B (10%), no progress for 10m"},
		{620, 100, "a spare disk", "100 B of 1000 B (10%), waits for a spare disk"},
		{9000, 100, "", "100 B of 1000 B (10%), the rate is not known yet"},
		{9005, 300, "", "300 B of 1000 B (30%), the rate is not known yet"},
		{9010, 500, "", "500 B of 1000 B (50%), 40 B/s, less than a minute left"},
		{9020, 10, "", "10 B of 1000 B (1%), the rate is not known yet"}, // the next rebuild
		{9050, 10, "", "10 B of 1000 B (1%), the rate is not known yet"},
		{9060, 20, "", "20 B of 1000 B (2%), the rate is not known yet"}, // begins late
		{9070, 120, "", "120 B of 1000 B (12%), the rate is not known yet"},
		{9080, 220, "", "220 B of 1000 B (22%), 10 B/s, about 78s left"},
		{9090, 720, "", "720 B of 1000 B (72%), the rate is not known yet"}, // and speeds up
	} {
		w := &ompb.Work{Kind: ompb.WorkRebuild, Done: uint64(step.done), Total: 1000, WaitsFor: step.waitsFor}
		meter.Measure(time.Unix(step.second, 0), []*ompb.Work{w})
		if got := w.Summary(); got != step.want {
			t.Errorf("second %d: got %q, want %q", step.second, got, step.want)
		}
	}
}

func TestEachObstacleHasWords(t *testing.T) {
	f := &Facts{UntilRebuild: map[string]time.Duration{"a": time.Minute}}
	for o := repair.Stopped; o <= repair.NoSource; o++ {
		if f.describeObstacle(repair.Backlog{Obstacle: o}) == "" {
			t.Errorf("work with the obstacle %d seems to go on", o)
		}
	}
}

func TestRestoreSaysWhatItWaitsFor(t *testing.T) {
	f := &Facts{
		Backup:    &ompb.BackupState{Restoring: true, BytesLeft: 300, Restore: &ompb.RestoreInfo{Bytes: 400}},
		Backlogs:  map[string]repair.Backlog{ompb.WorkRestore: {Obstacle: repair.NoSpace}},
		Datanodes: []fleet.Status{{ID: "a", Node: &commonpb.Node{Host: "node1"}}},
		Encoding:  &ompb.EncodingReport{Shortfalls: []*ompb.Shortfall{{Node: "a", Bytes: 200}}},
	}
	for trouble, want := range map[string]string{"": "free space: node1 lacks 200 B", "gone": "the backup: gone"} {
		f.Backup.Trouble = trouble
		if got := f.work()[0].Summary(); got != "100 B of 400 B (25%), waits for "+want {
			t.Errorf("got %q, want it to wait for %q", got, want)
		}
	}
}

func TestRepairNamesTheHistoryInItsWay(t *testing.T) {
	f := healthy()
	f.Space.Buckets = []*ompb.BucketSpace{{Path: "/s3v/a", History: 300}}
	f.Space.Datanodes.LiveBytes = 300
	f.Encoding = &ompb.EncodingReport{Shortfalls: []*ompb.Shortfall{{Node: "2", Bytes: 200}}}
	f.Datanodes[0].Health = fleet.Dead
	for _, isRemoved := range []bool{false, true} {
		f.Leaving = map[string]bool{"1": isRemoved}
		got := f.describeObstacle(repair.Backlog{Obstacle: repair.NoSpace})
		if !strings.Contains(got, "take 300 B") || strings.Contains(got, "purge-history /s3v/a") != isRemoved {
			t.Errorf("the dead disk is removed: %v; got %q", isRemoved, got)
		}
	}
}

func TestSwappedDiskIsNeitherRemovedNorAwaited(t *testing.T) {
	f := healthy()
	f.Datanodes[0].Health = fleet.Stale
	f.Leaving = map[string]bool{"1": true}
	f.UntilRebuild = map[string]time.Duration{"1": time.Minute}
	f.Backlogs = map[string]repair.Backlog{ompb.WorkRemoval: {Nodes: f.Leaving, Obstacle: repair.NotDeadYet}}
	if got := f.work(); len(got) != 1 || got[0].WaitsFor != "the old datanode to count as dead in 60s" {
		t.Errorf("got %v, want only the coming rebuild", got)
	}
}
