package raftnode

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
)

var manyKeys = flag.Int("many.keys", 5000, "keys of the om in TestRestartWithManyKeys")

// Limits for an om with 1,000,000 keys.
const (
	restartLimit = 5 * time.Second
	installLimit = 10 * time.Second
)

// TestRestartWithManyKeys: an om with many keys leads again within 5 s, after a clean stop and after a
// crash. Its state is installed in an empty om within 10 s. These limits are for -many.keys=1000000. By
// default, the test uses fewer keys and allows ten times as long, because the machine may be busy.
func TestRestartWithManyKeys(t *testing.T) {
	testenv.Long(t)
	cfg := oneConfig(t, t.TempDir())
	d := DefaultConfig()
	cfg.SegmentBytes, cfg.MemTableSize = d.SegmentBytes, d.MemTableSize
	cfg.onlyOurCheckpoints()
	n := openOne(t, cfg)
	began := time.Now()
	fill(t, n, *manyKeys)
	t.Logf("%d keys written in %s", *manyKeys, time.Since(began).Round(time.Millisecond))
	want := stateHash(t, n)
	crashed := filepath.Join(t.TempDir(), "crashed")
	copyDir(t, cfg.Dir, crashed)
	closeNode(t, n)

	for name, dir := range map[string]string{"stop": cfg.Dir, "crash": crashed} {
		cfg.Dir = dir
		began = time.Now()
		n := openOne(t, cfg)
		took := time.Since(began)
		t.Logf("leads again after a %s in %s", name, took.Round(time.Millisecond))
		if took > bound(restartLimit) {
			t.Errorf("restart after a %s took %s", name, took)
		}
		if stateHash(t, n) != want {
			t.Errorf("another state after a %s", name)
		}
		if name == "stop" {
			install(t, n)
		}
		closeNode(t, n)
	}
}

// bound returns the limit for this number of keys.
func bound(limit time.Duration) time.Duration {
	if *manyKeys < 1_000_000 {
		return 10 * limit
	}
	return limit
}

// fill commits keys from many goroutines, like gateways. It writes checkpoints as rarely as a node
// does, so that a crash has to replay as much as possible.
func fill(t *testing.T, n *Node, keys int) {
	t.Helper()
	mustPropose(t, n, createVolume("vol"))
	mustPropose(t, n, createBucket("vol", "bucket"))
	at := 0
	for ; keys-at > int(DefaultConfig().CheckpointRequests); at += int(DefaultConfig().CheckpointRequests) {
		commit(t, n, at, at+int(DefaultConfig().CheckpointRequests))
		if err := n.Checkpoint(); err != nil {
			t.Fatal(err)
		}
	}
	commit(t, n, at, keys)
}

func commit(t *testing.T, n *Node, from, to int) {
	t.Helper()
	var next atomic.Int64
	next.Store(int64(from))
	var wg sync.WaitGroup
	for range 256 {
		wg.Go(func() {
			for i := next.Add(1); i <= int64(to) && !t.Failed(); i = next.Add(1) {
				if _, err := n.Propose(context.Background(), commitKey("vol", "bucket", fmt.Sprintf("some/prefix/%08d", i*7919%1_000_003))); err != nil {
					t.Errorf("key %d: %v", i, err)
				}
			}
		})
	}
	wg.Wait()
}

// TestCheckpointAfterManyRequests: an entry has up to 256 requests, so requests count for the next
// checkpoint, too. Otherwise a restart after a crash under load would replay up to 30 s of work.
func TestCheckpointAfterManyRequests(t *testing.T) {
	cfg := oneConfig(t, t.TempDir())
	cfg.onlyOurCheckpoints()
	cfg.CheckpointRequests = 10
	n := openOne(t, cfg)
	defer closeNode(t, n)
	for i := range 12 {
		mustPropose(t, n, createVolume(fmt.Sprintf("vol-%02d", i)))
	}
	testenv.Eventually(t, "a checkpoint after 12 requests", func() bool { return n.snaps.index() != 0 })
}

// install installs a snapshot like a leader and an empty follower, but without a network.
func install(t *testing.T, n *Node) {
	t.Helper()
	began := time.Now()
	s, err := n.snaps.export()
	if err != nil {
		t.Fatal(err)
	}
	sent := time.Since(began)
	r, err := os.Open(s.path)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, _, err := table.Import(filepath.Join(t.TempDir(), "table"), r, n.fsm.opts); err != nil {
		t.Fatal(err)
	}
	took := time.Since(began)
	t.Logf("snapshot of %d MiB exported in %s, installed after %s", s.meta.Size>>20, sent.Round(time.Millisecond), took.Round(time.Millisecond))
	if took > bound(installLimit) {
		t.Errorf("installing took %s", took)
	}
}
