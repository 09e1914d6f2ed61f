package raftnode

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// FuzzRecord: a log record passes the check of its checksum only if it is unchanged.
func FuzzRecord(f *testing.F) {
	f.Add(uint64(1), uint64(2), byte(0), []byte("data"), []byte("extensions"))
	f.Add(uint64(0), uint64(0), byte(5), []byte{}, []byte{})
	f.Add(^uint64(0), uint64(1), byte(255), []byte{0}, []byte{1, 2, 3})
	f.Fuzz(func(t *testing.T, index, term uint64, kind byte, data, extensions []byte) {
		l := raft.Log{Index: index, Term: term, Type: raft.LogType(kind), Data: data, Extensions: extensions}
		stored := l
		if cutChecksum(&stored) && !bytes.Equal(withChecksum(&stored), extensions) {
			t.Error("accepted with another checksum than the right one")
		}
		stored = l
		stored.Extensions = withChecksum(&l)
		if !cutChecksum(&stored) {
			t.Error("a record with its checksum is refused")
		} else if !bytes.Equal(stored.Extensions, l.Extensions) {
			t.Errorf("a record with its checksum is changed: got the extensions %x, want %x", stored.Extensions, l.Extensions)
		}
	})
}

// FuzzCheckpointFile: a damaged marker.json is an error, never another checkpoint.
func FuzzCheckpointFile(f *testing.F) {
	f.Add([]byte(`{"CRC32C":0,"Marker":{}}`))
	f.Add([]byte(`{"CRC32C":1,"Marker":null}`))
	f.Add([]byte(`{`))
	f.Add([]byte{})
	dir := f.TempDir()
	s := &snapshots{dir: dir, logs: &logStore{}}
	meta := raft.SnapshotMeta{Index: 5, Term: 2, ID: "2-5"}
	if err := s.setCheckpoint(&checkpoint{Meta: meta, TableIndex: 5, LogReaches: true}); err != nil {
		f.Fatal(err)
	}
	good, err := os.ReadFile(filepath.Join(dir, checkpointFile))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), checkpointFile)
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		m, err := readCheckpoint(path)
		if err == nil && m == nil {
			t.Error("readCheckpoint returns neither a checkpoint nor an error for an existing file")
		}
		if errors.Is(err, os.ErrNotExist) {
			t.Error(err)
		}
	})
}
