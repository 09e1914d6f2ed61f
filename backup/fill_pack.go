package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// fill builds a pack file from the pieces of blocks in plan, leaving out those that the store cannot read. It returns
// the pack's table of contents. The content itself is then in buffer[:pack.Size].
func (s *sending) fill(ctx context.Context, plan []wanted, buffer []byte) *backuppb.Pack {
	slots := divideIntoSlots(buffer, plan) // slots[i] is the part of buffer for plan[i]
	s.readPackContent(ctx, plan, slots)

	// Unreadable pieces have left gaps in buffer. Move the other pieces together, and list them in the pack.
	pack := &backuppb.Pack{Name: newName(packsFolder, s.point)}
	indexInPack := 0
	for i, piece := range plan {
		if slots[i] == nil { // unreadable
			continue
		}
		copy(buffer[pack.Size:], slots[i])
		appendPiece(pack, piece, indexInPack) // advances pack.Size
		indexInPack++
	}
	dropSpareCapacity(pack)
	return pack
}

// divideIntoSlots cuts buffer into consecutive slices, one of the right size for each piece in plan.
func divideIntoSlots(buffer []byte, plan []wanted) [][]byte {
	slots := make([][]byte, len(plan))
	rest := buffer
	for i, piece := range plan {
		slots[i] = rest[:piece.storedSize()]
		rest = rest[piece.storedSize():]
	}
	return slots
}

// dropSpareCapacity reallocates the slices in a pack's table of contents, which have grown by appending. The tables of
// all packs stay in memory, where the spare capacity would cost a third more.
func dropSpareCapacity(pack *backuppb.Pack) {
	for _, run := range pack.Runs {
		run.Pieces = slices.Clone(run.Pieces)
		run.Crcs = slices.Clone(run.Crcs)
	}
}

// readPackContent reads the content of one pack file from the store, with several goroutines. It reads the piece
// plan[i] into slots[i], or sets that slot to nil if the piece is unreadable.
func (s *sending) readPackContent(ctx context.Context, plan []wanted, slots [][]byte) {
	// Several packs are in progress, each of which is first read and then uploaded. Reading one pack at a time staggers
	// them, so that the upload of one overlaps with the reading of the next.
	s.filling.Lock()
	defer s.filling.Unlock()

	var readers sync.WaitGroup
	var nextIndex atomic.Int64 // shared by the readers, so that the disk sees the pieces almost in order
	for range readerCount(len(plan)) {
		readers.Go(func() { s.readPieces(ctx, plan, slots, &nextIndex) })
	}
	readers.Wait()
}

// readerCount returns how many goroutines should read a pack with the given number of pieces. Each piece takes a
// request of its own, so a pack of many small pieces gets more readers than a pack of a few large ones.
func readerCount(pieces int) int {
	return min(fewestReaders+pieces/piecesPerReader, mostReaders, pieces)
}

// readPieces is one of several goroutines that read the pieces of plan from the store. It repeatedly claims an index i
// from nextIndex, and reads plan[i] into slots[i]. If the read fails, it sets the slot to nil and records the failure.
func (s *sending) readPieces(ctx context.Context, plan []wanted, slots [][]byte, nextIndex *atomic.Int64) {
	var source pieceSource // reused while consecutive pieces are in the same container
	for {
		i := nextIndex.Add(1) - 1
		if i >= int64(len(plan)) {
			return
		}
		piece := plan[i]
		if source.container == nil || source.container.ID != piece.container {
			container, lookupErr := s.store.Client.ReadContainer(ctx, piece.container)
			source = pieceSource{container: container, stickyErr: lookupErr}
		}

		if err := source.read(ctx, piece, slots[i]); err != nil {
			slots[i] = nil
			s.noteUnreadable(piece, err)
		}
	}
}

// pieceSource reads pieces of blocks from one container of the store.
type pieceSource struct {
	container        *client.ContainerReader
	unavailableReads int
	stickyErr        error // once set, all reads fail with it, without being tried
}

// read reads a piece of a block into dst. It acts as a circuit breaker: once the container has been unavailable
// maxUnavailable times, all further reads fail at once, and leave their pieces to the next backup round.
func (p *pieceSource) read(ctx context.Context, piece wanted, dst []byte) error {
	if err := cmp.Or(ctx.Err(), p.stickyErr); err != nil {
		return err
	}
	err := readPiece(ctx, p.container, piece, dst)
	if errors.Is(err, ozerr.Unavailable) {
		p.unavailableReads++
		if p.unavailableReads >= maxUnavailable {
			p.stickyErr = err
		}
	}
	return err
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
