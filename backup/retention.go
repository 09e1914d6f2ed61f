package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// tinyPacks is how many packs of less than a megabyte there must be before they are joined.
const tinyPacks = 16

// retire returns the packs that a new base with these blocks stops using. A piece is dead if no listed
// block needs it. A pack is retired if at least a third of it is dead, or if it is one of many tiny packs.
// So that deleted data do not stay forever, a pack with any dead piece is also retired after the retention
// period, or at once after a purge. The live pieces of retired packs are sent again from the store.
//
// After a failed round, packs with live pieces are kept, because they may hold a block that the store has lost.
func (w *Writer) retire(pages []ombackup.BlockPage, now time.Time, purged bool) map[*backuppb.Pack]bool {
	live := map[*backuppb.Pack]uint64{}
	tinyCount := 0
	tinySize := w.packSize / 24 // about 1 MiB with packs of the usual size
	for at := range w.catalog.listed(pages) {
		live[at.pack] += at.storedSize()
	}
	for p := range live {
		if p.Size < tinySize {
			tinyCount++
		}
	}
	retired := map[*backuppb.Pack]bool{}
	for _, p := range w.catalog.packs {
		hasDead := live[p] < p.Size
		needsDate := p.DeadSinceNs == 0 || p.DeadSinceNs > now.UnixNano() // a future date is from a wrong clock
		if hasDead && purged {
			p.DeadSinceNs = 1 // 1970, so that the pack stays overdue if this round cannot replace it
		} else if hasDead && needsDate {
			p.DeadSinceNs = now.UnixNano()
		}
		overdue := p.DeadSinceNs != 0 && now.Sub(time.Unix(0, p.DeadSinceNs)) > w.keep
		isThirdDead := 3*live[p] <= 2*p.Size
		worthJoining := p.Size < tinySize && tinyCount >= tinyPacks
		wasteful := isThirdDead || worthJoining
		if live[p] == 0 {
			retired[p] = true
		} else if !w.lastRoundFailed {
			retired[p] = overdue || wasteful
		}
	}
	return retired
}

// prune deletes the chains that were superseded longer ago than the retention period. Then it deletes the packs that
// only those chains needed. It returns the remaining points, and the number of those packs.
// files is a listing of the packs, which prune uses up. It must have been taken before points was listed.
func (c *check) prune(ctx context.Context, points []Point,
	files backend.Files) (remaining []Point, packs int, _ error) {
	state, err := c.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil || state.Restoring { // the restore may read from any point
		return points, 0, err
	}
	oldest, err := c.oldestNeededBase(ctx, points)
	if err != nil {
		return nil, 0, err
	}
	keepFrom := cmp.Or(oldest.chain.start, stampOf(time.Now().Add(-c.keep))) // oldest is zero if no base has expired
	if remaining, err = c.pruneChains(ctx, points, oldest); err != nil {
		return nil, 0, err
	}
	unneeded, err := c.unneededPacks(ctx, files, remaining, keepFrom)
	if err != nil {
		return nil, 0, err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for name := range unneeded {
		g.Go(func() error {
			_, err := c.repo.Remove(ctx, name) // a locked pack stays, which is no error
			return err
		})
	}
	err = g.Wait()
	return remaining, len(unneeded), err
}

// unneededPacks reduces a listing of packs to those that may be deleted, and returns it. Such a pack is older than
// keepFrom and than the chains of all points. Neither the points nor the Writer use it.
//
// Invariant: a chain inherits old packs only from its parent. Its other packs were written for it, or after the start
// of its parent. So a base need not be read if its parent remains. Usually only the oldest base is read.
func (c *check) unneededPacks(ctx context.Context, files backend.Files, points []Point,
	keepFrom stamp) (backend.Files, error) {
	bases := slices.DeleteFunc(slices.Clone(points), func(p Point) bool { return !p.IsBase() })
	slices.SortFunc(bases, func(a, b Point) int { return cmp.Compare(a.chain.start, b.chain.start) })
	covered := map[stamp]bool{} // by the start of a chain: its old packs are out of files already
	for _, b := range bases {
		keepFrom = min(keepFrom, b.chain.start)
		if !covered[b.chain.parent] {
			file, err := readPoint(ctx, c.repo, b.Name(), b.size, withoutBlocks)
			// A base that genuine points are related to is probably genuine too. The bucket may hand it out again
			// later, and until then it is unknown which packs it needs. Any other unreadable base keeps no packs.
			if errors.Is(err, backend.ErrRefused) && c.hasRelative(ctx, b, points) {
				return nil, fmt.Errorf("no packs are pruned: %w", err)
			} else if errors.Is(err, backend.ErrDamaged) {
				continue
			} else if err != nil {
				return nil, err
			}
			for _, p := range file.Packs {
				delete(files, p.Name)
			}
		}
		covered[b.chain.start] = true
	}
	for _, p := range c.packs { // the Writer may use these for its next point
		delete(files, p.Name)
	}
	maps.DeleteFunc(files, func(name string, _ []int64) bool { return stampIn(name) >= keepFrom })
	return files, nil
}

// hasRelative reports whether a genuine point continues a base or its chain, or has the same parent, as
// after "ozone backup run" beside a gateway's backup. Such a base is probably genuine. If it is not, it
// delays pruning only until the related point has expired.
func (c *check) hasRelative(ctx context.Context, base Point, points []Point) bool {
	return slices.ContainsFunc(points, func(p Point) bool {
		sibling := p.chain.parent == base.chain.parent && p.chain.parent != noParent
		continues := p.chain == base.chain || p.chain.parent == base.chain.start
		related := continues || sibling
		return related && c.decrypts(ctx, p)
	})
}

// oldestNeededBase returns the last base that is older than the retention period, or the zero Point.
func (c *check) oldestNeededBase(ctx context.Context, points []Point) (Point, error) {
	points, _, err := Genuine(ctx, c.repo, points)
	if err != nil {
		return Point{}, err
	}
	// A base must be old in two ways: by the estimate of expired, which allows for jumps of the clock, and by its date.
	for _, p := range slices.Backward(expired(points, time.Now(), time.Since(c.knownSince), c.keep)) {
		if !p.IsBase() || time.Since(p.Time) <= c.keep {
			continue
		}
		// Everything before this base will be pruned. So the base must be readable, and its chain must not be newer
		// than the verified one.
		if p.chain.start <= c.lastPoint.chain.start && c.decrypts(ctx, p) {
			return p, nil
		}
	}
	return Point{}, nil
}

// expired returns the points that are older than keep even if a clock has jumped. waited is how much time has
// certainly passed since the last point.
//
// The age of a point is the sum of the gaps between it and all later points. A running store never leaves a gap of
// more than keep/3, and a longer gap cannot be distinguished from a clock jump. The most recent long gap is
// therefore ignored. Each earlier long gap counts as keep/3, so that infrequent backups are pruned too.
func expired(points []Point, now time.Time, waited, keep time.Duration) []Point {
	age := waited
	later := now.Add(-waited)
	var longGap time.Duration // what the next long gap counts as; nothing for the most recent one
	for i, p := range slices.Backward(points) {
		switch gap := later.Sub(p.Time); {
		case gap > keep/3:
			age += longGap
			later = p.Time
			longGap = keep / 3
		case gap > 0:
			age += gap
			later = p.Time
		}
		if age > keep {
			return points[:i+1]
		}
	}
	return nil
}

// pruneChains deletes the chains that end before a base. Each chain is deleted newest point first, so that
// a partly deleted chain can still be restored.
func (c *check) pruneChains(ctx context.Context, points []Point, base Point) ([]Point, error) {
	stays := map[chain]bool{c.lastPoint.chain: true}
	for _, p := range points {
		// A point made by a clone, or by the original of a restored store, may be newer than its sort order suggests.
		hasLaterDate := p.Time.After(base.Time) && !p.InFuture()
		later := comparePoints(p, base) >= 0 || hasLaterDate
		stays[p.chain] = stays[p.chain] || later
	}
	for _, p := range slices.Backward(points) {
		if !stays[p.chain] {
			removed, err := c.repo.Remove(ctx, p.Name())
			if err != nil {
				return nil, err
			}
			stays[p.chain] = !removed // a locked point needs all points before it
		}
	}
	return slices.DeleteFunc(points, func(p Point) bool { return !stays[p.chain] }), nil
}
