package omclient

import (
	"errors"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// After an adoption, the datanodes obey only that om, so it must be the leader with the latest recovery.
func TestOnlyTheLatestRecoveredLeaderAdopts(t *testing.T) {
	leader := func(recovery uint64) *ompb.GroupInfo {
		return &ompb.GroupInfo{Id: "a", Leader: "a", Recovery: recovery}
	}
	follower := &ompb.GroupInfo{Id: "b", Leader: "a", Recovery: 9}
	const nobody = -1
	for name, c := range map[string]struct {
		groups           []*ompb.GroupInfo
		withoutDatanodes bool
		adopter          int
		refusal          error
	}{
		"the latest comes first":   {[]*ompb.GroupInfo{leader(2), leader(1)}, false, 0, nil},
		"the latest comes last":    {[]*ompb.GroupInfo{leader(1), leader(2)}, false, 1, nil},
		"a follower":               {[]*ompb.GroupInfo{follower, leader(1)}, false, 1, nil},
		"never recovered":          {[]*ompb.GroupInfo{leader(0)}, false, nobody, ozerr.InvalidRequest},
		"no leader":                {[]*ompb.GroupInfo{{Id: "a", Recovery: 1}}, false, nobody, ozerr.NotLeader},
		"without datanodes":        {[]*ompb.GroupInfo{leader(0)}, true, 0, nil},
		"a recovered one is ahead": {[]*ompb.GroupInfo{leader(1), leader(0)}, true, 0, nil},
	} {
		var oms []*fakeOM
		var addresses []string
		for _, group := range c.groups {
			om := startOM(t, ok)
			om.setGroup(func() *ompb.GroupInfo { return group })
			oms = append(oms, om)
			addresses = append(addresses, om.addr)
		}
		request := &ompb.AdoptDatanodes{WithoutDatanodes: c.withoutDatanodes}
		_, err := newClient(t, Options{}, addresses...).AdoptDatanodes(t.Context(), request)
		if !errors.Is(err, c.refusal) {
			t.Errorf("%s: got error %v, want %v", name, err, c.refusal)
		}
		for i, om := range oms {
			if got, want := om.calls() > 0, i == c.adopter; got != want {
				t.Errorf("%s: om %d was asked to adopt: got %v, want %v", name, i, got, want)
			}
		}
	}
}
