// A round shows only that its own files have arrived, and the round of an idle store shows nothing. So before the
// service calls the backup complete, it looks for the files that the newest point needs.

package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// listedPerRound is how many files a round lists on average at most. S3 charges one request for each thousand.
const listedPerRound = 5000

// finalListingTimeout is how long a shutdown may spend on listing a large repository.
const finalListingTimeout = lastRoundTimeout / 3

// errUnlisted means that a file exists, but that a restore would not find it.
var errUnlisted = errors.New("the repository does not list a file of the newest restore point")

// confirmFiles checks after a backup round that the repository still has the files of the newest restore point, and
// that no restored copy of this store has taken over the backup.
func (w *Writer) confirmFiles(ctx context.Context) error {
	// Looking for the most recently written files is cheap, so every round does it.
	if err := w.repo.CheckEarlierWrites(ctx); err != nil {
		return err
	}
	// A listing of the whole repository also covers the older files, and reveals a takeover. But a large repository is
	// listed only now and then, and the rounds in between need a separate test for a takeover.
	w.roundsSinceListing++
	if !w.listingDue() {
		return w.checkNotTakenOver(ctx)
	}

	// A shutdown has little time. Limit the listing of a large repository, or every shutdown would fail.
	listCtx := ctx
	if w.finalRound && w.isRepositoryLarge() {
		var cancel context.CancelFunc
		listCtx, cancel = context.WithTimeout(ctx, finalListingTimeout)
		defer cancel()
	}
	files, err := w.repo.Inventory(listCtx, w.lastPoint.Name(), packsFolder, pointsFolder)
	if listCtx.Err() != nil { // do without the listing
		takeoverErr := w.checkNotTakenOver(ctx)
		return cmp.Or(ctx.Err(), takeoverErr) // our own time limit is no error, but the caller's is
	}
	if err != nil {
		return err
	}

	w.listedFiles = len(files)
	w.listedBytes = bytesOf(files)
	w.roundsSinceListing = 0
	return w.examineListing(ctx, files)
}

// isRepositoryLarge reports whether the repository has too many files to be listed after every backup round.
func (w *Writer) isRepositoryLarge() bool {
	// The last listing may be outdated, or there may be none yet. But at least our own pack files exist.
	fileCount := max(w.listedFiles, len(w.catalog.packs))
	return fileCount > listedPerRound
}

// hasListedThisRound reports whether the last successful call of confirmFiles has listed the whole repository.
func (w *Writer) hasListedThisRound() bool { return w.roundsSinceListing == 0 }

// listingDue reports whether the whole repository should be listed after this backup round. Listings cost money, so
// each round earns a budget of listedPerRound files. For example, a repository with ten times that many files is listed
// after every tenth round. In the final round before a shutdown, a listing is due regardless of the budget.
func (w *Writer) listingDue() bool {
	budget := w.roundsSinceListing * listedPerRound
	return budget >= w.listedFiles || w.finalRound
}

// examineListing searches a listing of the whole repository for missing files and for signs of other writers.
func (w *Writer) examineListing(ctx context.Context, files backend.Files) error {
	// Has a restored copy of this store taken over the backup? Then the newest restore point is that copy's. File names
	// can be forged, so checkNotTakenOver has to confirm the suspicion.
	points := pointsAmong(files)
	endsWithOtherStore := len(points) > 0 && !sameLineage(points[len(points)-1], w.lastPoint)
	if endsWithOtherStore {
		if err := w.checkNotTakenOver(ctx); err != nil {
			return err
		}
	}

	// Are all files there that our newest point needs?
	if err := w.checkNeededFilesListed(ctx, files); err != nil {
		return err
	}

	// Has a clone of this machine added points under our identity? Record them, so that our next point gets a higher
	// serial number, which makes a restore prefer it.
	return w.recordRivalPoints(ctx, points)
}

// checkNeededFilesListed fails if a listing of the repository lacks files that the newest restore point needs:
//   - If the files are gone, it returns backend.ErrDamaged, and has the next backup round replace them.
//   - If the files exist but are not listed, it returns errUnlisted, because a restore would not find them.
func (w *Writer) checkNeededFilesListed(ctx context.Context, listing backend.Files) error {
	needed := slices.Concat(w.chainFiles, w.catalog.packs)
	missing := slices.DeleteFunc(needed, func(file *backuppb.Pack) bool { return listing.Has(file.Name, file.Size) })
	if len(missing) == 0 {
		return nil
	}

	// Read one of the files to tell the two cases apart.
	sample := missing[0]
	_, err := w.repo.ReadAll(ctx, sample.Name, int64(sample.Size))
	switch {
	case errors.Is(err, backend.ErrDamaged):
		damaged := map[string]error{}
		for _, file := range missing {
			damaged[file.Name] = err
		}
		w.dropDamaged(damaged)
		return damageFound(err, len(missing))
	case err != nil:
		return err
	default:
		// The listing is at fault. Replacing the files would not help, because it could omit the replacements too.
		w.listedFiles = 0 // makes listingDue true, so that the next round repeats this test
		return fmt.Errorf(`%w, %s/%s: run "ozone backup verify"`, errUnlisted, w.repo, sample.Name)
	}
}

// damageFound returns the error for a number of damaged files, given the error of the first.
func damageFound(first error, files int) error {
	return fmt.Errorf(`%w; new restore points do without such files (%d), `+
		`and "ozone backup verify" says which older ones are incomplete`, first, files)
}
