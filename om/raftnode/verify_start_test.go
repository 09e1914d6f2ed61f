package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkpointedNode returns a running node whose volume "needle" is before its checkpoint, and "recent" after it.
func checkpointedNode(t *testing.T) (*Node, Config) {
	cfg := oneConfig(t, testenv.FastTempDir(t))
	cfg.SegmentBytes, cfg.MemTableSize = 1<<20, 1<<20
	cfg.Fatal = func(error) {} // Scrub returns the error too
	n := openOne(t, cfg)
	mustPropose(t, n, createVolume("needle"))
	if err := n.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	mustPropose(t, n, createVolume("recent"))
	mustPropose(t, n, createVolume("last"))
	if damage, err := n.Scrub(); len(damage) > 0 {
		t.Fatalf("nothing is damaged yet: got the damage %v, want none", damage)
	} else if err != nil {
		t.Fatalf("nothing is damaged yet: %v", err)
	}
	return n, cfg
}

// harm removes the file that matches a pattern, zeroes its start, or flips a bit: in its first byte, or in a text.
func harm(t *testing.T, pattern, how string) {
	paths, _ := filepath.Glob(pattern)
	if len(paths) != 1 {
		t.Fatalf("%s matches %v", pattern, paths)
	}
	content, readErr := os.ReadFile(paths[0])
	f, err := os.OpenFile(paths[0], os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if readErr != nil {
		t.Fatal(readErr)
	}
	defer f.Close()
	switch at := max(bytes.Index(content, []byte(how)), 0); how {
	case "remove":
		err = os.Remove(paths[0])
	case "zero":
		_, err = f.Write(make([]byte, min(len(content), 64<<10)))
	default:
		_, err = f.WriteAt([]byte{content[at] ^ 1}, int64(at))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The oracle is a start on a copy of the directory, which is what a crash would leave.
func TestScrubFindsWhatTheNextStartWouldRefuse(t *testing.T) {
	testenv.Long(t)
	for _, file := range []string{
		"om.id", "log/*.wal", "log/wal-meta.db", "log/votes", "snapshot/marker.json", "table/MARKER",
		"table/MANIFEST", "table/MANIFEST.NOTE", "table/KEYREGISTRY", "table/DISCARD", "table/*.vlog", "table/*.mem",
	} {
		for _, how := range []string{"remove", "zero", "first byte", "needle"} {
			t.Run(fmt.Sprint(filepath.Base(file), ",", how), func(t *testing.T) {
				t.Parallel()
				n, cfg := checkpointedNode(t)
				defer n.Close()
				harm(t, filepath.Join(cfg.Dir, file), how)
				damage, err := n.Scrub()
				if err != nil {
					t.Fatal(err)
				}
				for _, f := range damage {
					if f.Severity == ompb.Finding_WARNING {
						return
					}
				}
				cfg.Dir = testenv.FastTempDir(t)
				if err := os.CopyFS(cfg.Dir, os.DirFS(n.cfg.Dir)); err != nil {
					t.Fatal(err)
				}
				closeNode(t, openOne(t, cfg))
			})
		}
	}
}

func TestScrubDropsABadEntryThatWasApplied(t *testing.T) {
	n, cfg := checkpointedNode(t)
	harm(t, filepath.Join(cfg.Dir, "log/*.wal"), "recent")
	wantScrubNote(t, n)
	closeNode(t, n)
	closeNode(t, openOne(t, cfg))
}

func TestStartAfterDamageOfSmallFiles(t *testing.T) {
	n, cfg := checkpointedNode(t)
	closeNode(t, n)
	harm(t, filepath.Join(cfg.Dir, idFile), cfg.ID)
	closeNode(t, openOne(t, cfg))
	harm(t, filepath.Join(cfg.Dir, "log/wal-meta.db"), "remove")
	if _, err := Open(cfg); !errors.Is(err, ErrDamaged) {
		t.Errorf("without the list of segments: %v", err)
	}
}

func wantScrubWarning(t *testing.T, n *Node) {
	t.Helper()
	damage, err := n.Scrub()
	if err != nil {
		t.Fatal(err)
	}
	if len(damage) == 0 {
		t.Fatal("the scrub finds nothing, want a warning")
	}
	if last := damage[len(damage)-1]; last.Severity != ompb.Finding_WARNING {
		t.Fatalf("the last finding is %v, want a warning", last)
	}
}

func wantScrubNote(t *testing.T, n *Node) {
	t.Helper()
	switch damage, err := n.Scrub(); {
	case err != nil:
		t.Error(err)
	case len(damage) != 1:
		t.Errorf("the scrub finds %v, want one finding", damage)
	case damage[0].Severity != ompb.Finding_NOTE:
		t.Errorf("the finding is %v, want a note", damage[0])
	}
}

func TestSingleOMOutlivesTheEndOfItsLog(t *testing.T) {
	n, cfg := checkpointedNode(t)
	defer n.Close()
	segments, _ := filepath.Glob(filepath.Join(cfg.Dir, "log/*.wal"))
	if err := os.Truncate(segments[0], 100); err != nil {
		t.Fatal(err)
	}
	wantScrubWarning(t, n)
	mustPropose(t, n, createVolume("later"))
	wantScrubWarning(t, n)
}

func TestScrubFindsAFolderThatWasReplacedByItsCopy(t *testing.T) {
	testenv.NeedPatch(t, table.Patched())
	n, cfg := checkpointedNode(t)
	defer n.Close()
	dir := filepath.Join(cfg.Dir, "table")
	err := errors.Join(os.CopyFS(dir+".copy", os.DirFS(dir)), os.Rename(dir, dir+".moved"), os.Rename(dir+".copy", dir))
	if err != nil {
		t.Fatal(err)
	}
	wantScrubWarning(t, n)
}

func TestScrubFindsDamageAfterTheCheckpoint(t *testing.T) {
	n, cfg := checkpointedNode(t)
	defer n.Close()
	harm(t, filepath.Join(cfg.Dir, "table/*.mem"), "recent")
	wantScrubWarning(t, n)
}

func TestScrubRestoresDeletedVotes(t *testing.T) {
	n, cfg := checkpointedNode(t)
	harm(t, filepath.Join(cfg.Dir, "log/votes"), "remove")
	wantScrubNote(t, n)
	closeNode(t, n)
	closeNode(t, openOne(t, cfg))
}

func TestFollowerWithoutItsFolderIsNotReady(t *testing.T) {
	n, cfg := checkpointedNode(t)
	defer closeNode(t, n)
	n.trans.commits.first.Store(1) // as a leader's request does
	before := n.CheckCaughtUp()
	harm(t, filepath.Join(cfg.Dir, idFile), "remove")
	after := n.CheckCaughtUp()
	if before != nil {
		t.Errorf("error before the id file is removed: got %v, want none", before)
	}
	if after == nil {
		t.Error("error after the id file is removed: got none, want one")
	}
}
