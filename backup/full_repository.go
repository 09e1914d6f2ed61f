// A round that fills the repository leaves packs that belong to no restore point. Pruning deletes such packs only after
// a later base, for which there is no space.

package backup

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// referencedFiles holds the files that restore points need. It is kept while rounds fail, so that each point is read
// once.
type referencedFiles struct {
	pointsRead        map[string]bool
	files             map[string]bool
	damagedChainStart stamp // a point of this chain cannot be read, and may need any file that is not of a later chain
}

// includes reports whether a restore point refers to the named file, or a damaged point might do so.
func (r *referencedFiles) includes(name string) bool {
	return r.files[name] || stampIn(name) <= r.damagedChainStart
}

// update reads the restore points that r has not seen yet, and records which files they refer to. Another writer may
// add points meanwhile, so update repeats until a listing shows no new point.
func (r *referencedFiles) update(ctx context.Context, repo *backend.Backend) error {
	for {
		points, err := Points(ctx, repo)
		if err != nil {
			return err
		}
		unread := slices.DeleteFunc(points, func(p Point) bool { return r.pointsRead[p.Name()] })
		if len(unread) == 0 {
			return nil
		}
		for _, point := range unread {
			if err := r.addPoint(ctx, repo, point); err != nil {
				return err
			}
		}
	}
}

// addPoint reads a restore point, and records the files that it refers to, so that they are not deleted.
func (r *referencedFiles) addPoint(ctx context.Context, repo *backend.Backend, point Point) error {
	content, err := readPoint(ctx, repo, point.Name(), point.size, withoutBlocks)
	switch {
	case errors.Is(err, backend.ErrDamaged):
		// The point could refer to any file of its own chain (a full backup with its increments) or of an older chain.
		// Each file's name contains the start time of its chain, so this one bound protects all of those files.
		r.damagedChainStart = max(r.damagedChainStart, point.chain.start)
	case err != nil:
		return err
	default:
		for _, file := range slices.Concat(content.GetPacks(), content.GetMetadata()) {
			r.files[file.Name] = true
		}
	}
	r.pointsRead[point.Name()] = true
	return nil
}

// freeUnneeded frees space in a full repository by deleting the pack files that failed backup rounds have left behind.
// It reports whether it has deleted any.
//
// This may also delete packs that another Writer has just uploaded. That is safe: the other Writer notices the loss
// when it commits its restore point, and fails its round.
func (w *Writer) freeUnneeded(ctx context.Context) (freed bool, err error) {
	if w.checking { // the running check of the repository would report the deleted packs as damage
		return false, nil
	}
	orphans, err := w.findOrphanedPacks(ctx)
	if err != nil || len(orphans) == 0 {
		return false, err
	}

	w.forgetPacks(orphans)
	for name := range orphans {
		removed, err := w.repo.Remove(ctx, name)
		if err != nil {
			return freed, err
		}
		freed = freed || removed
	}
	return freed, nil
}

// findOrphanedPacks returns the pack files that can be deleted. It lists all packs, and spares two kinds: those that
// the next restore point can reuse, and those to which an existing point refers.
func (w *Writer) findOrphanedPacks(ctx context.Context) (backend.Files, error) {
	// List the packs before reading the points, so that a point that another Writer adds in between keeps its packs.
	candidates, err := w.repo.List(ctx, packsFolder)
	if err != nil {
		return nil, err
	}
	if err := w.spareReusablePacks(ctx, candidates); err != nil {
		return nil, err
	}
	if err := w.spareReferencedPacks(ctx, candidates); err != nil {
		return nil, err
	}
	return candidates, nil
}

// spareReferencedPacks takes the files to which any restore point refers out of deletionCandidates.
func (w *Writer) spareReferencedPacks(ctx context.Context, deletionCandidates backend.Files) error {
	if w.referencedFiles == nil { // kept between calls, so that each point is read only once
		w.referencedFiles = &referencedFiles{pointsRead: map[string]bool{}, files: map[string]bool{}}
	}
	referenced := w.referencedFiles
	if err := referenced.update(ctx, w.repo); err != nil {
		return err
	}

	// If the repository has not even listed our own last point, it may have omitted others. No deletion is safe then.
	hasLastPoint := !w.lastPoint.Time.IsZero()
	if hasLastPoint && !referenced.pointsRead[w.lastPoint.Name()] {
		return errUnlisted
	}

	maps.DeleteFunc(deletionCandidates, func(name string, _ []int64) bool { return referenced.includes(name) })
	return nil
}

// spareReusablePacks takes the pack files that the next restore point can reuse out of deletionCandidates.
//
// A backup round that fails halfway has already uploaded some packs. If the next point still needs most of the blocks
// in such a pack, deleting the pack would only mean uploading them again. withChanges supplies that point's blocks.
func (w *Writer) spareReusablePacks(ctx context.Context, deletionCandidates backend.Files) error {
	return w.withChanges(ctx, func(_ ombackup.Header, blocks []ombackup.BlockPage, _ io.Reader) error {
		for pack, liveBytes := range w.catalog.liveBytes(blocks) {
			if isMostlyLive(pack, liveBytes) {
				delete(deletionCandidates, pack.Name)
			}
		}
		return nil
	})
}

// forgetPacks stops using pack files that are about to be deleted.
func (w *Writer) forgetPacks(files backend.Files) {
	w.catalog = w.catalog.without(func(p *backuppb.Pack) bool { return files[p.Name] != nil })

	// An incremental restore point lists the last w.newPacks entries of the catalog, but we may just have removed some
	// of them. So make the next point a full one, which lists the whole catalog.
	w.forceFullPoint()
	w.newPacks = 0

	w.publishPacks()     // repairs of the store must not read from the files any more
	w.repo.Forget(files) // otherwise their absence would look like a swapped repository
}
