package om

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/om/membership"
	"github.com/mini-ozone/mini-ozone/om/safety"
)

func TestLastOMWithSpaceMayNotStop(t *testing.T) {
	var census safety.Census
	oms := make([]membership.Standing, 3)
	for i, id := range []string{"om1", "om2", "om3"} {
		oms[i].ID, oms[i].Voter = id, true
		server := safety.Server{ID: "om " + id, Names: []string{id}, Condition: safety.Good}
		census.Servers = append(census.Servers, server)
	}
	for i, want := range []bool{true, false} {
		oms[i].DiskTrouble = "only 10 MiB left"
		census.Services = []safety.Service{leadershipService(oms)}
		if answer, err := census.MayStop([]string{"om3"}); err != nil {
			t.Errorf("with %d full oms: got %v, want no error", i+1, err)
		} else if answer.Ok != want {
			t.Errorf("with %d full oms: got %v, want Ok = %t", i+1, answer, want)
		}
	}
}
