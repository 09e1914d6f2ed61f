package raftnode

// raft-wal ends the log at the first frame of the last segment that it cannot decode, because it takes every such frame
// for a torn write. So a damaged or truncated segment would silently lose acknowledged entries. After a power failure,
// the table lacks these entries too. This file provides the evidence that the log was longer.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft-wal/segment"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

const (
	// reachedKey names the index in the file of votes that the log is known to have reached.
	reachedKey = "LogReached"
	// segmentHeader is the size of the header of raft-wal's segments.
	segmentHeader = 32
	// frameHeader is the size of the header of raft-wal's frames, and their alignment. The header has a type in its
	// first byte, and the length of an entry or the checksum of a write in its last four bytes.
	frameHeader = 8
	// frameValueOffset is where the length or the checksum begins in a frame's header.
	frameValueOffset = 4
	// searchStep is how much is read at a time beyond the end of the log. A step that finds only zeros has reached the
	// unused space, so it must be longer than the run of zeros that bad sectors are likely to leave.
	searchStep = 4 << 20
)

// recordReached durably records, outside the log, that the log has reached an index. The entry must be committed, so
// that no leader deletes it again. A call costs two syncs if the index is new. Later entries are protected by
// checkNoLaterWrite.
func (s *logStore) recordReached(index uint64) error {
	if recorded, err := s.reached(); err != nil || index <= recorded {
		return err
	}
	return s.votes.SetUint64([]byte(reachedKey), index)
}

// reached returns the highest index that recordReached has recorded, or 0.
func (s *logStore) reached() (uint64, error) { return s.votes.GetUint64([]byte(reachedKey)) }

// checkSegmentLength reports whether the log's last segment file is shorter than its expected size. That is harmless if
// only unused space is missing. If entries may be missing, the error is ErrCorruptLog.
//
// A torn write cannot explain a short file, because a segment is allocated in full before its first write.
func checkSegmentLength(path string, size uint32) (short bool, err error) {
	if info, err := os.Stat(path); err != nil || info.Size() >= int64(size) {
		return false, err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return true, err
	}
	if len(bytes.TrimLeft(content, "\x00")) == 0 { // only zeros: the allocation was interrupted
		return true, nil
	}
	// Follow the frames. If they reach the end of the file, further ones may have been cut off.
	for at := segmentHeader; at+frameHeader <= len(content); {
		switch content[at] {
		case segment.FrameInvalid: // the unused space begins here
			return true, nil
		case segment.FrameCommit: // has no payload
			at += frameHeader
		default:
			at += frameSize(content[at:])
		}
	}
	return true, fmt.Errorf("%w: %s was truncated to %d of its %d bytes", ErrCorruptLog, path, len(content), size)
}

// completeAllocation extends the log's last segment to its full, preallocated size. The file can be too short because a
// crash has interrupted the allocation, which is harmless. If entries may have been cut off instead, the result is
// ErrCorruptLog.
func completeAllocation(path string, fullSize uint32) error {
	isTooShort, err := checkSegmentLength(path, fullSize)
	if err != nil {
		return err
	}
	if !isTooShort {
		return nil
	}
	if err := os.Truncate(path, int64(fullSize)); err != nil {
		return err
	}
	return atomicfile.Sync(path)
}

// checkNoLaterWrite returns ErrCorruptLog if the log's last segment has an intact write after the point where raft-wal
// stopped reading. baseIndex is the first index of the segment.
//
// raft-wal takes the first unreadable entry for a write that a crash has torn, and ends the log there. But each write
// is synced before the next one starts, so only the very last write can be torn. If another write follows, the entry
// was damaged afterwards, and ending the log there would lose acknowledged entries.
func checkNoLaterWrite(path string, baseIndex uint64, tail *segment.Writer) error {
	rest, err := readBeyondEnd(path, tail)
	if err != nil {
		return err
	}
	firstMissing := max(tail.LastIndex()+1, baseIndex) // LastIndex is 0 for an empty segment

	// Damage may have broken the chain of frames, so try every offset. Frames are aligned to the size of their header.
	for ; len(rest) > frameHeader; rest = rest[frameHeader:] {
		if rest[0] != segment.FrameEntry {
			continue
		}
		index, _ := binary.Uvarint(rest[frameHeader:]) // the index is the first field of an encoded entry
		if index > firstMissing && isCompleteWrite(rest) {
			return fmt.Errorf("%w: entry %d in %s is unreadable, but entry %d follows",
				ErrCorruptLog, firstMissing, path, index)
		}
	}
	return nil
}

// readBeyondEnd returns the written bytes that follow the last readable entry of a segment, so that the caller can
// search them for traces of later writes. The readable entries are left out, because they contain data from clients,
// which could imitate such traces.
func readBeyondEnd(path string, tail *segment.Writer) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	end, err := endOfLastEntry(file, tail)
	if err != nil {
		return nil, err
	}
	return readUpToUnusedSpace(file, end)
}

// readUpToUnusedSpace reads a segment from an offset until the file ends, or until searchStep bytes in a row are zero.
// A segment is allocated in advance, and reading all its unused space would slow down every start. A fixed limit would
// not do either, because a single entry can have several megabytes.
func readUpToUnusedSpace(file *os.File, offset int64) ([]byte, error) {
	var written []byte
	step := make([]byte, searchStep)
	for {
		n, err := file.ReadAt(step, offset+int64(len(written)))
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		usedBytes := len(bytes.TrimRight(step[:n], "\x00"))
		if usedBytes == 0 {
			// A few zeros are kept, because the checksum of the last write may end in zeros.
			return append(written, step[:min(n, frameHeader)]...), nil
		}
		written = append(written, step[:usedBytes]...)
	}
}

// endOfLastEntry returns the offset at which the last readable entry of a segment ends, or 0 if there is no entry.
func endOfLastEntry(file *os.File, tail *segment.Writer) (int64, error) {
	last := tail.LastIndex()
	if last == 0 {
		return 0, nil
	}
	start, err := tail.OffsetForFrame(last)
	if err != nil {
		// OffsetForFrame fails only for an old entry that was trimmed from the log. If the last readable entry is
		// that old, then every entry that the log should still hold is unreadable.
		return 0, fmt.Errorf("%w: %s ends at the deleted entry %d", ErrCorruptLog, file.Name(), last)
	}
	// raft-wal tells only where an entry starts. Its length is in its header.
	header := make([]byte, frameHeader)
	if _, err := file.ReadAt(header, int64(start)); err != nil {
		return 0, err
	}
	return int64(start) + int64(frameSize(header)), nil
}

// isCompleteWrite reports whether data begins with one intact write of raft-wal: a series of frames, followed by a
// commit frame that holds their checksum.
func isCompleteWrite(data []byte) bool {
	offset := 0
	for offset+frameHeader <= len(data) {
		frame := data[offset:]
		switch frameType := frame[0]; frameType {
		case segment.FrameInvalid: // the unused space begins here
			return false
		case segment.FrameCommit:
			checksum := binary.LittleEndian.Uint32(frame[frameValueOffset:])
			return crc32c.Sum(data[:offset]) == checksum
		}
		offset += frameSize(frame)
	}
	return false
}

// frameSize returns the total size of an entry frame or index frame: its header, its payload, and the padding that
// rounds the payload up to a multiple of the header's size.
func frameSize(frame []byte) int {
	payload := int(binary.LittleEndian.Uint32(frame[frameValueOffset:]))
	padded := (payload + frameHeader - 1) / frameHeader * frameHeader
	return frameHeader + padded
}
