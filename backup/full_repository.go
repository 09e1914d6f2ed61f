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
	pointsRead map[string]bool
	files      map[string]bool
	unknown    stamp // a point of this chain cannot be read, and may need any file that is not of a later chain
}

func (n *needs) includes(name string) bool { return n.files[name] || stampIn(name) <= n.unknown }

// update adds the files that new restore points need to n.files. It repeats until a listing shows no further points.
func (n *needs) update(ctx context.Context, repo *backend.Backend) error {
	points, err := Points(ctx, repo)
	if err != nil {
		return err
	}
	points = slices.DeleteFunc(points, func(p Point) bool { return n.pointsRead[p.Name()] })
	if len(points) == 0 {
		return nil
	}
	for _, p := range points {
		file, err := readPoint(ctx, repo, p.Name(), p.size, withoutBlocks)
		if errors.Is(err, backend.ErrDamaged) {
			// An unreadable point may need any file of its own chain or of an earlier one.
			n.unknown = max(n.unknown, p.chain.start)
		} else if err != nil {
			return err
		}
		for _, f := range slices.Concat(file.GetPacks(), file.GetMetadata()) {
			n.files[f.Name] = true
		}
		n.pointsRead[p.Name()] = true
	}
	return n.update(ctx, repo)
}

// freeUnneeded deletes the packs that no restore point lists, unless the next point can make good use of them. It
// reports whether it has deleted any.
//
// Invariant: the points are listed after the packs, and all of them are read, so a point of another Writer keeps its
// packs. An unfinished round of another Writer may lose packs. That Writer looks for them after its point (commit).
func (w *Writer) freeUnneeded(ctx context.Context) (freed bool, err error) {
	if w.checking { // the check would take deleted packs for damage
		return false, nil
	}
	files, err := w.repo.List(ctx, packsFolder)
	if err != nil {
		return false, err
	}
	if err := w.excludeUsefulPacks(ctx, files); err != nil {
		return false, err
	}
	if w.needs == nil {
		w.needs = &needs{pointsRead: map[string]bool{}, files: map[string]bool{}}
	}
	if err := w.needs.update(ctx, w.repo); err != nil {
		return false, err
	}
	if !w.lastPoint.Time.IsZero() && !w.needs.pointsRead[w.lastPoint.Name()] { // the listing cannot be trusted
		return false, errUnlisted
	}
	maps.DeleteFunc(files, func(name string, _ []int64) bool { return w.needs.includes(name) })
	if len(files) == 0 {
		return false, nil
	}
	w.forgetPacks(files)
	for name := range files {
		removed, err := w.repo.Remove(ctx, name)
		if err != nil {
			return freed, err
		}
		freed = freed || removed
	}
	return freed, nil
}

// excludeUsefulPacks takes the useful packs out of files, the candidates for deletion. A pack is useful if the next
// point needs more than two thirds of its bytes, which is the limit of Writer.retire.
func (w *Writer) excludeUsefulPacks(ctx context.Context, files backend.Files) error {
	return w.withChanges(ctx, func(_ ombackup.Header, blocks []ombackup.BlockPage, _ io.Reader) error {
		live := map[*backuppb.Pack]uint64{}
		for at := range w.catalog.listed(blocks) {
			live[at.pack] += at.storedSize()
		}
		for p, bytes := range live {
			if 3*bytes > 2*p.Size {
				delete(files, p.Name)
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
