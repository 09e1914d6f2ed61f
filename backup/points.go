// Package backup keeps a backup of a whole store in a folder or an S3 bucket, and serves its blocks
// while a store is restored from it. In this package, a point is a restore point, and repo is the backend of a
// backup repository. DESIGN.md describes the files, and why they can be pruned.
package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// The folders of a backup.
const (
	pointsFolder   = "points/"
	packsFolder    = "packs/"
	progressFolder = backend.Temporary
)

// parallel is how many small requests run at a time.
const parallel = 16

// stamp is a time in the name of a file. Stamps are sorted like their times.
type stamp string

const stampLayout = "20060102T150405.000000Z"

func stampOf(t time.Time) stamp { return stamp(t.UTC().Format(stampLayout)) }

// time returns the zero time if s is not a stamp.
func (s stamp) time() time.Time {
	t, _ := time.Parse(stampLayout, string(s))
	return t
}

// stampIn returns the start of the chain for which a pack or a progress file was written.
func stampIn(name string) stamp {
	_, rest, _ := strings.Cut(name, "/")
	s, _, _ := strings.Cut(rest, "/")
	return stamp(s)
}

// chain names a base and the points that continue it. Only one process writes to it.
type chain struct {
	recovery uint64 // of the store's metadata; all chains with the same recovery are a lineage
	start    stamp  // later than that of the parent, so it is no true time after a clock has been ahead
	parent   stamp  // start of the chain from which the base has its old packs; "first" if there was none
}

const noParent = "first"

// Point is a restore point: the state of the store at one time. It holds only what a listing of the files reveals.
type Point struct {
	Time   time.Time // by the clock of the writer, which may have been wrong
	serial uint64    // orders the points of a lineage; see Writer.nextPoint
	chain  chain
	number int   // within the chain; the base is 0
	size   int64 // of the file
}

// Name returns the name of the point's file.
func (p Point) Name() string {
	return fmt.Sprintf("%s%d-%s-%s/%06d-%d-%s", pointsFolder, p.chain.recovery, p.chain.start, p.chain.parent,
		p.number, p.serial, stampOf(p.Time))
}

// ShortName returns the name by which users choose the point.
func (p Point) ShortName() string {
	sum := sha256.Sum256([]byte(p.Name()))
	return fmt.Sprintf("%d-%x", p.serial, sum[:4])
}

// InFuture reports whether the point's time is more than clockSkew in the future.
func (p Point) InFuture() bool { return time.Until(p.Time) > clockSkew }

// comparePoints orders points by their lineages and serial numbers, regardless of their times.
func comparePoints(a, b Point) int {
	return cmp.Or(cmp.Compare(a.chain.recovery, b.chain.recovery), cmp.Compare(a.serial, b.serial),
		cmp.Compare(a.chain.start, b.chain.start), a.number-b.number)
}

// IsBase reports whether the point begins a chain.
func (p Point) IsBase() bool { return p.number == 0 }

// Recovery returns when the store that made the point had been restored or recovered, or the zero time.
func (p Point) Recovery() time.Time {
	if p.chain.recovery == 0 {
		return time.Time{}
	}
	return time.UnixMicro(int64(p.chain.recovery))
}

// parsePoint is the inverse of Point.Name. ok is false for the names of other files.
func parsePoint(name string, size int64) (p Point, ok bool) {
	var at stamp
	fields := strings.NewReplacer("/", " ", "-", " ").Replace(strings.TrimPrefix(name, pointsFolder))
	_, err := fmt.Sscanf(fields, "%d %s %s %d %d %s", &p.chain.recovery, &p.chain.start, &p.chain.parent, &p.number,
		&p.serial, &at)
	p.Time = at.time()
	p.size = size
	return p, err == nil && p.Name() == name
}

// Points lists the restore points of a backup, newest last. The points of a restored store come after all points of its
// original. If the listing may be incomplete, Points returns the visible points together with backend.ErrHidden.
func Points(ctx context.Context, repo *backend.Backend) ([]Point, error) {
	files, err := repo.List(ctx, pointsFolder)
	return pointsAmong(files), err
}

// pointsAmong returns the restore points in a listing, newest last.
func pointsAmong(files backend.Files) (points []Point) {
	for name, versionSizes := range files {
		if point, ok := parsePoint(name, sizeHint(versionSizes)); ok {
			points = append(points, point)
		}
	}
	slices.SortFunc(points, comparePoints)
	return points
}

// sizeHint returns the size with which to read a listed file. A file has several S3 versions if somebody else has
// overwritten it. Any of their sizes will do, because the backend tries every version if its first read fails. The
// smallest size keeps that first read cheap.
func sizeHint(versionSizes []int64) int64 { return slices.Min(versionSizes) }

// Genuine filters out the files that are named like restore points, but cannot be read or decrypted. Such a file is
// damaged, or was added by somebody without the password. junk holds the error for each such file.
//
// To save requests, Genuine reads only the files that suspectPoints selects.
func Genuine(ctx context.Context, repo *backend.Backend, points []Point) (_ []Point, junk map[Point]error, _ error) {
	points = slices.Clone(points)
	junk = map[Point]error{}
	tested := map[Point]bool{}

	// Removing a file can make the point before it a suspect, so repeat until no more junk is found.
	for {
		var untested []Point
		for _, point := range suspectPoints(points) {
			if !tested[point] {
				tested[point] = true
				untested = append(untested, point)
			}
		}
		unreadable, err := findUnreadable(ctx, repo, untested)
		if err != nil {
			return nil, nil, err
		}
		if len(unreadable) == 0 {
			return points, junk, nil
		}
		maps.Copy(junk, unreadable)
		points = slices.DeleteFunc(points, func(p Point) bool { return junk[p] != nil })
	}
}

// suspectPoints returns the restore points that must be read to tell whether they are real.
//
// A writer numbers the points of a chain without gaps. So if there is a point 5, a point 4 was written too, and if only
// one file has the number 4, that file is trusted. All other files are suspects.
func suspectPoints(points []Point) (suspects []Point) {
	type position struct {
		chain  chain
		number int
	}
	filesAt := map[position]int{}
	for _, point := range points {
		filesAt[position{point.chain, point.number}]++
	}

	for _, point := range points {
		isUnique := filesAt[position{point.chain, point.number}] == 1
		hasNext := filesAt[position{point.chain, point.number + 1}] > 0
		if !isUnique || !hasNext {
			suspects = append(suspects, point)
		}
	}
	return suspects
}

// findUnreadable tries to decrypt the beginning of each restore point's file. It returns the errors of the files that
// are damaged, or that the bucket refuses to serve. Any other error, such as an outage, fails the call.
func findUnreadable(ctx context.Context, repo *backend.Backend, points []Point) (map[Point]error, error) {
	const firstSegment = 0
	var mu sync.Mutex
	unreadable := map[Point]error{}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for _, point := range points {
		group.Go(func() error {
			_, err := repo.Read(ctx, point.Name(), point.size, firstSegment)
			mu.Lock()
			defer mu.Unlock()
			if errors.Is(err, backend.ErrDamaged) || errors.Is(err, backend.ErrRefused) {
				unreadable[point] = err
				return nil
			}
			return err
		})
	}
	err := group.Wait()
	return unreadable, err
}

// Loaded is a point with the files that it consists of.
type Loaded struct {
	Point
	Files []*backuppb.Point // the base first
	began time.Time         // the time of the base
}

// own returns the file of the point itself.
func (l *Loaded) own() *backuppb.Point { return l.Files[len(l.Files)-1] }

// Packs returns the packs that have the blocks of the point.
func (l *Loaded) Packs() (packs []*backuppb.Pack) {
	for _, f := range l.Files {
		packs = append(packs, f.Packs...)
	}
	return packs
}

// Metadata returns the files that hold om's metadata, apart from the metadata stored in the point files.
func (l *Loaded) Metadata() (files []*backuppb.Pack) {
	for _, f := range l.Files {
		files = append(files, f.Metadata...)
	}
	return files
}

// Newest returns the last of the points that can be read, or nil. damage says why later ones were skipped.
func Newest(ctx context.Context, repo *backend.Backend, points []Point) (newest *Loaded, damage []error, err error) {
	return loadNewest(ctx, repo, points, withBlocks)
}

// loadNewest loads the newest intact restore point among the sorted points, or returns nil if there is none. damage
// says why newer points were skipped.
//
// Points form chains, in which each point builds on the one before. So a chain is intact only up to its first damaged
// file.
func loadNewest(ctx context.Context, repo *backend.Backend, points []Point,
	level detail) (_ *Loaded, damage []error, _ error) {
	ends := chainEnds(points)
	lastIntactOf := map[chain]*Loaded{} // nil for a chain without an intact point
	for _, point := range slices.Backward(points) {
		if _, tried := lastIntactOf[point.chain]; !tried {
			loaded, err := loadChain(ctx, repo, points, ends[point.chain], level)
			if errors.Is(err, backend.ErrDamaged) {
				damage = append(damage, err)
			} else if err != nil {
				return nil, nil, err
			}
			lastIntactOf[point.chain] = loaded
		}

		// Chains can overlap in time. If this chain is intact only up to an older point, keep walking until that point
		// comes up, because another chain may have an intact point in between.
		if lastIntact := lastIntactOf[point.chain]; lastIntact != nil && lastIntact.Point == point {
			return lastIntact, damage, nil
		}
	}
	return nil, damage, nil
}

// chainEnds returns the point with the highest number of each chain.
func chainEnds(points []Point) map[chain]Point {
	ends := map[chain]Point{}
	for _, p := range points {
		if end, known := ends[p.chain]; !known || p.number > end.number {
			ends[p.chain] = p
		}
	}
	return ends
}

// loadChain loads the restore point last with all points on which it builds: those of the same chain with the numbers 0
// to last.number.
//
// If one of them is missing or damaged, loadChain returns backend.ErrDamaged together with the last point before the
// gap, or nil if there is none.
func loadChain(ctx context.Context, repo *backend.Backend, all []Point, last Point, level detail) (*Loaded, error) {
	points := slices.DeleteFunc(slices.Clone(all), func(p Point) bool {
		return p.chain != last.chain || p.number > last.number
	})
	slices.SortStableFunc(points, func(a, b Point) int { return a.number - b.number })
	files, err := readPoints(ctx, repo, points, level)
	if err != nil {
		return nil, err
	}

	// Take one readable file for each number. Anybody with access to the bucket can add a bogus file with the number of
	// a real point, so an unreadable file matters only if it leaves a gap.
	loaded := &Loaded{}
	nextNumber := 0
	for i, point := range points {
		if files[i] != nil && point.number == nextNumber {
			loaded.Point = point
			loaded.Files = append(loaded.Files, files[i])
			loaded.began = cmp.Or(loaded.began, point.Time)
			nextNumber++
		}
	}
	if nextNumber > last.number {
		return loaded, nil
	}

	gapErr := fmt.Errorf("%s/%s/%06d-* is %w", repo, path.Dir(last.Name()), nextNumber, backend.ErrDamaged)
	if nextNumber == 0 {
		return nil, gapErr
	}
	return loaded, gapErr
}

// readPoints reads the files of restore points in parallel, and returns them in the same order. A missing or damaged
// file is no error, and leaves its entry nil.
func readPoints(ctx context.Context, repo *backend.Backend, points []Point, level detail) ([]*backuppb.Point, error) {
	files := make([]*backuppb.Point, len(points))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, point := range points {
		group.Go(func() (err error) {
			files[i], err = readPoint(ctx, repo, point.Name(), point.size, level)
			if errors.Is(err, backend.ErrDamaged) {
				return nil
			}
			return err
		})
	}
	err := group.Wait()
	return files, err
}
