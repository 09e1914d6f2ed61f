package raftnode

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// finishRotation completes a rotation of the log that a crash or a full disk has interrupted. It must run before the
// log is opened.
//
// raft-wal seals a full segment in the same write as its last entries, and only later records the next segment in
// its metadata. If the process exits in between, raft-wal 0.4.1 opens the sealed segment as the tail, and refuses
// every append from then on. The sealed entries may have been acknowledged, so the segment cannot be cut back.
// Instead, this records the next segment, whose file raft-wal creates when it finds it missing.
func finishRotation(dir string, meta types.MetaStore) error {
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	tail := &state.Segments[len(state.Segments)-1]
	if !tail.SealTime.IsZero() {
		return nil
	}
	sealed, err := readSeal(dir, *tail)
	if err != nil || sealed == nil {
		return err
	}
	*tail = *sealed
	state.Segments = append(state.Segments, types.SegmentInfo{ID: state.NextSegmentID, BaseIndex: sealed.MaxIndex + 1,
		MinIndex: sealed.MaxIndex + 1, SizeLimit: sealed.SizeLimit, Codec: sealed.Codec, CreateTime: sealed.SealTime})
	state.NextSegmentID++
	return meta.CommitState(state)
}

// readSeal returns info completed with the seal in the segment's file, which it syncs. It returns nil if the file has
// no seal, or a torn one.
func readSeal(dir string, info types.SegmentInfo) (*types.SegmentInfo, error) {
	files := segment.NewFiler(dir, fs.New())
	tail, err := files.RecoverTail(info)
	if err != nil {
		return nil, nil // wal.Open creates a missing file, and reports a damaged one
	}
	defer tail.Close()
	sealed, indexStart, err := tail.Sealed()
	if err != nil || !sealed || tail.LastIndex() == 0 {
		return nil, err
	}
	info.SealTime, info.MaxIndex, info.IndexStart = time.Now(), tail.LastIndex(), indexStart
	indexed, err := files.Open(info)
	if err != nil {
		return nil, err
	}
	defer indexed.Close()
	for i := info.MinIndex; i <= info.MaxIndex; i++ {
		want, err1 := tail.GetLog(i)
		got, err2 := indexed.GetLog(i)
		if err1 != nil || err2 != nil || !bytes.Equal(got.Bs, want.Bs) {
			return nil, nil
		}
	}
	f, err := os.Open(filepath.Join(dir, segment.FileName(info)))
	if err != nil {
		return nil, err
	}
	return &info, errors.Join(f.Sync(), f.Close())
}
