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
	known     map[chain]Point // the last point of each chain that the Writer has found or written
	junk      map[Point]bool  // files that only have the names of points
	newest    Point           // among the points of rivals
	scheduled int             // how many points are not from "ozone backup run"
	seen      time.Time       // when the last of those was found
	overtaken time.Time       // when the Writer has last ended its chain because of a clone
}

// cloneWarning returns an error if another server has lately kept adding points.
func (r *rivals) cloneWarning() error {
	if r.scheduled <= strayPoints || time.Since(r.seen) > cloneSilence {
		return nil
	}
	return fmt.Errorf("a clone of this store has added restore points to the same backup, last seen at %s: "+
		"if the clone still runs, stop it, or give it a repository of its own", r.seen.UTC().Format(time.RFC3339))
}

// noticeRivals records the points in a sorted listing that other writers, such as a clone, have added to our lineage.
// It reads each new point, because anybody with access to the bucket can create a file with such a name.
func (w *Writer) noticeRivals(ctx context.Context, points []Point) error {
	r := &w.rivals
	for _, p := range points {
		if !sameLineage(p, w.lastPoint) || r.junk[p] {
			continue
		}
		if last, known := r.known[p.chain]; known && p.number <= last.number {
			continue
		}
		file, err := readPoint(ctx, w.repo, p.Name(), p.size, withoutBlocks)
		if errors.Is(err, backend.ErrDamaged) {
			r.junk[p] = true
			continue
		} else if err != nil {
			return err
		}
		r.known[p.chain] = p
		if comparePoints(p, r.newest) > 0 {
			r.newest = p
		}
		if file.IntervalNs > 0 { // a server has written it; "ozone backup run" is no sign of a clone
			r.scheduled++
			r.seen = time.Now()
		}
	}
	return nil
}

// confirmNewest returns errOvertaken if a restore would prefer the point of a rival. The next round then writes a base,
// even if nothing has changed. Two running clones would keep overtaking each other that way. So while a clone runs,
// these bases are at least shortestChain apart.
func (w *Writer) confirmNewest() error {
	r := &w.rivals
	if comparePoints(r.newest, w.lastPoint) <= 0 {
		return nil
	}
	if r.cloneWarning() == nil || w.finalRound { // no clone is running, or there will be no later round
		w.endChain()
	} else if time.Since(r.overtaken) >= shortestChain {
		w.endChain()
		r.overtaken = time.Now()
	}
	return errOvertaken
}

// checkNumberFree returns errOvertaken if another writer has already used the number of the next point in our chain.
// Two points with one number would mix two histories in a restore. Only a copy of this running process can be such a
// writer, as in a cloned virtual machine.
func (w *Writer) checkNumberFree(ctx context.Context, next Point) error {
	if next.IsBase() {
		return nil
	}
	// The listing of this one number is normally empty. Only otherwise are all points listed, and the new ones read.
	files, err := w.repo.WithPrefix(ctx, fmt.Sprintf("%s/%06d-", path.Dir(next.Name()), next.number))
	if err != nil {
		return err
	}
	if len(files) > 0 {
		if files, err = w.repo.WithPrefix(ctx, pointsFolder); err != nil {
			return err
		}
	}
	if err := w.noticeRivals(ctx, pointsAmong(files)); err != nil {
		return err
	}
	if w.rivals.known[next.chain].number < next.number {
		return nil
	}
	w.endChain()
	return errOvertaken
}

// dropRivalPacks stops using the packs that have other content under the id of a listed block, and reports whether
// there were any. A new Writer inherits such packs if a rival has written the newest point.
func (w *Writer) dropRivalPacks(pages []ombackup.BlockPage) bool {
	packs := map[string]error{}
	for at, block := range w.catalog.listed(pages) {
		hasOtherCRC := at.crc != nil && *at.crc != block.CRC
		if at.blockLength != block.Length || hasOtherCRC {
			packs[at.pack.Name] = errOvertaken
		}
	}
	if len(packs) > 0 {
		w.dropDamaged(packs)
	}
	return len(packs) > 0
}
