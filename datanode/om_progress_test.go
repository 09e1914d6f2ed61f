package datanode

import (
	"testing"
)

// Datanodes keep an om with older metadata from leading, and from deleting what that om does not know.
func TestProgressOfOMNeverGoesBack(t *testing.T) {
	l := latestOM{state: omState{recovery: 2, acknowledged: 10}}
	for _, step := range []struct {
		reported omState
		obeyed   bool
		want     uint64
	}{
		{omState{2, 9}, true, 10}, {omState{1, 99}, false, 10}, {omState{3, 99}, false, 10}, {omState{2, 11}, true, 11},
	} {
		if obeyed := l.acceptLeader(step.reported); obeyed != step.obeyed {
			t.Errorf("after %v: the leader is obeyed: got %v, want %v", step.reported, obeyed, step.obeyed)
		} else if got, want := l.get(), (omState{2, step.want}); got != want {
			t.Errorf("after %v: state: got %v, want %v", step.reported, got, want)
		}
	}
}
