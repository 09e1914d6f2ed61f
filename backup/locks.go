package backup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// lockUntil returns until when a new file is locked, or the zero time.
func (w *Writer) lockUntil() time.Time {
	if !w.hasLocks {
		return time.Time{}
	}
	// Later points need the file too. The reserve of one retention period makes renewals rare.
	return time.Now().Add(2 * w.keep)
}

// forgetForeignLocks forgets the recorded locks of the packs if the backup was copied from another
// bucket, because the copies do not have those locks.
func (w *Writer) forgetForeignLocks(ctx context.Context) error {
	versions, err := w.repo.KeyVersions(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(versions, w.keyVersion) {
		return nil // this is the same bucket, because copied files get new version ids
	}
	for _, p := range w.catalog.packs {
		p.LockedUntilNs = 0
	}
	if len(versions) > 0 {
		w.keyVersion = versions[0]
	}
	return nil
}

// renewLocks makes sure that the key and the packs of a new base stay locked while the points of its chain are kept.
// In a continuous backup, the last check has normally left no pack to renew.
func (w *Writer) renewLocks(ctx context.Context, packs []*backuppb.Pack) error {
	if !w.hasLocks {
		return nil
	}
	if err := w.forgetForeignLocks(ctx); err != nil {
		return err
	}
	r := w.dueLocks(packs, 0)
	defer r.record()
	return cmp.Or(w.repo.LockKey(ctx, r.until), r.run(ctx, w.repo))
}

// renewal extends the locks of some packs.
type renewal struct {
	until time.Time
	packs []*backuppb.Pack
	done  []bool // for each pack
}

// dueLocks selects the packs whose locks must be extended for a base that is written up to the duration within from
// now. The caller runs the returned renewal.
func (w *Writer) dueLocks(packs []*backuppb.Pack, within time.Duration) renewal {
	r := renewal{until: w.lockUntil()}
	// A new lock lasts two retention periods. It is too short for a base once half a period has passed.
	needed := r.until.Add(within - w.keep/2)
	for _, p := range packs {
		if w.hasLocks && p.LockedUntilNs < needed.UnixNano() {
			r.packs = append(r.packs, p)
			r.done = append(r.done, false)
		}
	}
	return r
}

// run extends the locks in the repository. A round may run meanwhile.
func (r renewal) run(ctx context.Context, repo *backend.Backend) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for i, p := range r.packs {
		g.Go(func() error {
			err := repo.Lock(ctx, p.Name, r.until)
			r.done[i] = err == nil
			return err
		})
	}
	return g.Wait()
}

// record notes the new locks in the packs, for the next base.
func (r renewal) record() {
	for i, p := range r.packs {
		if r.done[i] {
			p.LockedUntilNs = max(p.LockedUntilNs, r.until.UnixNano())
		}
	}
}
