package repair

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

var errInjected = errors.New("the test fails this call")

// brokenMetadata stands between a Manager and the metadata of its cluster, and fails one call.
type brokenMetadata struct {
	catalog
	calls      map[string]int // so far, by name
	name       string         // of the call that fails
	number     int            // among those with this name, from 1
	takesHold  bool           // a change that fails is stored all the same
	unreported bool           // the call has failed, and no round has said so

	badBlocks map[replicaKey][]uint64 // the rows of that table
}

func (b *brokenMetadata) call(name string) error {
	b.calls[name]++
	if name != b.name || b.calls[name] != b.number {
		return nil
	}
	b.unreported = true
	return errInjected
}

func (b *brokenMetadata) buckets() (map[uint64]schemeSetting, error) {
	if err := b.call("buckets"); err != nil {
		return nil, err
	}
	return b.catalog.buckets()
}

func (b *brokenMetadata) bucketsOf(container uint64) ([]uint64, int, error) {
	if err := b.call("bucketsOf"); err != nil {
		return nil, 0, err
	}
	return b.catalog.bucketsOf(container)
}

func (b *brokenMetadata) changedContainers(after uint64) (map[uint64]bool, uint64, error) {
	if err := b.call("changedContainers"); err != nil {
		return nil, 0, err
	}
	return b.catalog.changedContainers(after)
}

func (b *brokenMetadata) insertInto(c *cluster) {
	c.audit.skip = true
	b.catalog = c.audit
	c.repl.catalog = b
	c.repl.loadContainers = func(visit func(*ompb.ContainerInfo, func() bool)) error {
		if err := b.call("loadContainers"); err != nil {
			return err
		}
		return c.load(visit)
	}
	c.repl.loadContainer = func(id uint64, visit func(*ompb.ContainerInfo, func() bool)) error {
		if err := b.call("loadContainer"); err != nil {
			return err
		}
		return c.one(id, visit)
	}
	c.repl.propose = func(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
		message := req.ProtoReflect()
		failure := b.call(string(message.WhichOneof(message.Descriptor().Oneofs().ByName("op")).Name()))
		if failure != nil && !b.takesHold {
			return nil, failure
		}
		if row := req.GetSetBadBlocks(); row != nil {
			b.badBlocks[replicaKey{row.Container, row.Node}] = row.Locals
		}
		resp, err := c.propose(ctx, req)
		if failure != nil {
			return nil, failure
		}
		return resp, err
	}
	c.judgeRound = func(err error) {
		if got := errors.Is(err, errInjected); got != b.unreported || (err != nil && !got) {
			c.Fatalf("the round returns %v, want it to report a failed call: %v", err, b.unreported)
		}
		b.unreported = false
	}
}

// lifeOfACluster leads a cluster through each kind of work. Until the end of a step, no block may lose a copy that it
// had at the beginning.
func lifeOfACluster(t *testing.T, b *brokenMetadata) {
	c := newCluster(t, "abcdef", 1)
	c.cfg.EncodeAfter = 0
	c.cfg.FenceAfter = 10 * time.Minute
	c.cfg.Scheme = "none"
	c.choices[2] = schemeSetting{"THREE", rs32} // so that the buckets of a container have to be looked up
	b.calls = map[string]int{}
	b.badBlocks = map[replicaKey][]uint64{}
	b.insertInto(c)
	id, empty := c.write("THREE"), c.writeEmpty()
	await := func(what string, isDone func() bool) {
		t.Helper()
		least := min(c.margin(id), 2)
		c.until(what, func() bool {
			if got := c.margin(id); got < least {
				t.Fatalf("before %s: got %d spare copies, want %d\n%s", what, got, least, c.describe())
			}
			return isDone() && c.repl.idle()
		})
	}
	has := func(scheme string) func() bool { return func() bool { return c.tidy(id, scheme) } }

	await("the fences", func() bool { return c.log[id].Fenced && c.log[empty] == nil })

	damaged := c.member(id, 1)
	damaged.replicas[id].blocks &^= 1 << 3
	c.repl.ReportBadBlock(damaged.node.Id, &commonpb.BlockID{Container: id, Local: 3})
	await("the repair of a bad block", func() bool {
		return c.tidy(id, "none") && len(b.badBlocks[replicaKey{id, damaged.node.Id}]) == 0
	})

	leaving := c.member(id, 0)
	c.setState(leaving, ompb.Decommissioning)
	await("the decommissioning", func() bool {
		state := c.reg.State(leaving.node.Id)
		if stored := c.states[leaving.node.Id]; state == ompb.Decommissioned && stored != state {
			t.Fatalf("the datanode counts as %s, but the metadata has %s", state, stored)
		}
		return state == ompb.Decommissioned && c.tidy(id, "none")
	})

	c.setScheme(rs22)
	await("the conversion", has(rs22))
	c.member(id, 2).power(false)
	await("the rebuild of a shard", has(rs22))
	c.setScheme("none")
	await("the return to replicas", has("none"))
}

// Each change of the metadata, and each read of it, fails in turn. The round must report the failure, no copy may be
// lost, and later rounds must complete the work.
func TestEachCallToTheMetadataFails(t *testing.T) {
	testenv.Medium(t)
	faultless := &brokenMetadata{}
	lifeOfACluster(t, faultless)
	t.Logf("the calls: %v", faultless.calls)
	for _, name := range slices.Sorted(maps.Keys(faultless.calls)) {
		calls := faultless.calls[name]
		stride := 1
		if testenv.Quick() { // most reads belong to rounds that have nothing to do
			stride = 1 + calls/20
		}
		for number := 1 + testenv.Rand(t).IntN(stride); number <= calls; number += stride {
			t.Run(fmt.Sprint(name, " ", number), func(t *testing.T) {
				lifeOfACluster(t, &brokenMetadata{name: name, number: number})
				if strings.Contains(name, "_") { // only the names of changes have one
					lifeOfACluster(t, &brokenMetadata{name: name, number: number, takesHold: true})
				}
			})
		}
	}
}

// A step may rely on the fence, or on an earlier step for its container.
func TestNoStepFollowsAFailedOneOfItsContainer(t *testing.T) {
	remove := evaluation.Action{Kind: evaluation.Remove, Node: "dn00"}
	steps := []*planner.Step{
		{Container: 1, Action: remove, Fences: true}, // closes, fences and removes
		{Container: 1, Action: remove},
		{Container: 2, Action: remove},
	}
	for failing, want := range map[int]int{0: 5, 1: 2, 2: 3, 3: 4, 4: 5, 5: 5} {
		c, changes := newCluster(t, "a", 1), 0
		c.repl.propose = func(context.Context, *ompb.Request) (*ompb.Response, error) {
			if changes++; changes == failing {
				return nil, errInjected
			}
			return nil, nil
		}
		if err := c.repl.surveyNow().doSteps(t.Context(), steps); errors.Is(err, errInjected) != (failing > 0) {
			t.Errorf("change %d fails: got the error %v, want one: %v", failing, err, failing > 0)
		}
		if changes != want {
			t.Errorf("change %d fails: got %d changes, want %d", failing, changes, want)
		}
	}
}

// Freed blocks are deleted on the nodes that om counts as members. In doubt, it must count too many.
func TestWhoCountsAsAMemberAfterAFailedSwitch(t *testing.T) {
	for _, test := range []struct {
		answer       error
		told         string // the added and the removed nodes
		keepsLosses  bool
		wantsFailure bool
	}{
		{nil, "[b c] [a]", false, false},
		{ozerr.New(ozerr.InvalidRequest, "refused"), "", true, false},
		{errInjected, "[b c] []", true, true},
	} {
		m, told := newCluster(t, "a", 1).repl, ""
		m.propose = func(context.Context, *ompb.Request) (*ompb.Response, error) { return nil, test.answer }
		m.replicasChanged = func(_ uint64, added, removed []string) { told = fmt.Sprint(added, removed) }
		m.missing.recordRepair(1, nil, []uint64{7})
		step := &planner.Step{Container: 1, Before: []string{"a", "b"}}
		step.Nodes = []string{"b", "c"}
		if err := m.switchOver(t.Context(), step); (err != nil) != test.wantsFailure {
			t.Errorf("answer %v: got the error %v, want one: %v", test.answer, err, test.wantsFailure)
		}
		if told != test.told {
			t.Errorf("answer %v: added and removed: got %q, want %q", test.answer, told, test.told)
		}
		if got := m.missing.has(1); got != test.keepsLosses {
			t.Errorf("answer %v: remembers the lost block: got %v, want %v", test.answer, got, test.keepsLosses)
		}
	}
}

// failedLookup cannot tell whether a container is retired, and yet says so.
type failedLookup struct{ catalog }

func (failedLookup) isRetired(uint64) (bool, error) { return true, errInjected }

func TestContainerIsKeptIfItsRetirementCannotBeRead(t *testing.T) {
	c := replicated(t)
	delete(c.log, 1)
	c.elect()
	c.audit.skip = true
	c.repl.catalog = failedLookup{c.audit}
	c.pass(time.Minute)
	if got := c.deletions(); got != 0 {
		t.Errorf("got %d deletions, want none", got)
	}
	if got := c.repl.UnknownContainers(); got != 1 {
		t.Errorf("got %d unknown containers, want 1", got)
	}
}
