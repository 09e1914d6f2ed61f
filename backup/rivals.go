// A restore chooses the point with the highest serial number. A clone of the store can add such points too, and a
// virtual machine that returns to a memory snapshot finds the points that it wrote after that snapshot. So a Writer
// looks for the points of such rivals, and adds a newer point.
// A rival may have used the same block ids for other content.

package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

const (
	// strayPoints is how many points a gateway may add after it has lost the lease.
	strayPoints = 2
	// cloneSilence is how long a clone is reported after its last point. Even an idle clone writes more often.
	cloneSilence = 3 * shortestChain
)

var errOvertaken = errors.New("a restore would return a restore point that this server has not written")

// rivals is what a Writer knows of the points that others add to its lineage.
type rivals struct {
	known        map[chain]Point // the last point of each chain that the Writer has found or written
	junk         map[Point]bool  // files that only have the names of points
	newest       Point           // among the points of rivals
	serverPoints int             // how many points are not from "ozone backup run"
	serverSeenAt time.Time       // when the last of those was found
	overtakenAt  time.Time       // when the Writer has last ended its chain because of a clone
}

// cloneWarning returns an error if another server has lately kept adding points.
func (r *rivals) cloneWarning() error {
	if r.serverPoints <= strayPoints || time.Since(r.serverSeenAt) > cloneSilence {
		return nil
	}
	return fmt.Errorf("a clone of this store has added restore points to the same backup, last seen at %s: "+
		"if the clone still runs, stop it, or give it a repository of its own",
		r.serverSeenAt.UTC().Format(time.RFC3339))
}

// noticeRivals searches a sorted listing for new restore points of rivals, and records them in w.rivals. A rival is
// another process that writes backups in the name of this store, such as a clone of this machine.
func (w *Writer) noticeRivals(ctx context.Context, points []Point) error {
	for _, point := range points {
		// Points of another lineage are from before or after a restore, and do not compete with ours.
		if !sameLineage(point, w.lastPoint) || w.rivals.isKnown(point) {
			continue
		}

		// Anybody with access to the bucket can create a file with such a name, so the point must also decrypt.
		file, err := readPoint(ctx, w.repo, point.Name(), point.size, withoutBlocks)
		if errors.Is(err, backend.ErrDamaged) {
			w.rivals.junk[point] = true
			continue
		} else if err != nil {
			return err
		}
		w.rivals.add(point, file)
	}
	return nil
}

// isKnown reports whether the Writer has written a restore point itself, or has come across it before.
func (r *rivals) isKnown(point Point) bool {
	if r.junk[point] {
		return true
	}
	lastKnown, ok := r.known[point.chain]
	return ok && point.number <= lastKnown.number
}

// add records a restore point that another writer has made. file is the content of the point.
func (r *rivals) add(point Point, file *backuppb.Point) {
	r.known[point.chain] = point
	if comparePoints(point, r.newest) > 0 {
		r.newest = point
	}
	// Only a server has a backup interval. Its points hint at a running clone of this store, whereas those of a manual
	// "ozone backup run" do not.
	if file.IntervalNs > 0 {
		r.serverPoints++
		r.serverSeenAt = time.Now()
	}
}

// confirmNewest returns errOvertaken if a restore would prefer the restore point of another writer (a rival) to ours.
// To get ahead again, it ends the current chain of points. That forces the next backup round to write a new full point,
// even if nothing has changed.
func (w *Writer) confirmNewest() error {
	if comparePoints(w.rivals.newest, w.lastPoint) <= 0 {
		return nil
	}

	// If the rival is a running clone of this store, it reacts in the same way, and the two would overtake each other
	// without a break. So limit the rate, except at a shutdown, which is our last chance.
	cloneIsRunning := w.rivals.cloneWarning() != nil
	if cloneIsRunning && !w.finalRound {
		if time.Since(w.rivals.overtakenAt) < shortestChain {
			return errOvertaken
		}
		w.rivals.overtakenAt = time.Now()
	}
	w.endChain()
	return errOvertaken
}

// checkNumberFree makes sure that no other writer has used the number of the next restore point in our chain. A copy of
// this running process can do that, as in a cloned virtual machine. Two points with one number would mix two histories
// in a restore, so checkNumberFree then abandons the chain and returns errOvertaken.
func (w *Writer) checkNumberFree(ctx context.Context, next Point) error {
	if next.IsBase() { // the first point of a new chain
		return nil
	}
	sameNumber, err := w.repo.WithPrefix(ctx, fmt.Sprintf("%s/%06d-", path.Dir(next.Name()), next.number))
	if err != nil {
		return err
	}

	if len(sameNumber) > 0 {
		// The file may be bogus. noticeRivals reads all new points, and records the real ones in w.rivals.known.
		pointFiles, err := w.repo.WithPrefix(ctx, pointsFolder)
		if err != nil {
			return err
		}
		if err := w.noticeRivals(ctx, pointsAmong(pointFiles)); err != nil {
			return err
		}
	}

	if highestUsed := w.rivals.known[next.chain].number; highestUsed >= next.number {
		w.endChain()
		return errOvertaken
	}
	return nil
}

// dropRivalPacks compares the store's blocks, given in pages, with the backed-up blocks of the same ids. It stops using
// each pack file in which a length or a checksum differs, and reports whether there was such a pack.
//
// A clone of this store (a rival) hands out the same block ids for different data. If the clone has written the newest
// restore point, a new Writer inherits its packs, and would mistake their blocks for ours.
func (w *Writer) dropRivalPacks(pages []ombackup.BlockPage) bool {
	conflicting := map[string]error{}
	for stored, block := range w.catalog.piecesOfBlocks(pages) {
		hasOtherCRC := stored.crc != nil && *stored.crc != block.CRC
		if stored.blockLength != block.Length || hasOtherCRC {
			conflicting[stored.pack.Name] = errOvertaken
		}
	}
	if len(conflicting) == 0 {
		return false
	}
	w.dropDamaged(conflicting)
	return true
}
