package status

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoring reports a restore that is still reading from the backup, or cannot read it.
func restoring(f *Facts) *ompb.Problem {
	b := f.Backup
	switch {
	case !b.GetRestoring():
		return nil
	case b.Trouble != "":
		return problems.BackupUnreadable.Of(b.Trouble)
	case b.Trial && b.Restore.GetPaused():
		return nil // a trial copies nothing, and the function paused reports it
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
