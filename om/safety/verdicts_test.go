package safety

import (
	"slices"
	"testing"
)

// The status takes its problems about redundancy from these figures.
func TestEachInputOfTheSafety(t *testing.T) {
	type verdict struct {
		unconfirmed, short, unreadable uint64 // containers
		shortMetadata, unknown         bool
		singleCopies                   bool
		silent                         int
	}
	// The container has six shards, of which a read needs four.
	shards := func(conditions ...Condition) func(*Census) {
		return func(c *Census) {
			for i, condition := range conditions {
				c.Data[0].Copies[i].Condition = condition
			}
		}
	}
	server := func(i int, condition Condition) func(*Census) {
		return func(c *Census) { c.Servers[i].Condition = condition }
	}
	firstShardOn := func(id string) func(*Census) { return func(c *Census) { c.Data[0].Copies[0].Server = id } }
	oneCopyOf := func(wanted int) func(*Census) {
		return func(c *Census) { c.Data[0] = Group{GoodCopies([]string{"dn0"}), 1, wanted} }
	}
	for name, test := range map[string]struct {
		change func(*Census)
		want   verdict
	}{
		"all is well":              {shards(), verdict{}},
		"an unconfirmed shard":     {shards(Unconfirmed), verdict{unconfirmed: 1, unknown: true}},
		"a damaged shard":          {shards(Damaged), verdict{short: 1}},
		"two shards gone":          {shards(Gone, Gone), verdict{short: 1}},
		"two gone and one damaged": {shards(Gone, Gone, Damaged), verdict{short: 1}},
		"three shards gone":        {shards(Gone, Gone, Gone), verdict{unreadable: 1}},
		"a silent datanode":        {server(0, Unconfirmed), verdict{unconfirmed: 1, unknown: true, silent: 1}},
		"a dead datanode":          {server(0, Gone), verdict{short: 1}},
		"a silent om":              {server(6, Unconfirmed), verdict{shortMetadata: true, unknown: true, silent: 1}},
		"a dead om":                {server(6, Gone), verdict{shortMetadata: true}},
		"an unknown datanode":      {firstShardOn("dn9"), verdict{short: 1}},
		"two shards on a datanode": {firstShardOn("dn1"), verdict{short: 1}},
		"a single copy":            {oneCopyOf(1), verdict{singleCopies: true}},
		"one copy of three":        {oneCopyOf(3), verdict{short: 1}},
	} {
		c := threeMachines()
		test.change(c)
		s := c.MayFail()
		got := verdict{
			s.UnconfirmedContainers, s.ShortContainers, s.UnreadableContainers,
			s.ShortMetadata, s.Unknown, s.HasSingleCopies, len(s.Silent),
		}
		if got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
		conditionOf := func(id string) Condition {
			if i := slices.IndexFunc(c.Servers, func(s Server) bool { return s.ID == id }); i >= 0 {
				return c.Servers[i].Condition
			}
			return Gone
		}
		want := test.want.unconfirmed+test.want.short+test.want.unreadable == 0
		if got := c.Data[0].Complete(Good, conditionOf); got != want {
			t.Errorf("%s: the container is complete: got %v, want %v", name, got, want)
		}
	}
}
