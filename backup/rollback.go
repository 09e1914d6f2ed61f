package backup

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/backup/backend"
)

// examinedBases limits the files that BeforeRollback reads. Each start of a store writes a base.
const examinedBases = 10

// BeforeRollback checks whether the chosen restore point follows a recent rollback of the store. If so, it returns the
// last point that still has the changes which were rolled back. Only the operator knows whether the rollback was
// intended, or an old disk was started by mistake.
//
// A rollback shows as two consecutive points between which time advances, but the index of om's log goes back. points
// is the result of Points.
func BeforeRollback(ctx context.Context, repo *backend.Backend, points []Point, chosen Point) (_ Point, found bool) {
	examined := 0 // limits the downloads
	for i := slices.Index(points, chosen); i > 0 && examined < examinedBases; i-- {
		previous := points[i-1]
		current := points[i]
		if !sameLineage(previous, chosen) {
			break // the remaining points are from before a restore or a recovery of the store
		}
		if !current.IsBase() {
			continue // an incremental point always continues the log
		}
		// Points are not sorted by date, so two concurrent writers or a wrong clock can leave the dates out of order.
		if previous.Time.After(current.Time) {
			continue // current was made first, so a lower index would prove nothing
		}

		examined++
		if logIndexGoesBack(ctx, repo, previous, current) {
			return previous, true
		}
	}
	return Point{}, false
}

// logIndexGoesBack reports whether the index of om's log decreases from the first restore point to the second. It
// returns false if either point cannot be read.
func logIndexGoesBack(ctx context.Context, repo *backend.Backend, from, to Point) bool {
	fromFile, fromErr := readPoint(ctx, repo, from.Name(), from.size, withoutBlocks)
	toFile, toErr := readPoint(ctx, repo, to.Name(), to.size, withoutBlocks)
	readable := fromErr == nil && toErr == nil
	return readable && toFile.Index < fromFile.Index
}
