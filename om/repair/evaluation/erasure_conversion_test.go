package evaluation

import (
	"fmt"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// shardsOf returns sound shards of a scheme, which were compared with om's list.
func shardsOf(t *testing.T, s ompb.Scheme) (shards []Shard) {
	for i := range s.Shards() {
		r := parse(t, fmt.Sprint("shard", i, " closed"))
		r.Compared = true
		shards = append(shards, Shard{Replica: r, Encoding: s.Encoding(), Number: i})
	}
	return shards
}

func closedContainer(t *testing.T, replicas ...string) Container {
	c := Container{Info: &ompb.ContainerInfo{Id: 1, State: dnpb.ContainerState_CLOSED}, Factor: 3, HasListedBlocks: true}
	for _, r := range replicas {
		c.Replicas = append(c.Replicas, parse(t, r))
	}
	return c
}

func orders(c Container, kind Kind) bool {
	return slices.ContainsFunc(Evaluate(c).Actions, func(a Action) bool { return a.Kind == kind })
}

func TestOneUnconfirmedShardKeepsTheReplicas(t *testing.T) {
	scheme := ompb.Scheme{Data: 2, Parity: 2}
	for _, flaw := range []string{"", "uncompared", "stale", "dead", "unhealthy", "open"} {
		shards := shardsOf(t, scheme)
		if flaw != "uncompared" {
			shards[3].Replica = parse(t, "shard3 closed "+flaw)
		}
		shards[3].Compared = flaw != "uncompared"
		before := closedContainer(t, "a closed", "b closed", "c closed")
		before.Goal.Scheme, before.Strays = scheme, shards
		after := closedContainer(t, "a closed extra")
		after.Goal.Scheme, after.Info.Encoding, after.Shards = scheme, scheme.Encoding(), shards
		switches, deletes := orders(before, Switch), orders(after, Delete)
		want := flaw == ""
		if switches != want {
			t.Errorf("%q: switches to the shards: got %v, want %v", flaw, switches, want)
		}
		if deletes != want {
			t.Errorf("%q: deletes the replicas: got %v, want %v", flaw, deletes, want)
		}
	}
}

func TestWhichOpenContainerClosesForMoreCopies(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*Container)
		closes bool
	}{
		{"its bucket wants more copies", func(*Container) {}, true},
		{"its datanode has not reported yet", func(c *Container) { c.Replicas[0] = parse(t, "a unknown") }, true},
		{"one copy is wanted", func(c *Container) { c.Goal.WantsRedundancy = false }, false},
		{"it has no data", func(c *Container) { c.HasListedBlocks = false }, false},
		{"it was made for three copies", func(c *Container) { c.Factor = 3 }, false},
		{"it is closing already", func(c *Container) { c.Info.State = dnpb.ContainerState_CLOSING }, false},
	} {
		c := closedContainer(t, "a open")
		c.Info.State = dnpb.ContainerState_OPEN
		c.Factor = 1
		c.Goal.WantsRedundancy = true
		test.change(&c)
		if got := orders(c, Close); got != test.closes {
			t.Errorf("%s: closes: got %v, want %v", test.name, got, test.closes)
		}
	}
}

// Before the fence, a slow writer may still commit a block that only some datanodes have.
func TestWhatWaitsForTheFence(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		degraded, scheme := closedContainer(t), ompb.Scheme{Data: 3, Parity: 2}
		degraded.Info.Fenced, degraded.Info.Encoding, degraded.Shards = fenced, scheme.Encoding(), shardsOf(t, scheme)
		degraded.Shards[0].Replica, degraded.Shards[1].Replica = parse(t, "x dead"), parse(t, "y dead")
		degraded.Goal = Goal{Scheme: ompb.Scheme{Data: 2, Parity: 1}, Fits: true}
		empty := closedContainer(t, "a blocks=0", "b blocks=0", "c dead decommissioning")
		empty.Info.Fenced, empty.HasListedBlocks = fenced, false
		converts, drops := orders(degraded, Encode), orders(empty, Remove)
		if converts != fenced {
			t.Errorf("fenced %v: converts: got %v, want %v", fenced, converts, fenced)
		}
		if drops != fenced {
			t.Errorf("fenced %v: drops the dead member: got %v, want %v", fenced, drops, fenced)
		}
	}
}

func TestAnEmptyContainerIsLeftToALivingDatanode(t *testing.T) {
	empty, scheme := closedContainer(t), ompb.Scheme{Data: 2, Parity: 2}
	empty.HasListedBlocks, empty.Info.Encoding, empty.Shards = false, scheme.Encoding(), shardsOf(t, scheme)
	empty.Info.Nodes = []string{"a", "b", "c", "d"}
	for i, shard := range []string{"a dead", "b lacking", "c lacking", "d lacking"} {
		empty.Shards[i].Replica = parse(t, shard)
	}
	actions := Evaluate(empty).Actions
	if len(actions) != 1 {
		t.Fatalf("got the actions %+v, want one", actions)
	}
	if actions[0].Kind != Switch {
		t.Fatalf("kind of the action: got %v, want %v", actions[0].Kind, Switch)
	}
	if got := actions[0].Nodes; !slices.Equal(got, []string{"b"}) {
		t.Errorf("got a switch to %v, want one to b", got)
	}
}
