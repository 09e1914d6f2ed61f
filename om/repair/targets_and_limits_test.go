package repair

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestPlanForALeavingNode: the plan has a copy of each container with objects that the datanode has, also of
// those that would have to wait for others. It orders nothing.
func TestPlanForALeavingNode(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.calm = true
		s.converge()
		leaver, before := s.nodes[0].id, s.describe()
		plan := &ompb.Plan{NodeStates: map[string]string{leaver: string(ompb.Decommissioning)}}
		report, err := s.repl.Report(&ompb.GetReplication{Plan: plan})
		if err != nil {
			rt.Fatal(err)
		}
		for id, info := range s.log {
			copied := slices.ContainsFunc(report.Steps, func(x *ompb.PlannedStep) bool {
				return x.Container == id && x.What == "copy" && x.Replaces == leaver
			})
			member, elsewhere := slices.Contains(info.Nodes, leaver), len(s.nodes) > len(info.Nodes)
			if copied && !member {
				rt.Fatalf("container %v on %v: got the steps %v, want no copy that replaces %v",
					id, info.Nodes, report.Steps, leaver)
			}
			if !copied && member && elsewhere && len(s.blocks[id]) > 0 {
				rt.Fatalf("container %v on %v: got the steps %v, want a copy that replaces %v",
					id, info.Nodes, report.Steps, leaver)
			}
		}
		after := s.describe()
		if after != before {
			rt.Fatalf("the plan was carried out: got\n%v\nwant\n%v", after, before)
		}
		if !s.repl.idle() {
			rt.Fatalf("the manager has work after the plan, want it idle\n%v", after)
		}
	})
}
