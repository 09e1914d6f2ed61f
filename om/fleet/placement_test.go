package fleet

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

type clock struct{ t time.Time }

func (c *clock) now() time.Time          { return c.t }
func (c *clock) advance(d time.Duration) { c.t = c.t.Add(d) }

func newTestView() (*View, *clock) {
	c := &clock{t: time.Unix(1000, 0)}
	return NewView(DefaultConfig(), c.now), c
}

func beat(id string, remaining uint64, reports ...*dnpb.ContainerReport) *dnpb.Heartbeat {
	return &dnpb.Heartbeat{Node: &commonpb.Node{Id: id}, Capacity: 100, Remaining: remaining, Containers: reports}
}

func TestHealthFollowsTheAgeOfTheLastHeartbeat(t *testing.T) {
	v, c := newTestView()
	v.Heartbeat(beat("a", 50))
	steps := []struct {
		after time.Duration
		want  Health
		never Health // of a node never heard
	}{
		{0, Healthy, Stale},
		{14 * time.Second, Healthy, Stale},
		{15 * time.Second, Stale, Stale},
		{119 * time.Second, Stale, Stale},
		{120 * time.Second, Dead, Dead},
	}
	start := c.t
	for _, s := range steps {
		c.t = start.Add(s.after)
		if got := v.Health("a"); got != s.want {
			t.Errorf("after %s: %s, want %s", s.after, got, s.want)
		}
		if got := v.Health("never"); got != s.never {
			t.Errorf("never heard, after %s: %s, want %s", s.after, got, s.never)
		}
	}
	v.Heartbeat(beat("a", 50))
	if got := v.Health("a"); got != Healthy {
		t.Errorf("after its return: %s", got)
	}
}

func TestReportsFullAndIncremental(t *testing.T) {
	v, _ := newTestView()
	if !v.Heartbeat(beat("a", 50, &dnpb.ContainerReport{Id: 1, UsedBytes: 5})) {
		t.Error("no full report yet: one must be wanted")
	}
	if _, known := v.Replica("a", 2); known {
		t.Error("absence of container 2 cannot be known yet")
	}
	full := beat("a", 50, &dnpb.ContainerReport{Id: 2, UsedBytes: 7, Blocks: 3})
	full.FullReport = true
	if v.Heartbeat(full) {
		t.Error("a full report has come: none must be wanted")
	}
	if r, known := v.Replica("a", 1); r != nil {
		t.Errorf("container 1 is not in the full report: got the replica %v, want none", r)
	} else if !known {
		t.Error("container 1 is not in the full report: its absence is unknown, want it known")
	}
	v.Heartbeat(beat("a", 50, &dnpb.ContainerReport{Id: 3}))
	if r, _ := v.Replica("a", 2); r == nil {
		t.Error("an incremental report must not drop others")
	}
	used, blocks := v.Usage(2, []string{"a", "b"})
	if used != 7 {
		t.Errorf("used bytes: got %v, want 7", used)
	}
	if blocks != 3 {
		t.Errorf("blocks: got %v, want 3", blocks)
	}
}

func TestChangedWakesWhenANodeBecomesHealthy(t *testing.T) {
	v, c := newTestView()
	closed := func(ch <-chan struct{}) bool {
		select {
		case <-ch:
			return true
		default:
			return false
		}
	}
	ch := v.Changed()
	v.Heartbeat(beat("a", 50))
	if !closed(ch) {
		t.Error("the channel is open after a node's first heartbeat, want it closed")
	}
	ch = v.Changed()
	v.Heartbeat(beat("a", 50))
	if closed(ch) {
		t.Error("the channel is closed by the heartbeat of a healthy node, want it open")
	}
	c.advance(time.Minute)
	v.Heartbeat(beat("a", 50))
	if !closed(ch) {
		t.Error("the channel is open after a stale node has returned, want it closed")
	}
}

func TestPick(t *testing.T) {
	tests := []struct {
		name    string
		nodes   map[string]uint64 // remaining
		stale   []string
		req     Request
		want    int        // nodes; 0: an error
		err     ozerr.Code // "": Unavailable
		without string
	}{
		{name: "three of five", nodes: map[string]uint64{"a": 9, "b": 9, "c": 9, "d": 9, "e": 9}, req: Request{Want: 3, Min: 2}, want: 3},
		{name: "fewer than wanted", nodes: map[string]uint64{"a": 9, "b": 9}, req: Request{Want: 3, Min: 2}, want: 2},
		{name: "fewer than needed", nodes: map[string]uint64{"a": 9}, req: Request{Want: 3, Min: 2}},
		{name: "none", req: Request{Want: 1, Min: 1}},
		{name: "excluded", nodes: map[string]uint64{"a": 9, "b": 9, "c": 9}, req: Request{Want: 3, Min: 2, Exclude: []string{"b"}}, want: 2, without: "b"},
		{name: "full", nodes: map[string]uint64{"a": 9, "b": 1, "c": 9}, req: Request{Want: 3, Min: 2, Margin: 5}, want: 2, without: "b"},
		{name: "too many are full", nodes: map[string]uint64{"a": 9, "b": 1, "c": 1}, req: Request{Want: 3, Min: 2, Margin: 5}, err: ozerr.DiskFull},
		{name: "full or excluded", nodes: map[string]uint64{"a": 9, "b": 9, "c": 1}, req: Request{Want: 3, Min: 2, Margin: 5, Exclude: []string{"b"}}},
		{name: "full, and too few anyway", nodes: map[string]uint64{"a": 1}, req: Request{Want: 3, Min: 2, Margin: 5}},
		{name: "stale", nodes: map[string]uint64{"a": 9, "b": 9, "c": 9}, stale: []string{"c"}, req: Request{Want: 3, Min: 2}, want: 2, without: "c"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			v, c := newTestView()
			for _, id := range tt.stale {
				v.Heartbeat(beat(id, tt.nodes[id]))
				delete(tt.nodes, id)
			}
			c.advance(20 * time.Second)
			for id, remaining := range tt.nodes {
				v.Heartbeat(beat(id, remaining))
			}
			got, err := v.Pick(tt.req)
			if tt.want == 0 {
				if want := cmp.Or(tt.err, ozerr.Unavailable); !errors.Is(err, want) {
					t.Fatalf("got %v, %v, want %s", got, err, want)
				}
				return
			}
			if err != nil {
				t.Fatalf("got %v, want %d nodes", err, tt.want)
			}
			if len(got) != tt.want {
				t.Fatalf("nodes: got %v, want %v", len(got), tt.want)
			}
			seen := map[string]bool{}
			for _, n := range got {
				if seen[n.Id] {
					t.Errorf("node %s is chosen again, want it at most once", n.Id)
				}
				if n.Id == tt.without {
					t.Errorf("node %s is chosen, want it left out", n.Id)
				}
				seen[n.Id] = true
			}
		})
	}
}

// Replicas are on different machines and in two racks, if that is possible.
func TestChooseSafeDomains(t *testing.T) {
	tests := []struct {
		nodes, existing string // each node is rack/machine
		want            int    // exposure of three replicas
	}{
		{nodes: "r1/a r1/b r1/c", want: 3},
		{nodes: "r1/a r1/b r1/c r1/d r2/e"},
		{nodes: "r1/a r1/a r1/a r1/a r1/b r1/b r2/c r2/c"},
		{nodes: "r/a r/a r/a r/a", want: 5},
		{nodes: "r/a r/a r/a r/b r/b r/b", want: 4},
		{nodes: "r1/a r1/b r2/b", existing: "r1/a r1/b"},
		{nodes: "r1/a r1/b r1/c", existing: "r1/a r2/b"},
	}
	domains := func(s string) (all []FailureDomain) {
		for p := range strings.FieldsSeq(s) {
			rack, machine, _ := strings.Cut(p, "/")
			all = append(all, FailureDomain{rack, machine})
		}
		return all
	}
	for _, tt := range tests {
		for seed := range testenv.Seeds(t, 200) {
			rnd := rand.New(rand.NewPCG(seed, 1))
			var cs []Candidate
			for i, p := range domains(tt.nodes) {
				cs = append(cs, Candidate{ID: fmt.Sprint(i), Domain: p, Remaining: uint64(i)})
			}
			replicas := domains(tt.existing)
			for _, c := range Choose(cs, 3-len(replicas), replicas, rnd.IntN) {
				replicas = append(replicas, c.Domain)
			}
			if got := Exposure(replicas); got != tt.want {
				t.Fatalf("nodes %s, seed %d: replicas in %v, exposure %d, want %d", tt.nodes, seed, replicas, got, tt.want)
			}
			if len(replicas) != 3 {
				t.Fatalf("nodes %s, seed %d: replicas in %v, want 3 replicas", tt.nodes, seed, replicas)
			}
		}
	}
}

func TestChoosePrefersFreeSpaceButSparesNobody(t *testing.T) {
	rnd := rand.New(rand.NewPCG(7, 7))
	cs := []Candidate{{ID: "full", Remaining: 1}, {ID: "half", Remaining: 50}, {ID: "empty", Remaining: 100}}
	got := map[string]int{}
	for range 3000 {
		got[Choose(cs, 1, nil, rnd.IntN)[0].ID]++
	}
	// Better of two of three: 2/3, 1/3, 0.
	if got["empty"] < 1800 {
		t.Errorf("the empty node was chosen %d times, want at least 1800", got["empty"])
	}
	if got["half"] < 800 {
		t.Errorf("the half-full node was chosen %d times, want at least 800", got["half"])
	}
	if got["full"] != 0 {
		t.Errorf("the full node was chosen %d times, want 0", got["full"])
	}
}

// A delayed heartbeat must not bring back a deleted replica, an earlier state, or a process that has
// ended.
func TestLateHeartbeatsChangeNothing(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	v := NewView(DefaultConfig(), func() time.Time { return now })
	beat := func(process, sequence uint64, containers ...uint64) {
		hb := &dnpb.Heartbeat{Node: &commonpb.Node{Id: "dn1"}, Process: process, Sequence: sequence, FullReport: true}
		for _, c := range containers {
			hb.Containers = append(hb.Containers, &dnpb.ContainerReport{Id: c})
		}
		v.Heartbeat(hb)
	}
	for _, c := range []struct {
		what              string
		process, sequence uint64
		containers        []uint64
		want              []uint64
	}{
		{"the first", 7, 1, []uint64{1}, []uint64{1}},
		{"a later one", 7, 3, []uint64{2}, []uint64{2}},
		{"one from between", 7, 2, []uint64{1}, []uint64{2}},
		{"a new process", 5, 1, []uint64{3}, []uint64{3}},
		{"a late one of the old process", 7, 4, []uint64{2}, []uint64{3}},
		{"the next of the new process", 5, 2, []uint64{4}, []uint64{4}},
		{"a datanode that doesn't count", 0, 0, []uint64{5}, []uint64{5}},
	} {
		beat(c.process, c.sequence, c.containers...)
		if got := v.Held(); !slices.Equal(got, c.want) {
			t.Errorf("%s: containers %v, want %v", c.what, got, c.want)
		}
	}
	beat(6, 2)
	now = now.Add(DefaultConfig().DeadAfter)
	beat(6, 1)
	if got := v.Health("dn1"); got != Dead {
		t.Errorf("after a late heartbeat the node is %v, want %v", got, Dead)
	}
}

// A datanode was restarted twice, and its heartbeats arrive in the wrong order, for example because
// this om was frozen. The running datanode must not become dead.
func TestALateHeartbeatShutsNobodyOut(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	v := NewView(DefaultConfig(), func() time.Time { return now })
	beat := func(process, sequence uint64, full bool, containers ...uint64) (wantFull bool) {
		hb := &dnpb.Heartbeat{Node: &commonpb.Node{Id: "dn1"}, Process: process, Sequence: sequence, FullReport: full}
		for _, c := range containers {
			hb.Containers = append(hb.Containers, &dnpb.ContainerReport{Id: c})
		}
		return v.Heartbeat(hb)
	}
	beat(1, 1, true, 1)
	beat(3, 1, true, 3)
	beat(2, 1, true, 1, 2) // of a process that has ended
	for sequence := uint64(2); now.Before(time.Unix(1_700_000_000, 0).Add(DefaultConfig().DeadAfter)); sequence++ {
		if beat(3, sequence, false) {
			sequence++
			beat(3, sequence, true, 3)
		}
		now = now.Add(3 * time.Second)
	}
	if got := v.Held(); !slices.Equal(got, []uint64{3}) {
		t.Errorf("the datanode has the containers %v, want only 3", got)
	}
	if got := v.Health("dn1"); got != Healthy {
		t.Errorf("the datanode beats: it is %s, want %s", got, Healthy)
	}
}
