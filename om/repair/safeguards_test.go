package repair

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestWhichContainersAreDueForFencing(t *testing.T) {
	testenv.Medium(t)
	const closed = dnpb.ContainerState_CLOSED
	s := &survey{Manager: &Manager{cfg: &Config{FenceAfter: time.Hour}}, earliest: time.Unix(0, 0).Add(time.Hour)}
	for name, info := range map[string]*ompb.ContainerInfo{
		"due":       {State: closed},
		"too young": {State: closed, ModifiedNs: 1},
		"preserved": {State: closed, Preserved: true},
		"fenced":    {State: closed, Fenced: true},
		"open":      {State: dnpb.ContainerState_OPEN},
	} {
		if got := s.fenceDue(info); got != (name == "due") {
			t.Errorf("fenceDue returns %v for a container that is %s", got, name)
		}
	}
}

func TestMaintenanceNeedsAnotherReplicaInService(t *testing.T) {
	testenv.Medium(t)
	const closed = dnpb.ContainerState_CLOSED
	m := &Manager{cfg: &Config{MaintenanceMinimum: 1}}
	for name, change := range map[string]func(*evaluation.Replica){
		"sound":                func(*evaluation.Replica) {},
		"entering maintenance": func(r *evaluation.Replica) { r.Node.State = ompb.EnteringMaintenance },
		"on the same node":     func(r *evaluation.Replica) { r.Node.ID = "leaving" },
		"on a dead node":       func(r *evaluation.Replica) { r.Node.Health = fleet.Dead },
		"no member":            func(r *evaluation.Replica) { r.Member = false },
		"not reported":         func(r *evaluation.Replica) { r.Report = nil },
	} {
		r := evaluation.Replica{Member: true, Report: &dnpb.ContainerReport{State: closed},
			Node: evaluation.Node{ID: "other", State: ompb.InService, Health: fleet.Healthy}}
		change(&r)
		c := evaluation.Container{Info: &ompb.ContainerInfo{State: closed}, Factor: 3}
		c.Replicas = []evaluation.Replica{r}
		if got := m.delaysMaintenance(c, evaluation.Verdict{}, "leaving"); got != (name != "sound") {
			t.Errorf("delaysMaintenance returns %v if the replica is %s", got, name)
		}
	}
}

func TestDatanodeThatRegistersDuringARoundIsNotDead(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "", 1)
	s := c.repl.survey(c.now, nil)
	c.addDisk("a")
	c.log[c.write("ONE")].State = dnpb.ContainerState_OPEN
	a, err := s.assess(false)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range a.work {
		t.Errorf("the new container is %v, and gets the actions %v", f.Verdict.Health, f.Verdict.Actions)
	}
}

// A single machine that was off for a day cannot confirm its clock for more than an hour.
func TestUnconfirmedClockDelaysNoConversion(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "", 1)
	c.addDisk("a")
	info := c.log[c.write("ONE")]
	c.repl.lag.Store(int64(24 * time.Hour))
	s := c.repl.survey(time.Unix(0, info.ModifiedNs).Add(c.cfg.EncodeAfter), nil)
	if goal := s.goal(&evaluation.Container{Info: info, Factor: 1}); goal.RecentlyClosed {
		t.Errorf("got the goal %+v, want a container that is old enough", goal)
	}
}
