package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/om/fleet"
)

// om cannot tell a datanode that Compose has removed from one whose data are lost. After a loss, each further datanode
// would only register under a new id, and raise the number that om has seen.
func TestAdviceForDatanodesThatAreDownInCompose(t *testing.T) {
	for _, c := range []struct {
		datanodes, copies         int
		wantsScale, wantsVariable bool
	}{
		{datanodes: 1, copies: 1},
		{datanodes: 2, copies: 1, wantsScale: true},
		{datanodes: 3, copies: 1, wantsScale: true, wantsVariable: true},
		{datanodes: 4, copies: 1, wantsScale: true, wantsVariable: true},
		{datanodes: 3, copies: 3},
		{datanodes: 4, copies: 3, wantsScale: true},
	} {
		f := healthy()
		f.IsComposeService = true
		f.Replicas = c.copies
		f.Datanodes = f.Datanodes[:c.datanodes]
		f.Datanodes[0].Health = fleet.Dead
		advice := deadDatanodes(f).Action
		for part, want := range map[string]bool{
			"If you have used --scale":               c.wantsScale,
			"If the cluster had three datanodes":     c.wantsVariable,
			"FACTOR=3":                               c.wantsVariable,
			"Uploads to buckets with three copies":   c.wantsVariable,
			"datanode=":                              false,
			`"ozone admin datanode decommission ID"`: true,
		} {
			if got := strings.Contains(advice, part); got != want {
				t.Errorf("%d datanodes, %d copies: %q has %q: got %v, want %v",
					c.datanodes, c.copies, advice, part, got, want)
			}
		}
	}
}

// A datanode whose disk vanishes reports the failure, exits, and comes back under a new id. Its last report stays, and
// hides the advice for datanodes that are down.
func TestAdviceForALostDiskNamesTheWayOut(t *testing.T) {
	cause := Assess(factsWith(t, "failed1 dead1")).Problems[0]
	if !slices.Contains(cause.Commands, "ozone admin datanode decommission ID") {
		t.Errorf("got the advice %q for %s, want one that names decommission", cause.Action, cause.Kind)
	}
}

func TestAdviceCarriesItsCommands(t *testing.T) {
	for held, want := range map[string][]string{
		"/s3v/a":             {"ozone undo BUCKET", "ozone sh bucket purge-history /s3v/a"},
		"/s3v/a --deleted":   {"ozone undo BUCKET", "ozone sh bucket purge-history /s3v/a --deleted"},
		"/s3v/a;b --deleted": {"ozone undo BUCKET"},
		"/s3v/a --all":       {"ozone undo BUCKET"},
	} {
		if got := heldHistory(&Facts{UndoHeld: []string{held}}).GetCommands(); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", held, got, want)
		}
	}
}
