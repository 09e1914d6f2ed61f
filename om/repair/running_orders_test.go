package repair

import (
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A copy to a slow disk takes long. It is given up only if its datanode makes no progress, not after a
// fixed time.
func TestCopiesWithProgressAreNotLate(t *testing.T) {
	testenv.Medium(t)
	now := time.Unix(1_700_000_000, 0)
	clock := func() time.Time { return now }
	cfg := DefaultConfig()
	view := fleet.NewView(fleet.DefaultConfig(), clock)
	node := &commonpb.Node{Id: "dn1"}
	reg := fleet.NewRegistry(view)
	reg.Put(&ompb.NodeInfo{Node: node})
	r := newManager(&cfg, zerolog.Nop(), view, reg, fleet.NewOrders(nil), nil, nil)
	r.now = clock
	r.running.tasks[replicaKey{1, "dn1"}] = &task{Kind: evaluation.Copy, Node: "dn1", lastProgress: now, withdraw: func() {}}
	wait := func() {
		now = now.Add(orderTimeout/2 + time.Second)
		view.Heartbeat(&dnpb.Heartbeat{Node: node})
	}
	for range 10 {
		wait()
		r.ReportProgress("dn1", nil)
		r.running.expire(now)
		if len(r.running.tasks) == 0 {
			t.Fatal("a copy that makes progress is given up")
		}
	}
	wait()
	wait()
	r.running.expire(now)
	if len(r.running.tasks) > 0 {
		t.Errorf("tasks after a copy has made no progress: got %v, want 0", len(r.running.tasks))
	}
}

// "ozone backup wait" succeeds when no check is left. One without an answer has not shown that all blocks are there.
func TestCheckWithoutAnAnswerIsRepeated(t *testing.T) {
	testenv.Medium(t)
	cfg := DefaultConfig()
	view := fleet.NewView(fleet.DefaultConfig(), time.Now)
	m := newManager(&cfg, zerolog.Nop(), view, fleet.NewRegistry(view), fleet.NewOrders(nil), nil, nil)
	repair := planner.Step{Kind: evaluation.Repair, Node: "dn1", Check: &planner.Check{Urgent: true}}
	m.running.tasks[replicaKey{1, "dn1"}] = &task{Step: repair, withdraw: func() {}}
	m.running.expire(time.Now())
	if k := m.damage.pendingCheck(1); k == nil {
		t.Error("after the order was given up: pending check: got none, want one")
	} else if !k.Urgent {
		t.Errorf("after the order was given up: got the check %+v, want an urgent one", k)
	}
}

// A damaged block is in the datanode's index, so a comparison of lists succeeds.
func TestAComparisonDoesNotAcquitLostBlocks(t *testing.T) {
	testenv.Medium(t)
	cfg := DefaultConfig()
	view := fleet.NewView(fleet.DefaultConfig(), time.Now)
	m := newManager(&cfg, zerolog.Nop(), view, fleet.NewRegistry(view), fleet.NewOrders(nil), nil, nil)
	m.missing.recordRepair(1, nil, []uint64{7})
	at := replicaKey{1, "dn1"}
	m.running.tasks[at] = &task{Kind: evaluation.Repair, Node: "dn1"}
	m.running.succeeded(at, m.running.tasks[at])
	if bad := m.running.badBlocks()[at]; !slices.Equal(bad, []uint64{7}) {
		t.Errorf("the blocks %v will be read again, want the lost one", bad)
	}
}

// Every member is ordered to fetch from the backup, also one whose own piece of the lost block is intact.
func TestAnIntactShardDoesNotAcquitLostBlocks(t *testing.T) {
	testenv.Medium(t)
	cfg := DefaultConfig()
	view := fleet.NewView(fleet.DefaultConfig(), time.Now)
	m := newManager(&cfg, zerolog.Nop(), view, fleet.NewRegistry(view), fleet.NewOrders(nil), nil, nil)
	fetch := func(node string) (replicaKey, *task) {
		view.Heartbeat(&dnpb.Heartbeat{Node: &commonpb.Node{Id: node}})
		at, scheme := replicaKey{1, node}, ompb.Scheme{Data: 2, Parity: 2}
		m.running.tasks[at] = &task{Container: 1, Check: &planner.Check{Backup: &commonpb.Node{}},
			Kind: evaluation.Repair, Node: node, Encoding: scheme.Encoding()}
		return at, m.running.tasks[at]
	}
	at, order := fetch("damaged")
	m.running.failed(at, order, &dnpb.OrderFailure{Code: string(ozerr.BlockNotFound), Lost: []uint64{7}})
	m.running.succeeded(fetch("intact"))
	if !m.missing.has(1) {
		t.Error("the lost block is forgotten")
	}
	m.running.succeeded(fetch("damaged"))
	if m.missing.has(1) {
		t.Error("the fetched block still counts as lost")
	}
}

func TestOnlyNewsShortenTheDelayAfterALoss(t *testing.T) {
	testenv.Medium(t)
	cfg, at := DefaultConfig(), replicaKey{1, "dn1"}
	for name, test := range map[string]struct {
		event   func(*running)
		retries bool
	}{
		"the same block": {func(r *running) { r.retryForNewDamage(at, 7) }, false},
		"another block":  {func(r *running) { r.retryForNewDamage(at, 8) }, true},
		"a purge":        {(*running).retryRepairsOfLostBlocks, true},
	} {
		view := fleet.NewView(fleet.DefaultConfig(), time.Now)
		m := newManager(&cfg, zerolog.Nop(), view, fleet.NewRegistry(view), fleet.NewOrders(nil), nil, nil)
		m.missing.recordRepair(1, nil, []uint64{7})
		for range 10 {
			m.running.endAsFailed(at, &task{lost: []uint64{7}}, time.Now())
		}
		test.event(m.running)
		if f := m.running.failures[at]; (f.count < hopelessAfter && time.Until(f.until) < time.Minute) != test.retries {
			t.Errorf("after %s: %+v", name, f)
		}
	}
}

func TestHealedBlocksAreNotMissingWhileTheirLogAwaitsSpace(t *testing.T) {
	testenv.Medium(t)
	cfg := DefaultConfig()
	for _, readable := range []bool{false, true} {
		view := fleet.NewView(fleet.DefaultConfig(), time.Now)
		m := newManager(&cfg, zerolog.Nop(), view, fleet.NewRegistry(view), fleet.NewOrders(nil), nil, nil)
		m.missing.recordRepair(1, nil, []uint64{7})
		failure := &dnpb.OrderFailure{Code: string(ozerr.DiskFull), Readable: readable}
		m.running.failed(replicaKey{1, "dn1"}, &task{}, failure)
		if m.missing.has(1) == readable {
			t.Errorf("after %v, the missing blocks are %v", failure, m.missing.of(1))
		}
	}
}
