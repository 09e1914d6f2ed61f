package check

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// OM is a member of the group of oms.
type OM struct {
	ID      string
	Silent  bool   // it does not answer, or has no metadata
	Differs string // how its rows differ from those of the leader
}

// checkOMs compares the oms with each other. If the check reads data, each om also verifies its files.
func (f *findings) checkOMs(ctx context.Context, store Store, o Options) {
	wasDamaged := slices.ContainsFunc(o.Last.GetFindings(), func(last *ompb.Finding) bool {
		return last.Kind == KindDamagedFile && last.Severity == ompb.Finding_WARNING
	})
	unverified := KindUnchecked
	if wasDamaged { // the next check must read the files too
		unverified = KindDamagedFile
	}
	all := store.OMs(ctx)
	if slices.ContainsFunc(all, func(om OM) bool { return om.Silent }) && ticks.Sleep(ctx, retryAfter) {
		all = store.OMs(ctx)
	}
	for _, om := range all {
		switch {
		case om.Silent:
			f.add(ompb.Finding_WARNING, KindUnchecked, "%s does not answer, or has no metadata yet", om.ID)
			if wasDamaged {
				f.add(ompb.Finding_WARNING, unverified, "the files of %s could not be verified again", om.ID)
			}
		case om.Differs != "":
			f.add(ompb.Finding_ERROR, KindOMs, "the rows of %s differ from those of the leader: %s", om.ID, om.Differs)
		case o.ReadData || wasDamaged:
			damage, err := store.ScrubOM(ctx, om.ID)
			if err != nil {
				f.add(ompb.Finding_WARNING, unverified, "the files of %s could not be verified: %v", om.ID, err)
			}
			for _, d := range damage {
				f.add(d.Severity, KindDamagedFile, "%s: %s", om.ID, d.Text)
			}
		}
	}
}
