package raftnode

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// Entries that are replayed at the start are applied before the node's background work begins, or at the same time.
func TestReplayedEntriesGetACheckpoint(t *testing.T) {
	cfg := oneConfig(t, t.TempDir())
	cfg.onlyOurCheckpoints()
	n := openOne(t, cfg)
	for _, name := range []string{"first", "second", "third"} {
		mustPropose(t, n, createVolume(name))
	}
	cfg.Dir, cfg.CheckpointEntries = t.TempDir(), 3
	if _, err := n.fsm.makeDurable(); err != nil {
		t.Fatal(err)
	}
	copyDir(t, n.cfg.Dir, cfg.Dir)
	closeNode(t, n)

	n = openOne(t, cfg)
	defer closeNode(t, n)
	testenv.Eventually(t, "a checkpoint", func() bool { return n.snaps.index() != 0 })
}

func TestFailedCheckpointIsRetriedWithoutFurtherEntries(t *testing.T) {
	var failed atomic.Bool
	cfg := oneConfig(t, t.TempDir())
	cfg.onlyOurCheckpoints()
	cfg.CheckpointRequests = 1
	cfg.Log = zerolog.New(nil).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		if strings.Contains(message, "could not write a checkpoint") {
			failed.Store(true)
		}
	}))
	n := openOne(t, cfg)
	defer closeNode(t, n)
	obstacle := filepath.Join(n.snaps.dir, checkpointFile)
	if err := os.Mkdir(obstacle, 0o750); err != nil {
		t.Fatal(err)
	}
	mustPropose(t, n, createVolume("volume"))
	testenv.Eventually(t, "the checkpoint fails", failed.Load)

	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "a checkpoint", func() bool { return n.snaps.index() != 0 })
}
