package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

const (
	// packers is how many packs are in memory. One is filled while the others are sent.
	packers = 3
	// A pack is filled by fewestReaders goroutines, plus one for every readerPieces pieces, up to mostReaders.
	fewestReaders, mostReaders, readerPieces = 3, 48, 64
	// packPieces limits a pack of tiny blocks, so that it is filled in a short time.
	packPieces = 32 << 10
	// saveProgress is the interval between progress files, which limits the work that is repeated after a crash.
	saveProgress = time.Minute
	// maxKept limits the pieces whose blocks om is asked to protect from deletion during a round. A larger round
	// fails if a block is deleted meanwhile, but keeps its packs, so the next round is smaller.
	maxKept = 100_000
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

// lacking yields the pieces of the listed blocks that are in no pack, or only in retired packs.
func (c *Catalog) lacking(pages iter.Seq[ombackup.BlockPage], retired map[*backuppb.Pack]bool) iter.Seq[wanted] {
	return func(yield func(wanted) bool) {
		for page := range pages {
			blocks := page.Blocks()
			have := map[piece]bool{}
			for at := range c.pieces(page.Container, blocks[0].Local, blocks[len(blocks)-1].Local) {
				have[at.piece] = have[at.piece] || !retired[at.pack]
			}
			for _, b := range blocks {
				for n := range piecesOf(b.Length) {
					p := piece{container: page.Container, local: b.Local, blockLength: b.Length, number: n}
					if !have[p] && !yield(wanted{p, b.CRC}) {
						return
					}
				}
			}
		}
	}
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

// sendBlocks uploads packs until the catalog has all blocks in pages. If the round accepts lost blocks,
// unreadable pieces are skipped and returned. The caller must not use pages afterwards.
func (w *Writer) sendBlocks(ctx context.Context, r round, p Point, pages []ombackup.BlockPage,
	retired map[*backuppb.Pack]bool) (lost []wanted, err error) {
	s := &sending{Writer: w, point: p, savedAt: time.Now()}
	stopKeeping := w.keepBlocks(ctx, w.catalog.lacking(slices.Values(pages), retired), time.Duration(r.KeptNs))
	defer stopKeeping()
	g, running := errgroup.WithContext(ctx)
	plans := make(chan []wanted)
	for range packers {
		g.Go(func() error { return s.sendPacks(running, plans) })
	}
planning:
	for plan := range planPacks(w.catalog.lacking(drain(pages), retired), w.packSize) {
		select {
		case plans <- plan:
		case <-running.Done():
			break planning
		}
	}
	close(plans)
	stopped := running.Err() // before Wait, which always cancels that context
	err = cmp.Or(g.Wait(), stopped)
	w.catalog.add(s.packs...) // also after an error, so that the next round need not send them again
	w.newPacks += len(s.packs)
	if err != nil || s.unreadable == 0 {
		return nil, err
	}
	mayOmit := r.acceptLost && s.unreadable <= maxLost
	// An unreadable piece that no object uses any more was deleted, not lost. The next round succeeds without it.
	if mayOmit && w.allInUse(ctx, s.lost) {
		return s.lost, nil
	}
	return nil, fmt.Errorf(`no restore point was made, because %d %w, such as %v. `+
		`If they were only deleted meanwhile, the next round succeeds; otherwise see "ozone admin status"`,
		s.unreadable, ErrUnreadable, s.readError)
}

// ErrUnreadable is wrapped by the error of a round that could not read some blocks, but has sent the rest.
var ErrUnreadable = errors.New("pieces of objects could not be read")

// keepBlocks counts the bytes to send, and keeps om from deleting the blocks until stop is called.
// kept is for how long om keeps a block after each request.
func (w *Writer) keepBlocks(ctx context.Context, lacking iter.Seq[wanted], kept time.Duration) (stop func()) {
	var blocks []*commonpb.Block
	w.sent.Store(0)
	w.needed.Store(0)
	for p := range lacking {
		w.needed.Add(p.length())
		if len(blocks) <= maxKept {
			blocks = append(blocks, &commonpb.Block{Id: &commonpb.BlockID{Container: p.container, Local: p.local}})
		}
	}
	// A very large round protects no blocks. If a deletion makes it fail, its packs stay, so the next round is smaller.
	if len(blocks) == 0 || len(blocks) > maxKept {
		return func() {}
	}
	return ticks.Go(ctx, func(ctx context.Context) { w.store.Client.KeepBlocks(ctx, blocks, kept) })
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

// sendPacks fills and uploads a pack for each plan. It uses one buffer, which grows as needed.
func (s *sending) sendPacks(ctx context.Context, plans <-chan []wanted) error {
	var buffer []byte
	var capacity uint64
	for plan := range plans {
		var size uint64
		for _, p := range plan {
			size += p.storedSize()
		}
		if size > capacity {
			withReserve := min(2*size, s.packSize) // so that a slightly larger plan needs no new buffer
			capacity = max(size, withReserve)
			buffer = backend.Buffer(int(capacity))
		}
		pack := s.fill(ctx, plan, buffer[:size])
		lock := s.lockUntil()
		if err := ctx.Err(); err != nil {
			return err
		}
		if pack.Size == 0 { // no piece could be read
			continue
		}
		if err := s.repo.Write(ctx, pack.Name, buffer[:pack.Size], lock); err != nil {
			return err
		}
		s.sent.Add(pack.Size)
		if s.hasLocks {
			pack.LockedUntilNs = lock.UnixNano()
		}
		if err := s.recordPack(ctx, pack); err != nil {
			return err
		}
	}
	return nil
}

// fill reads pieces into the memory of a pack. It leaves out those that cannot be read.
func (s *sending) fill(ctx context.Context, plan []wanted, data []byte) *backuppb.Pack {
	slots := make([][]byte, len(plan))
	rest := data
	for i, p := range plan {
		slots[i] = rest[:p.storedSize()]
		rest = rest[p.storedSize():]
	}
	var reading sync.WaitGroup
	var taken atomic.Int64 // the readers take turns, so the disk sees the pieces almost in order
	readers := min(fewestReaders+len(plan)/readerPieces, mostReaders, len(plan))
	// Only one pack is filled at a time. Otherwise all packers would read at once, and leave the network idle
	// meanwhile.
	s.filling.Lock()
	for range readers {
		reading.Go(func() { s.read(ctx, plan, slots, &taken) })
	}
	reading.Wait()
	s.filling.Unlock()
	pack := &backuppb.Pack{Name: newName(packsFolder, s.point)}
	count := 0
	for i, p := range plan {
		if slots[i] != nil { // read has set the slots of unreadable pieces to nil
			copy(data[pack.Size:], slots[i]) // closes the gaps
			appendPiece(pack, p, count)
			count++
		}
	}
	for _, r := range pack.Runs {
		// Cloning drops the spare capacity, which would cost the catalog a third more memory.
		r.Pieces = slices.Clone(r.Pieces)
		r.Crcs = slices.Clone(r.Crcs)
	}
	return pack
}

// read repeatedly claims the next piece of the plan, and reads it into its slot. If a read fails, the slot
// is set to nil.
func (s *sending) read(ctx context.Context, plan []wanted, slots [][]byte, taken *atomic.Int64) {
	var from *client.ContainerReader
	var broken error // of the whole container
	unavailable := 0
	for {
		i := taken.Add(1) - 1
		if i >= int64(len(plan)) {
			return
		}
		p := plan[i]
		if from == nil || from.ID != p.container {
			from, broken = s.store.Client.ReadContainer(ctx, p.container)
		}
		err := cmp.Or(ctx.Err(), broken)
		if err == nil {
			err = readPiece(ctx, from, p, slots[i])
		}
		if err == nil {
			continue
		}
		slots[i] = nil
		if errors.Is(err, ozerr.Unavailable) {
			unavailable++
			if unavailable >= maxUnavailable { // leave the rest of the container to the next round
				broken = err
			}
		}
		s.noteUnreadable(p, err)
	}
}

// noteUnreadable counts a piece that could not be read. Only the first error and the first maxLost pieces are kept.
func (s *sending) noteUnreadable(p wanted, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unreadable++
	if len(s.lost) < maxLost {
		s.lost = append(s.lost, p)
	}
	s.readError = cmp.Or(s.readError, fmt.Errorf("block %d/%d (%s)", p.container, p.local, ozerr.CodeOf(err)))
}

// readPiece fills to with a piece as it is stored: the checksums of its block, 4 bytes each, and then its data.
func readPiece(ctx context.Context, from *client.ContainerReader, p wanted, to []byte) error {
	sums, err := from.ReadAt(ctx, p.local, p.blockLength, p.crc, to[p.sumsLength():], p.number*pieceSize)
	for i := 0; err == nil && i < int(p.sumsLength()/4); i++ {
		binary.BigEndian.PutUint32(to[4*i:], sums[i])
	}
	return err
}

// recordPack records an uploaded pack, and periodically writes a progress file that lists the newly uploaded packs.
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
	return writePoint(ctx, s.repo, name, file, time.Time{})
}

// loadProgress adds the packs of unfinished rounds to the catalog. Packs from before the newest chain may
// be pruned at any time, and are left out.
func (w *Writer) loadProgress(ctx context.Context) error {
	files, err := w.repo.List(ctx, progressFolder)
	if backend.UnlessHidden(err) != nil {
		return err
	}
	known := map[string]bool{}
	for _, p := range w.catalog.packs {
		known[p.Name] = true
	}
	var packs []*backuppb.Pack
	for name, sizes := range files {
		w.progressFiles = append(w.progressFiles, name) // to be deleted after the next point
		if stampIn(name) < w.lastPoint.chain.start {
			continue
		}
		file, err := readPoint(ctx, w.repo, name, slices.Min(sizes), withBlocks)
		if err != nil && !errors.Is(err, backend.ErrDamaged) {
			return err
		}
		for _, p := range file.GetPacks() {
			if !known[p.Name] {
				packs = append(packs, p)
			}
		}
	}
	w.catalog.add(packs...)
	return nil
}

func (w *Writer) removeProgress(ctx context.Context) {
	for _, name := range w.progressFiles {
		_, _ = w.repo.Remove(ctx, name) // the next writer tries again
	}
	w.progressFiles = nil
}
