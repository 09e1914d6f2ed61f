package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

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

// Scan reads the records from offset from to the end, and calls visit with each valid one
// in order. Everything below from must be durable. The Table passed to visit is valid
// during the call only. Errors are those of the disk and of visit.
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
// would then silently drop all acknowledged blocks behind it.
func Scan(f vfs.File, salt uint64, from int64, visit func(Found) error) (Result, error) {
	s := scanner{f: f, salt: salt, durable: from, visit: visit}
	size, err := f.Size()
	if err != nil {
		return Result{}, err
	}
	s.size = size
	// The file has lost durable bytes. New records must not take their offsets, to which the checkpoint still points.
	if size < from {
		end := AlignUp(from)
		return Result{End: end, UncutEnd: end, Size: size, Checked: from, Corrupt: []Gap{{size, from}}}, nil
	}
	for off := from; off < size; {
		if off, err = s.step(off); err != nil {
			return Result{}, err
		}
	}
	return s.finish(from)
}

type scanner struct {
	f        vfs.File
	salt     uint64
	size     int64
	visit    func(Found) error
	durable  int64   // largest seen
	tail     []Found // valid headers not below durable, not visited yet
	gaps     []Gap
	validEnd int64 // where the last valid record ends
	tornEnd  int64 // where a record would end whose payload is cut short
	buf      []byte
	bufAt    int64 // where in the log buf begins
}

// step reads the record or the gap at off, and returns where it ends.
func (s *scanner) step(off int64) (int64, error) {
	r, err := s.record(off)
	if errors.Is(err, ErrInvalid) {
		end, err := s.resync(off + align)
		s.gaps = append(s.gaps, Gap{off, end})
		return end, err
	}
	if err != nil {
		return 0, err
	}
	// Each record states how much of the log was synced when it was written. That can only be bytes before the record.
	s.durable = max(s.durable, min(int64(r.Durable), off))
	s.validEnd = r.End(off)
	if off < s.durable && len(s.tail) == 0 {
		return s.validEnd, s.visit(Found{off, r})
	}
	// The record waits in s.tail until a later one shows it to be durable, or finish verifies it. Its table is copied,
	// because the next read reuses the buffer.
	r.Table = append([]byte(nil), r.Table...)
	s.tail = append(s.tail, Found{off, r})
	return s.validEnd, s.visitDurable()
}

// visitDurable visits waiting records that are now known to be durable.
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

// finish ends a scan that began at the offset from. It decides which invalid bytes are corruption and which are an
// interrupted write (the torn tail), visits the remaining records, and computes where the next record goes.
func (s *scanner) finish(from int64) (Result, error) {
	res := Result{End: max(from, s.validEnd), Size: s.size, Checked: s.durable}
	// If nothing is cut off, the next record goes behind the file, and behind the payload that a torn record claims.
	res.UncutEnd = AlignUp(max(s.size, s.tornEnd))
	// A gap in durable bytes is corruption. The first gap after them begins the torn tail, which is cut off.
	cut := s.size
	for _, g := range s.gaps {
		if g.Off < s.durable {
			res.Corrupt = append(res.Corrupt, g)
		} else {
			cut = min(cut, g.Off)
			break
		}
	}
	cut, err := s.findCut(cut) // an incomplete payload moves the cut further back
	if err != nil {
		return res, err
	}
	f, ok := s.f.(interface{ FoundBadSector() bool })
	hasBadSector := ok && f.FoundBadSector()
	if hasBadSector && cut < s.size { // what looks torn may be acknowledged bytes in that sector
		res.Corrupt = append(res.Corrupt, Gap{cut, s.size})
		cut = s.size
	}
	for _, r := range s.tail {
		if r.Off < cut {
			if err := s.visit(r); err != nil {
				return res, err
			}
		}
	}
	res.End = min(res.End, AlignUp(cut))
	if len(res.Corrupt) > 0 { // a corrupt log is never truncated
		res.End = res.UncutEnd
	}
	return res, nil
}

// findCut returns where to truncate the log after a crash: at the first record with a bad payload, and at cut at the
// latest. It checks only s.tail, the records that are not known to be durable.
//
// A bad payload is excused if a later record deletes its block, because a deletion erases the bytes.
func (s *scanner) findCut(cut int64) (int64, error) {
	deletedAt := s.deletionsInTail()
	var excused []Found // records whose payload a later deletion may have punched
	for _, r := range s.tail {
		if r.Off >= cut {
			break
		}
		isIntact, err := s.payloadOK(r)
		if err != nil {
			return 0, err
		}
		if isIntact {
			continue
		}
		if isDeletedLater := deletedAt[r.Local] > r.Off; !isDeletedLater {
			cut = r.Off
			break
		}
		excused = append(excused, r)
	}
	// An excuse is void if the delete record is itself cut off. The cut then moves back, which can void the excuses of
	// earlier records, so the loop runs backwards.
	for i := len(excused) - 1; i >= 0; i-- {
		if deletedAt[excused[i].Local] >= cut {
			cut = min(cut, excused[i].Off)
		}
	}
	return cut, nil
}

// deletionsInTail returns the blocks that the records in s.tail delete.
func (s *scanner) deletionsInTail() map[uint64]int64 {
	deleted := map[uint64]int64{} // by block: the offset of its delete record
	for _, r := range s.tail {
		if r.Type == Delete {
			for _, local := range r.Deleted() {
				deleted[local] = r.Off
			}
		}
	}
	return deleted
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

// record reads the header and table at off. They are valid until the next call.
func (s *scanner) record(off int64) (Record, error) {
	b, err := s.view(off, RecordHeaderSize)
	if err != nil {
		return Record{}, err
	}
	n, err := tableLen(b, s.salt, off)
	if err != nil {
		return Record{}, err
	}
	if b, err = s.view(off, RecordHeaderSize+n); err != nil {
		return Record{}, err
	}
	r, err := ParseRecord(b, s.salt, off)
	if err == nil && r.PayloadAt(off)+int64(r.PayloadLen) > s.size {
		// No new record may go into the range that this header claims, because the next scan would skip it.
		s.tornEnd = max(s.tornEnd, r.End(off))
		err = fmt.Errorf("%w: payload cut short", ErrInvalid)
	}
	return r, err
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

func (s *scanner) fill(off int64, n int) error {
	n = int(min(int64(n), s.size-off))
	if cap(s.buf) < n {
		s.buf = make([]byte, n, max(n, 4096))
	}
	s.buf = s.buf[:n]
	s.bufAt = off
	return ReadFull(s.f, s.buf, off)
}

// resync returns the offset of the next valid record from off on, or the file's length.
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
		_, err := s.record(off)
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
