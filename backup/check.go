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

// CheckDue reports whether a check should begin before the next round. A check is due once a day, or four times
// per retention period if that is more often, and before a chain is replaced because of its age. A check is
// also due while rounds fail, because the repository may be full and need pruning.
func (w *Writer) CheckDue() bool {
	period := w.checkPeriod()
	pause := min(w.checkPause, period/24)       // at most an hour for a daily check
	if time.Since(w.checkBegan).Abs() < pause { // Abs, because the clock may have been set back
		return false
	}
	checkFailed := w.verifiedAt.Before(w.checkBegan)
	mayNeedPruning := w.lastRoundFailed && !w.lastPoint.Time.IsZero()
	if checkFailed || mayNeedPruning {
		return true
	}
	if w.header.Index == 0 { // there is no chain to continue, so a base comes first
		return false
	}
	hasUnverifiedPoint := w.verifiedAt.Before(w.lastPoint.Time) && !w.lastPoint.InFuture()
	chainEndsUnverified := hasUnverifiedPoint && time.Since(w.chainBegan()) >= period
	return chainEndsUnverified || time.Since(w.verifiedAt).Abs() > period
}

func (w *Writer) checkPeriod() time.Duration { return min(day, w.keep/4) }

// check is the upkeep of a repository: it verifies one point, prunes, and renews locks. That can take hours.
//
// Invariant: a check has a copy of what its Writer knew at the beginning, and changes the Writer only in endCheck. So
// rounds may run meanwhile. For pruning, their points are like those of a second Writer.
type check struct {
	store      Store
	repo       *backend.Backend
	keep       time.Duration
	lastPoint  Point
	knownSince time.Time
	packs      []*backuppb.Pack // only their names and sizes are read
	incomplete bool             // the last point is known to need a damaged file
	renewal    renewal

	Checked
	damaged map[string]error // by the names of the files
	err     error
	passed  bool
}

// Check verifies the newest point: that all its files exist, that its metadata can be
// read, and a sample of its packs. If nothing is damaged or hidden, it prunes the backup.
func (w *Writer) Check(ctx context.Context) (Checked, error) {
	if w.lastPoint.Time.IsZero() {
		return Checked{}, nil
	}
	c := w.beginCheck()
	c.run(ctx)
	return w.endCheck(c)
}

func (w *Writer) beginCheck() *check {
	w.checkBegan = time.Now()
	// Each check reads many packs, so the pause doubles until endCheck resets it after a success.
	w.checkPause = min(max(2*w.checkPause, 30*time.Second), day)
	w.checking = true
	return &check{store: w.store, repo: w.repo, keep: w.keep, lastPoint: w.lastPoint, knownSince: w.knownSince,
		packs: slices.Clone(w.catalog.packs), incomplete: w.pointDamaged}
}

// endCheck takes over the results of a check that has run.
func (w *Writer) endCheck(c *check) (Checked, error) {
	w.checking = false
	c.renewal.record()
	if len(c.Damage) > 0 {
		w.dropDamaged(c.damaged)
	}
	if c.passed {
		w.verifiedAt = time.Now()
		if !w.lastRoundFailed { // failing rounds make a check due all the time, so the pause must keep growing then
			w.checkPause = 0
		}
	}
	return c.Checked, c.err
}

func (c *check) run(ctx context.Context) {
	c.err = c.verifyAndPrune(ctx)
	if c.passed {
		c.err = c.renewal.run(ctx, c.repo)
		c.passed = c.err == nil
	}
}

// verifyAndPrune reads the metadata of the last point and a sample of its packs. It prunes, and sets c.passed, only if
// nothing is damaged or hidden.
func (c *check) verifyAndPrune(ctx context.Context) (err error) {
	if c.MendedKeys, err = c.repo.MendKey(ctx, c.lastPoint.Name()); err != nil {
		return err
	}
	files, packsErr := c.repo.List(ctx, packsFolder)
	points, pointsErr := Points(ctx, c.repo)
	if err := cmp.Or(backend.UnlessHidden(packsErr), backend.UnlessHidden(pointsErr)); err != nil {
		return err
	}
	metadata, err := c.verifyChain(ctx, points)
	if err == nil {
		err = c.findDamage(ctx, slices.Concat(c.sample(files), metadata))
	}
	// The errors of the listings can only be ErrHidden by now. Hidden files allow verifying, but not pruning.
	if err = cmp.Or(err, pointsErr, packsErr); err != nil {
		return err
	}
	if c.incomplete || len(c.Damage) > 0 {
		return nil // older points may be the last intact ones
	}
	points, pruned, err := c.prune(ctx, points, files)
	if err != nil {
		return err
	}
	c.passed = true
	c.Pruned = pruned
	if i := slices.IndexFunc(points, func(p Point) bool { return p.IsBase() && c.decrypts(ctx, p) }); i >= 0 {
		c.Oldest = points[i].Time
	}
	return nil
}

// verifyChain reads the Writer's last point and the earlier points of its chain. It records damage in c.Damage, and
// returns the metadata files of the intact points, for the caller to verify.
func (c *check) verifyChain(ctx context.Context, points []Point) ([]*backuppb.Pack, error) {
	newest, err := c.store.loadNewestAsOwner(ctx, c.repo, points, withoutBlocks)
	if err != nil {
		return nil, err
	}
	if newest != nil && newest.Name() == c.lastPoint.Name() {
		return newest.Metadata(), nil
	}
	// Our point is not the newest intact one: it is missing or damaged, or a round has added another meanwhile.
	own := slices.IndexFunc(points, func(p Point) bool { return p.Name() == c.lastPoint.Name() })
	if own < 0 {
		c.Damage = append(c.Damage, fmt.Errorf("%s/%s is %w", c.repo, c.lastPoint.Name(), backend.ErrDamaged))
		return nil, nil
	}
	intact, err := load(ctx, c.repo, points, points[own], withoutBlocks)
	if errors.Is(err, backend.ErrDamaged) {
		c.Damage = append(c.Damage, err)
	} else if err != nil {
		return nil, err
	}
	if intact == nil { // even the base is damaged
		return nil, nil
	}
	return intact.Metadata(), nil
}

// sample returns some random packs, and all that the listing lacks.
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

// findDamage notes which of the files are damaged. It reads one at a time, because rounds need the memory and the
// link too.
func (c *check) findDamage(ctx context.Context, files []*backuppb.Pack) error {
	c.damaged = map[string]error{}
	for _, f := range files {
		if _, err := c.repo.ReadAll(ctx, f.Name, int64(f.Size)); errors.Is(err, backend.ErrDamaged) {
			c.damaged[f.Name] = err
		} else if err != nil {
			return err
		}
	}
	c.Damage = append(c.Damage, sortedErrors(c.damaged)...)
	return nil
}
