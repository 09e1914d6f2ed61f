package check

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// repairer is a Store that begins a repair when it is asked to.
type repairer struct {
	Store
	completing bool
}

func (r *repairer) IsCompleting(uint64) bool { return r.completing }
func (r *repairer) RepairContainer(uint64)   { r.completing = true }

func TestOnlyCopiesThatOMHasMissedFailACheck(t *testing.T) {
	for known, warnings := range map[bool]int{true: 0, false: 2} {
		d := &data{metadata: &metadata{}, store: &repairer{completing: known}, report: &ompb.CheckReport{},
			openFindings: map[flaw]*sharedFinding{}}
		for _, node := range []string{"a", "b"} {
			d.noteOngoingRepair(1)
			d.reportFlaw(1, flaw{ompb.Finding_WARNING, KindRedundancy, node, "lacks blocks"}, 1)
		}
		d.reportFlaw(1, flaw{ompb.Finding_ERROR, KindLostBlocks, "", "lost"}, 1)
		if d.count[ompb.Finding_WARNING] != warnings {
			t.Errorf("om knew: %v; got %d warnings, want %d: %v", known, d.count[ompb.Finding_WARNING], warnings, d.findings.list)
		}
		if d.count[ompb.Finding_ERROR] != 1 {
			t.Errorf("om knew: %v; got %d errors, want 1: %v", known, d.count[ompb.Finding_ERROR], d.findings.list)
		}
	}
}

func TestAFailedCheckIsRepeatedOnceWhenTheStoreHasSettled(t *testing.T) {
	var retry Retry
	now := time.Now()
	failed := func() *ompb.CheckReport {
		return &ompb.CheckReport{StartedNs: now.UnixNano(), FinishedNs: now.UnixNano()}
	}
	last := failed()
	for minute, step := range []struct{ settled, due bool }{
		{false, false}, {true, true}, {true, false}, {true, false}, {false, false}, {true, true},
	} {
		now = now.Add(time.Minute)
		if due := retry.TryBegin(last, now, func() bool { return step.settled }); due != step.due {
			t.Fatalf("minute %d: due is %v", minute, due)
		} else if due {
			last = failed()
		}
	}
}

func TestACheckAsksForTheRewriteOfADamagedFile(t *testing.T) {
	for text, whole := range map[string]bool{fileIsDamaged + "a bad record": true, "has bad bytes": false} {
		store := &repairer{}
		d := &data{metadata: &metadata{}, store: store, report: &ompb.CheckReport{}, openFindings: map[flaw]*sharedFinding{}}
		d.reportFlaw(1, flaw{ompb.Finding_WARNING, KindDamagedCopy, "a", "the replica " + text}, 1)
		if store.completing != whole {
			t.Errorf("the replica %s; the check asks for a rewrite: %v", text, store.completing)
		}
	}
}
