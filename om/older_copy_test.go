package om

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// lacks reports whether the om knows of acknowledged changes that it does not have.
func (s *Server) lacks() bool {
	err := s.member.CheckUpToDate()
	return err != nil && strings.Contains(err.Error(), "the log of this metadata server ends at")
}

// TestOMFromAnOlderCopy: om2 lacks the last changes, om3 is down, and om1 is started with an older
// copy of its directory. om1 and om2 are a majority, but neither of them has what om1 and om3 have
// acknowledged.
func TestOMFromAnOlderCopy(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.stop("om1")
		dir, older := g.configs["om1"].Dir, t.TempDir()
		if err := os.CopyFS(older, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		g.start("om1")
		g.until("om1 is back", func() bool { return g.servers["om1"].Ready() == nil })
		g.stop("om2")
		for i := range 20 {
			g.createVolume(fmt.Sprint("late-", i))
		}
		g.heartbeat()
		g.stop("om1", "om3")
		if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(older))); err != nil {
			t.Fatal(err)
		}

		g.start("om1", "om2")
		g.until("om1 and om2 find what they lack", func() bool {
			lacking := 0
			for id, s := range g.servers {
				if s.isOpen() && s.member.Leads() {
					g.wantVolume("late-19")
					t.Fatalf("%s leads without what was acknowledged", id)
				}
				if s.isOpen() && s.lacks() {
					lacking++
				}
			}
			return lacking == 2
		})
		g.start("om3")
		g.createVolume("after")
		for i := range 20 {
			g.wantVolume(fmt.Sprint("late-", i))
		}
		// Once om1 has caught up, it votes again.
		g.until("om1 has caught up", func() bool { return g.servers["om1"].isOpen() && g.servers["om1"].member.CheckUpToDate() == nil })
		g.stop("om3")
		g.createVolume("without-om3")
		g.wantVolume("late-19")
	})
}

// TestCopiesOfOneOMStartTogether: a copy of om1 on another machine starts before om1 itself does, so
// neither finds the other at its start. The copy must end, and the group goes on.
func TestCopiesOfOneOMStartTogether(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.stop("om1")
		copied := g.configs["om1"]
		copied.Dir, copied.Raft.Network = t.TempDir(), g.net.Process("elsewhere")
		if err := os.CopyFS(copied.Dir, os.DirFS(g.configs["om1"].Dir)); err != nil {
			t.Fatal(err)
		}
		second := openServer(t, copied)
		defer closeServer(t, second)
		g.until("the copy is open", second.isOpen)
		g.start("om1")
		select {
		case err := <-second.Failed():
			if !strings.Contains(err.Error(), "om1 already runs at om1:9862") {
				t.Errorf("the copy ends with %q", err)
			}
		case <-testContext(t).Done():
			t.Error("the copy keeps running beside its original, want it to exit")
		}
		g.createVolume("late")
		g.wantVolume("early")
	})
}

// TestCopyOfAllMachines: all machines were copied and got new addresses, but can reach the originals. The first om of
// the copy must not take the place of its original.
func TestCopyOfAllMachines(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.until("om1 knows the members", func() bool { return g.servers["om1"].Ready() == nil })
		g.stop("om1")
		copied := g.configs["om1"]
		copied.Dir, copied.Peers, copied.Raft.Network = t.TempDir(), peersAt("copy"), g.net.Process("copy1")
		if err := os.CopyFS(copied.Dir, os.DirFS(g.configs["om1"].Dir)); err != nil {
			t.Fatal(err)
		}
		g.start("om1")
		second := openServer(t, copied)
		defer closeServer(t, second)
		select {
		case err := <-second.Failed():
			if !strings.Contains(err.Error(), "om1 already runs at om1:9872") {
				t.Errorf("the copy ends with %q", err)
			}
		case <-testContext(t).Done():
			t.Error("the copy keeps running beside its original, want it to exit")
		}
		g.createVolume("late")
	})
}

// TestSecondOMWithOneID: an om that was copied to another machine does not start while the original runs.
func TestSecondOMWithOneID(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		cfg := g.configs["om1"]
		cfg.Dir, cfg.Raft.Network = t.TempDir(), g.net.Process("elsewhere")
		s := openServer(t, cfg)
		defer closeServer(t, s)
		select {
		case err := <-s.Failed():
			if !strings.Contains(err.Error(), "om1 already runs at om1:9862") {
				t.Errorf("it ends with %q", err)
			}
		case <-testContext(t).Done():
			t.Error("the second om1 keeps running beside its original, want it to exit")
		}
	})
}

// TestDatanodeOfACopy: a datanode has worked for a copy of this cluster, which was restored for a test or has more
// changes. This om has never known it, so that does not mean that the metadata here is outdated.
func TestDatanodeOfACopy(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	own := startNodes(t, s, 1)[0]
	restored, ahead := newNode(t, s, "restored"), newNode(t, s, "ahead")
	restored.beat.Recovery, ahead.beat.Acknowledged = uint64(time.Now().UnixMicro()), 1000
	for _, n := range []*fakeNode{restored, ahead} {
		n.beat.ClusterId = own.beat.ClusterId
		if response, _ := s.Heartbeat(testContext(t), n.beat); response.GetLeader() {
			t.Errorf("%s was accepted", n.beat.Node.Id)
		}
	}
	if len(s.Failed()) > 0 {
		t.Fatalf("om ends: %v", <-s.Failed())
	}
	submit(t, s, listVolumes)
	if status, err := s.Status(t.Context()); !strings.Contains(status.String(), "2 datanodes of another cluster") {
		t.Errorf("the status is %v, %v", status, err)
	}
}

// TestDatanodeWithANewID: a datanode that returns under a new id reports an index that it has from this leader, which
// does not point to another history.
func TestDatanodeWithANewID(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	old := startNodes(t, s, 1)[0]
	response, err := s.Heartbeat(testContext(t), &dnpb.Heartbeat{Node: old.beat.Node})
	if err != nil {
		t.Fatal(err)
	}
	renamed := newNode(t, s, "renamed")
	renamed.beat.ClusterId, renamed.beat.Acknowledged = response.ClusterId, response.Acknowledged
	if response, err := s.Heartbeat(testContext(t), renamed.beat); err != nil {
		t.Errorf("the heartbeat under the new id: got %v, want no error", err)
	} else if !response.Leader {
		t.Errorf("the heartbeat under the new id: got %v, want the response of a leader", response)
	}
}

// A leader has been replaced and does not know it yet. The first heartbeat that it gets from a datanode then reports
// the changes of its successor. That must not end it, as it would an om with an older copy of its directory.
func TestReplacedLeaderIsNotOutdated(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.form()
		g.stop("om1", "om2", "om3")
		g.start("om1", "om2", "om3")
		late := g.beat
		g.beat = &dnpb.Heartbeat{Node: &commonpb.Node{Id: "dn2", Host: "dn2", Address: "dn2:9859"}}
		g.createVolume("later")
		for id, s := range g.servers {
			if s.currentTerm() == nil {
				continue
			}
			g.net.Unplug(id)
			late.Acknowledged = s.node.LastIndex() + 10
			if _, err := s.Heartbeat(testContext(t), late); !errors.Is(err, ozerr.NotLeader) {
				t.Errorf("the heartbeat: %v", err)
			}
			select {
			case err := <-s.Failed():
				t.Errorf("%s has ended: %v", id, err)
			default:
			}
			return
		}
		t.Fatal("no om leads")
	})
}
