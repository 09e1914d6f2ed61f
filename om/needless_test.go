package om

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// recoverNeedlessly starts three oms, stops om3, lets the others acknowledge a change, and recovers om3.
func (g *group) recoverNeedlessly() {
	g.t.Helper()
	g.form()
	g.stop("om3")
	g.createVolume("late")
	for _, id := range []string{"om1", "om2"} { // a follower learns later that the change is committed
		g.until(id+" has applied the change", func() (applied bool) {
			err := g.servers[id].node.View(func(tx *table.Txn) error {
				applied = table.Volumes.Has(tx, []byte("late"))
				return nil
			})
			return err == nil && applied
		})
	}
	if err := raftnode.Recover(g.configs["om3"].Dir, time.Now()); err != nil {
		g.t.Fatal(err)
	}
}

// waitsForASign makes a recovered om wait for a sign of the others, however slow the machine is.
func waitsForASign(c *Config) { c.RecoveryWait = time.Hour }

// refuses waits until the om ends and says why its recovered state is not used.
func (g *group) refuses(id, why string) {
	g.t.Helper()
	g.until(id+" ends", func() bool {
		select {
		case err := <-g.servers[id].Failed():
			if !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), "empty directory") {
				g.t.Errorf("%s ends with %q", id, err)
			}
			return true
		default:
			return false
		}
	})
}

// TestNeedlessRecovery: om3 was recovered although the others have lost nothing. Then all start together, so
// there is no leader that om3 could find.
func TestNeedlessRecovery(t *testing.T) {
	g := newGroup(t)
	g.recoverNeedlessly()
	g.stop("om1", "om2")
	g.configure("om3", waitsForASign)
	g.start("om3", "om1", "om2")
	g.refuses("om3", "this recovery was needless")
	g.createVolume("later")
	g.wantVolume("late")
}

// TestNeedlessRecoveryOfACutOffOM: om3 was recovered because it cannot reach the others. Datanodes reach all
// of them, and know that the others go on.
func TestNeedlessRecoveryOfACutOffOM(t *testing.T) {
	g := newGroup(t)
	g.recoverNeedlessly()
	alone := g.configs["om3"]
	alone.Peers = slices.Clone(alone.Peers)
	for i := range alone.Peers[:2] {
		alone.Peers[i].RPCAddress, alone.Peers[i].RaftAddress = "127.0.0.1:1", "127.0.0.1:1" // a closed port
	}
	g.configs["om3"] = alone
	g.configure("om3", waitsForASign)
	g.start("om3")
	g.refuses("om3", "this recovery was needless")
	g.createVolume("later")
	g.wantVolume("late")
}

// TestNeedlessRecoveryIsOverruled: another om was recovered and used while the network was split. Then a datanode from
// its side meets this om, which has gone on all the time.
func TestNeedlessRecoveryIsOverruled(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.MaxClockOffset = time.Millisecond
	s := openServer(t, cfg)
	defer closeServer(t, s)
	makeBucket(t, s)
	near, far := newNode(t, s, "dn1"), newNode(t, s, "dn2")
	near.heartbeat()
	recovered := time.Now().Add(10 * time.Millisecond)
	until(t, []*fakeNode{near}, "this om goes on after the recovery", func() bool { return time.Now().After(recovered) })
	near.heartbeat()
	far.beat.ClusterId, far.beat.Recovery = near.beat.ClusterId, uint64(recovered.UnixMicro())
	if _, err := s.Heartbeat(testContext(t), far.beat); !strings.Contains(fmt.Sprint(err), "has been overruled") {
		t.Errorf("the first heartbeat of dn2: %v", err)
	}
	if response := far.heartbeat(); !response.Leader || response.Recovery <= far.beat.Recovery {
		t.Errorf("the other datanode does not follow this om: %v", response)
	}
	submit(t, s, &ompb.Request{Op: &ompb.Request_GetVolume{GetVolume: &ompb.GetVolume{Volume: "s3u"}}})
	select {
	case err := <-s.Failed():
		t.Errorf("this om ended: %v", err)
	default:
	}
}

// TestOlderSurvivorIsRecovered: of two oms that are left, the one with older metadata was recovered, and both start.
func TestOlderSurvivorIsRecovered(t *testing.T) {
	g := newGroup(t)
	g.recoverNeedlessly()
	g.stop("om1", "om2")
	g.led = time.Time{} // the datanode was restarted too
	g.beat.LedNs = 0
	wall := &wallClock{}
	g.configure("om3", func(c *Config) { c.RecoveryWait, c.WallClock = time.Hour, wall.now })
	g.start("om1", "om3")
	g.until("om3 hears of om1", func() bool { return strings.Contains(g.servers["om3"].member.Status(), "om1 is newer") })
	wall.advance(time.Hour)
	g.refuses("om3", "that of om1 is newer: recover om1 instead")
	g.stop("om1", "om3") // om1 may have heard the wrong time
	g.start("om1", "om2")
	g.wantVolume("late")
}

// TestTwoRecoveredOMs: an operator has recovered both oms that are left. Only the one with newer metadata goes on.
func TestTwoRecoveredOMs(t *testing.T) {
	g := newGroup(t)
	g.recoverNeedlessly()
	g.stop("om1", "om2")
	g.led, g.beat.LedNs = time.Time{}, 0
	earlier := time.Now().Add(-time.Minute) // the order of the recoveries does not matter
	if err := raftnode.Recover(g.configs["om1"].Dir, earlier); err != nil {
		t.Fatal(err)
	}
	g.configure("om3", waitsForASign) // TestTrialRemembersSilentOMs shows what happens if its time ends first
	g.configure("om1", func(c *Config) { c.RecoveryWait = time.Second })
	g.start("om3")
	g.until("om3 answers", func() bool { return strings.Contains(g.servers["om3"].member.Status(), "was recovered") })
	g.start("om1")
	g.refuses("om3", "this recovery was needless")
	g.createVolume("later")
	g.wantVolume("late")
}

// TestCopyThatHasWorkedElsewhere: a copy of the metadata was recovered and used for a test, while the other oms went on.
// Then om3 is started with it.
func TestCopyThatHasWorkedElsewhere(t *testing.T) {
	for name, off := range map[string][]string{"the others run": nil, "the others are off": {"om1", "om2"}} {
		t.Run(name, func(t *testing.T) {
			g := newGroup(t)
			g.recoverNeedlessly()
			alone, _ := testConfig(t, g.configs["om3"].Dir)
			alone.ID = "om3"
			closeServer(t, openServer(t, alone))
			tested := time.Now()
			g.until("the datanode follows the others", func() bool { return g.led.After(tested) })
			g.stop(off...)
			g.configure("om3", waitsForASign)
			g.start("om3")
			g.until("om3 decides", func() bool { return g.servers["om3"].isOpen() || len(g.servers["om3"].Failed()) > 0 })
			if g.servers["om3"].isOpen() {
				t.Fatal("om3 uses the copy, and the others would follow it")
			}
			g.refuses("om3", "has followed another leader")
			g.start(off...)
			g.wantVolume("late")
		})
	}
}

// TestCopyThatHasWonIsUndone: no server knew that the other oms went on after the copy was made, so it counts as a
// recovery. Their metadata is kept, and can be used again as docs/backup.md describes.
func TestCopyThatHasWonIsUndone(t *testing.T) {
	g := newGroup(t)
	g.recoverNeedlessly()
	g.stop("om1", "om2")
	g.led, g.beat.LedNs = time.Time{}, 0
	for id := range g.configs {
		g.configure(id, func(c *Config) { c.RecoveryWait = 0 })
	}
	g.start("om3")
	g.createVolume("copy")
	g.start("om1")
	g.until("om1 follows the copy", func() bool {
		if len(g.servers["om1"].Failed()) > 0 { // om3 answered too late for its start
			g.stop("om1")
			g.start("om1")
		}
		return g.knows("om1", "copy")
	})
	g.stop("om1", "om3")

	dir := g.configs["om1"].Dir
	aside, err := raftnode.DamagedDirs(dir)
	if len(aside) != 1 {
		t.Fatalf("the old metadata is in %v, %v", aside, err)
	}
	for _, part := range []string{"log", "snapshot", "table"} {
		copyDir(t, filepath.Join(dir, part), filepath.Join(aside[0], part))
	}
	if err := raftnode.Recover(dir, time.Now()); err != nil {
		t.Fatal(err)
	}
	g.start("om1")
	g.wantVolume("late")
}

// TestRecoveredOMKeepsItsDatanodes: om3 was recovered and has served the datanodes alone. The lost oms return and elect
// a leader before it gets the settings of the group again. Its state is the right one.
func TestRecoveredOMKeepsItsDatanodes(t *testing.T) {
	g := newGroup(t)
	g.recoverNeedlessly()
	g.stop("om1", "om2")
	peers := g.configs["om3"].Peers
	g.configure("om3", func(c *Config) { c.Peers = nil })
	g.start("om3")
	g.createVolume("alone")
	g.until("the datanode follows om3", func() bool { return g.beat.Recovery != 0 })
	g.stop("om3")

	following := g.beat
	g.beat, g.led = &dnpb.Heartbeat{}, time.Time{} // it does not know the others
	g.start("om1", "om2")
	g.wantVolume("late")
	g.configure("om3", func(c *Config) { c.Peers, c.RecoveryWait = peers, time.Second })
	g.start("om3")
	old := g.servers
	g.servers, g.beat = map[string]*Server{"om3": old["om3"]}, following
	defer func() { g.servers = old }()
	g.wantVolume("alone")
}

// TestDatanodeOfACopy: a datanode has worked for a copy of this cluster, which was restored for a test or has more
// changes. This om has never known it, so that does not mean that the metadata here is outdated.
func TestDatanodeOfACopy(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	own := startNodes(t, s, 1)[0]
	restored, ahead := newNode(t, s, "restored"), newNode(t, s, "ahead")
	restored.beat.Recovery, ahead.beat.Acknowledged = uint64(time.Now().Add(-time.Hour).UnixMicro()), 1000
	for _, n := range []*fakeNode{restored, ahead} {
		n.beat.ClusterId = own.beat.ClusterId
		if _, err := s.Heartbeat(testContext(t), n.beat); !strings.Contains(fmt.Sprint(err), "a copy of this cluster") {
			t.Errorf("the heartbeat of %s: %v", n.beat.Node.Id, err)
		}
	}
	if len(s.Failed()) > 0 {
		t.Fatalf("om ends: %v", <-s.Failed())
	}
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
	if response, err := s.Heartbeat(testContext(t), renamed.beat); err != nil || !response.Leader {
		t.Errorf("the heartbeat under the new id: %v, %v", response, err)
	}
}

// TestPresence: only a leader that answered heartbeats before and after a recovery has gone on during it.
func TestPresence(t *testing.T) {
	began := time.Unix(1_800_000_000, 0)
	for name, c := range map[string]struct {
		heartbeats []int // in seconds
		outlasted  bool
	}{
		"went on":                     {[]int{0, 20, 40, 60, 80, 100, 120, 140}, true},
		"elected later":               {[]int{110, 130, 140}, false},
		"suspended, then right clock": {[]int{0, 20, 40, 7000, 7020}, false},
		"suspended, clock still old":  {[]int{0, 20, 40, 41}, false},
		"elected just before":         {[]int{97, 110}, false},
		"no datanode":                 {nil, false},
	} {
		var p presence
		for _, s := range c.heartbeats {
			p.note(began.Add(time.Duration(s) * time.Second))
		}
		if got := p.outlasted(began.Add(100*time.Second), 5*time.Second); got != c.outlasted {
			t.Errorf("%s: %t", name, got)
		}
	}
}
