package datanode

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// fixedAnswer is an om that always gives the same answer.
type fixedAnswer struct{ leader, deletionsStopped bool }

func (a fixedAnswer) Heartbeat(context.Context, *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	return &dnpb.HeartbeatResponse{ClusterId: "CID-1", Leader: a.leader, DeletionsStopped: a.deletionsStopped}, nil
}

// silentOM signals each request, and never answers.
type silentOM chan struct{}

func (asked silentOM) Submit(ctx context.Context, _ *ompb.Request) (*ompb.Response, error) {
	signal(asked)
	<-ctx.Done()
	return nil, ctx.Err()
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withOneBlock returns a datanode with a block, and a function that sends a heartbeat. There are no others.
func withOneBlock(t *testing.T, leader client.Submitter) (*Server, func(fixedAnswer)) {
	cfg := DefaultConfig()
	cfg.Dirs, cfg.Address, cfg.HTTPAddress, cfg.Leader = []string{t.TempDir()}, "127.0.0.1:0", "127.0.0.1:0", leader
	s, err := Open(cfg, nil, zerolog.Nop())
	noError(t, err)
	t.Cleanup(func() { noError(t, s.Close()) })
	beat := func(om fixedAnswer) {
		_, err := newLink(s, om).sendHeartbeat(t.Context())
		noError(t, err)
	}
	write := &dnpb.WriteRequest{Block: &commonpb.BlockID{Container: 1, Local: 1}, Commit: true}
	noError(t, s.store.Write(t.Context(), write, nil))
	return s, beat
}

func TestBadBlocksAreReportedUntilALeaderAnswers(t *testing.T) {
	s, beat := withOneBlock(t, nil)
	s.badBlock(&commonpb.BlockID{Container: 1, Local: 1}, errors.New("damage"))
	for _, om := range []fixedAnswer{{}, {leader: true}} {
		beat(om)
		if (len(s.badBlocks.next()) == 0) != om.leader {
			t.Errorf("after the answer %+v, the next heartbeat has %v", om, s.badBlocks.next())
		}
	}
}

func TestOnlyALeaderResumesTheExpiryOfQuarantine(t *testing.T) {
	s, beat := withOneBlock(t, nil)
	repair, err := s.store.Repair(t.Context(), store.LogID{Container: 1}, nil)
	noError(t, err)
	repair.Quarantine(1)
	noError(t, repair.Finish(t.Context()))
	for _, om := range []fixedAnswer{{leader: true, deletionsStopped: true}, {}} {
		beat(om)
		noError(t, s.store.Maintain(t.Context(), time.Now().AddDate(1, 0, 0)))
		if reports, _, _ := s.store.Reports(0); len(reports) != 1 {
			t.Errorf("after the answer %+v: reports: got %v, want one", om, reports)
		} else if reports[0].Quarantined != 1 {
			t.Errorf("after the answer %+v: quarantined: got %v, want 1", om, reports[0].Quarantined)
		}
	}
}

func TestHeartbeatsSayThatAComparisonIsUnfinished(t *testing.T) {
	asked := make(silentOM, 1)
	s, beat := withOneBlock(t, asked)
	due, _ := newLink(s, nil).newHeartbeat(nil, false)
	beat(fixedAnswer{leader: true})
	<-asked
	running, _ := newLink(s, nil).newHeartbeat(nil, false)
	if !due.Comparing {
		t.Error("Comparing before the comparison: got false, want true")
	}
	if !running.Comparing {
		t.Error("Comparing during the comparison: got false, want true")
	}
}

func TestTheLatestProgressOnAnyDiskCounts(t *testing.T) {
	mem, latest := vfstest.NewMem(0), omState{2, 10}
	for dir, state := range map[string]omState{"/a": {1, 99}, "/b": {2, 9}, "/c": latest} {
		noError(t, mem.MkdirAll(dir))
		noError(t, vfs.WriteFile(mem, dir+"/"+omStateFile, []byte(crc32c.FormatLine(state.String()))))
	}
	for _, dirs := range [][]string{{"/a", "/b", "/c"}, {"/c", "/b", "/a"}, {"/empty", "/c", "/b"}} {
		var l latestOM
		l.load(mem, dirs)
		if l.get() != latest {
			t.Errorf("from %v: %v", dirs, l.get())
		}
	}
}

func TestAcknowledgementsForAnAbsentOMAreBounded(t *testing.T) {
	l := newLink(nil, nil)
	for order := range uint64(100 * maxOrders) {
		l.acknowledge(order)
	}
	if n := len(l.doneOrders); n > 10*maxOrders {
		t.Errorf("%d acknowledgements wait", n)
	}
}
