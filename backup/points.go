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
	for name, sizes := range files {
		if p, ok := parsePoint(name, slices.Min(sizes)); ok {
			points = append(points, p)
		}
	}
	slices.SortFunc(points, comparePoints)
	return points
}

// Genuine filters out files that are named like restore points but cannot be read or decrypted. junk
// holds the error for each such file. To save requests, a point is accepted without being read if its
// number is unique within its chain and the chain has a point with the next number.
func Genuine(ctx context.Context, repo *backend.Backend, points []Point) (_ []Point, junk map[Point]error, _ error) {
	var mu sync.Mutex
	points = slices.Clone(points)
	junk = map[Point]error{}
	read := map[Point]bool{}
	// A point may have been accepted only because junk follows it. So repeat until no more junk is found.
	for {
		numbered := map[Point]int{} // how many files have each chain and number
		for _, p := range points {
			numbered[Point{chain: p.chain, number: p.number}]++
		}
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(parallel)
		for _, p := range points {
			alone := numbered[Point{chain: p.chain, number: p.number}] == 1
			isContinued := numbered[Point{chain: p.chain, number: p.number + 1}] > 0
			accepted := alone && isContinued
			if read[p] || accepted {
				continue
			}
			read[p] = true
			g.Go(func() error {
				_, err := repo.Read(ctx, p.Name(), p.size, 0)
				mu.Lock()
				defer mu.Unlock()
				if errors.Is(err, backend.ErrDamaged) || errors.Is(err, backend.ErrRefused) {
					junk[p] = err
					return nil
				}
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return nil, nil, err
		}
		before := len(points)
		points = slices.DeleteFunc(points, func(p Point) bool { return junk[p] != nil })
		if len(points) == before {
			return points, junk, nil
		}
	}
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

// loadNewest implements Newest. It loads each chain at most once, as far as the chain is intact.
func loadNewest(ctx context.Context, repo *backend.Backend, points []Point,
	d detail) (_ *Loaded, damage []error, _ error) {
	tried := map[chain]*Loaded{}
	ends := chainEnds(points)
	for _, p := range slices.Backward(points) {
		l, known := tried[p.chain]
		if !known {
			var err error
			l, err = load(ctx, repo, points, ends[p.chain], d)
			if errors.Is(err, backend.ErrDamaged) { // l is the intact start of the chain, or nil
				damage = append(damage, err)
			} else if err != nil {
				return nil, nil, err
			}
			tried[p.chain] = l
		}
		if l != nil && l.Point == p { // p is the last intact point of its chain
			return l, damage, nil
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

// load reads the chain of a point up to that point. If a file is damaged, load returns backend.ErrDamaged
// together with the chain up to the preceding point, or nil if there is none.
func load(ctx context.Context, repo *backend.Backend, all []Point, last Point, d detail) (*Loaded, error) {
	points := slices.DeleteFunc(slices.Clone(all), func(p Point) bool {
		return p.chain != last.chain || p.number > last.number
	})
	slices.SortStableFunc(points, func(a, b Point) int { return a.number - b.number })
	files := make([]*backuppb.Point, len(points))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for i, p := range points {
		g.Go(func() (err error) {
			files[i], err = readPoint(ctx, repo, p.Name(), p.size, d)
			if errors.Is(err, backend.ErrDamaged) {
				return nil // somebody else may have added this file; it matters only if it leaves a gap in the chain
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	// Take one readable file for each number, from the base up to the first gap.
	l := &Loaded{}
	for i, p := range points {
		if files[i] != nil && p.number == len(l.Files) {
			l.Point = p
			l.Files = append(l.Files, files[i])
			l.began = cmp.Or(l.began, p.Time)
		}
	}
	if len(l.Files) > last.number {
		return l, nil
	}
	err := fmt.Errorf("%s/%s/%06d-* is %w", repo, path.Dir(last.Name()), len(l.Files), backend.ErrDamaged)
	if l.Files == nil {
		return nil, err
	}
	return l, err
}
