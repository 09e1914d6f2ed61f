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

// errUnlisted means that a file exists, but that a restore would not find it.
var errUnlisted = errors.New("the repository does not list a file of the newest restore point")

// confirmFiles checks after a backup round that the repository still has the files of the newest restore point, and
// that no restored copy of this store (a successor) has taken over the backup.
//
// The full test, examineListing, needs a listing of the whole repository. When that would cost too much, confirmFiles
// settles for the cheap tests: CheckSame for the most recent files, and noticeSuccessor.
func (w *Writer) confirmFiles(ctx context.Context) error {
	if err := w.repo.CheckSame(ctx); err != nil {
		return err
	}
	w.roundsSinceListing++
	if !w.listingDue() {
		return w.noticeSuccessor(ctx)
	}

	// A shutdown has little time. Limit the listing of a large repository, or every shutdown would fail.
	listCtx := ctx
	isLarge := max(w.listedFiles, len(w.catalog.packs)) > listedPerRound
	if w.finalRound && isLarge {
		var cancel context.CancelFunc
		listCtx, cancel = context.WithTimeout(ctx, lastRoundTimeout/3)
		defer cancel()
	}
	files, err := w.repo.Inventory(listCtx, w.lastPoint.Name(), packsFolder, pointsFolder)
	if listCtx.Err() != nil { // out of time, which is an error only if ctx has ended too
		return cmp.Or(ctx.Err(), w.noticeSuccessor(ctx))
	}
	if err != nil {
		return err
	}

	w.listedFiles = len(files)
	w.listedBytes = bytesOf(files)
	w.roundsSinceListing = 0
	return w.examineListing(ctx, files)
}

// listingDue reports whether the whole repository should be listed after this backup round. Listings cost money, so
// each round earns a budget of listedPerRound files. For example, a repository with ten times that many files is listed
// after every tenth round. The final round before a shutdown always lists.
func (w *Writer) listingDue() bool {
	budget := w.roundsSinceListing * listedPerRound
	return budget >= w.listedFiles || w.finalRound
}

// examineListing searches a listing of the whole repository for missing files and for signs of other writers.
func (w *Writer) examineListing(ctx context.Context, files backend.Files) error {
	// Fail if a restored copy of this store has taken over the backup. Its restore points would sort last, and belong
	// to another lineage than ours.
	points := pointsAmong(files)
	if len(points) > 0 && !sameLineage(points[len(points)-1], w.lastPoint) {
		if err := w.noticeSuccessor(ctx); err != nil {
			return err
		}
	}

	// Fail if a file of our newest restore point is missing.
	if err := w.checkListed(ctx, files); err != nil {
		return err
	}

	// Record the points that others, such as a clone of this machine, have written in the name of this store.
	return w.noticeRivals(ctx, points)
}

// checkListed fails if a listing of the repository lacks files that the newest restore point needs:
//   - If the files are gone, it returns backend.ErrDamaged, and has the next backup round replace them.
//   - If the files exist but are not listed, it returns errUnlisted, because a restore would not find them.
func (w *Writer) checkListed(ctx context.Context, listing backend.Files) error {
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
