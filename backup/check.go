package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// Each check reads one in checkedShare packs, but at least leastChecked.
const (
	checkedShare = 100
	leastChecked = 8
)

// Checked is the result of a check.
type Checked struct {
	Damage     []error   // of the newest point; the next round replaces what is damaged
	MendedKeys []string  // key files that were damaged, and have been written again
	Pruned     int       // files
	Oldest     time.Time // of the points that remain
}

// CheckDue reports whether the repository should be checked (verified and pruned) before the next backup round. A check
// is normally due once per checkPeriod, and sooner after a failure.
func (w *Writer) CheckDue() bool {
	switch {
	case w.isCheckBackingOff():
		return false
	case w.failureCallsForCheck():
		return true
	case w.mustWriteFullPoint():
		return false // a routine check can wait until that restore point exists
	case w.chainEndsUnverified():
		return true // a check covers only the current chain of restore points, so this is the last chance
	default:
		return time.Since(w.verifiedAt).Abs() > w.checkPeriod() // Abs, because the clock may have been set back
	}
}

// isCheckBackingOff reports whether the last check of the repository began too recently for another attempt. A check
// downloads many files, so the pause grows with each failure.
func (w *Writer) isCheckBackingOff() bool {
	// The longest pause is an hour, with the usual period of a day.
	pause := ticks.Backoff{First: 30 * time.Second, Longest: w.checkPeriod() / 24}.After(w.checksInARow)
	return time.Since(w.checkBegan).Abs() < pause // the clock may have been set back
}

// failureCallsForCheck reports whether the repository should be checked ahead of schedule, because the last check or
// the last backup round has failed.
func (w *Writer) failureCallsForCheck() bool {
	lastCheckFailed := w.verifiedAt.Before(w.checkBegan) // only a check that passes advances verifiedAt
	if lastCheckFailed {
		return true
	}

	// A round may have failed for lack of space, which a check frees by pruning old restore points, if there are any.
	hasRestorePoint := !w.lastPoint.Time.IsZero()
	return w.lastRoundFailed && hasRestorePoint
}

// chainEndsUnverified reports whether the current chain of restore points is old enough to be replaced by a new chain,
// although no check has verified its last point yet.
func (w *Writer) chainEndsUnverified() bool {
	// A point with a wrong date in the future would look unverified after every check.
	hasUnverifiedPoint := w.verifiedAt.Before(w.lastPoint.Time) && !w.lastPoint.InFuture()
	return hasUnverifiedPoint && time.Since(w.lastFullPointTime()) >= w.checkPeriod()
}

func (w *Writer) checkPeriod() time.Duration { return min(day, w.keep/4) }

// check is the upkeep of a repository: it verifies one point, prunes, and renews locks. That can take hours.
//
// Invariant: a check has a copy of what its Writer knew at the beginning, and changes the Writer only in endCheck. So
// rounds may run meanwhile. For pruning, their points are like those of a second Writer.
type check struct {
	store           Store
	repo            *backend.Backend
	keep            time.Duration
	lastPoint       Point
	lastPointSeenAt time.Time
	packs           []*backuppb.Pack // only their names and sizes are read
	knownDamaged    bool             // the last point is known to need a damaged file
	lockRenewal     renewal

	Checked
	damagedFiles map[string]error // by the names of the files
	err          error
	passed       bool
}

// Check verifies the newest restore point, if there is one: all its files must exist, and its metadata and a sample of
// its packs must be readable. If Check finds no problem, it also deletes the expired parts of the backup.
func (w *Writer) Check(ctx context.Context) (Checked, error) {
	if w.lastPoint.Time.IsZero() {
		return Checked{}, nil
	}
	c := w.beginCheck()
	c.run(ctx)
	return w.endCheck(c)
}

// beginCheck records that a check of the repository begins, and returns the check with its own copy of the Writer's
// state. The caller runs the check, and then passes it to endCheck.
func (w *Writer) beginCheck() *check {
	w.checkBegan = time.Now()
	w.checking = true
	w.checksInARow++ // endCheck resets it after a success

	return &check{
		store:           w.store,
		repo:            w.repo,
		keep:            w.keep,
		lastPoint:       w.lastPoint,
		lastPointSeenAt: w.lastPointSeenAt,
		packs:           slices.Clone(w.catalog.packs),
		knownDamaged:    w.pointDamaged,
	}
}

// endCheck applies the results of a finished check to the Writer, and returns them. The Writer learns which object
// locks the check has renewed, and stops using the files that the check has found damaged.
func (w *Writer) endCheck(c *check) (Checked, error) {
	w.checking = false
	c.lockRenewal.record()
	if len(c.Damage) > 0 {
		w.dropDamaged(c.damagedFiles)
	}

	if c.passed {
		w.verifiedAt = time.Now()
		// Every failed backup round asks for another check. While rounds fail, keep the backoff, or the checks would
		// run back to back.
		if !w.lastRoundFailed {
			w.checksInARow = 0
		}
	}
	return c.Checked, c.err
}

// run verifies and prunes the repository and, if that has passed, renews the S3 object locks that are due. It leaves
// the outcome in c.err and c.passed.
func (c *check) run(ctx context.Context) {
	c.err = c.verifyAndPrune(ctx)
	if c.passed {
		c.err = c.lockRenewal.run(ctx, c.repo)
		c.passed = c.err == nil
	}
}

// verifyAndPrune repairs the repository's key files, and verifies the metadata of the last restore point and a sample
// of its packs. If all is well, it deletes the expired parts of the backup and sets c.passed. Damage is reported in
// c.Damage, not as an error.
func (c *check) verifyAndPrune(ctx context.Context) (err error) {
	if c.MendedKeys, err = c.repo.CheckIdentityAndMendKey(ctx, c.lastPoint.Name()); err != nil {
		return err
	}

	// backend.ErrHidden means that a listing has succeeded, but may be incomplete. Such a listing is good enough for
	// verifying, so that error is held back until it comes to pruning.
	packFiles, packsErr := c.repo.List(ctx, packsFolder)
	points, pointsErr := Points(ctx, c.repo)
	if err := cmp.Or(backend.IgnoreErrHidden(packsErr), backend.IgnoreErrHidden(pointsErr)); err != nil {
		return err
	}
	incompleteListingErr := cmp.Or(pointsErr, packsErr)

	metadata, err := c.verifyChain(ctx, points)
	if err != nil {
		return err
	}
	if err := c.findDamage(ctx, slices.Concat(c.sample(packFiles), metadata)); err != nil {
		return err
	}

	if incompleteListingErr != nil {
		return incompleteListingErr
	}
	if c.knownDamaged || len(c.Damage) > 0 { // damage that the Writer had found before, or that we have found
		return nil // do not prune, because the old points may be the only intact ones
	}
	remaining, pruned, err := c.prune(ctx, points, packFiles)
	if err != nil {
		return err
	}
	c.passed = true
	c.Pruned = pruned
	c.Oldest = c.oldestRestorableTime(ctx, remaining)
	return nil
}

// oldestRestorableTime returns how far back the sorted restore points reach: the time of the first readable base (a
// point that builds on no earlier point). It returns the zero time if there is no such base.
func (c *check) oldestRestorableTime(ctx context.Context, points []Point) time.Time {
	for _, point := range points {
		if point.IsBase() && c.decrypts(ctx, point) {
			return point.Time
		}
	}
	return time.Time{}
}

// verifyChain reads the restore point c.lastPoint and the earlier points on which it builds, and records damage in
// c.Damage. The points refer to further files with om's metadata. verifyChain returns the names and sizes of those
// files, for the caller to verify.
func (c *check) verifyChain(ctx context.Context, points []Point) (metadataFiles []*backuppb.Pack, _ error) {
	// The newest point must be loaded in any case, because that fails if another store has taken over the backup.
	newest, err := c.store.loadNewestAsOwner(ctx, c.repo, points, withoutBlocks)
	if err != nil {
		return nil, err
	}
	if newest != nil && newest.Name() == c.lastPoint.Name() { // the usual case, with nothing more to read
		return newest.Metadata(), nil
	}

	// Either c.lastPoint is damaged, or a newer point was added during this check. loadLastPoint records any damage in
	// c.Damage, and returns the part of the chain before the first damaged file.
	intactPart, err := c.loadLastPoint(ctx, points)
	if err != nil || intactPart == nil {
		return nil, err
	}
	return intactPart.Metadata(), nil
}

// loadLastPoint loads the restore point c.lastPoint with the earlier points on which it builds. A missing or damaged
// file is no error, but is recorded in c.Damage. The result is then the part before the damage, or nil.
func (c *check) loadLastPoint(ctx context.Context, listed []Point) (*Loaded, error) {
	i := slices.IndexFunc(listed, func(p Point) bool { return p.Name() == c.lastPoint.Name() })
	if i < 0 {
		c.Damage = append(c.Damage, fmt.Errorf("%s/%s is %w", c.repo, c.lastPoint.Name(), backend.ErrDamaged))
		return nil, nil
	}

	intactPart, err := loadChain(ctx, c.repo, listed, listed[i], withoutBlocks)
	if errors.Is(err, backend.ErrDamaged) {
		c.Damage = append(c.Damage, err)
		return intactPart, nil
	}
	return intactPart, err
}

// sample selects the pack files that the check downloads: a random share of c.packs, plus every pack that is absent
// from the listing of the repository, and therefore probably lost.
func (c *check) sample(listed backend.Files) (sample []*backuppb.Pack) {
	sampleSize := max(len(c.packs)/checkedShare, leastChecked)
	for drawn, i := range rand.Perm(len(c.packs)) {
		p := c.packs[i]
		if drawn < sampleSize || !listed.Has(p.Name, p.Size) {
			sample = append(sample, p)
		}
	}
	return sample
}

// findDamage downloads the files, and records those that are missing or damaged. It reads one file at a time, to leave
// memory and network bandwidth for the backup, which continues during the check.
func (c *check) findDamage(ctx context.Context, files []*backuppb.Pack) error {
	c.damagedFiles = map[string]error{}
	for _, f := range files {
		if _, err := c.repo.ReadAll(ctx, f.Name, int64(f.Size)); errors.Is(err, backend.ErrDamaged) {
			c.damagedFiles[f.Name] = err
		} else if err != nil {
			return err
		}
	}
	c.Damage = append(c.Damage, sortedErrors(c.damagedFiles)...)
	return nil
}
