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

// StoreRestoredAt returns when the store that made the point had been restored or recovered, or the zero time.
func (p Point) StoreRestoredAt() time.Time {
	if p.chain.recovery == 0 {
		return time.Time{}
	}
	return time.UnixMicro(int64(p.chain.recovery))
}

// parsePoint is the inverse of Point.Name. It parses a name of the form
// "points/RECOVERY-START-PARENT/NUMBER-SERIAL-TIME". ok is false for the names of other files.
func parsePoint(name string, size int64) (p Point, ok bool) {
	var timestamp stamp
	spaceSeparated := strings.NewReplacer("/", " ", "-", " ").Replace(strings.TrimPrefix(name, pointsFolder))
	_, err := fmt.Sscanf(spaceSeparated, "%d %s %s %d %d %s",
		&p.chain.recovery, &p.chain.start, &p.chain.parent, &p.number, &p.serial, &timestamp)
	p.Time = timestamp.time()
	p.size = size
	return p, err == nil && p.Name() == name // the round trip rejects the near misses that Sscanf accepts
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

// SeparateUnreadable removes from a listing of restore points the files that cannot be read or decrypted, and returns
// their errors separately. Such a file is damaged, or was forged by somebody without the password.
//
// To save requests, it reads only the files that may be forged, and so can overlook damage in the others. The backup
// numbers its points without gaps. So a genuine point 5 proves that the backup wrote a point 4, and a sole file with
// that number need not be read.
func SeparateUnreadable(ctx context.Context, repo *backend.Backend,
	listed []Point) (remaining []Point, unreadable map[Point]error, _ error) {
	remaining = slices.Clone(listed)
	unreadable = map[Point]error{}
	tested := map[Point]bool{}

	// Once point 5 is removed, it no longer vouches for point 4. So repeat until a pass removes nothing.
	for {
		var untested []Point
		for _, point := range possiblyForged(remaining) {
			if !tested[point] {
				tested[point] = true
				untested = append(untested, point)
			}
		}
		failures, err := findUnreadable(ctx, repo, untested)
		if err != nil {
			return nil, nil, err
		}
		if len(failures) == 0 {
			return remaining, unreadable, nil
		}
		maps.Copy(unreadable, failures)
		remaining = slices.DeleteFunc(remaining, func(p Point) bool { return unreadable[p] != nil })
	}
}

// possiblyForged returns the entries in a listing of restore points that cannot be trusted without decrypting them.
// Anybody with write access to the bucket can add a file that is named like a restore point.
//
// The backup numbers the points of a chain (a full backup and its increments) without gaps. So if there is a point 5,
// the backup has written a point 4 too, and if only one file has the number 4, that file must be the backup's.
func possiblyForged(points []Point) (suspects []Point) {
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
		// The next point may be forged too. But the last point of a series is always a suspect, and the caller asks
		// again after removing a forgery. So a series of forgeries is exposed from its end.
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
	Files    []*backuppb.Point // the base first
	baseTime time.Time         // the time of the base
}

// lastFile returns the file of the point itself.
func (l *Loaded) lastFile() *backuppb.Point { return l.Files[len(l.Files)-1] }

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

// loadNewest loads the newest intact restore point, or returns nil if there is none. points is sorted, oldest first.
// damage says why newer points were skipped.
func loadNewest(ctx context.Context, repo *backend.Backend, points []Point,
	level detail) (_ *Loaded, damage []error, _ error) {
	chains := chainLoader{
		repo: repo, points: points, level: level, ends: lastPointPerChain(points), cache: map[chain]*Loaded{},
	}
	for _, point := range slices.Backward(points) { // point by point, because the chains of two writers can interleave
		// A point needs all earlier points of its chain (a full backup with its increments). Load the chain as far as
		// it is intact, and skip the point if it lies beyond the damage. Each chain is read only once.
		lastIntact, err := chains.lastIntactPoint(ctx, point.chain)
		if err != nil {
			return nil, nil, err
		}
		if lastIntact != nil && lastIntact.Point == point {
			return lastIntact, chains.damage, nil
		}
	}
	return nil, chains.damage, nil
}

// chainLoader loads chains of restore points on demand, each at most once.
type chainLoader struct {
	repo   *backend.Backend
	points []Point
	level  detail
	ends   map[chain]Point // the last listed point of each chain

	cache  map[chain]*Loaded // the results of lastIntactPoint, including nil
	damage []error           // one for each damaged chain
}

// lastIntactPoint loads a chain of restore points up to its first damaged file, and returns nil if no point is intact.
// Damage is no error, but is recorded in l.damage.
func (l *chainLoader) lastIntactPoint(ctx context.Context, id chain) (*Loaded, error) {
	if cached, ok := l.cache[id]; ok {
		return cached, nil
	}

	lastIntact, err := loadChain(ctx, l.repo, l.points, l.ends[id], l.level)
	if errors.Is(err, backend.ErrDamaged) { // loadChain has still returned the part before the damage
		l.damage = append(l.damage, err)
	} else if err != nil {
		return nil, err
	}
	l.cache[id] = lastIntact
	return lastIntact, nil
}

// lastPointPerChain returns the point with the highest number of each chain.
func lastPointPerChain(points []Point) map[chain]Point {
	ends := map[chain]Point{}
	for _, p := range points {
		if end, known := ends[p.chain]; !known || p.number > end.number {
			ends[p.chain] = p
		}
	}
	return ends
}

// loadChain loads the target restore point together with the points on which it builds. These form a chain: a full
// backup with the number 0, followed by increments up to target.number.
//
// If a missing or damaged file leaves a gap in the chain, loadChain returns backend.ErrDamaged. It then also returns
// the part before the gap, if there is one, because that part can still be restored.
func loadChain(ctx context.Context, repo *backend.Backend, all []Point, target Point, level detail) (*Loaded, error) {
	points := slices.DeleteFunc(slices.Clone(all), func(p Point) bool {
		return p.chain != target.chain || p.number > target.number
	})
	slices.SortStableFunc(points, func(a, b Point) int { return a.number - b.number })
	files, err := readPoints(ctx, repo, points, level)
	if err != nil {
		return nil, err
	}

	loaded := joinUpToGap(points, files)
	firstMissing := len(loaded.Files)
	if firstMissing > target.number {
		return loaded, nil
	}

	gapErr := fmt.Errorf("%s/%s/%06d-* is %w", repo, path.Dir(target.Name()), firstMissing, backend.ErrDamaged)
	if firstMissing == 0 {
		return nil, gapErr
	}
	return loaded, gapErr
}

// joinUpToGap collects the files of the restore points with the numbers 0, 1, 2 and so on, until a number has no
// readable file. points is sorted by number. files[i] is the content of points[i], or nil if that is unreadable.
func joinUpToGap(points []Point, files []*backuppb.Point) *Loaded {
	loaded := &Loaded{}
	for i, point := range points {
		// Do not stop at an unreadable file. It may be a forgery, followed by the real file with the same number.
		nextNumber := len(loaded.Files)
		if files[i] == nil || point.number != nextNumber {
			continue
		}
		loaded.Point = point
		loaded.Files = append(loaded.Files, files[i])
		loaded.baseTime = cmp.Or(loaded.baseTime, point.Time) // keeps the time of point 0
	}
	return loaded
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
			if errors.Is(err, backend.ErrDamaged) { // the backend reports a missing file as ErrDamaged too
				return nil
			}
			return err
		})
	}
	err := group.Wait()
	return files, err
}
