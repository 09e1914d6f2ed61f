package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// dropDamaged makes the next point a base that needs none of the damaged files.
func (w *Writer) dropDamaged(damaged map[string]error) {
	w.catalog = w.catalog.without(func(p *backuppb.Pack) bool { return damaged[p.Name] != nil })
	w.endChain()
	w.newPacks = 0
	w.pointDamaged = true
}

// verifySuspectPacks keeps a restored store from reusing damaged packs. If the store lacks a block, the
// restore has probably found its pack damaged. So each such pack is read once, and dropped if it is damaged.
func (w *Writer) verifySuspectPacks(ctx context.Context) error {
	suspects := map[*backuppb.Pack]bool{}
	note := func(o client.MissingObject) error {
		for at := range w.catalog.pieces(o.Container, o.Local, o.Local) {
			if !w.verifiedPacks[at.pack] {
				suspects[at.pack] = true
			}
		}
		return nil
	}
	c := w.store.Client
	objectsErr := c.MissingObjects(ctx, note)
	pastErr := c.MissingPastVersions(ctx, note)
	if err := cmp.Or(objectsErr, pastErr); err != nil {
		return err
	}
	damaged, err := verifyFiles(ctx, w.repo, slices.Collect(maps.Keys(suspects)), func(int) {})
	if len(damaged) > 0 {
		w.dropDamaged(damaged)
	}
	if err == nil {
		maps.Copy(w.verifiedPacks, suspects)
	}
	return err
}

// decrypts reports whether a point's file can be read and decrypted. Its name proves nothing, because
// anybody with write access to the bucket can create such a file.
func (c *check) decrypts(ctx context.Context, p Point) bool {
	_, err := c.repo.Read(ctx, p.Name(), p.size, 0)
	return err == nil
}

func sortedErrors(byName map[string]error) (all []error) {
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, byName[name])
	}
	return all
}

// withoutForeign tells damaged points from files that somebody else has added. A chain has only one point with each
// number. So an unreadable file is foreign if a genuine point has its number. withoutForeign returns the other points,
// and the errors of the foreign files.
func withoutForeign(points, genuine []Point, unreadable map[Point]error) (own []Point, foreign []error) {
	for _, p := range points {
		hasItsNumber := func(g Point) bool { return g.chain == p.chain && g.number == p.number }
		if unreadable[p] != nil && slices.ContainsFunc(genuine, hasItsNumber) {
			foreign = append(foreign, unreadable[p])
		} else {
			own = append(own, p)
		}
	}
	return own, foreign
}

// countIntact returns how many points of a chain can be restored. Each point builds on the points before it, so the
// count ends at the first point that lacks blocks or needs a damaged file.
func countIntact(points []*backuppb.Point, damaged map[string]error) int {
	isDamaged := func(f *backuppb.Pack) bool { return damaged[f.Name] != nil }
	for i, p := range points {
		needsDamaged := slices.ContainsFunc(p.Packs, isDamaged) || slices.ContainsFunc(p.Metadata, isDamaged)
		if p.Lost > 0 || needsDamaged {
			return i
		}
	}
	return len(points)
}

// verifyFiles reads and decrypts files, and returns the errors of the damaged ones by their names.
func verifyFiles(ctx context.Context, repo *backend.Backend, files []*backuppb.Pack,
	progress func(bytes int)) (map[string]error, error) {
	var mu sync.Mutex
	damaged := map[string]error{}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(packers)
	for _, f := range files {
		g.Go(func() error {
			_, err := repo.ReadAll(ctx, f.Name, int64(f.Size))
			mu.Lock()
			defer mu.Unlock()
			progress(int(f.Size))
			if errors.Is(err, backend.ErrDamaged) {
				damaged[f.Name] = err
				return nil
			}
			return err
		})
	}
	err := g.Wait()
	return damaged, err
}

// Verdict says which points can be restored.
type Verdict struct {
	Intact, Broken []Point
	Damage         []error // of files; a point is also broken if it lacks blocks that the store could not read
	Junk           []error // of files that have the name of a point, but cannot have been one
	Bytes          uint64  // that were read
}

// Chains returns the intact points of each chain, beginning with the base. The newest chain comes first.
func (v Verdict) Chains() [][]Point {
	chains := map[chain][]Point{}
	for _, p := range slices.SortedFunc(slices.Values(v.Intact), comparePoints) {
		chains[p.chain] = append(chains[p.chain], p)
	}
	return slices.SortedFunc(maps.Values(chains), func(a, b []Point) int { return comparePoints(b[0], a[0]) })
}

// Verify reads every file that the points need. It calls progress with the size of each.
func Verify(ctx context.Context, repo *backend.Backend, points []Point,
	progress func(bytes int)) (v Verdict, err error) {
	listed, err := repo.List(ctx, packsFolder)
	if err != nil {
		return v, err
	}
	genuine, junk, err := Genuine(ctx, repo, points)
	if err != nil {
		return v, err
	}
	points, v.Junk = withoutForeign(points, genuine, junk)
	intact := map[chain]int{} // how many points, from the base on
	read := map[string]bool{} // chains share packs, which are read only once
	damaged := map[string]error{}
	for c, p := range chainEnds(points) {
		l, err := load(ctx, repo, points, p, withBlocks)
		if errors.Is(err, backend.ErrDamaged) {
			damaged[p.Name()] = err
		} else if err != nil {
			return v, err
		}
		if l == nil { // even the base is damaged; otherwise l has the points before the damage
			continue
		}
		var unread []*backuppb.Pack
		for _, f := range append(l.Packs(), l.Metadata()...) {
			if !read[f.Name] {
				read[f.Name] = true
				unread = append(unread, f)
			}
			if !listed.Has(f.Name, f.Size) { // a restore goes by the listing
				damaged[f.Name] = fmt.Errorf("%s/%s is %w", repo, f.Name, backend.ErrDamaged)
			}
		}
		found, err := verifyFiles(ctx, repo, unread, func(n int) {
			v.Bytes += uint64(n)
			progress(n)
		})
		if err != nil {
			return v, err
		}
		maps.Copy(damaged, found)
		intact[c] = countIntact(l.Files, damaged)
	}
	for _, p := range points {
		if junk[p] != nil {
			v.Broken = append(v.Broken, p)
			damaged[p.Name()] = junk[p]
		} else if p.number < intact[p.chain] {
			v.Intact = append(v.Intact, p)
		} else {
			v.Broken = append(v.Broken, p)
		}
	}
	v.Damage = sortedErrors(damaged)
	return v, nil
}
