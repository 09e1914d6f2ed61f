package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// Found is a valid record and its offset.
type Found struct {
	Off int64
	Record
}

// Gap is a range of the log without a valid record.
type Gap struct{ Off, End int64 }

// Result is what Scan found in a log.
type Result struct {
	// End is where the next record goes. In a corrupt log it is the aligned length of the
	// file.
	End int64
	// Size is the length of the file. Bytes from End to Size were never acknowledged.
	Size int64
	// Checked is where the verification of payloads began. Everything below it was synced.
	Checked int64
	// Corrupt lists damage to durable bytes. The log must not be written if there is any.
	Corrupt []Gap
	// UncutEnd is where the next record goes if the log is not truncated. A record within the payload that a torn
	// record claims would be skipped by the next scan.
	UncutEnd int64
}

// Scan reads a log from the offset from to its end, and calls visit for each valid record, in order. The caller must
// know that the log was durable up to from. The Table of a record is valid only during the call of visit.
//
// Damage is not an error: the Result lists it, and says where the next record can be appended. Errors come only from
// the disk and from visit. See scanner for how damage is told from a write that a crash has interrupted.
func Scan(f vfs.File, salt uint64, from int64, visit func(Found) error) (Result, error) {
	size, err := f.Size()
	if err != nil {
		return Result{}, err
	}
	if size < from {
		return resultForShortFile(size, from), nil
	}

	s := scanner{f: f, salt: salt, size: size, durable: from, visit: visit}
	for off := from; off < size; {
		if off, err = s.step(off); err != nil {
			return Result{}, err
		}
	}
	return s.finish(from)
}

// resultForShortFile describes a log that has lost its end: it was durable up to durableEnd, but has only size bytes
// now.
func resultForShortFile(size, durableEnd int64) Result {
	lost := Gap{Off: size, End: durableEnd}
	// New records must not reuse the lost offsets, because the checkpoint still points to them.
	nextRecordAt := AlignUp(durableEnd)
	return Result{End: nextRecordAt, UncutEnd: nextRecordAt, Size: size, Checked: durableEnd, Corrupt: []Gap{lost}}
}

// scanner holds the state of a Scan.
//
// Invariant: recovery never cuts off bytes that the log itself shows to have been durable.
//
// A crash leaves the unsynced tail of the log in any state: its pages reach the disk in any order, so a torn record can
// be followed by complete ones. Damage to synced bytes looks the same. To tell them apart, each record stores the
// length of the log that was durable when the record was written. An invalid record below the largest such length is
// corruption, which is reported and repaired from other replicas. One above it begins the torn tail. This relies on a
// write being acknowledged only after everything before it was synced, and on the salt in each header's checksum, which
// keeps the bytes of an object from being taken for a record.
//
// Damage within the very last synced records looks like a torn tail if no later record vouches for them. The replica
// then lacks those blocks, which om notices when it compares the replica with its list of blocks. But if f reports a
// bad sector (see package sectors), the damage is no torn write, and nothing is cut off.
//
// The rejected alternative is to truncate at the first invalid record, as most write-ahead logs do. One flipped bit
// would then silently drop all acknowledged blocks after it.
type scanner struct {
	f          vfs.File
	salt       uint64
	size       int64
	visit      func(Found) error
	durable    int64   // largest seen
	tail       []Found // valid headers not below durable, not visited yet
	gaps       []Gap
	validEnd   int64 // where the last valid record ends
	claimedEnd int64 // where a record would end whose payload is cut short
	buf        []byte
	bufAt      int64 // where in the log buf begins
}

// step processes the record at off, and returns the offset at which the scan continues. If there is no valid record at
// off, it skips to the next valid one, and notes the gap.
func (s *scanner) step(off int64) (next int64, err error) {
	record, err := s.readRecord(off)
	if errors.Is(err, ErrInvalid) {
		next, err = s.resync(off + align)
		s.gaps = append(s.gaps, Gap{off, next})
		return next, err
	}
	if err != nil {
		return 0, err
	}
	s.validEnd = record.End(off)

	// Each record states how much of the log had been synced when it was written, which cannot include the record
	// itself. s.durable is the highest such offset so far.
	syncedUpTo := min(int64(record.Durable), off)
	s.durable = max(s.durable, syncedUpTo)

	// A crash may have left this record half written, so it waits in s.tail instead of going to the visitor.
	record.Table = append([]byte(nil), record.Table...) // points into a buffer that the next read reuses
	s.tail = append(s.tail, Found{off, record})

	// Queued records below s.durable were written completely, and can go to the visitor now.
	return s.validEnd, s.visitDurable()
}

// visitDurable passes the records that begin before the offset s.durable to s.visit, and removes them from s.tail. The
// tail holds records that have been read, but were not yet known to be synced.
func (s *scanner) visitDurable() error {
	n := 0
	for n < len(s.tail) && s.tail[n].Off < s.durable {
		if err := s.visit(s.tail[n]); err != nil {
			return err
		}
		n++
	}
	s.tail = s.tail[n:]
	return nil
}

// finish completes a scan that began at the offset scanStart and has reached the end of the file.
//
// The scan has held back the last records, the tail, because a crash may have left them half written. finish decides
// where the tail must be cut off, and passes the records before that cut to the visitor.
func (s *scanner) finish(scanStart int64) (Result, error) {
	// A gap is a range without valid records. In the synced part of the log, a gap is corruption. In the tail, it is an
	// interrupted write, so the cut comes at the first such gap or earlier.
	corrupt, firstGapInTail := s.classifyGaps()
	result := s.resultBeforeCut(scanStart, corrupt)

	cut, err := s.findCut(firstGapInTail)
	if err != nil {
		return result, err
	}
	if s.foundBadSector() && cut < s.size {
		// A bad sector reads as zeros, just like an interrupted write, and we do not know where the sector was. The
		// bytes after the cut may thus be acknowledged data. Report them as corrupt instead of cutting them off.
		result.Corrupt = append(result.Corrupt, Gap{cut, s.size})
		cut = s.size
	}

	if err := s.visitTailBefore(cut); err != nil {
		return result, err
	}
	result.applyCut(cut)
	return result, nil
}

// resultBeforeCut describes the log as the scan has found it, before any half-written records are cut off. The result
// offers two offsets for the next append: End if the caller truncates the log, and UncutEnd if it does not.
func (s *scanner) resultBeforeCut(scanStart int64, corrupt []Gap) Result {
	endOfValidRecords := max(scanStart, s.validEnd) // validEnd is 0 if the scan has found no record

	// If the file ends in the middle of a record, that record's header claims bytes beyond the end of the file. A later
	// scan would skip those bytes, so nothing may be appended there unless the record is cut off.
	endOfEverything := AlignUp(max(s.size, s.claimedEnd))

	return Result{
		Size:     s.size,
		Checked:  s.durable, // payloads are checked from here on, because all earlier bytes were synced
		Corrupt:  corrupt,
		End:      endOfValidRecords,
		UncutEnd: endOfEverything,
	}
}

// visitTailBefore calls the visitor for the records in s.tail that begin before the offset cut.
func (s *scanner) visitTailBefore(cut int64) error {
	for _, record := range s.tail {
		if record.Off >= cut {
			break
		}
		if err := s.visit(record); err != nil {
			return err
		}
	}
	return nil
}

// applyCut sets r.End, the offset for the next record, so that the log is truncated at cut or earlier. A corrupt log is
// never truncated, because that could destroy acknowledged data.
func (r *Result) applyCut(cut int64) {
	if len(r.Corrupt) > 0 {
		r.End = r.UncutEnd
		return
	}
	r.End = min(r.End, AlignUp(cut))
}

// classifyGaps judges the ranges in which the scan has found no valid record. A gap in the durable part of the log is
// corruption. A later gap is a torn write, which a crash has interrupted. firstTornGap is the offset of the first such
// gap, or the size of the file if there is none.
func (s *scanner) classifyGaps() (corrupt []Gap, firstTornGap int64) {
	for _, gap := range s.gaps {
		if gap.Off >= s.durable {
			return corrupt, gap.Off
		}
		corrupt = append(corrupt, gap)
	}
	return corrupt, s.size
}

// foundBadSector reports whether a read of the file has hit a bad sector. It is false for a file that does not keep
// track.
func (s *scanner) foundBadSector() bool {
	tracker, ok := s.f.(interface{ FoundBadSector() bool })
	return ok && tracker.FoundBadSector()
}

// findCut returns the offset, at most limit, at which to truncate the log after a crash, so that no block is left with
// an incomplete payload. Only the records in s.tail need checking, because all others are known to be durable.
func (s *scanner) findCut(limit int64) (int64, error) {
	cut := limit
	deletedAt := s.deletionsInTail() // block id -> offset of the record that deletes the block
	var erased []Found
	for _, record := range s.tail {
		if record.Off >= limit {
			break
		}
		isIntact, err := s.payloadOK(record)
		if err != nil {
			return 0, err
		}
		if isIntact {
			continue
		}
		// Deleting a block erases its bytes, so a bad payload is to be expected if a later record deletes the block.
		if blockID := record.Local; deletedAt[blockID] > record.Off {
			erased = append(erased, record)
			continue
		}
		cut = record.Off
		break
	}
	// Suppose the tail is: block A (erased), block B (half written), deletion of A. Cutting at B also drops the
	// deletion, which would revive A without its bytes. In that case the cut has to move back to A.
	return cutBeforeRevivedBlocks(cut, erased, deletedAt), nil
}

// cutBeforeRevivedBlocks lowers the offset cut until truncating the log there cannot bring back an erased block. erased
// lists the records whose payloads a deletion has erased, in log order. deletedAt maps the id of each block to the
// offset of its delete record.
//
// If a delete record is cut off, its block would return with a bad payload, so the block's record has to go too. That
// may cut off the deletion of an even earlier block, which is why we go backwards. For example, in the log
//
//	write A, write B, delete A, (cut) delete B
//
// the cut first moves to "write B". This loses "delete A", so the cut moves on to "write A".
func cutBeforeRevivedBlocks(cut int64, erased []Found, deletedAt map[uint64]int64) int64 {
	for _, record := range slices.Backward(erased) {
		if deletedAt[record.Local] >= cut {
			cut = min(cut, record.Off)
		}
	}
	return cut
}

// deletionsInTail returns the blocks that the records in s.tail delete, each with the offset of its delete record.
func (s *scanner) deletionsInTail() map[uint64]int64 {
	offsetByBlock := map[uint64]int64{}
	for _, record := range s.tail {
		if record.Type == Delete {
			for _, blockID := range record.Deleted() {
				offsetByBlock[blockID] = record.Off
			}
		}
	}
	return offsetByBlock
}

// payloadOK reports whether the payload of a record is complete and matches its checksum.
func (s *scanner) payloadOK(r Found) (bool, error) {
	p := make([]byte, r.PayloadLen)
	if err := ReadFull(s.f, p, r.PayloadAt(r.Off)); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return false, nil
		}
		return false, err
	}
	return crc32c.Sum(p) == r.PayloadCRC, nil
}

// readRecord reads the record at off, except for its payload. The result is valid until the scanner's next read. The
// error wraps ErrInvalid if there is no valid record at off, or if the file ends inside the payload.
func (s *scanner) readRecord(off int64) (Record, error) {
	// A record consists of a fixed-size header, a table of metadata such as checksums, and the payload.
	header, err := s.view(off, RecordHeaderSize)
	if err != nil {
		return Record{}, err
	}
	tableSize, err := tableLen(header, s.salt, off)
	if err != nil {
		return Record{}, err
	}
	headerAndTable, err := s.view(off, RecordHeaderSize+tableSize)
	if err != nil {
		return Record{}, err
	}
	record, err := ParseRecord(headerAndTable, s.salt, off)
	if err != nil {
		return record, err
	}

	payloadEnd := record.PayloadAt(off) + int64(record.PayloadLen)
	if payloadEnd > s.size {
		// Remember where the record claims to end. If it stays in the log, appends must resume after that offset, or a
		// later scan would skip them as part of this payload.
		s.claimedEnd = max(s.claimedEnd, record.End(off))
		return record, fmt.Errorf("%w: payload cut short", ErrInvalid)
	}
	return record, nil
}

// Bytes to read at once: enough for a header and a small table, or for searching.
const (
	peek   = 256
	stride = 1 << 20
)

// view returns up to n bytes at off, fewer only at the end of the file.
func (s *scanner) view(off int64, n int) ([]byte, error) {
	if off < s.bufAt || off+int64(n) > s.bufAt+int64(len(s.buf)) {
		if err := s.fill(off, max(n, peek)); err != nil {
			return nil, err
		}
	}
	b := s.buf[off-s.bufAt:]
	return b[:min(n, len(b))], nil
}

// fill loads s.buf with the n bytes at offset off of the log, or with fewer if the file ends sooner.
func (s *scanner) fill(off int64, n int) error {
	n = int(min(int64(n), s.size-off))
	if cap(s.buf) < n {
		const minCapacity = 4096 // so that small reads of varying sizes can share one allocation
		s.buf = make([]byte, n, max(n, minCapacity))
	}
	s.buf = s.buf[:n]
	s.bufAt = off
	return ReadFull(s.f, s.buf, off)
}

// resync skips over invalid bytes. It tries every aligned offset, starting at off, and returns the first at which a
// valid record begins, or the file's length if there is none.
func (s *scanner) resync(off int64) (int64, error) {
	for ; off+RecordHeaderSize <= s.size; off += align {
		// Refill the buffer unless it holds a whole header at off.
		if off+RecordHeaderSize > s.bufAt+int64(len(s.buf)) || off < s.bufAt {
			if err := s.fill(off, stride); err != nil {
				return 0, err
			}
		}
		b := s.buf[off-s.bufAt:]
		if binary.LittleEndian.Uint32(b) != recordMagic {
			continue
		}
		_, err := s.readRecord(off)
		if err == nil {
			return off, nil
		}
		if !errors.Is(err, ErrInvalid) {
			return 0, err
		}
	}
	return s.size, nil
}

// ReadFull reads len(p) bytes. If the file is shorter, the error is io.ErrUnexpectedEOF.
func ReadFull(f io.ReaderAt, p []byte, off int64) error {
	n, err := f.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if err == io.EOF || err == nil {
		return io.ErrUnexpectedEOF
	}
	return err
}

// ReadRecord reads the header and table of the record at off.
func ReadRecord(f io.ReaderAt, salt uint64, off int64) (Record, error) {
	b := make([]byte, peek)
	n, err := f.ReadAt(b, off)
	if err != nil && err != io.EOF {
		return Record{}, err
	}
	tableBytes, err := tableLen(b[:n], salt, off)
	if err != nil {
		return Record{}, err
	}
	if RecordHeaderSize+tableBytes > n { // only a large table needs a second read
		b = make([]byte, RecordHeaderSize+tableBytes)
		if err := ReadFull(f, b, off); err != nil {
			return Record{}, err
		}
		n = len(b)
	}
	return ParseRecord(b[:n], salt, off)
}
