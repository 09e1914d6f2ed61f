package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

const (
	// packers is how many packs are in memory. One is filled while the others are sent.
	packers = 3
	// A pack is filled by fewestReaders goroutines, plus one for every piecesPerReader pieces, up to mostReaders.
	fewestReaders, mostReaders, piecesPerReader = 3, 48, 64
	// packPieces limits a pack of tiny blocks, so that it is filled in a short time.
	packPieces = 32 << 10
	// saveProgress is the interval between progress files, which limits the work that is repeated after a crash.
	saveProgress = time.Minute
	// maxKeptPieces limits the pieces whose blocks om is asked to protect from deletion during a round. A larger round
	// fails if a block is deleted meanwhile, but keeps its packs, so the next round is smaller.
	maxKeptPieces = 100_000
	// maxUnavailable is after how many failed reads a reader leaves the rest of a container to the next round.
	maxUnavailable = 8
)

// newName returns a new file name for a restore point. The name contains the point's number, so that
// one short listing finds all packs of a round.
func newName(folder string, p Point) string {
	return fmt.Sprintf("%s%s/%d-%s", folder, p.chain.start, p.number, strings.ToLower(rand.Text()))
}

// wanted is a piece that the backup lacks.
type wanted struct {
	piece
	crc uint32 // of its block
}

// lacking yields what must be uploaded so that the backup has all blocks in pages. Blocks are split into pieces, which
// are stored in pack files. The retired packs are going out of use, so their content counts as lacking.
func (c *Catalog) lacking(pages iter.Seq[ombackup.BlockPage], retired map[*backuppb.Pack]bool) iter.Seq[wanted] {
	return func(yield func(wanted) bool) {
		for page := range pages {
			blocks := page.Blocks()
			firstBlockID := blocks[0].Local // Local is a block's id within its container
			lastBlockID := blocks[len(blocks)-1].Local
			present := c.presentPieces(page.Container, firstBlockID, lastBlockID, retired)
			for _, block := range blocks {
				for i := range pieceCount(block.Length) {
					needed := piece{container: page.Container, local: block.Local, blockLength: block.Length, number: i}
					if !present[needed] && !yield(wanted{needed, block.CRC}) {
						return
					}
				}
			}
		}
	}
}

// presentPieces returns the set of pieces that the backup has of a container's blocks with local ids in the range
// [first, last], not counting the content of ignoredPacks.
func (c *Catalog) presentPieces(container, first, last uint64, ignoredPacks map[*backuppb.Pack]bool) map[piece]bool {
	present := map[piece]bool{}
	for stored := range c.pieces(container, first, last) {
		if !ignoredPacks[stored.pack] {
			present[stored.piece] = true
		}
	}
	return present
}

// drain yields each page and then releases its memory, so that om's list shrinks while the catalog grows.
func drain(pages []ombackup.BlockPage) iter.Seq[ombackup.BlockPage] {
	return func(yield func(ombackup.BlockPage) bool) {
		for i := 0; i < len(pages) && yield(pages[i]); i++ {
			pages[i] = ombackup.BlockPage{}
		}
	}
}

// sending is the part of a round that sends blocks.
type sending struct {
	*Writer
	point Point

	// filling lets only one packer read at a time. Otherwise all packers would read at the same time,
	// and leave the network idle meanwhile.
	filling ticks.Mutex

	mu         sync.Mutex
	packs      []*backuppb.Pack // that have been stored
	saved      int              // of those, in files of progress
	savedAt    time.Time
	unreadable int
	lost       []wanted // the first of those
	readError  error    // the first one
}

// sendBlocks uploads the blocks that the backup lacks, bundled into pack files, and adds the new packs to the catalog.
// pages is om's list of the blocks that point needs, which sendBlocks consumes. Blocks in the retired packs are
// uploaded again, because those packs are going out of use.
//
// Blocks are read in pieces. If the store cannot read some pieces, sendBlocks still uploads the rest. It then fails or,
// if r.acceptLost allows that, returns those pieces as lost.
func (w *Writer) sendBlocks(ctx context.Context, r round, point Point, pages []ombackup.BlockPage,
	retired map[*backuppb.Pack]bool) (lost []wanted, err error) {
	upload := &sending{Writer: w, point: point, savedAt: time.Now()}

	// The list of lacking pieces can be huge, so it is generated twice instead of being stored. The first pass measures
	// the upload, and finds the blocks that om must not delete meanwhile.
	blocksToKeep := w.prepareUpload(w.catalog.lacking(slices.Values(pages), retired))
	stopKeeping := w.keepBlocks(ctx, blocksToKeep, time.Duration(r.KeptNs))
	defer stopKeeping()

	// The second pass uploads, and frees the pages as it goes.
	err = upload.sendPieces(ctx, w.catalog.lacking(drain(pages), retired))
	w.catalog.add(upload.packs...) // also after an error, so that the next round need not send them again
	w.newPacks += len(upload.packs)
	if err != nil {
		return nil, err
	}
	return upload.acceptedLosses(ctx, r.acceptLost)
}

// sendPieces groups pieces of blocks into pack files, and has several workers fill and upload the packs. It stops at
// the first error of a worker.
func (s *sending) sendPieces(ctx context.Context, pieces iter.Seq[wanted]) error {
	workers, ctx := errgroup.WithContext(ctx)
	plans := make(chan []wanted) // each plan lists the pieces for one pack
	for range packers {
		workers.Go(func() error { return s.sendPacks(ctx, plans) })
	}

planning:
	for plan := range planPacks(pieces, s.packSize) {
		select {
		case plans <- plan:
		case <-ctx.Done():
			break planning
		}
	}
	close(plans)

	interrupted := ctx.Err() // must be read before Wait, which always cancels ctx
	return cmp.Or(workers.Wait(), interrupted)
}

// acceptedLosses decides whether a restore point may be made without the pieces of blocks that the store could not read
// during the upload. If so, it returns those pieces. Otherwise it returns ErrUnreadable.
//
// A point with gaps is the last resort, for when another attempt would do no better.
func (s *sending) acceptedLosses(ctx context.Context, acceptLost bool) ([]wanted, error) {
	if s.unreadable == 0 {
		return nil, nil
	}

	mayOmit := acceptLost && s.unreadable <= maxLost // more than that suggests that datanodes are only down
	// s.lost lists the unreadable pieces. They are truly lost only if the store still uses them. Otherwise some were
	// merely deleted during the upload, and the next attempt will not need them.
	if mayOmit && s.allInUse(ctx, s.lost) {
		return s.lost, nil
	}
	return nil, fmt.Errorf(`no restore point was made, because %d %w, such as %v. `+
		`If they were only deleted meanwhile, the next round succeeds; otherwise see "ozone admin status"`,
		s.unreadable, ErrUnreadable, s.readError)
}

// ErrUnreadable is wrapped by the error of a round that could not read some blocks, but has sent the rest.
var ErrUnreadable = errors.New("pieces of objects could not be read")

// prepareUpload sets the progress counters for an upload of the given pieces, and returns the blocks that om should
// protect from deletion during the upload.
//
// An upload of more than maxKeptPieces gets no protection. If a deletion makes it fail, the uploaded data stay in the
// repository, so the next attempt is smaller.
func (w *Writer) prepareUpload(pieces iter.Seq[wanted]) (blocksToKeep []*commonpb.Block) {
	w.sent.Store(0)
	w.needed.Store(0)
	count := 0
	for piece := range pieces {
		w.needed.Add(piece.length())
		count++
		if count <= maxKeptPieces {
			id := &commonpb.BlockID{Container: piece.container, Local: piece.local}
			blocksToKeep = append(blocksToKeep, &commonpb.Block{Id: id})
		}
	}
	if count > maxKeptPieces {
		return nil
	}
	return blocksToKeep
}

// keepBlocks keeps om from deleting the blocks until stop is called. om honours each request for the duration ttl, so
// the request is repeated in the background.
func (w *Writer) keepBlocks(ctx context.Context, blocks []*commonpb.Block, ttl time.Duration) (stop func()) {
	if len(blocks) == 0 {
		return func() {}
	}
	return ticks.Go(ctx, func(ctx context.Context) { w.store.Client.KeepBlocks(ctx, blocks, ttl) })
}

// planPacks groups pieces into packs of up to limit bytes.
func planPacks(pieces iter.Seq[wanted], limit uint64) iter.Seq[[]wanted] {
	return func(yield func([]wanted) bool) {
		var plan []wanted
		var size uint64
		for p := range pieces {
			overflows := size > 0 && size+p.storedSize() > limit
			if overflows || len(plan) == packPieces {
				if !yield(plan) {
					return
				}
				plan = nil
				size = 0
			}
			plan = append(plan, p)
			size += p.storedSize()
		}
		if len(plan) > 0 {
			yield(plan)
		}
	}
}

// sendPacks fills and uploads a pack file for each plan, which lists the pieces of blocks that go into the pack. It
// uses one buffer, which grows as needed.
func (s *sending) sendPacks(ctx context.Context, plans <-chan []wanted) error {
	var buffer []byte
	var capacity uint64
	for plan := range plans {
		var size uint64
		for _, piece := range plan {
			size += piece.storedSize()
		}
		if size > capacity {
			withReserve := min(2*size, s.packSize) // so that a slightly larger plan needs no new buffer
			capacity = max(size, withReserve)
			buffer = backend.Buffer(int(capacity))
		}

		pack := s.fill(ctx, plan, buffer[:size])
		if err := ctx.Err(); err != nil {
			return err
		}
		if pack.Size == 0 { // no piece could be read
			continue
		}
		if err := s.uploadPack(ctx, pack, buffer[:pack.Size]); err != nil {
			return err
		}
	}
	return nil
}

// uploadPack writes a pack file to the repository, and records the upload.
func (s *sending) uploadPack(ctx context.Context, pack *backuppb.Pack, content []byte) error {
	lockExpiry := s.lockUntil() // zero if the repository has no object lock
	if err := s.repo.Write(ctx, pack.Name, content, lockExpiry); err != nil {
		return err
	}
	s.sent.Add(pack.Size)
	if !lockExpiry.IsZero() {
		pack.LockedUntilNs = lockExpiry.UnixNano()
	}
	return s.recordPack(ctx, pack)
}

// recordPack records an uploaded pack file. From time to time, it writes a progress file that lists the packs since the
// last such file, so that they need not be uploaded again after a crash.
func (s *sending) recordPack(ctx context.Context, pack *backuppb.Pack) error {
	s.mu.Lock()
	s.packs = append(s.packs, pack)
	if time.Since(s.savedAt) < saveProgress {
		s.mu.Unlock()
		return nil
	}
	name := newName(progressFolder, s.point)
	file := &backuppb.Point{Packs: s.packs[s.saved:]}
	s.saved = len(s.packs)
	s.savedAt = time.Now()
	s.progressFiles = append(s.progressFiles, name)
	s.mu.Unlock()
	return writeProgressFile(ctx, s.repo, name, file)
}

// loadProgress resumes interrupted uploads. A long upload periodically writes a progress file, which lists the packs
// that it has stored. loadProgress adds these packs to the catalog, so that their blocks are not sent again.
func (w *Writer) loadProgress(ctx context.Context) error {
	// Overlooking a progress file only costs a repeated upload. So an incomplete listing (ErrHidden) is tolerated here,
	// and a damaged file below.
	files, err := w.repo.List(ctx, progressFolder)
	if backend.IgnoreErrHidden(err) != nil {
		return err
	}
	inCatalog := map[string]bool{}
	for _, pack := range w.catalog.packs {
		inCatalog[pack.Name] = true
	}

	var resumed []*backuppb.Pack
	for name, versionSizes := range files {
		w.progressFiles = append(w.progressFiles, name) // to be deleted after the next restore point
		if stampIn(name) < w.lastPoint.chain.start {
			continue // the upload predates the last full restore point, so its packs may be pruned at any time
		}
		file, err := readPoint(ctx, w.repo, name, sizeHint(versionSizes), withBlocks)
		if err != nil && !errors.Is(err, backend.ErrDamaged) {
			return err
		}
		for _, pack := range file.GetPacks() {
			if !inCatalog[pack.Name] {
				resumed = append(resumed, pack)
			}
		}
	}
	w.catalog.add(resumed...)
	return nil
}

func (w *Writer) removeProgress(ctx context.Context) {
	for _, name := range w.progressFiles {
		_, _ = w.repo.Remove(ctx, name) // the next writer tries again
	}
	w.progressFiles = nil
}
