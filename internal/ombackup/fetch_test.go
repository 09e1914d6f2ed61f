package ombackup

import (
	"context"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// member is an om that only describes its group.
type member struct {
	id, leader string
	applied    uint64
	unadopted  bool
}

func (m member) Submit(context.Context, *ompb.Request) (*ompb.Response, error) {
	group := &ompb.GroupInfo{ClusterId: "c", Id: m.id, Leader: m.leader, Applied: m.applied, Unadopted: m.unadopted}
	return &ompb.Response{Result: &ompb.Response_Group{Group: group}}, nil
}

func TestSources(t *testing.T) {
	leader := member{id: "om1", leader: "om1", applied: 10}
	follower := member{id: "om2", leader: "om1", applied: 9}
	recovered := member{id: "om3", leader: "om3", applied: 20, unadopted: true}
	for name, c := range map[string]struct {
		oms, want []member
		atLeast   uint64
		led       bool
	}{
		"followers come first":         {[]member{leader, follower}, []member{follower, leader}, 10, true},
		"no leader":                    {[]member{follower}, []member{follower}, 0, false},
		"an unadopted leader is extra": {[]member{recovered, leader, follower}, []member{follower, leader}, 10, true},
		"an unadopted leader is alone": {[]member{recovered}, []member{recovered}, 20, true},
	} {
		got, atLeast, led := Sources(t.Context(), c.oms)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the sources are %v, want %v", name, got, c.want)
		}
		if atLeast != c.atLeast {
			t.Errorf("%s: the least index is %d, want %d", name, atLeast, c.atLeast)
		}
		if led != c.led {
			t.Errorf("%s: led is %t, want %t", name, led, c.led)
		}
	}
}
