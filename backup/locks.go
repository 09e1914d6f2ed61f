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

// forgetForeignLocks marks all packs as unlocked if the backup has been copied here from another bucket. The catalog
// records until when each pack is under S3 object lock, but copies do not inherit those locks.
//
// Copied files get new S3 version ids. So the bucket is recognized by the version id of one file, the repository's key
// file, which the Writer remembers in w.keyVersion.
func (w *Writer) forgetForeignLocks(ctx context.Context) error {
	versionIDs, err := w.repo.EnsureKeyVersions(ctx)
	if err != nil {
		return err
	}
	if sameBucket := slices.Contains(versionIDs, w.keyVersion); sameBucket {
		return nil
	}

	for _, pack := range w.catalog.packs {
		pack.LockedUntilNs = 0
	}
	if len(versionIDs) > 0 {
		w.keyVersion = versionIDs[0]
	}
	return nil
}

// renewLocks extends the S3 object locks of the repository's key file and of the given data files (packs). A new full
// restore point reuses these old files, so they must stay locked for as long as the point is kept. Usually few packs
// are due, because the daily check renews their locks ahead of time.
func (w *Writer) renewLocks(ctx context.Context, packs []*backuppb.Pack) error {
	if !w.hasLocks {
		return nil
	}
	// dueLocks relies on the recorded lock times, which are wrong if the backup was copied from another bucket.
	if err := w.forgetForeignLocks(ctx); err != nil {
		return err
	}

	const noLookahead = 0
	due := w.dueLocks(packs, noLookahead)
	defer due.record() // even after an error, some locks may have been extended
	keyErr := w.repo.LockKey(ctx, due.until)
	packsErr := due.run(ctx, w.repo)
	return cmp.Or(keyErr, packsErr)
}

// renewal extends the locks of some packs.
type renewal struct {
	until time.Time
	packs []*backuppb.Pack
	done  []bool // for each pack
}

// dueLocks selects the packs whose S3 object locks are due for renewal now, or will be within lookahead. The caller
// runs the returned renewal.
//
// A fresh lock lasts two retention periods (w.keep), and is due once half a period of it has been used up. With a
// retention of 30 days, a lock is set to 60 days, and renewed when fewer than 45 are left. Those 45 days cover the time
// until the next renewal, plus the retention of the restore points that are written until then.
func (w *Writer) dueLocks(packs []*backuppb.Pack, lookahead time.Duration) renewal {
	if !w.hasLocks {
		return renewal{}
	}
	freshExpiry := w.lockUntil()
	requiredExpiry := freshExpiry.Add(-w.keep / 2).Add(lookahead)

	due := renewal{until: freshExpiry}
	for _, pack := range packs {
		if pack.LockedUntilNs < requiredExpiry.UnixNano() {
			due.packs = append(due.packs, pack)
			due.done = append(due.done, false)
		}
	}
	return due
}

// run extends the object locks of r.packs in the repository, and notes each success in r.done. It does not modify the
// packs, because the Writer may be using them concurrently. renewal.record updates them afterwards.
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
