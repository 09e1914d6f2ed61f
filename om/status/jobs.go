package status

import (
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// jobProblems returns a problem for each job that has fallen behind, or cannot do all of its work.
func jobProblems(f *Facts) (all []*ompb.Problem) {
	for _, j := range f.Jobs {
		r := j.Report
		if r.Failed == 0 && !j.Late {
			continue
		}
		item := j.Job + ": nothing is known to be complete"
		if r.AgeNs != nil {
			item = fmt.Sprintf("%s: complete up to %s ago", j.Job, time.Duration(r.GetAgeNs()).Round(time.Second))
		}
		if r.Failed > 0 {
			item = fmt.Sprintf("%s; %d failed", item, r.Failed)
		}
		if !j.Running {
			item += "; no gateway works on it"
		}
		if r.Error != "" {
			item += "; " + r.Error
		}
		if hasNoKnownCause := j.Running && r.Failed == 0 && r.Error == ""; hasNoKnownCause {
			item += "; nothing has failed, so check whether the target's disk or network hangs or is too slow"
		}
		kind := problems.ReplicationIncomplete
		if j.Job == ompb.BackupJob {
			kind = problems.BackupIncomplete
		}
		all = append(all, kind.Of(item))
	}
	return all
}
