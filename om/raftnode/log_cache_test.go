package raftnode

import (
	"errors"
	"runtime"
	"testing"
	"weak"

	"github.com/hashicorp/raft"
)

func TestLogCacheKeepsOnlyItsBytes(t *testing.T) {
	const entries, entryBytes, capacity = 20, 100 << 10, 350 << 10
	store, err := openLogStore(t.TempDir(), 4<<20, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	defer store.close()
	cache := &logCache{logStore: store, capacity: capacity}
	var contents []weak.Pointer[byte]
	for index := uint64(1); index <= entries; index++ {
		data := make([]byte, entryBytes)
		data[0] = byte(index)
		contents = append(contents, weak.Make(&data[0]))
		if err := cache.StoreLog(&raft.Log{Index: index, Term: 1, Data: data}); err != nil {
			t.Fatal(err)
		}
	}

	runtime.GC()
	for i, content := range contents {
		if got, want := content.Value() != nil, i >= entries-capacity/entryBytes; got != want {
			t.Errorf("entry %d is in memory: %t, want %t", i+1, got, want)
		}
	}

	if err := cache.DeleteRange(entries, entries); err != nil {
		t.Fatal(err)
	}
	var entry raft.Log
	if err := cache.GetLog(entries, &entry); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a deleted entry: got %v, want %v", err, raft.ErrLogNotFound)
	}
	if err := cache.GetLog(1, &entry); err != nil {
		t.Fatal(err)
	}
	if entry.Data[0] != 1 {
		t.Errorf("the first entry begins with %d, want 1", entry.Data[0])
	}
}
