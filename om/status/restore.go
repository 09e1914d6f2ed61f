package status

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoring reports that the store is still copying its data back from a backup, or that it cannot read that backup.
func restoring(facts *Facts) *ompb.Problem {
	backup := facts.Backup
	switch {
	case !backup.GetRestoring():
		return nil
	case backup.Trouble != "":
		return problems.BackupUnreadable.Of(backup.Trouble)
	case backup.Trial && backup.Restore.GetPaused():
		// A trial restore serves objects straight from the backup, and copies nothing. As long as the store is paused,
		// a separate check reports this as problems.TrialRestore.
		return nil
	default:
		return problems.Found{Kind: problems.Restoring}.Problem()
	}
}

// paused reports a restored store that has not been resumed, and so does no background work.
func paused(f *Facts) *ompb.Problem {
	r := f.Backup.GetRestore()
	if !r.GetPaused() {
		return nil
	}
	detail := "It has the state of " + time.Unix(0, r.TimeNs).UTC().Format(time.RFC3339) + "."
	if f.Backup.Trial && f.Backup.Restoring {
		detail += " Objects are read from the backup, and are not copied to the disks."
	}
	return problems.Found{Kind: problems.TrialRestore, Detail: detail}.Problem()
}
