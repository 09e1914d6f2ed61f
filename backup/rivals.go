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
	// maxPointsAfterLease is how many points a gateway may add after it has lost the lease.
	maxPointsAfterLease = 2
	// cloneSilence is how long a clone is reported after its last point. Even an idle clone writes more often.
	cloneSilence = 3 * shortestChain
	// minCatchUpInterval limits how often a Writer answers the points of a running clone with a full point.
	minCatchUpInterval = shortestChain
)

var errOvertaken = errors.New("a restore would return a restore point that this server has not written")

// rivals is what a Writer knows of the points that others add to its lineage.
type rivals struct {
	known           map[chain]Point // the last point of each chain that the Writer has found or written
	junk            map[Point]bool  // files that only have the names of points
	newest          Point           // among the points of rivals
	scheduledPoints int             // how many points are not from "ozone backup run"
	scheduledSeenAt time.Time       // when the last of those was found
	lastCatchUp     time.Time       // when the Writer has last ended its chain because of a clone
}

// watchForRivals returns a record of rivals in which the existing restore points count as known.
func watchForRivals(existing []Point) rivals {
	return rivals{known: lastPointPerChain(existing), junk: map[Point]bool{}}
}

// markKnown keeps a restore point, and the earlier points of its chain, from being discovered as a rival's.
func (r *rivals) markKnown(point Point) { r.known[point.chain] = point }

// cloneWarning returns an error if a clone of this store seems to be writing to the same backup. The evidence is the
// number of restore points that other writers have added on a schedule. Manual backups do not count.
func (r *rivals) cloneWarning() error {
	// One of our own gateways may still add a few points after it has lost the lease for writing the backup.
	if r.scheduledPoints <= maxPointsAfterLease {
		return nil
	}
	if time.Since(r.scheduledSeenAt) > cloneSilence {
		return nil // the clone has stopped
	}
	return fmt.Errorf("a clone of this store has added restore points to the same backup, last seen at %s: "+
		"if the clone still runs, stop it, or give it a repository of its own",
		r.scheduledSeenAt.UTC().Format(time.RFC3339))
}

// recordRivalPoints searches a sorted listing for new restore points of rivals, and records them in w.rivals. A rival
// is another process that writes backups in the name of this store, such as a clone of this machine.
func (w *Writer) recordRivalPoints(ctx context.Context, points []Point) error {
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
	r.markKnown(point)
	if comparePoints(point, r.newest) > 0 {
		r.newest = point
	}
	// Only a server has a backup interval. Its points hint at a running clone of this store, whereas those of a manual
	// "ozone backup run" do not.
	if file.IntervalNs > 0 {
		r.scheduledPoints++
		r.scheduledSeenAt = time.Now()
	}
}

// catchUpIfOvertaken returns errOvertaken if another writer (a rival) has added a newer restore point than our last
// one, so that a restore would choose the rival's data. To get ahead again, it has the next backup round write a full
// point.
func (w *Writer) catchUpIfOvertaken() error {
	if oursIsNewest := comparePoints(w.rivals.newest, w.lastPoint) <= 0; oursIsNewest {
		return nil
	}

	// A running clone of this store reacts in the same way, so the two would write full points without a break. Limit
	// the rate, except in the final round before a shutdown, which is our last chance.
	cloneIsRunning := w.rivals.cloneWarning() != nil
	if cloneIsRunning && !w.finalRound {
		if time.Since(w.rivals.lastCatchUp) < minCatchUpInterval {
			return errOvertaken // stay behind for now
		}
		w.rivals.lastCatchUp = time.Now()
	}
	w.forceFullPoint()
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
		// The file may be bogus. recordRivalPoints reads all new points, and records the real ones in w.rivals.known.
		pointFiles, err := w.repo.WithPrefix(ctx, pointsFolder)
		if err != nil {
			return err
		}
		if err := w.recordRivalPoints(ctx, pointsAmong(pointFiles)); err != nil {
			return err
		}
	}

	if highestUsed := w.rivals.known[next.chain].number; highestUsed >= next.number {
		w.forceFullPoint()
		return errOvertaken
	}
	return nil
}

// resolveBlockIDConflicts stops using pack files that hold the wrong data for one of our blocks. That happens if a
// clone of this store has written to the same backup, because the clone gives the same ids to different blocks.
//
// header and blocks describe the restore point that is about to be written. The result is errOvertaken, the error for
// interference by another writer, if that point must be abandoned.
func (w *Writer) resolveBlockIDConflicts(header ombackup.Header, blocks []ombackup.BlockPage) error {
	conflicting := map[string]error{} // why each pack is dropped, by its name
	for stored, block := range w.catalog.piecesOfBlocks(blocks) {
		hasOtherCRC := stored.crc != nil && *stored.crc != block.CRC // old backups have no CRCs
		if stored.blockLength != block.Length || hasOtherCRC {
			conflicting[stored.pack.Name] = errOvertaken
		}
	}
	if len(conflicting) == 0 {
		return nil
	}

	w.dropDamaged(conflicting) // also makes the next attempt a full point
	if isIncremental(header) {
		return errOvertaken // an incremental point would still inherit the files from the points before it
	}
	return nil
}
