package backup

import (
	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/backup/backend"
)

// minReportedChurn is how many bytes of history a bucket must have to be named. Below that, metadata may outweigh them.
const minReportedChurn = 1 << 20

// bytesOf returns the total size of the files in a listing. In an S3 bucket, a file can have several versions, and all
// of them count.
func bytesOf(files backend.Files) (total uint64) {
	for _, versionSizes := range files {
		for _, size := range versionSizes {
			total += uint64(size)
		}
	}
	return total
}

// describeSize returns the size of the repository for the status, or "" if the size is not known yet.
//
// A backup can be much larger than its store, because it retains deleted and overwritten objects (churn). If they take
// up most of the space, the text says so, and names the bucket that has recently had the most churn.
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

// churnDominates estimates whether the deleted and overwritten objects of one bucket (its churn) fill more than half of
// the repository.
func (w *Writer) churnDominates() bool {
	halfOfRepository := w.listedBytes / 2
	liveBytesOfStore := w.header.Churn.LiveBytes
	churnOfBusiestBucket := w.header.Churn.Bytes

	if liveBytesOfStore >= halfOfRepository {
		return false // current objects fill one half, so deleted ones cannot fill more than the other
	}
	if churnOfBusiestBucket < minReportedChurn {
		return false // with so little data, the space may just as well be taken by metadata
	}
	return w.estimateRetainedChurn() > float64(halfOfRepository)
}

// estimateRetainedChurn estimates how many bytes of deleted and overwritten objects (churn) the backup holds for the
// bucket with the most churn.
func (w *Writer) estimateRetainedChurn() float64 {
	retention := w.keep
	if w.hasLocks {
		retention *= 2 // files are locked against deletion for two retention periods
	}

	// om counts only the churn of a recent time window. The backup holds that window and the retention before it, so
	// extrapolate: 1 GiB in a window of one day becomes 31 GiB with a retention of 30 days.
	churn := w.header.Churn
	windowsInBackup := 1.0
	if churn.Window > 0 {
		windowsInBackup += float64(retention) / float64(churn.Window)
	}
	return float64(churn.Bytes) * windowsInBackup
}
