package status

import (
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func unconfirmedDate(f *Facts) *ompb.Problem {
	if !f.DateUnconfirmed {
		return nil
	}
	return problems.DateUnconfirmed.Of(f.LeaderClockProblem)
}

func clocks(f *Facts) *ompb.Problem {
	return problems.ClocksDisagree.Of(append(f.wrongOMClocks(), f.wrongDatanodeClocks()...)...)
}

// wrongOMClocks describes each om whose clock is wrong, beginning with the leader.
func (f *Facts) wrongOMClocks() (wrong []string) {
	if f.DateUnconfirmed {
		return nil // no other clock confirms the date, which unconfirmedDate reports as a problem of its own
	}
	if f.LeaderClockProblem != "" {
		wrong = append(wrong, f.LeaderClockProblem)
	}
	for _, m := range f.OMs {
		problem := m.Clock
		isAlreadyListed := problem == f.LeaderClockProblem // f.OMs includes the leader
		if problem != "" && !isAlreadyListed {
			wrong = append(wrong, m.ID+": "+problem)
		}
	}
	return wrong
}

func (f *Facts) wrongDatanodeClocks() (wrong []string) {
	for _, n := range f.Datanodes {
		if d := f.ClockOffsets[n.ID]; d > 0 {
			wrong = append(wrong,
				fmt.Sprintf("%s (%s) is %s ahead of the metadata server", n.Node.GetHost(), n.ID, d.Round(time.Second)))
		} else if d < 0 {
			wrong = append(wrong, fmt.Sprintf(
				"%s (%s) is %s behind the metadata server", n.Node.GetHost(), n.ID, -d.Round(time.Second)))
		}
	}
	return wrong
}
