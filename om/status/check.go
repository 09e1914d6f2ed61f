package status

import (
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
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
		text := finding.Text
		if len(finding.Objects) > 0 {
			examples := finding.Objects[:min(len(finding.Objects), 3)]
			text += ": " + strings.Join(examples, ", ")
		}
		items = append(items, text)
	}
	found := problems.Found{Kind: problems.CheckFailed, Items: items}
	found.Detail = "That was " + f.relative(time.Unix(0, last.FinishedNs)) + "."
	foundErrors := len(last.Findings) > 0 && last.Findings[0].Severity == ompb.Finding_ERROR // the worst comes first
	switch {
	case !foundErrors:
		found.Kind = problems.CheckIncomplete
		found.AdviceBefore = f.reconnectAdvice()
	case last.DeletionsStopped:
		found.Detail += " The metadata contradicts itself or the disks. " +
			"No bytes are deleted, so deleted objects free no space."
		found.AdviceAfter = problems.Say("If you have understood the cause and need the space, run %q.",
			problems.Command("ozone admin check --resume-deletions"))
	case slices.ContainsFunc(last.Findings, storecheck.SuspectsMetadata):
		found.Detail += " The metadata contradicts itself or the disks."
	default:
		found.Detail += " Some data had no good copy. Other objects are not affected."
	}
	return found.Problem()
}
