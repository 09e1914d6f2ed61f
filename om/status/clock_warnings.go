package status

import (
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func clocks(f *Facts) *ompb.Problem {
	if f.Unconfirmed {
		return problem("date-unconfirmed", ompb.Problem_WARNING, "The date may be wrong",
			"The machine was off for long, or its clock is wrong. "+
				"An hour after the start, objects begin to expire by this date.",
			"Check the date of the machine now. If it is right, there is nothing to do.", []string{f.Clock})
	}
	var wrong []string
	if f.Clock != "" {
		wrong = append(wrong, f.Clock)
	}
	for _, m := range f.OMs {
		if m.Clock != "" && m.Clock != f.Clock {
			wrong = append(wrong, m.ID+": "+m.Clock)
		}
	}
	return warning("om-clocks", "Clocks disagree",
		"Until they agree, nothing expires, and a metadata server with a wrong clock does not lead.",
		"Check the time synchronisation (NTP) of the machines.", wrong)
}

func datanodeClocks(f *Facts) *ompb.Problem {
	var wrong []string
	for _, n := range f.Datanodes {
		if d := f.Offsets[n.ID]; d > 0 {
			wrong = append(wrong,
				fmt.Sprintf("%s (%s) is %s ahead of the metadata server", n.Node.GetHost(), n.ID, d.Round(time.Second)))
		} else if d < 0 {
			wrong = append(wrong, fmt.Sprintf(
				"%s (%s) is %s behind the metadata server", n.Node.GetHost(), n.ID, -d.Round(time.Second)))
		}
	}
	return warning("datanode-clocks", plural(len(wrong), "datanode")+" with a wrong clock",
		"In secure mode, a datanode whose clock is an hour ahead refuses to read and write. "+
			"The times in its log are wrong, too.", "Check the time synchronisation (NTP) of these machines.", wrong)
}
