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

// confirmFiles fails if the repository lacks the newest point or a file that the point needs. The next round then
// replaces the files. The listing also shows rivals and successors. A large repository is not listed after every
// round, but a successor is noticed anyway.
func (w *Writer) confirmFiles(ctx context.Context) error {
	if err := w.repo.CheckSame(ctx); err != nil {
		return err
	}
	w.sinceListing++
	// A round may cost listedPerRound listed files on average.
	listingDue := w.sinceListing*listedPerRound >= w.listedFiles // with 50,000 files, after every tenth round
	if !listingDue && !w.finalRound {
		return w.noticeSuccessor(ctx)
	}
	listing := ctx
	// A stop has little time. The listing of a large repository is cut short, so that it does not make every stop fail.
	if w.finalRound && max(w.listedFiles, len(w.catalog.packs)) > listedPerRound {
		var cancel context.CancelFunc
		listing, cancel = context.WithTimeout(ctx, lastRoundTimeout/3)
		defer cancel()
	}
	files, err := w.repo.Inventory(listing, w.lastPoint.Name(), packsFolder, pointsFolder)
	if listing.Err() != nil { // if only the time for the listing is up, the cheap check must do
		return cmp.Or(ctx.Err(), w.noticeSuccessor(ctx))
	} else if err != nil {
		return err
	}
	w.listedFiles = len(files)
	w.listedBytes = bytesOf(files)
	w.sinceListing = 0
	points := pointsAmong(files)
	// A newest point of another lineage suggests a successor: a restored copy of this store that writes here too.
	if len(points) > 0 && !sameLineage(points[len(points)-1], w.lastPoint) {
		if err := w.noticeSuccessor(ctx); err != nil {
			return err
		}
	}
	if err := w.dropUnlisted(ctx, files); err != nil {
		return err
	}
	return w.noticeRivals(ctx, points)
}

// dropUnlisted fails if a listing lacks files of the newest point. Unless the files are only hidden, it stops using
// them, and returns backend.ErrDamaged.
func (w *Writer) dropUnlisted(ctx context.Context, files backend.Files) error {
	missing := slices.DeleteFunc(slices.Concat(w.chainFiles, w.catalog.packs), func(f *backuppb.Pack) bool {
		return files.Has(f.Name, f.Size)
	})
	if len(missing) == 0 {
		return nil
	}
	// Reading one of the files shows whether they are gone or only hidden.
	_, err := w.repo.ReadAll(ctx, missing[0].Name, int64(missing[0].Size))
	if err == nil { // sending hidden files again would never end
		w.listedFiles = 0 // so the next round lists the files again
		return fmt.Errorf(`%w, %s/%s: run "ozone backup verify"`, errUnlisted, w.repo, missing[0].Name)
	}
	if !errors.Is(err, backend.ErrDamaged) {
		return err
	}
	damaged := map[string]error{}
	for _, f := range missing {
		damaged[f.Name] = err
	}
	w.dropDamaged(damaged)
	return damageFound(err, len(missing))
}

// damageFound returns the error for a number of damaged files, given the error of the first.
func damageFound(first error, files int) error {
	return fmt.Errorf(`%w; new restore points do without such files (%d), `+
		`and "ozone backup verify" says which older ones are incomplete`, first, files)
}
