package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	storecheck "github.com/mini-ozone/mini-ozone/om/check"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// failedCheck reports the last check of the store, if it has not passed.
func failedCheck(f *Facts) *ompb.Problem {
	last := f.Check.GetLast()
	if last == nil || last.Passed {
		return nil
	}
	var items []string
	for _, finding := range last.Findings {
		if text := finding.Text; len(finding.Objects) > 0 {
			items = append(items, text+": "+strings.Join(finding.Objects[:min(len(finding.Objects), 3)], ", "))
		} else {
			items = append(items, text)
		}
	}
	title := fmt.Sprintf("The last check of the store failed (%s)", f.relative(time.Unix(0, last.FinishedNs)))
	if len(last.Findings) == 0 || last.Findings[0].Severity != ompb.Finding_ERROR {
		return problem("check-incomplete", ompb.Problem_WARNING, title,
			"Some keys, or some copies of data or metadata, were missing or damaged, or could not be checked.",
			f.bringBack()+"The store repairs copies by itself, but only you can replace a key: "+
				`see docs/guides/check.md. To check again now, run "ozone admin check".`, items)
	}
	meaning := "The metadata contradicts itself or the " + f.holder() + "s."
	if !last.DeletionsStopped && !slices.ContainsFunc(last.Findings, storecheck.DoubtsMetadata) {
		meaning = "Some data had no good copy. Other objects are not affected."
	}
	action := `"ozone admin check" names the affected objects, and docs/guides/check.md says what to do.`
	if last.DeletionsStopped {
		meaning += " No bytes are deleted, so deleted objects free no space."
		action += ` If you have understood the cause and need the space, run "ozone admin check --resume-deletions".`
	}
	return problem("check-failed", ompb.Problem_ERROR, title, meaning, action, items)
}
