package backup

import (
	"cmp"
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

// Choose returns the restore point that matches a wish, and warnings about the choice. If that point is
// damaged, Choose falls back to an earlier one, unless the wish names the point.
func Choose(ctx context.Context, repo *backend.Backend, all []Point, wish Wish) (_ *Loaded, warnings []error, _ error) {
	if wish.Name != "" {
		point, err := loadNamed(ctx, repo, all, wish.Name)
		return point, nil, err
	}
	points, junk, err := Genuine(ctx, repo, all)
	if err != nil {
		return nil, nil, err
	}
	if len(points) == 0 {
		anyDamage := cmp.Or(slices.Collect(maps.Values(junk))...)
		return nil, nil, cmp.Or(anyDamage, ErrNoSuchPoint)
	}
	order, err := readSuccession(ctx, repo, points)
	if err != nil {
		return nil, nil, err
	}
	chosen, warnings, err := chooseUpTo(points, order, wish.At)
	if err != nil {
		return nil, nil, err
	}
	// Load the chosen point or, if it is damaged, the newest intact point before it.
	point, damage, err := Newest(ctx, repo, points[:slices.Index(points, chosen)+1])
	if err != nil || point == nil {
		return nil, nil, cmp.Or(err, cmp.Or(damage...), ErrNoSuchPoint)
	}
	// Also warn of the unreadable files that might have been a better choice.
	for _, p := range all {
		if junk[p] == nil {
			continue
		}
		newer := comparePoints(p, chosen) > 0 || p.Time.After(chosen.Time)
		fitsWish := wish.At.IsZero() || !p.Time.After(wish.At)
		if newer && fitsWish {
			damage = append(damage, junk[p])
		}
	}
	for _, d := range damage {
		warnings = append(warnings, fmt.Errorf("newer restore points are skipped, because %w", d))
	}
	return point, warnings, nil
}

// loadNamed loads the restore point with a short name.
func loadNamed(ctx context.Context, repo *backend.Backend, all []Point, name string) (*Loaded, error) {
	i := slices.IndexFunc(all, func(p Point) bool { return p.ShortName() == name })
	if i < 0 {
		return nil, ErrNoSuchPoint
	}
	point, err := load(ctx, repo, all, all[i], withBlocks)
	if err == nil && point.Point != all[i] {
		err = ErrNoSuchPoint // the named file is junk: load has found another point with its number
	}
	return point, err
}

// chooseUpTo returns the last point at or before limit. A zero limit means no limit. A lineage supersedes
// older lineages, unless they added points after it began.
func chooseUpTo(points []Point, order succession, limit time.Time) (_ Point, warnings []error, _ error) {
	if slices.ContainsFunc(points, Point.InFuture) {
		warnings = append(warnings, errors.New(
			"some restore points have a date in the future, so a clock is or was wrong"))
	}
	// youngest is the youngest lineage with a point up to the limit. The candidates are in the order of their lineages,
	// youngest first.
	var youngest, candidates []Point
	for _, lineage := range slices.Backward(lineages(points)) {
		for _, p := range lastUpTo(lineage, limit) {
			if youngest == nil {
				youngest = lineage
			}
			// The point after p is dated after the limit. If the youngest lineage supersedes that point, it was written
			// before a point that is dated up to the limit. Then a clock was wrong, and p may be what the user means.
			misdated := slices.ContainsFunc(lineage, func(later Point) bool {
				follows := later.serial > p.serial && !later.InFuture()
				return follows && order.supersedes(youngest[0], later)
			})
			if misdated || !order.supersedes(youngest[0], p) {
				candidates = append(candidates, p)
			}
		}
	}
	switch {
	case len(candidates) == 0:
		return Point{}, nil, ErrNoSuchPoint
	case len(candidates) == 1:
		return candidates[0], warnings, nil
	case sameLineage(candidates[0], candidates[1]) || order.supersedes(candidates[0], candidates[1]):
		return Point{}, nil, &AmbiguousError{"a clock was wrong, so several restore points fit that time", candidates}
	case len(candidates) == 2 && !limit.IsZero():
		ofCopy := candidates[0]
		ofOriginal := candidates[1]
		// If the original store wrote nothing while its restored copy was writing, the time identifies one lineage.
		if ofOriginal.Time.After(ofCopy.Time) && wroteAlone(youngest, points) {
			return ofOriginal, append(warnings, fmt.Errorf("this restore point is of the original store. "+
				"A restored copy had written to the backup before, up to restore point %s", ofCopy.ShortName())), nil
		}
	}
	return Point{}, nil, &AmbiguousError{"a store and its restored copy have both continued this backup", candidates}
}

// lastUpTo returns the last point of a lineage up to a limit. There are several if the clock has passed the limit more
// than once.
// For example, points dated 9:00, 11:00, 9:30 and 12:00 give 9:00 and 9:30 for the limit 10:00.
func lastUpTo(lineage []Point, limit time.Time) (last []Point) {
	if limit.IsZero() {
		return lineage[len(lineage)-1:]
	}
	// A date in the future is wrong, and does not show that the limit had passed.
	dated := slices.DeleteFunc(slices.Clone(lineage), func(p Point) bool { return p.InFuture() && p.Time.After(limit) })
	for i, p := range dated {
		nextFits := i+1 < len(dated) && !dated[i+1].Time.After(limit)
		if !p.Time.After(limit) && !nextFits {
			last = append(last, p)
		}
	}
	return last
}

// wroteAlone reports whether no other lineage has a point between the first and the last one of a lineage.
func wroteAlone(lineage, all []Point) bool {
	first := lineage[0]
	last := lineage[len(lineage)-1]
	return !slices.ContainsFunc(all, func(p Point) bool {
		isBetween := p.Time.After(first.Time) && !p.Time.After(last.Time)
		return isBetween && !sameLineage(p, first)
	})
}
