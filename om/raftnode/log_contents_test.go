package raftnode

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

// measuredWriter records the bytes of the largest write of the log.
type measuredWriter struct {
	recordWriter
	largest *atomic.Int64
}

func (w measuredWriter) StoreLogs(logs []*raft.Log) error {
	var bytes int64
	for _, entry := range logs {
		bytes += int64(len(entry.Data))
	}
	if bytes > w.largest.Load() {
		w.largest.Store(bytes)
	}
	return w.recordWriter.StoreLogs(logs)
}

func TestFollowerCatchesUpInSmallMessages(t *testing.T) {
	const entries, entryBytes = 20, 400 << 10
	simnet.Run(t, func(t *testing.T) {
		var largest atomic.Int64
		c := newCluster(t, func(cfg *Config) {
			cfg.wrapLog = func(w recordWriter) recordWriter { return measuredWriter{w, &largest} }
		})
		away := c.followers(c.propose(createVolume("first")))[0]
		c.stop(away)
		for i := range entries {
			req := createVolume(fmt.Sprint("volume", i))
			req.UserAgent = strings.Repeat("x", entryBytes)
			c.propose(req)
		}

		c.start(away, false)
		c.sameState(away)
		if got, want := largest.Load(), int64(maxMessageBytes+2*entryBytes); got < maxMessageBytes || got > want {
			t.Errorf("the largest write has %d bytes, want %d to %d", got, maxMessageBytes, want)
		}
	})
}

func TestRaftGetsNoRequests(t *testing.T) {
	store, err := openLogStore(t.TempDir(), 4<<20, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	defer store.close()
	log := logWithoutContents{&logCache{logStore: store, capacity: 1 << 20}}
	if err := log.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogCommand, Data: []byte("requests")}); err != nil {
		t.Fatal(err)
	}
	var entry raft.Log
	if err := log.GetLog(1, &entry); err != nil || entry.Data != nil {
		t.Errorf("raft gets %q and the error %v, want neither", entry.Data, err)
	}
	if whole, err := log.withContent(&entry); err != nil || string(whole.Data) != "requests" {
		t.Errorf("got %v and the error %v, want the stored requests", whole, err)
	}

	// A deposed leader must not send its successor's requests under its own term.
	if err := log.DeleteRange(1, 1); err != nil {
		t.Fatal(err)
	}
	if err := log.StoreLog(&raft.Log{Index: 1, Term: 2, Type: raft.LogCommand, Data: []byte("others")}); err != nil {
		t.Fatal(err)
	}
	if whole, err := log.withContent(&entry); err == nil {
		t.Errorf("a replaced entry: got %q, want an error", whole.Data)
	}
}
