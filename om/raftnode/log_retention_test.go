package raftnode

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// writeAndCheckpoint lets the leader write a volume and a checkpoint every 50 ms.
func (c *cluster) writeAndCheckpoint(name string, count int) (leader *Node) {
	c.t.Helper()
	for i := range count {
		leader = c.propose(createVolume(fmt.Sprint(name, "-", i)))
		if err := leader.Checkpoint(); err != nil {
			c.t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond) // of the simulated clock
	}
	return leader
}

// TestOneSnapshotIsEnough: an installation takes longer than the leader needs to write its trailing entries and a
// checkpoint. Nothing is exported while the member is off, and the log is short again when it has caught up.
func TestOneSnapshotIsEnough(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		var installed atomic.Int32
		count := zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
			if strings.Contains(message, "Installed remote snapshot") {
				installed.Add(1)
			}
		})
		c := newCluster(t, func(cfg *Config) { cfg.TrailingLogs, cfg.Log = 2, zerolog.New(nil).Hook(count) })
		leader := c.propose(createVolume("first"))
		away := c.followers(leader)[0]
		c.stop(away)
		c.writeAndCheckpoint("missed", 20)
		time.Sleep(time.Minute)
		if _, err := os.Stat(filepath.Join(leader.cfg.Dir, "snapshot", spoolFile)); err == nil {
			t.Error("the table was exported for a member that is off")
		}

		c.net.Delay(leader.cfg.ID, away, 300*time.Millisecond)
		c.start(away, false)
		for round := 0; installed.Load() == 0 && round < 100; round++ { // raft tries again within 10 s
			c.writeAndCheckpoint(fmt.Sprint("during-", round), 5)
		}
		c.writeAndCheckpoint("after", 40)
		c.sameState(away)
		if installed.Load() != 1 {
			t.Errorf("%d snapshots were installed", installed.Load())
		}

		time.Sleep(time.Second)
		if err := leader.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		if m, err := leader.readState(); err != nil {
			t.Errorf("reading the state: %v", err)
		} else if m.last-m.first >= 2 {
			t.Errorf("the log still has entries %v to %v, want at most two entries", m.first, m.last)
		}
	})
}

// TestLogGrowsWithTheTable: a node keeps a log of a quarter of its table's size, also without followers.
func TestLogGrowsWithTheTable(t *testing.T) {
	testenv.Medium(t)
	cfg := oneConfig(t, testenv.FastTempDir(t))
	cfg.onlyOurCheckpoints()
	cfg.TrailingLogs, cfg.SegmentBytes = 1, 64<<10
	n := openOne(t, cfg)
	mustPropose(t, n, createVolume("vol"))
	mustPropose(t, n, createBucket("vol", "bucket"))
	for i := range 1500 {
		mustPropose(t, n, commitKey("vol", "bucket", fmt.Sprint(i, strings.Repeat("k", 900))))
	}
	closeNode(t, n) // moves the rows to a table
	n = openOne(t, cfg)
	defer closeNode(t, n)
	if err := n.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	files, err := logFiles(filepath.Join(cfg.Dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	var kept, quarter uint64
	for _, f := range files {
		kept += f.bytes
	}
	err = n.fsm.use(func(db *table.DB) error { quarter = db.Size() / 4; return nil })
	if err != nil {
		t.Fatal(err)
	}
	if quarter < 256<<10 {
		t.Fatalf("a quarter of the table has %d bytes, want at least 256 KiB", quarter)
	}
	if least := quarter - 128<<10; kept < least || kept > quarter {
		t.Errorf("the log has %d bytes, want %d to %d", kept, least, quarter)
	}
}

func TestOldestWithin(t *testing.T) {
	files := []logFile{{1, 10}, {50, 10}, {90, 10}}
	for bytes, want := range map[uint64]uint64{9: ^uint64(0), 10: 90, 29: 50, 1000: 1} {
		if got := oldestEntryWithin(files, bytes); got != want {
			t.Errorf("%d bytes reach back to %d, want %d", bytes, got, want)
		}
	}
}
