package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// minTinyPacksToMerge is how many packs of less than a megabyte there must be before they are joined.
const minTinyPacksToMerge = 16

// choosePacksToRetire returns the pack files that the next full restore point stops using, so that they can be deleted
// later. The live blocks of a retired pack are uploaded again from the store. The function also updates DeadSinceNs in
// the packs that hold deleted (dead) blocks.
//
// pages lists all live blocks. purged says that a user has purged data since the last full restore point.
func (w *Writer) choosePacksToRetire(pages []ombackup.BlockPage, now time.Time, purged bool) map[*backuppb.Pack]bool {
	liveBytes := w.catalog.liveBytes(pages)
	const tinyPacksPerFullPack = 24 // a full pack usually has 24 MiB, so tiny means less than 1 MiB
	tinySize := w.packSize / tinyPacksPerFullPack
	tinyCount := 0
	for pack := range liveBytes {
		if pack.Size < tinySize {
			tinyCount++
		}
	}

	retired := map[*backuppb.Pack]bool{}
	for _, pack := range w.catalog.packs {
		if liveBytes[pack] < pack.Size {
			noteDeadData(pack, now, purged)
		}
		switch {
		case liveBytes[pack] == 0:
			retired[pack] = true
		case w.lastRoundFailed:
			// The failure may mean that the store can no longer read some block. This pack could have the only copy.
			continue
		case !isMostlyLive(pack, liveBytes[pack]):
			retired[pack] = true // wastes too much space
		case pack.Size < tinySize && tinyCount >= minTinyPacksToMerge:
			retired[pack] = true // there are enough tiny packs to merge them
		case pack.DeadSinceNs != 0 && now.Sub(time.Unix(0, pack.DeadSinceNs)) > w.keep:
			retired[pack] = true // it has held deleted data for longer than the backup's retention period
		}
	}
	return retired
}

// isMostlyLive reports whether more than two thirds of a pack file are still needed.
func isMostlyLive(pack *backuppb.Pack, liveBytes uint64) bool { return 3*liveBytes > 2*pack.Size }

// noteDeadData records since when a pack file has held deleted data. The backup replaces the pack one retention
// period after that date.
func noteDeadData(pack *backuppb.Pack, now time.Time, purged bool) {
	if purged {
		// Purged data must go at once. A date in 1970 makes the pack overdue now, and also in any later attempt.
		pack.DeadSinceNs = 1
		return
	}
	if pack.DeadSinceNs == 0 || pack.DeadSinceNs > now.UnixNano() { // a future date is from a wrong clock
		pack.DeadSinceNs = now.UnixNano()
	}
}

// prune deletes the restore points that are no longer needed to cover the retention period, and then the pack files
// that no remaining point needs. It returns the remaining points and the number of deleted packs.
//
// points and packFiles are listings of the repository, and prune modifies both. The listing of the points must be the
// more recent one. Otherwise the packs of a point that was added in between would seem to belong to no point.
func (c *check) prune(ctx context.Context, points []Point,
	packFiles backend.Files) (remaining []Point, packs int, _ error) {
	state, err := c.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil || state.Restoring { // a running restore may read from any point
		return points, 0, err
	}

	// Incremental points build on a full backup (a base), and can only be deleted together with it, as a chain. So the
	// first point to keep is a base. It is the zero Point if nothing has expired yet.
	firstKeptPoint, err := c.oldestNeededBase(ctx, points)
	if err != nil {
		return nil, 0, err
	}
	// Packs from the period that we keep stay even if no point refers to them. Their point may still be in the making.
	keepPacksFrom := c.startOfRetention(firstKeptPoint)

	if remaining, err = c.pruneChains(ctx, points, firstKeptPoint); err != nil {
		return nil, 0, err
	}
	unneeded, err := c.unneededPacks(ctx, packFiles, remaining, keepPacksFrom)
	if err != nil {
		return nil, 0, err
	}
	packs, err = c.removeFiles(ctx, unneeded)
	return remaining, packs, err
}

// startOfRetention returns how far back the backup is kept, as a timestamp in the text form that file names use.
// firstKept is the oldest restore point that survives pruning, or the zero Point if no point has expired yet.
func (c *check) startOfRetention(firstKept Point) stamp {
	if noneExpired := firstKept.chain.start == ""; noneExpired {
		return stampOf(time.Now().Add(-c.keep))
	}
	return firstKept.chain.start
}

// removeFiles deletes files from the repository in parallel, and returns how many it has deleted. A file under object
// lock stays, which is no error.
func (c *check) removeFiles(ctx context.Context, files backend.Files) (int, error) {
	var count atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for name := range files {
		group.Go(func() error {
			removed, err := c.repo.Remove(ctx, name)
			if removed {
				count.Add(1)
			}
			return err
		})
	}
	err := group.Wait()
	return int(count.Load()), err
}

// unneededPacks reduces candidates, a listing of pack files, to those that may be deleted, and returns it. A pack stays
// if one of the restore points may use it, if the Writer plans to use it, or if it is dated keepFrom or later.
func (c *check) unneededPacks(ctx context.Context, candidates backend.Files, points []Point,
	keepFrom stamp) (backend.Files, error) {
	if err := c.sparePacksOfPoints(ctx, candidates, points); err != nil {
		return nil, err
	}
	for _, pack := range c.packs { // the Writer's packs for its next point
		delete(candidates, pack.Name)
	}
	sparePacksSince(candidates, keepFrom)
	return candidates, nil
}

// sparePacksSince takes the pack files whose names are dated start or later out of the candidates for deletion.
func sparePacksSince(candidates backend.Files, start stamp) {
	maps.DeleteFunc(candidates, func(name string, _ []int64) bool { return stampIn(name) >= start })
}

// sparePacksOfPoints takes the pack files that the restore points may use out of the candidates for deletion.
func (c *check) sparePacksOfPoints(ctx context.Context, candidates backend.Files, points []Point) error {
	bases := slices.DeleteFunc(slices.Clone(points), func(p Point) bool { return !p.IsBase() })
	// Every point builds on a full backup (a base). Without a base, no point can be restored, so none needs packs.
	if len(bases) == 0 {
		return nil
	}
	slices.SortFunc(bases, func(a, b Point) int { return cmp.Compare(a.chain.start, b.chain.start) })

	// To avoid reading every point, spare all packs that were written for the oldest base or later.
	sparePacksSince(candidates, bases[0].chain.start)
	// An older pack is in use only if a base has reused it, and then that base lists it.
	return c.spareInheritedPacks(ctx, candidates, bases, points)
}

// spareInheritedPacks takes the old pack files that bases still use out of the candidates for deletion. A base is a
// full restore point. It does not upload all data again, but reuses (inherits) packs of the backup before it, its
// parent.
//
// bases is sorted, oldest first, and all candidates are older than the first base. allPoints only serves to judge
// whether an unreadable base is forged.
func (c *check) spareInheritedPacks(ctx context.Context, candidates backend.Files, bases, allPoints []Point) error {
	spared := map[stamp]bool{} // the bases whose packs are safe, by id
	for _, base := range bases {
		id := base.chain.start // a base is identified by its start time
		parentID := base.chain.parent

		// Invariant: a base inherits packs only from its parent. If A is the parent of B, then A also lists every
		// candidate that B lists. So once A's packs are spared, B need not be downloaded.
		if spared[parentID] {
			spared[id] = true
			continue
		}

		file, err := c.readBaseForPruning(ctx, base, allPoints)
		if err != nil {
			return err
		}
		if file == nil { // a damaged or forged base cannot be restored, so it needs no packs
			continue
		}
		for _, pack := range file.Packs {
			delete(candidates, pack.Name)
		}
		spared[id] = true
	}
	return nil
}

// readBaseForPruning reads a full restore point (a base) to learn which pack files must be kept. It returns nil for a
// base that needs no packs, because the base is damaged or was not written by the backup.
func (c *check) readBaseForPruning(ctx context.Context, base Point, allPoints []Point) (*backuppb.Point, error) {
	file, err := readPoint(ctx, c.repo, base.Name(), base.size, withoutBlocks)
	switch {
	case errors.Is(err, backend.ErrRefused): // the bucket denies access to this file
		// If readable points are related to this base, it is probably ours, and access may return. Until then we do not
		// know which packs it needs.
		if c.seemsAuthentic(ctx, base, allPoints) {
			return nil, fmt.Errorf("no packs are pruned: %w", err)
		}
		return nil, nil // a file that somebody else has put into the bucket must not block pruning
	case errors.Is(err, backend.ErrDamaged):
		return nil, nil
	default:
		return file, err
	}
}

// seemsAuthentic guesses whether an unreadable full restore point, base, was written by the backup rather than forged.
//
// A base and its increments form a chain. File names show the start time of a point's chain, and that of the chain
// before it, its parent. base seems authentic if its name relates it to a point that decrypts.
//
// A forger can choose such a name, but gains little: a wrong guess only delays pruning until the related point expires.
func (c *check) seemsAuthentic(ctx context.Context, base Point, points []Point) bool {
	return slices.ContainsFunc(points, func(other Point) bool {
		inSameChain := other.chain == base.chain
		inChildChain := other.chain.parent == base.chain.start
		buildsOnBase := inSameChain || inChildChain
		// Two chains share a parent if "ozone backup run" was used while a gateway was making backups too.
		inSiblingChain := other.chain.parent == base.chain.parent && other.chain.parent != noParent

		isRelated := buildsOnBase || inSiblingChain
		return isRelated && c.decrypts(ctx, other)
	})
}

// oldestNeededBase returns the restore point before which everything may be deleted, or the zero Point if there is
// none.
//
// Each point builds on a preceding full point, its base. To cover the whole retention period, the backup must therefore
// keep the newest base from before that period.
func (c *check) oldestNeededBase(ctx context.Context, points []Point) (Point, error) {
	trusted, _, err := SeparateUnreadable(ctx, c.repo, points) // the dates of forged files must not count
	if err != nil {
		return Point{}, err
	}

	// A clock that jumps ahead must not expire the whole backup. So expiredPoints estimates ages by counting back from
	// the last point, whose age we take from the monotonic clock.
	minAgeOfLastPoint := time.Since(c.lastPointSeenAt)
	expired := expiredPoints(trusted, time.Now(), minAgeOfLastPoint, c.keep)
	for _, point := range slices.Backward(expired) {
		if !point.IsBase() {
			continue
		}
		if time.Since(point.Time) <= c.keep {
			continue // the estimate says that the point has expired, but its date does not
		}
		// Cutting at a base that began after c.lastPoint's would give up the only point that this check has verified.
		if point.chain.start > c.lastPoint.chain.start {
			continue
		}
		if c.decrypts(ctx, point) { // SeparateUnreadable reads only some files, so this one may still be damaged
			return point, nil
		}
	}
	return Point{}, nil
}

// expiredPoints returns the restore points that are older than keep. points is sorted, oldest first. waited is how much
// time has certainly passed since the last point.
//
// If ages were simply taken from the dates, a clock that jumps ahead by a year would expire the whole backup. So
// expiredPoints walks back from the newest point and adds up the gaps between the dates. It distrusts any gap that is
// longer than a running store would leave.
//
// For example, with keep = 30 days, gaps of 2, 365, 3 and 14 days (newest first) count as 2 + 0 + 3 + 10 days.
func expiredPoints(points []Point, now time.Time, waited, keep time.Duration) []Point {
	maxTrustedGap := keep / 3
	sawLongGap := false

	// Start the walk at the latest date that the last point can have.
	cursor := now.Add(-waited)
	age := waited // the estimated time from cursor to now
	for i, point := range slices.Backward(points) {
		if gap := cursor.Sub(point.Time); gap > 0 { // a clock that was set back adds no age
			cursor = point.Time
			switch {
			case gap <= maxTrustedGap:
				age += gap
			case !sawLongGap:
				sawLongGap = true // a single long gap may be a jump of the clock, and adds nothing
			default:
				age += maxTrustedGap // further long gaps must count, or infrequent backups would never expire
			}
		}
		if age > keep {
			return points[:i+1]
		}
	}
	return nil
}

// pruneChains deletes the chains of restore points that lie entirely before cutoff, and returns the points of the
// remaining chains. In a chain, each point builds on the one before. So points are deleted newest first, which keeps
// the rest of a partly deleted chain restorable.
func (c *check) pruneChains(ctx context.Context, points []Point, cutoff Point) ([]Point, error) {
	needed := map[chain]bool{c.lastPoint.chain: true}
	for _, point := range points {
		// Order and date can disagree: after a restore, all points of the original store sort before those of the
		// restored store, however recent they are.
		sortsAtOrAfterCutoff := comparePoints(point, cutoff) >= 0
		hasLaterDate := point.Time.After(cutoff.Time) && !point.InFuture() // a date in the future is wrong
		if sortsAtOrAfterCutoff || hasLaterDate {
			needed[point.chain] = true
		}
	}

	locked := map[chain]bool{}
	for _, point := range slices.Backward(points) {
		if needed[point.chain] || locked[point.chain] {
			continue
		}
		removed, err := c.repo.Remove(ctx, point.Name())
		if err != nil {
			return nil, err
		}
		if !removed { // the point is still under object lock, so keep the points on which it builds too
			locked[point.chain] = true
		}
	}

	// A locked chain stays in the result as a whole, even if its newest points are gone.
	inDeletedChain := func(p Point) bool { return !needed[p.chain] && !locked[p.chain] }
	return slices.DeleteFunc(points, inDeletedChain), nil
}
