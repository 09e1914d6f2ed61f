package chaos

import (
	"flag"
	"reflect"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var (
	kills    = flag.Int("chaos.kills", 200, "processes that TestKills kills")
	secure   = flag.Bool("chaos.secure", false, "secure mode for TestKills and TestChaos")
	duration = flag.Duration("chaos.duration", 40*time.Second, "how long TestChaos makes faults")
)

// TestKills kills one, several or all processes at random with kill -9, under load. No acknowledged
// write may be lost.
func TestKills(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Secure, cfg.Kills, cfg.Kinds = *secure, *kills, []Kind{Kill, KillAll}
	cfg.Datanodes, cfg.Settle = 3, 0
	cfg.Clients, cfg.Rate = 16, 200
	cfg.Pause, cfg.Down, cfg.Duration = 400*time.Millisecond, 300*time.Millisecond, 12*time.Hour
	cfg.Calm, cfg.Floor = 3*time.Second, 4 // the machine may be busy with other tests
	report := check(t, cfg)
	if report.Kills < *kills {
		t.Errorf("%d kills", report.Kills)
	}
	if report.Writes < *kills/2 {
		t.Errorf("only %d writes were acknowledged during %d kills", report.Writes, report.Kills)
	}
}

// The n-th step of a schedule must depend only on the seed and the fleet, so that a run can be
// repeated. Every kind of fault must occur.
func TestScheduleIsReplayable(t *testing.T) {
	testenv.Medium(t)
	s := &schedule{
		seed: 7, roles: []role{om, om, om, datanode, datanode, datanode, gateway, gateway}, kinds: Kinds(),
		failpoints: Failpoints(), pause: time.Second, down: time.Second, frozen: time.Second,
	}
	again := *s
	came := map[Kind]int{}
	for n := range 1000 {
		e := s.step(n)
		if other := again.step(n); !reflect.DeepEqual(e, other) {
			t.Fatalf("%v, and again %v", e, other)
		}
		came[e.kind]++
		for _, v := range e.victims {
			want, isLimited := map[Kind]role{WipeOM: om, WipeNode: datanode, Flip: datanode}[e.kind]
			if isLimited && s.roles[v] != want {
				t.Errorf("%v strikes the role %v, want %v", e, s.roles[v], want)
			}
		}
	}
	for _, k := range Kinds() {
		if came[k] == 0 {
			t.Errorf("no %s in 1000 steps", k)
		}
	}
}

// A body identifies its writer, and no two versions have the same content.
func TestContent(t *testing.T) {
	testenv.Medium(t)
	a, b := writer{1, 2}, writer{1, 3}
	for v := 1; v < 300; v++ {
		x := a.content(v)
		if len(x) != a.length(v) {
			t.Fatalf("version %v: length: got %v, want %v", v, len(x), a.length(v))
		}
		if string(x) != string(a.content(v)) {
			t.Fatalf("version %v: got different content from two calls, want the same", v)
		}
		if len(x) > 64 {
			if string(x) == string(b.content(v)) {
				t.Fatalf("version %v equals that of another writer, want them to differ", v)
			}
			if string(x) == string(a.content(v+1)) {
				t.Fatalf("version %v equals the next version, want them to differ", v)
			}
		}
	}
}

// TestChaos causes faults under load and then checks everything. The short form has no faults that
// destroy the data of a datanode, because recovery from them takes minutes.
func TestChaos(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Secure, cfg.Duration, cfg.Floor = *secure, *duration, 4
	if *duration < 10*time.Minute {
		cfg.Frozen, cfg.Rate, cfg.Settle = 6*time.Second, 80, 0
		cfg.Kinds = []Kind{Kill, KillAll, Freeze, Stop, Roll, Failpoint}
	}
	check(t, cfg)
}

// TestSecureChaos checks that signatures, TLS between all servers and block tokens work during faults,
// too.
func TestSecureChaos(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Secure, cfg.Datanodes = true, 4
	cfg.Kinds = []Kind{Kill, KillAll, Freeze, Stop, Failpoint}
	cfg.Calm, cfg.Duration, cfg.Frozen, cfg.Rate, cfg.Floor, cfg.Settle = 2*time.Second, 12*time.Second, 3*time.Second, 60, 2, 0
	check(t, cfg)
}

// TestEncodingChaos causes faults while stripes are written and containers converted, in secure mode. At
// the end all large blocks must be in sound shards, without old replicas or shards beside them. The long form also destroys
// data.
func TestEncodingChaos(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Secure, cfg.Scheme, cfg.Duration, cfg.Floor, cfg.Settle = true, "rs-3-2-1024k", *duration, 2, 5*time.Minute
	if *duration < 3*time.Minute {
		cfg.Gateways, cfg.Kinds = 1, []Kind{Kill, KillAll, Freeze, Stop, Failpoint}
		cfg.Duration, cfg.Frozen, cfg.Rate = *duration/2, 3*time.Second, 60
	}
	check(t, cfg)
}

// TestEmptyVersionsAreOne checks that of versions with the same bytes always the same one is found.
// Without this, a run of 2,000 kills took one empty object for two.
func TestEmptyVersionsAreOne(t *testing.T) {
	testenv.Medium(t)
	c := &client{w: writer{seed: 1}, long: map[int]int{}}
	o := &object{may: map[int]bool{absent: true}}
	for v := 1; len(o.may) < 6; v++ {
		if c.length(v) == 0 {
			o.may[v] = true
		}
	}
	want := versions(o.may)[1] // after absent
	for range 100 {
		if v := c.versionOf(o, nil); v != want {
			t.Fatalf("version %d, then %d", want, v)
		}
	}
}
