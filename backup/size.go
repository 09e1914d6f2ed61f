package backup

import (
	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/backup/backend"
)

// leastChurn is how many bytes of history a bucket must have to be named. Below that, metadata may outweigh them.
const leastChurn = 1 << 20

func bytesOf(files backend.Files) (total uint64) {
	for _, sizes := range files {
		for _, size := range sizes {
			total += uint64(max(size, 0))
		}
	}
	return total
}

// describeSize returns the size of the repository for the status, or "" if the size is not known yet.
func (w *Writer) describeSize() string {
	if w.listedBytes == 0 {
		return ""
	}
	text := humanize.IBytes(w.listedBytes) + " stored"
	if w.churnDominates() {
		text += ", mostly deleted and overwritten objects, lately of " + w.header.Churn.Bucket +
			" (mini.backup.exclude leaves a bucket out)"
	}
	return text
}

// churnDominates reports whether the deleted and overwritten objects of one bucket (its churn) fill most of the
// repository. om knows the churn only for one undo window, so it is scaled up to the retention period. For example,
// 1 GiB in a window of one day becomes 31 GiB in a backup that keeps 30 days.
func (w *Writer) churnDominates() bool {
	churn := w.header.Churn
	kept := w.keep
	windows := 1.0 // how many undo windows of churn the repository holds: the current one, and those within kept
	if w.hasLocks {
		kept *= 2 // files cannot be pruned before their locks end, see lockUntil
	}
	if churn.Window > 0 {
		windows += float64(kept) / float64(churn.Window)
	}
	half := w.listedBytes / 2
	mostlyGone := churn.LiveBytes < half
	bucketExplainsIt := churn.Bytes >= leastChurn && float64(churn.Bytes)*windows > float64(half)
	return mostlyGone && bucketExplainsIt
}
