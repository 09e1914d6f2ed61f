package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
)

// Wish says which restore point a user wants. The zero value stands for the newest one.
type Wish struct {
	Name string    // see Point.ShortName
	At   time.Time // the last point up to this time
}

// AmbiguousError says that several points fit a Wish.
type AmbiguousError struct {
	Reason     string
	Candidates []Point
}

func (e *AmbiguousError) Error() string { return e.Reason }

// ErrNoSuchPoint says that no point fits a Wish.
var ErrNoSuchPoint = errors.New("the backup has no such restore point")

// Choose loads the restore point that matches the user's wish, and returns warnings about the choice. If that point is
// damaged, Choose falls back to an earlier one, unless the wish names the point. all is the result of Points.
func Choose(ctx context.Context, repo *backend.Backend, all []Point, wish Wish) (_ *Loaded, warnings []error, _ error) {
	if wish.Name != "" {
		point, err := loadNamed(ctx, repo, all, wish.Name)
		return point, nil, err
	}

	// Set aside the files that are named like restore points, but cannot be read.
	points, unreadable, err := Genuine(ctx, repo, all)
	if err != nil {
		return nil, nil, err
	}
	if len(points) == 0 {
		return nil, nil, noPointError(slices.Collect(maps.Values(unreadable)))
	}

	// A store and its restored copies may share the backup, so the choice depends on whose points replace whose.
	order, err := readSuccession(ctx, repo, points)
	if err != nil {
		return nil, nil, err
	}
	chosen, warnings, err := chooseUpTo(points, order, wish.At)
	if err != nil {
		return nil, nil, err
	}

	// Load the chosen point or, if it is damaged, the newest intact point before it.
	upToChosen := points[:slices.Index(points, chosen)+1]
	loaded, readErrs, err := Newest(ctx, repo, upToChosen)
	if err != nil {
		return nil, nil, err
	}
	if loaded == nil {
		return nil, nil, noPointError(readErrs)
	}

	for _, point := range all {
		if unreadable[point] != nil && wish.mightPrefer(point, chosen) {
			readErrs = append(readErrs, unreadable[point])
		}
	}
	for _, readErr := range readErrs {
		warnings = append(warnings, fmt.Errorf("newer restore points are skipped, because %w", readErr))
	}
	return loaded, warnings, nil
}

// noPointError explains why no restore point was found: with the first read error, or else with ErrNoSuchPoint.
func noPointError(readErrs []error) error {
	if len(readErrs) > 0 {
		return readErrs[0]
	}
	return ErrNoSuchPoint
}

// mightPrefer reports whether other might match the wish better than chosen, because it is newer and still within the
// requested time.
func (w Wish) mightPrefer(other, chosen Point) bool {
	// The sort order of points ignores their dates, so the two can disagree. Either one counts.
	newer := comparePoints(other, chosen) > 0 || other.Time.After(chosen.Time)
	withinTime := w.At.IsZero() || !other.Time.After(w.At)
	return newer && withinTime
}

// loadNamed loads the restore point whose ShortName is name.
func loadNamed(ctx context.Context, repo *backend.Backend, all []Point, name string) (*Loaded, error) {
	i := slices.IndexFunc(all, func(p Point) bool { return p.ShortName() == name })
	if i < 0 {
		return nil, ErrNoSuchPoint
	}
	named := all[i]

	loaded, err := loadChain(ctx, repo, all, named, withBlocks)
	if err != nil {
		return loaded, err
	}
	// If several files claim the same position in a chain of points, loadChain takes the file that decrypts. If that is
	// another file, the named file only looks like a restore point.
	if loaded.Point != named {
		return loaded, ErrNoSuchPoint
	}
	return loaded, nil
}

// chooseUpTo returns the last restore point at or before limit. A zero limit means no limit.
//
// Several points can be "the last" if a clock was wrong, or if a store and its restored copy have both written to the
// backup, each its own series of points (a lineage). Then the result is usually an AmbiguousError.
func chooseUpTo(points []Point, order succession, limit time.Time) (_ Point, warnings []error, _ error) {
	if slices.ContainsFunc(points, Point.InFuture) {
		warnings = append(warnings, errors.New(
			"some restore points have a date in the future, so a clock is or was wrong"))
	}

	candidates, youngestLineage := candidatesUpTo(points, order, limit)
	if len(candidates) == 0 {
		return Point{}, nil, ErrNoSuchPoint
	}
	if len(candidates) == 1 {
		return candidates[0], warnings, nil
	}

	// The first two candidates show the cause. If they are known to have been written one after the other, correct
	// dates would have left only one of them.
	writtenInSequence := sameLineage(candidates[0], candidates[1]) || order.supersedes(candidates[0], candidates[1])
	if writtenInSequence {
		return Point{}, nil, &AmbiguousError{"a clock was wrong, so several restore points fit that time", candidates}
	}

	// Two stores have written. A requested time still identifies one point if they took turns: the copy wrote alone for
	// a while, and then the original carried on.
	if len(candidates) == 2 && !limit.IsZero() {
		ofCopy := candidates[0] // the younger lineage comes first
		ofOriginal := candidates[1]
		if ofOriginal.Time.After(ofCopy.Time) && wroteAlone(youngestLineage, points) {
			return ofOriginal, append(warnings, fmt.Errorf("this restore point is of the original store. "+
				"A restored copy had written to the backup before, up to restore point %s", ofCopy.ShortName())), nil
		}
	}
	return Point{}, nil, &AmbiguousError{"a store and its restored copy have both continued this backup", candidates}
}

// candidatesUpTo returns the restore points that a user may mean by "the last point up to limit".
//
// Each restore of the store begins a new series of points (a lineage), which supersedes the points that exist by then.
// Every lineage contributes its last points up to limit, unless the youngest lineage supersedes them. The candidates of
// younger lineages come first. youngest is the youngest lineage that has a point up to limit.
func candidatesUpTo(points []Point, order succession, limit time.Time) (candidates, youngest []Point) {
	for _, lineage := range slices.Backward(lineages(points)) {
		for _, point := range lastUpTo(lineage, limit) {
			if youngest == nil {
				youngest = lineage
			}
			superseded := order.supersedes(youngest[0], point)
			// By the dates, the youngest lineage began before the limit, and this lineage went on after the limit. If
			// those later points are superseded too, the true order was the reverse, so the dates rule nothing out.
			clockWasWrong := order.supersedesAnyAfter(youngest[0], lineage, point)
			if !superseded || clockWasWrong {
				candidates = append(candidates, point)
			}
		}
	}
	return candidates, youngest
}

// supersedesAnyAfter reports whether young supersedes any of the restore points that follow old in oldLineage. Points
// with a date in the future are ignored, as in lastUpTo.
func (s succession) supersedesAnyAfter(young Point, oldLineage []Point, old Point) bool {
	return slices.ContainsFunc(oldLineage, func(point Point) bool {
		follows := point.serial > old.serial && !point.InFuture()
		return follows && s.supersedes(young, point)
	})
}

// lastUpTo returns each restore point that was the newest when the store's clock passed limit. lineage holds the points
// of one store, in the order of writing. A zero limit selects the final point.
//
// There is normally at most one result, but a clock that is set back can pass the limit again. For example, points
// dated 9:00, 11:00, 9:30 and 12:00 give 9:00 and 9:30 for the limit 10:00.
func lastUpTo(lineage []Point, limit time.Time) (last []Point) {
	if limit.IsZero() {
		return lineage[len(lineage)-1:]
	}
	afterLimit := func(p Point) bool { return p.Time.After(limit) }

	// A date in the future is certainly wrong, so it must not count as passing the limit.
	points := slices.DeleteFunc(slices.Clone(lineage), func(p Point) bool { return p.InFuture() && afterLimit(p) })
	for i, point := range points {
		if afterLimit(point) {
			continue
		}
		if i == len(points)-1 || afterLimit(points[i+1]) {
			last = append(last, point)
		}
	}
	return last
}

// wroteAlone reports whether a store had the backup to itself between its first and its last restore point, judging by
// the dates. lineage holds the restore points of that store, and all holds those of every store.
func wroteAlone(lineage, all []Point) bool {
	first := lineage[0]
	last := lineage[len(lineage)-1]
	return !slices.ContainsFunc(all, func(p Point) bool {
		isBetween := p.Time.After(first.Time) && !p.Time.After(last.Time)
		return isBetween && !sameLineage(p, first)
	})
}
