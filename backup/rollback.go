package backup

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/backup/backend"
)

// examinedBases limits the files that BeforeRollback reads. Each start of a store writes a base.
const examinedBases = 10

// BeforeRollback looks for a recent rollback of the store before the chosen restore point, and returns the last point
// before the rollback. That point has changes that chosen lacks. Only the operator knows whether the rollback was
// intended, or an old disk was started by mistake.
//
// A rollback shows as two consecutive points between which time advances, but the index of om's log goes back. points
// must be sorted. Files that cannot be read are skipped.
func BeforeRollback(ctx context.Context, repo *backend.Backend, points []Point, chosen Point) (_ Point, found bool) {
	examined := 0
	for i := slices.Index(points, chosen); i > 0 && examined < examinedBases; i-- {
		earlier := points[i-1]
		later := points[i]
		if !sameLineage(earlier, chosen) {
			break // the remaining points are from before a restore or a recovery of the store
		}
		if !later.IsBase() {
			continue // an incremental point always continues the log
		}
		if earlier.Time.After(later.Time) {
			continue // the two were made in the opposite order, so a lower index would prove nothing
		}

		examined++
		earlierFile, earlierErr := readPoint(ctx, repo, earlier.Name(), earlier.size, withoutBlocks)
		laterFile, laterErr := readPoint(ctx, repo, later.Name(), later.size, withoutBlocks)
		readable := earlierErr == nil && laterErr == nil
		if readable && laterFile.Index < earlierFile.Index {
			return earlier, true
		}
	}
	return Point{}, false
}
