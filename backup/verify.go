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
	w.forceFullPoint()
	w.newPacks = 0
	w.pointDamaged = true
}

// verifySuspectPacks keeps a restored store from building new restore points on damaged pack files.
//
// A restored store got its blocks from the backup. If it lacks a block, the likely cause is that the pack with that
// block could not be read. So each such pack is read once, and dropped from the catalog if it is damaged.
func (w *Writer) verifySuspectPacks(ctx context.Context) error {
	suspects := map[*backuppb.Pack]bool{}
	addSuspects := func(missing client.MissingObject) error {
		for stored := range w.catalog.pieces(missing.Container, missing.Local, missing.Local) { // a range of one block
			if !w.verifiedPacks[stored.pack] {
				suspects[stored.pack] = true
			}
		}
		return nil
	}
	objectsErr := w.store.Client.MissingObjects(ctx, addSuspects)
	pastErr := w.store.Client.MissingPastVersions(ctx, addSuspects)
	if err := cmp.Or(objectsErr, pastErr); err != nil {
		return err
	}

	ignoreProgress := func(int) {}
	damaged, err := verifyFiles(ctx, w.repo, slices.Collect(maps.Keys(suspects)), ignoreProgress)
	if len(damaged) > 0 { // also if an error has cut the verification short
		w.dropDamaged(damaged)
	}
	if err != nil {
		return err
	}
	maps.Copy(w.verifiedPacks, suspects) // whether intact or dropped, none of them needs to be read again
	return nil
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

// withoutForeign filters out the foreign files in a listing of restore points: files that somebody else has added to
// the repository. It returns the rest of the listing, and the read errors of the foreign files. The caller has already
// divided the listing into readable and unreadable points.
//
// An unreadable file is either foreign or a damaged point. The backup never uses a number twice in a chain of points.
// So the file is known to be foreign if a readable point has the same chain and number.
func withoutForeign(listing, readable []Point, unreadable map[Point]error) (rest []Point, foreignErrs []error) {
	for _, point := range listing {
		hasSameNumber := func(other Point) bool { return other.chain == point.chain && other.number == point.number }
		isForeign := unreadable[point] != nil && slices.ContainsFunc(readable, hasSameNumber)
		if isForeign {
			foreignErrs = append(foreignErrs, unreadable[point])
		} else {
			rest = append(rest, point)
		}
	}
	return rest, foreignErrs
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

// Verify reads every file that the restore points need, and reports which points can be restored. It calls progress
// with the size of each file.
func Verify(ctx context.Context, repo *backend.Backend, points []Point,
	progress func(bytes int)) (verdict Verdict, err error) {
	packFiles, err := repo.List(ctx, packsFolder)
	if err != nil {
		return verdict, err
	}

	// An unreadable file is either a broken point, or junk that somebody else has put there. Set the junk aside.
	readable, unreadable, err := SeparateUnreadable(ctx, repo, points)
	if err != nil {
		return verdict, err
	}
	points, verdict.Junk = withoutForeign(points, readable, unreadable)

	// In a chain, each point builds on the one before. Find out how far each chain is intact.
	checker := verifier{repo: repo, listing: packFiles, seen: map[string]bool{}, damaged: map[string]error{}}
	checker.progress = func(bytes int) {
		verdict.Bytes += uint64(bytes)
		progress(bytes)
	}
	intactLength := map[chain]int{}
	for _, last := range lastPointPerChain(points) {
		if intactLength[last.chain], err = checker.verifyChain(ctx, points, last); err != nil {
			return verdict, err
		}
	}

	for _, point := range points {
		switch {
		case unreadable[point] != nil:
			verdict.Broken = append(verdict.Broken, point)
			checker.damaged[point.Name()] = unreadable[point]
		case point.number < intactLength[point.chain]:
			verdict.Intact = append(verdict.Intact, point)
		default:
			verdict.Broken = append(verdict.Broken, point)
		}
	}
	verdict.Damage = sortedErrors(checker.damaged)
	return verdict, nil
}

// verifier holds what Verify has learned about the files of a repository.
type verifier struct {
	repo     *backend.Backend
	listing  backend.Files    // of the packs folder
	progress func(bytes int)  // is called for each file that was read
	seen     map[string]bool  // the names of the files that need not be read again
	damaged  map[string]error // by file name
}

// verifyChain reads the files of the chain of restore points that ends with last, and records damage in v.damaged. It
// returns how many points, counted from the start of the chain, can be restored.
func (v *verifier) verifyChain(ctx context.Context, points []Point, last Point) (intact int, _ error) {
	loaded, err := loadChain(ctx, v.repo, points, last, withBlocks)
	if errors.Is(err, backend.ErrDamaged) {
		// Whichever file err names, last cannot be restored. Go on with the points before the damage, which are in
		// loaded.
		v.damaged[last.Name()] = err
	} else if err != nil {
		return 0, err
	}
	if loaded == nil { // not even the first point could be loaded
		return 0, nil
	}

	var unread []*backuppb.Pack
	for _, file := range append(loaded.Packs(), loaded.Metadata()...) {
		if !v.seen[file.Name] { // chains share files
			v.seen[file.Name] = true
			unread = append(unread, file)
		}
		// A restore relies on the listing of the repository. So a file must be listed, even if it can be read by name.
		if !v.listing.Has(file.Name, file.Size) {
			v.damaged[file.Name] = fmt.Errorf("%s/%s is %w", v.repo, file.Name, backend.ErrDamaged)
		}
	}

	damaged, err := verifyFiles(ctx, v.repo, unread, v.progress)
	if err != nil {
		return 0, err
	}
	maps.Copy(v.damaged, damaged)
	return countIntact(loaded.Files, v.damaged), nil
}
