package raftnode

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
)

// The process ends after a write has sealed a segment, and before the next segment is recorded. The log must keep all
// its entries and accept new ones.
func TestInterruptedRotation(t *testing.T) {
	const segment = 64 << 10
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	data := func(index uint64) []byte { return bytes.Repeat([]byte{byte(index)}, segment*2/5) }
	var last uint64
	openAndAppend := func(entries int) {
		t.Helper()
		s, err := openLogStore(dir, segment, func(err error) { t.Error(err) })
		must(err)
		defer func() { must(s.close()) }()
		for range entries {
			last++
			must(s.StoreLog(&raft.Log{Index: last, Term: 1, Data: data(last)}))
		}
		for i := uint64(1); i <= last; i++ {
			var l raft.Log
			must(s.GetLog(i, &l))
			if !bytes.Equal(l.Data, data(i)) {
				t.Errorf("entry %d has other data", i)
			}
		}
	}
	openAndAppend(2)
	meta := filepath.Join(dir, metadb.FileName)
	beforeRotation, err := os.ReadFile(meta)
	must(err)
	openAndAppend(1) // fills the segment
	must(os.WriteFile(meta, beforeRotation, 0o644))
	segments, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	must(err)
	for _, next := range segments[1:] {
		must(os.Remove(next))
	}

	openAndAppend(4)
	openAndAppend(1)
}

// An older copy of the list of segments must not make a start delete the segments that the copy lacks.
func TestOutdatedListOfSegments(t *testing.T) {
	const segment, entries = 64 << 10, 10
	for name, gap := range map[string]bool{"all segments exist": false, "a segment is missing": true} {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir, fatal := t.TempDir(), func(err error) { t.Error(err) }
			s, err := openLogStore(dir, segment, fatal)
			must(err)
			list := filepath.Join(dir, metadb.FileName)
			outdated, err := os.ReadFile(list)
			must(err)
			for i := range uint64(entries) {
				must(s.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, segment*2/5)}))
			}
			must(s.close())
			must(os.WriteFile(list, outdated, 0o644))
			segments, err := filepath.Glob(filepath.Join(dir, "*.wal"))
			must(err)
			if gap {
				must(os.Remove(segments[1]))
			}

			if s, err = openLogStore(dir, segment, fatal); err == nil {
				must(s.GetLog(entries, new(raft.Log)))
				must(s.close())
			} else if !gap || !errors.Is(err, ErrDamaged) {
				t.Fatal(err)
			}
			_, err = os.Stat(segments[len(segments)-1])
			must(err)
		})
	}
}
