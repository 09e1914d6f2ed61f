package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func unconfirmedDate(f *Facts) *ompb.Problem {
	if !f.Unconfirmed {
		return nil
	}
	return problem("date-unconfirmed", ompb.Problem_WARNING, "The date may be wrong",
		"The machine was off for long, or its clock is wrong. "+
			"An hour after the start, objects begin to expire by this date.",
		"Check the date of the machine now. If the date is wrong, correct it and restart the server. "+
			"Otherwise wait: this warning lasts up to an hour for each day that the machine was off.",
		[]string{f.Clock})
}

func clocks(f *Facts) *ompb.Problem {
	ofOMs, ofDatanodes := f.wrongOMClocks(), f.wrongDatanodeClocks()
	var meanings []string
	if len(ofOMs) > 0 {
		meanings = append(meanings,
			"Until they agree, nothing expires, and a metadata server with a wrong clock does not lead.")
	}
	if len(ofDatanodes) > 0 {
		meanings = append(meanings, "In secure mode, a datanode whose clock is an hour ahead refuses to read and "+
			"write. The times in its log are wrong, too.")
	}
	return warning("clocks-disagree", "Clocks disagree", strings.Join(meanings, " "),
		"Correct the clocks of these machines, and check their time synchronisation (NTP).",
		append(ofOMs, ofDatanodes...))
}

func (f *Facts) wrongOMClocks() (wrong []string) {
	if f.Unconfirmed {
		return nil // see unconfirmedDate
	}
	if f.Clock != "" {
		wrong = append(wrong, f.Clock)
	}
	for _, m := range f.OMs {
		if m.Clock != "" && m.Clock != f.Clock {
			wrong = append(wrong, m.ID+": "+m.Clock)
		}
	}
	return wrong
}

func (f *Facts) wrongDatanodeClocks() (wrong []string) {
	for _, n := range f.Datanodes {
		if d := f.Offsets[n.ID]; d > 0 {
			wrong = append(wrong,
				fmt.Sprintf("%s (%s) is %s ahead of the metadata server", n.Node.GetHost(), n.ID, d.Round(time.Second)))
		} else if d < 0 {
			wrong = append(wrong, fmt.Sprintf(
				"%s (%s) is %s behind the metadata server", n.Node.GetHost(), n.ID, -d.Round(time.Second)))
		}
	}
	return wrong
}
