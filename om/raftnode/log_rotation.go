package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// prepareTail verifies the end of the last segment, and completes a rotation of the log that a crash or a full disk has
// interrupted. It must run before the log is opened.
//
// raft-wal seals a full segment in the same write as its last entries, and only later records the next segment in
// its metadata. If the process exits in between, raft-wal 0.4.1 opens the sealed segment as the tail, and refuses
// every append from then on. The sealed entries may have been acknowledged, so the segment cannot be cut back.
// Instead, this records the next segment, whose file raft-wal creates when it finds it missing.
func prepareTail(dir string, meta types.MetaStore) error {
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	tail := &state.Segments[len(state.Segments)-1]
	if !tail.SealTime.IsZero() {
		return nil
	}
	recovered, err := segment.NewFiler(dir, fs.New()).RecoverTail(*tail)
	if errors.Is(err, os.ErrNotExist) { // wal.Open creates the file
		return nil
	} else if err != nil {
		return err
	}
	defer recovered.Close()
	path := filepath.Join(dir, segment.FileName(*tail))
	if err := checkNoLaterWrite(path, tail.BaseIndex, recovered.(*segment.Writer)); err != nil {
		return err
	}
	if err := completeAllocation(path, tail.SizeLimit); err != nil {
		return err
	}
	sealed, err := readSeal(dir, *tail, recovered)
	if err != nil || sealed == nil {
		return err
	}
	*tail = *sealed
	state.Segments = append(state.Segments, types.SegmentInfo{ID: state.NextSegmentID, BaseIndex: sealed.MaxIndex + 1,
		MinIndex: sealed.MaxIndex + 1, SizeLimit: sealed.SizeLimit, Codec: sealed.Codec, CreateTime: sealed.SealTime})
	state.NextSegmentID++
	if err := meta.CommitState(state); err != nil {
		return err
	}
	return prepareTail(dir, meta) // an older copy of the metadata can lack several rotations
}

// checkNoLaterSegment returns ErrDamaged if a segment is newer than the list of segments. raft-wal would delete it.
//
// Invariant: a segment is listed before its file is created, and the last listed segment has the highest id.
func checkNoLaterSegment(dir string, meta types.MetaStore) error {
	state, err := meta.Load(dir)
	if err != nil {
		return err
	}
	var tail types.SegmentInfo
	if len(state.Segments) > 0 {
		tail = state.Segments[len(state.Segments)-1]
	}
	baseIndexes, listErr := segment.NewFiler(dir, fs.New()).List() // damage takes precedence over this error
	for id, base := range baseIndexes {
		isOtherTail := id == tail.ID && base != tail.BaseIndex
		if id > tail.ID || isOtherTail {
			return fmt.Errorf("%w: %s does not list the segment with entry %d", ErrDamaged, metadb.FileName, base)
		}
	}
	return listErr
}

// readSeal returns info completed with the seal in the segment's file, which it syncs. It returns nil if the file has
// no seal, or a torn one. A seal is the index of entries that raft-wal appends to a full segment.
func readSeal(dir string, info types.SegmentInfo, tail types.SegmentWriter) (*types.SegmentInfo, error) {
	sealed, indexStart, err := tail.Sealed()
	if err != nil {
		return nil, err
	}
	if !sealed || tail.LastIndex() == 0 {
		return nil, nil
	}
	info.SealTime = time.Now()
	info.MaxIndex = tail.LastIndex()
	info.IndexStart = indexStart
	indexed, err := segment.NewFiler(dir, fs.New()).Open(info)
	if err != nil {
		return nil, err
	}
	defer indexed.Close()
	// The seal is intact if it leads to the same entries as the scan of the file, which tail has made.
	for i := info.MinIndex; i <= info.MaxIndex; i++ {
		want, tailErr := tail.GetLog(i)
		got, indexErr := indexed.GetLog(i)
		areBothRead := tailErr == nil && indexErr == nil
		if !areBothRead || !bytes.Equal(got.Bs, want.Bs) {
			return nil, nil
		}
	}
	f, err := os.Open(filepath.Join(dir, segment.FileName(info)))
	if err != nil {
		return nil, err
	}
	return &info, errors.Join(f.Sync(), f.Close())
}
