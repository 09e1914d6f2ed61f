package membership

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestOnlyTheLeaderKnowsWhoIsRemoved(t *testing.T) {
	members := []*ompb.Role{{Id: "om1"}, {Id: "om2"}}
	for _, c := range []struct {
		peer    *ompb.GroupInfo
		removed bool
	}{
		{&ompb.GroupInfo{Id: "om1", Leader: "om1", Members: members}, true},
		{&ompb.GroupInfo{Id: "om2", Leader: "om1", Members: members}, false},
		{&ompb.GroupInfo{Id: "om1"}, false}, // it has lost its state
		{nil, false},                        // no answer
	} {
		all := []Standing{
			{Role: raftnode.Role{ID: "om1", Leader: true}, Joined: true},
			{Role: raftnode.Role{ID: "om2"}, Joined: true},
			{Role: raftnode.Role{ID: "om3"}, Joined: true},
		}
		markRemoved(all, c.peer)
		got := [...]bool{all[0].Removed, all[1].Removed, all[2].Removed}
		want := [...]bool{false, false, c.removed}
		if got != want {
			t.Errorf("after the answer %v, Removed is %v, want %v", c.peer, got, want)
		}
	}
}
