package backup

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/backup/backend"
)

// examinedBases limits the files that BeforeRollback reads. Each start of a store writes a base.
const examinedBases = 10

// BeforeRollback returns an earlier restore point with changes that the chosen point lacks, because the store has gone
// back in its log since. Only the operator knows whether that was a rollback, or an old disk that started by mistake.
// points are sorted. Files that cannot be read are skipped.
func BeforeRollback(ctx context.Context, repo *backend.Backend, points []Point, chosen Point) (_ Point, found bool) {
	bases := 0
	for i := slices.Index(points, chosen); i > 0 && bases < examinedBases; i-- {
		earlier := points[i-1]
		later := points[i]
		if !sameLineage(earlier, chosen) {
			break
		}
		// Within a chain the index only grows, so a rollback shows only at a base.
		if !later.IsBase() || earlier.Time.After(later.Time) {
			continue
		}
		bases++
		before, errBefore := readPoint(ctx, repo, earlier.Name(), earlier.size, withoutBlocks)
		after, errAfter := readPoint(ctx, repo, later.Name(), later.size, withoutBlocks)
		readable := errBefore == nil && errAfter == nil
		if readable && before.Index > after.Index {
			return earlier, true
		}
	}
	return Point{}, false
}
