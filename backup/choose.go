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
// damaged, Choose falls back to an earlier one, unless the wish names the point. listed is the result of Points.
func Choose(ctx context.Context, repo *backend.Backend, listed []Point,
	wish Wish) (_ *Loaded, warnings []error, _ error) {
	if wish.Name != "" {
		point, err := loadNamed(ctx, repo, listed, wish.Name)
		return point, nil, err
	}

	readable, unreadable, err := SeparateUnreadable(ctx, repo, listed)
	if err != nil {
		return nil, nil, err
	}
	if len(readable) == 0 {
		return nil, nil, noPointError(slices.Collect(maps.Values(unreadable)))
	}
	bestMatch, warnings, err := chooseByTime(ctx, repo, readable, wish.At)
	if err != nil {
		return nil, nil, err
	}
	loaded, damage, err := loadOrFallBack(ctx, repo, readable, bestMatch)
	if err != nil {
		return nil, nil, err
	}

	// Tell the user about each damaged file that may have cost them a better restore point.
	for _, point := range listed {
		if unreadable[point] != nil && wish.mightPrefer(point, bestMatch) {
			damage = append(damage, unreadable[point])
		}
	}
	for _, cause := range damage {
		warnings = append(warnings, fmt.Errorf("newer restore points are skipped, because %w", cause))
	}
	return loaded, warnings, nil
}

// chooseByTime returns the last restore point at or before limit, or the last of all if limit is zero.
func chooseByTime(ctx context.Context, repo *backend.Backend, points []Point,
	limit time.Time) (_ Point, warnings []error, _ error) {
	// A store and its restored copies may share the backup. Their clocks can be wrong, so also read what the points
	// record about the order in which they were written.
	order, err := readSuccession(ctx, repo, points)
	if err != nil {
		return Point{}, nil, err
	}
	return chooseUpTo(points, order, limit)
}

// loadOrFallBack loads the target restore point or, if that is damaged, the last intact point before it in points.
// damage holds the reasons for falling back.
func loadOrFallBack(ctx context.Context, repo *backend.Backend, points []Point,
	target Point) (_ *Loaded, damage []error, _ error) {
	upToTarget := points[:slices.Index(points, target)+1]
	loaded, damage, err := Newest(ctx, repo, upToTarget)
	if err != nil {
		return nil, nil, err
	}
	if loaded == nil {
		return nil, nil, noPointError(damage)
	}
	return loaded, damage, nil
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

// chooseUpTo returns the last restore point at or before limit. A zero limit means no limit. order says where each
// restored copy of the store took over from its predecessors.
//
// Several points can claim to be the last if a clock was wrong, or if a store and its restored copy have both written
// to the backup. Unless the copy was a mere test, chooseUpTo then returns an AmbiguousError, so that the user can pick.
func chooseUpTo(points []Point, order succession, limit time.Time) (_ Point, warnings []error, _ error) {
	if slices.ContainsFunc(points, Point.InFuture) {
		warnings = append(warnings, errors.New(
			"some restore points have a date in the future, so a clock is or was wrong"))
	}

	candidates := candidatesUpTo(points, order, limit)
	switch {
	case len(candidates) == 0:
		return Point{}, nil, ErrNoSuchPoint
	case len(candidates) == 1:
		return candidates[0], warnings, nil
	case order.blamesClock(candidates):
		return Point{}, nil, &AmbiguousError{"a clock was wrong, so several restore points fit that time", candidates}
	}

	// Two stores have written. If the original carried on after the copy had stopped, somebody was only rehearsing a
	// restore, and the user must mean the original.
	if ofOriginal, ofCopy, ok := findEndedRehearsal(candidates, points, limit); ok {
		return ofOriginal, append(warnings, fmt.Errorf("this restore point is of the original store. "+
			"A restored copy had written to the backup before, up to restore point %s", ofCopy.ShortName())), nil
	}
	return Point{}, nil, &AmbiguousError{"a store and its restored copy have both continued this backup", candidates}
}

// blamesClock reports whether several restore points fit one time because a clock was wrong, rather than because two
// stores wrote side by side. The clock is to blame if the points belong to a single history: they are from the same
// store, or one's store has replaced the other's. The user is given only one reason, so one pair is examined.
func (s succession) blamesClock(candidates []Point) bool {
	return sameLineage(candidates[0], candidates[1]) || s.wasRestoredAfter(candidates[0], candidates[1])
}

// findEndedRehearsal reports whether two stores have written to the backup only because an operator rehearsed a
// restore. In a rehearsal, the original store pauses, a restored copy writes alone for a while, and then the original
// carries on.
//
// candidates holds each store's last restore point up to limit, youngest store first. all holds every point in the
// backup. ofOriginal and ofCopy say which candidate belongs to which store.
func findEndedRehearsal(candidates, all []Point, limit time.Time) (ofOriginal, ofCopy Point, ok bool) {
	// A rehearsal is recognized by dates, so the test applies only if the user has chosen by date too.
	if limit.IsZero() {
		return Point{}, Point{}, false
	}
	if len(candidates) != 2 { // a rehearsal involves just one original and one copy
		return Point{}, Point{}, false
	}
	ofCopy = candidates[0]
	ofOriginal = candidates[1]

	allOfCopy := youngestLineageUpTo(all, limit) // all points of the younger store, which is the copy
	originalCarriedOn := ofOriginal.Time.After(ofCopy.Time)
	return ofOriginal, ofCopy, originalCarriedOn && wroteAlone(allOfCopy, all)
}

// candidatesUpTo returns the restore points that a user may mean by "the last point up to limit".
//
// There can be several, because a store and its restored copy can share a backup, each with its own series of points (a
// lineage). Each lineage offers its last point up to limit. An older store's point is left out if the youngest store
// had certainly taken over by then.
func candidatesUpTo(points []Point, order succession, limit time.Time) (candidates []Point) {
	youngest := youngestLineageUpTo(points, limit)
	if youngest == nil {
		return nil
	}
	for _, lineage := range slices.Backward(lineages(points)) { // the candidates of younger stores come first
		// This is a single point, unless the store's clock was set back and has passed limit more than once.
		for _, point := range lastUpTo(lineage, limit) {
			if !order.rulesOut(youngest[0], point, lineage) { // any of its points can represent the youngest store
				candidates = append(candidates, point)
			}
		}
	}
	return candidates
}

// youngestLineageUpTo returns all restore points of the youngest lineage that had begun by the time limit, or nil if
// none had. A lineage is the series of points that one store has written, and each restore begins a new lineage.
func youngestLineageUpTo(points []Point, limit time.Time) []Point {
	for _, lineage := range slices.Backward(lineages(points)) { // youngest first
		if len(lastUpTo(lineage, limit)) > 0 {
			return lineage
		}
	}
	return nil
}

// rulesOut decides between an old store and its restored copy when a user asks for the state at some time T. It reports
// whether the copy had certainly replaced the old store by then.
//
// old is the old store's last restore point before T, and oldLineage holds all points of that store. ofCopy is any
// point of the copy. The caller has checked that, by its own clock, the copy was already writing before T.
func (s succession) rulesOut(ofCopy, old Point, oldLineage []Point) bool {
	if !s.wasRestoredAfter(ofCopy, old) {
		return false // nothing shows that old was written before the restore
	}

	// The points that follow old are dated after T. If one of them already existed when the copy was restored, the old
	// store's clock puts the restore after T, and the copy's clock puts it before T. We cannot tell which is right.
	clocksDisagree := s.wasRestoredAfterLaterPoint(ofCopy, oldLineage, old)
	return !clocksDisagree
}

// wasRestoredAfterLaterPoint reports whether the store that wrote young was restored after any of the points that
// follow old in oldLineage. Points with a date in the future are ignored, as in lastUpTo.
func (s succession) wasRestoredAfterLaterPoint(young Point, oldLineage []Point, old Point) bool {
	return slices.ContainsFunc(oldLineage, func(point Point) bool {
		follows := point.serial > old.serial && !point.InFuture()
		return follows && s.wasRestoredAfter(young, point)
	})
}

// lastUpTo returns the last restore point at or before limit. lineage holds the points of one store, in the order of
// writing. A zero limit selects the final point.
//
// A clock that is set back can pass the limit again, and each pass yields a result. For example, points dated 9:00,
// 11:00, 9:30 and 12:00 give 9:00 and 9:30 for the limit 10:00.
func lastUpTo(lineage []Point, limit time.Time) (last []Point) {
	if limit.IsZero() {
		return lineage[len(lineage)-1:]
	}
	afterLimit := func(p Point) bool { return p.Time.After(limit) }

	// A date in the future is certainly wrong, so it must not count as passing the limit. But such a point stays
	// eligible if the user has asked for an even later time.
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
