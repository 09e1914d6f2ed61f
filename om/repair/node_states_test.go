package repair

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// replicated returns a cluster of four datanodes, which has settled with one container of three replicas.
func replicated(t *testing.T) *cluster {
	c := newCluster(t, "abcd", 1)
	c.cfg.Scheme = "none"
	c.audit.skip = true
	c.write("THREE")
	c.settle("none")
	return c
}

func (c *cluster) wantState(when string, d *disk, want ompb.NodeState) {
	c.Helper()
	if got := c.reg.State(d.node.Id); got != want {
		c.Errorf("%s: %s is %s, want %s", when, d.node.Id, got, want)
	}
}

func TestMaintenanceEndsWhenItsTimeHasCertainlyPassed(t *testing.T) {
	for _, isOpen := range []bool{false, true} {
		c, during := replicated(t), ompb.InMaintenance
		if isOpen { // an open container cannot be copied, so the maintenance cannot begin
			c.change(1).State = dnpb.ContainerState_OPEN
			during = ompb.EnteringMaintenance
		}
		d := c.member(1, 0)
		c.reg.SetState(d.node.Id, ompb.EnteringMaintenance, c.now.Add(5*time.Minute).UnixNano())
		c.pass(4 * time.Minute)
		c.wantState("before the end", d, during)
		c.repl.lag.Store(int64(time.Hour))
		c.pass(5 * time.Minute)
		c.wantState("while the clock may be ahead", d, during)
		c.repl.lag.Store(0)
		c.repl.RunSoon()
		c.tick()
		c.wantState("after the end", d, ompb.InService)
	}
}

func TestChangeOfAnAdministratorWinsOverARound(t *testing.T) {
	for _, test := range []struct {
		state   ompb.NodeState // what the administrator sets after the round has seen EnteringMaintenance until 1
		untilNs int64
		want    ompb.NodeState
	}{
		{ompb.EnteringMaintenance, 1, ompb.InMaintenance},
		{ompb.EnteringMaintenance, 2, ompb.EnteringMaintenance},
		{ompb.Decommissioning, 1, ompb.Decommissioning},
	} {
		c := newCluster(t, "a", 1)
		d := c.disks[0]
		seen := &ompb.NodeInfo{Node: d.node, OpState: string(ompb.EnteringMaintenance), UntilNs: 1}
		c.reg.SetState(d.node.Id, test.state, test.untilNs)
		if err := c.repl.AdvanceNode(t.Context(), seen, ompb.InMaintenance); err != nil {
			t.Fatal(err)
		}
		c.wantState("after the round", d, test.want)
	}
}

func TestWhichDatanodesAreForgotten(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*cluster, *disk)
		answer  error // of the metadata
		want    bool
	}{
		"dead and empty":        {want: true},
		"alive":                 {prepare: func(_ *cluster, d *disk) { d.power(true) }},
		"in maintenance":        {prepare: func(c *cluster, d *disk) { c.setState(d, ompb.InMaintenance) }},
		"not dead for long":     {prepare: func(c *cluster, _ *disk) { c.cfg.ForgetAfter = 24 * time.Hour }},
		"has a container":       {prepare: func(c *cluster, _ *disk) { c.write("ONE") }},
		"has a container again": {answer: ozerr.New(ozerr.InvalidRequest, "it is a member")},
		"the change fails":      {answer: errInjected},
	} {
		c := newCluster(t, "a", 1)
		d := c.disks[0]
		c.cfg.ForgetAfter = time.Minute
		c.repl.propose = func(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
			if req.GetForgetNode() != nil {
				return nil, test.answer
			}
			return c.propose(ctx, req)
		}
		var lastErr error
		c.judgeRound = func(err error) { lastErr = err }
		c.tick()
		d.power(false)
		if test.prepare != nil {
			test.prepare(c, d)
		}
		c.pass(fleet.DefaultConfig().DeadAfter + 5*time.Minute)
		if got := !c.reg.Has(d.node.Id); got != test.want {
			t.Errorf("%s: is forgotten: got %v, want %v", name, got, test.want)
		}
		if want := errors.Is(test.answer, errInjected); (lastErr != nil) != want {
			t.Errorf("%s: the last round: got the error %v, want one: %v", name, lastErr, want)
		}
	}
}

func TestStoppedManagerChangesNothing(t *testing.T) {
	for name, prepare := range map[string]func(*cluster) (isDone func() bool){
		"a copy": func(c *cluster) func() bool {
			c.setState(c.member(1, 0), ompb.Decommissioning)
			return func() bool { return c.tidy(1, "none") }
		},
		"forgetting an empty container": func(c *cluster) func() bool {
			id := c.writeEmpty()
			c.log[id].Fenced = true
			return func() bool { return c.log[id] == nil }
		},
		"erasing a retired container": func(c *cluster) func() bool {
			delete(c.log, 1)
			c.listed[1] = 0
			c.retired = []uint64{1}
			return func() bool { return c.deletions() > 0 }
		},
	} {
		c := replicated(t)
		isDone := prepare(c)
		const stop, start = ompb.ControlReplication_STOP, ompb.ControlReplication_START
		for _, action := range []ompb.ControlReplication_Action{stop, start} {
			if err := c.repl.Control(&ompb.ControlReplication{Action: action}); err != nil {
				t.Fatal(err)
			}
			c.pass(10 * time.Minute)
			if got, want := isDone(), action == start; got != want {
				t.Errorf("after %v: %s is done: got %v, want %v", action, name, got, want)
			}
		}
	}
}

// Until the datanode is told so, a rolling restart does not go on to the next one.
func TestWhatARestartedDatanodeWaitsFor(t *testing.T) {
	c := replicated(t)
	restarted, other := c.member(1, 0), c.member(1, 1)
	want := func(when, words string) {
		t.Helper()
		got := c.repl.RebuildWaitsFor(restarted.node.Id)
		if !strings.Contains(got, words) || (got == "") != (words == "") {
			t.Errorf("%s: waits for %q, want %q", when, got, words)
		}
	}
	round := func() {
		c.repl.RunSoon()
		c.tick()
	}
	c.repl.ReportCompared(restarted.node.Id, false)
	want("at its start", "is comparing")
	other.up = false
	round()
	c.repl.ReportCompared(restarted.node.Id, true)
	round()
	want("while another member is silent", other.node.Id+") has to report")
	other.up = true
	round()
	want("with all replicas", "")

	c.repl.ReportCompared(restarted.node.Id, false)
	c.repl.ReportCompared(restarted.node.Id, true)
	want("before the next round", "has not assessed")
	round()
	c.repl.ReportBadBlock(other.node.Id, &commonpb.BlockID{Container: 1, Local: 1})
	want("with a bad block", "damaged blocks of container 1")
	if c.repl.IsSettled() {
		t.Error("with a bad block: is settled: got true, want false")
	}
	c.until("the block is repaired", c.repl.IsSettled)
	restarted.wipe()
	round()
	want("without its replica", "1 container has to be rebuilt")
	if c.repl.IsSettled() {
		t.Error("without a replica: is settled: got true, want false")
	}
}
