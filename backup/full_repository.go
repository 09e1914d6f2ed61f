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

// needs holds the files that restore points need. It is kept while rounds fail, so that each point is read once.
type needs struct {
	pointsRead        map[string]bool
	files             map[string]bool
	damagedChainStart stamp // a point of this chain cannot be read, and may need any file that is not of a later chain
}

func (n *needs) includes(name string) bool {
	return n.files[name] || stampIn(name) <= n.damagedChainStart
}

// update reads the restore points that n has not seen yet, and records which files they need. Another writer may add
// points meanwhile, so update repeats until a listing shows no new point.
func (n *needs) update(ctx context.Context, repo *backend.Backend) error {
	for {
		points, err := Points(ctx, repo)
		if err != nil {
			return err
		}
		unread := slices.DeleteFunc(points, func(p Point) bool { return n.pointsRead[p.Name()] })
		if len(unread) == 0 {
			return nil
		}
		for _, point := range unread {
			if err := n.addPoint(ctx, repo, point); err != nil {
				return err
			}
		}
	}
}

// addPoint reads a restore point, and records which files it needs.
func (n *needs) addPoint(ctx context.Context, repo *backend.Backend, point Point) error {
	content, err := readPoint(ctx, repo, point.Name(), point.size, withoutBlocks)
	if errors.Is(err, backend.ErrDamaged) {
		// The point's files are unknown. To be safe, needs.includes will assume every file that was written for this
		// chain of points or for an earlier chain.
		n.damagedChainStart = max(n.damagedChainStart, point.chain.start)
	} else if err != nil {
		return err
	}

	for _, file := range slices.Concat(content.GetPacks(), content.GetMetadata()) {
		n.files[file.Name] = true
	}
	n.pointsRead[point.Name()] = true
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

// findOrphanedPacks returns the pack files that no restore point refers to, and that are not worth keeping for the next
// restore point.
func (w *Writer) findOrphanedPacks(ctx context.Context) (backend.Files, error) {
	candidates, err := w.repo.List(ctx, packsFolder)
	if err != nil {
		return nil, err
	}
	if err := w.excludeUsefulPacks(ctx, candidates); err != nil {
		return nil, err
	}

	// Collect the files that the restore points need. This must follow the listing of the packs, so that a point that
	// another Writer has added in between keeps its packs.
	if w.needs == nil {
		w.needs = &needs{pointsRead: map[string]bool{}, files: map[string]bool{}}
	}
	if err := w.needs.update(ctx, w.repo); err != nil {
		return nil, err
	}
	hasLastPoint := !w.lastPoint.Time.IsZero()
	if hasLastPoint && !w.needs.pointsRead[w.lastPoint.Name()] {
		return nil, errUnlisted // a listing that omits our own point may omit others too
	}

	maps.DeleteFunc(candidates, func(name string, _ []int64) bool { return w.needs.includes(name) })
	return candidates, nil
}

// excludeUsefulPacks asks om which blocks are waiting to be backed up. It takes the packs that consist mostly of such
// blocks out of deletionCandidates, because deleting them would only mean uploading the blocks again.
func (w *Writer) excludeUsefulPacks(ctx context.Context, deletionCandidates backend.Files) error {
	return w.withChanges(ctx, func(_ ombackup.Header, blocks []ombackup.BlockPage, _ io.Reader) error {
		for pack, liveBytes := range w.catalog.liveBytes(blocks) {
			if isMostlyLive(pack, liveBytes) {
				delete(deletionCandidates, pack.Name)
			}
		}
		return nil
	})
}

// forgetPacks stops using files that are about to be deleted. The next point is a base, which lists all its packs.
func (w *Writer) forgetPacks(files backend.Files) {
	w.catalog = w.catalog.without(func(p *backuppb.Pack) bool { return files[p.Name] != nil })
	w.endChain()
	w.newPacks = 0
	w.packs.Store(new(w.catalog.packs))
	w.repo.Forget(files)
}
