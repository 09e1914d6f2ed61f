package status

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func restoring(f *Facts) *ompb.Problem {
	b := f.Backup
	switch all := b.GetRestore().GetBytes(); {
	case !b.GetRestoring():
		return nil
	case b.Trouble != "":
		return problem("backup-unreadable", ompb.Problem_ERROR, "The backup cannot be read",
			"The store is being restored, and objects that are not on its disks yet cannot be read.",
			"Remove the cause. The restore then goes on by itself.", []string{b.Trouble})
	case b.Trial && b.Restore.GetPaused():
		return nil // see paused
	default:
		return problem("restoring", ompb.Problem_WARNING, "The store is being restored",
			fmt.Sprintf("%s of %s are on the disks. The rest is read from the backup when it is needed.",
				humanize.IBytes(all-min(all, b.BytesLeft)), humanize.IBytes(all)),
			`Keep the backup reachable. "ozone backup wait" shows the progress.`, nil)
	}
}

func paused(f *Facts) *ompb.Problem {
	r := f.Backup.GetRestore()
	if !r.GetPaused() {
		return nil
	}
	detail := "The store has the state of " + time.Unix(0, r.TimeNs).UTC().Format(time.RFC3339) + ". It makes no " +
		"backups, replicates nothing, sends no events and applies no lifecycle rules."
	if f.Backup.Trial && f.Backup.Restoring {
		detail += " Objects are read from the backup, and are not copied to the disks."
	}
	return problem("trial-restore", ompb.Problem_WARNING, "This is a trial restore", detail,
		"Delete this store when you are done. To keep it instead, check its lifecycle rules, and make sure that the "+
			"original is stopped. Replicas of its buckets may have newer objects, which it would replace: copy those "+
			`back first. Then run "ozone backup resume".`, nil)
}
