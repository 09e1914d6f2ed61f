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

// prepareTail checks the log's last segment, and completes what a crash or a full disk has left unfinished there. It
// must run before raft-wal opens the log.
func prepareTail(dir string, meta types.MetaStore) error {
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	tail := state.Segments[len(state.Segments)-1]
	if !tail.SealTime.IsZero() { // the segment was closed properly
		return nil
	}
	recovered, err := segment.NewFiler(dir, fs.New()).RecoverTail(tail)
	if errors.Is(err, os.ErrNotExist) { // wal.Open creates the file
		return nil
	} else if err != nil {
		return err
	}
	defer recovered.Close()

	// raft-wal silently ends the log at the first entry that it cannot read. These two steps fail if that would lose
	// entries: the first if the file is damaged in the middle, the second if it was cut short.
	path := filepath.Join(dir, segment.FileName(tail))
	if err := checkNoLaterWrite(path, tail.BaseIndex, recovered.(*segment.Writer)); err != nil {
		return err
	}
	if err := completeAllocation(path, tail.SizeLimit); err != nil {
		return err
	}

	// If the file is sealed although the metadata does not say so, the switch to the next segment was interrupted.
	sealed, err := readSeal(dir, tail, recovered)
	if err != nil || sealed == nil {
		return err
	}
	if err := completeRotation(meta, state, *sealed); err != nil {
		return err
	}
	// Check the new last segment too, because an older copy of the metadata can be several segments behind.
	return prepareTail(dir, meta)
}

// completeRotation records in raft-wal's metadata that the last segment is sealed, and adds the next segment. raft-wal
// creates the file of that segment when it finds it missing.
//
// raft-wal seals a full segment in the same write as its last entries, and updates its metadata only afterwards. If the
// process exits in between, raft-wal 0.4.1 reopens the sealed segment and refuses every append. Undoing that write is
// not an option, because its entries may have been acknowledged.
func completeRotation(meta types.MetaStore, state types.PersistentState, sealed types.SegmentInfo) error {
	state.Segments[len(state.Segments)-1] = sealed
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID:         state.NextSegmentID,
		BaseIndex:  sealed.MaxIndex + 1,
		MinIndex:   sealed.MaxIndex + 1,
		SizeLimit:  sealed.SizeLimit,
		Codec:      sealed.Codec,
		CreateTime: sealed.SealTime,
	})
	state.NextSegmentID++
	return meta.CommitState(state)
}

// checkNoLaterSegment returns ErrDamaged if dir has a segment file that is newer than raft-wal's metadata.
//
// raft-wal adds each segment to its metadata, with a rising id, before it creates the file. So such a file proves that
// the metadata is outdated. raft-wal would delete the file, and lose its entries.
func checkNoLaterSegment(dir string, meta types.MetaStore) error {
	state, err := meta.Load(dir)
	if err != nil {
		return err
	}
	var lastKnown types.SegmentInfo
	if len(state.Segments) > 0 {
		lastKnown = state.Segments[len(state.Segments)-1]
	}

	filesOnDisk, err := segment.NewFiler(dir, fs.New()).List()
	if err != nil {
		return err
	}
	for id, firstIndex := range filesOnDisk {
		// A file that has the last known id, but begins at another entry, is not the segment that the metadata means.
		reusesLastID := id == lastKnown.ID && firstIndex != lastKnown.BaseIndex
		if id > lastKnown.ID || reusesLastID {
			return fmt.Errorf("%w: %s does not list the segment with entry %d", ErrDamaged, metadb.FileName, firstIndex)
		}
	}
	return nil
}

// readSeal checks whether a segment's file ends with an intact seal, the index of entries that raft-wal appends to a
// full segment. If so, it makes the seal durable, and returns a copy of info that describes the segment as sealed. It
// returns nil if the seal is missing or torn.
func readSeal(dir string, info types.SegmentInfo, tail types.SegmentWriter) (*types.SegmentInfo, error) {
	sealed, indexStart, err := tail.Sealed()
	if err != nil {
		return nil, err
	}
	if !sealed || tail.LastIndex() == 0 { // 0: the segment has no entries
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

	// tail has found its entries by scanning the file. The seal is intact if it leads to the same entries.
	for i := info.MinIndex; i <= info.MaxIndex; i++ {
		want, tailErr := tail.GetLog(i)
		got, indexErr := indexed.GetLog(i)
		areBothRead := tailErr == nil && indexErr == nil
		if !areBothRead || !bytes.Equal(got.Bs, want.Bs) {
			return nil, nil
		}
	}

	// The previous process may have exited before it synced the seal, on which the log is about to rely.
	f, err := os.Open(filepath.Join(dir, segment.FileName(info)))
	if err != nil {
		return nil, err
	}
	return &info, errors.Join(f.Sync(), f.Close())
}
