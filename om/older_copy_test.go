package om

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/backup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// group has three oms, connected over the loopback interface, and one datanode.
type group struct {
	t        *testing.T
	configs  map[string]Config
	servers  map[string]*Server
	beat     *dnpb.Heartbeat
	led      time.Time // when a leader last answered it
	sequence uint64
}

func newGroup(t *testing.T) *group {
	t.Helper()
	g := &group{t: t, configs: map[string]Config{}, servers: map[string]*Server{},
		beat: &dnpb.Heartbeat{Node: &commonpb.Node{Id: "dn1", Host: "dn1", Address: "dn1:9859"}}}
	var held []net.Listener // until all ports are known, so that they differ
	host := ownHost()
	address := func() string {
		l, err := net.Listen("tcp", host+":0")
		if err != nil {
			t.Fatal(err)
		}
		held = append(held, l)
		return l.Addr().String()
	}
	var peers []raftnode.Peer
	for i := range 3 {
		peers = append(peers, raftnode.Peer{ID: fmt.Sprintf("om%d", i+1), RaftAddress: address(), RPCAddress: address()})
	}
	for _, l := range held {
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range peers {
		cfg, _ := testConfig(t, t.TempDir())
		cfg.ID, cfg.Peers, cfg.RaftListen, cfg.Address = p.ID, peers, p.RaftAddress, p.RPCAddress
		g.configs[p.ID] = cfg
	}
	t.Cleanup(func() {
		for id := range g.servers {
			g.stop(id)
		}
	})
	return g
}

// ownHost returns a loopback address that other tests do not use, so that they cannot take the ports of a stopped om.
func ownHost() string {
	if runtime.GOOS != "linux" { // other systems have only one
		return "127.0.0.1"
	}
	return fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(250), 1+rand.IntN(250), 1+rand.IntN(250))
}

// form starts three oms, and waits until all of them vote and have the volume "early".
func (g *group) form() {
	g.t.Helper()
	g.start("om1", "om2", "om3")
	g.createVolume("early")
	for id, s := range g.servers {
		g.until(id+" is a full member", func() bool { return g.knows(id, "early") && s.member.Voters() == 3 })
	}
}

// configure changes the settings for the next start of an om.
func (g *group) configure(id string, change func(*Config)) {
	cfg := g.configs[id]
	change(&cfg)
	g.configs[id] = cfg
}

func (g *group) start(ids ...string) {
	g.t.Helper()
	for _, id := range ids {
		g.servers[id] = openServer(g.t, g.configs[id])
	}
}

func (g *group) stop(ids ...string) {
	g.t.Helper()
	for _, id := range ids {
		closeServer(g.t, g.servers[id])
		delete(g.servers, id)
	}
}

// heartbeat sends a heartbeat of the datanode to each running om.
func (g *group) heartbeat() {
	for _, s := range g.servers {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		if !g.led.IsZero() {
			g.beat.LedNs = int64(time.Since(g.led))
		}
		response, err := s.Heartbeat(ctx, g.beat)
		cancel()
		if err != nil {
			continue
		}
		g.beat.ClusterId = response.ClusterId
		if response.Leader && response.Recovery >= g.beat.Recovery {
			g.beat.Recovery, g.beat.Acknowledged, g.led = response.Recovery, response.Acknowledged, time.Now()
		}
	}
}

// until sends heartbeats until f returns true.
func (g *group) until(what string, f func() bool) {
	g.t.Helper()
	ctx := testContext(g.t)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		g.heartbeat()
		if f() {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			for id, s := range g.servers {
				g.t.Logf("%s: %v", id, s.Ready())
			}
			g.t.Fatalf("waiting in vain for: %s", what)
		}
	}
}

// ask repeats a request until an om answers it.
func (g *group) ask(req *ompb.Request) (resp *ompb.Response, err error) {
	g.t.Helper()
	g.sequence++
	req.ClientId, req.Sequence = "test", g.sequence
	g.until(fmt.Sprintf("an answer to %T", req.Op), func() bool {
		for _, s := range g.servers {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			resp, err = s.Submit(ctx, req)
			cancel()
			if c := ozerr.CodeOf(err); c != ozerr.NotLeader && c != ozerr.Unavailable && c != ozerr.Timeout {
				return true
			}
		}
		return false
	})
	return resp, err
}

func (g *group) createVolume(name string) {
	g.t.Helper()
	if _, err := g.ask(&ompb.Request{User: "u", Op: &ompb.Request_CreateVolume{CreateVolume: &ompb.CreateVolume{Volume: name}}}); err != nil {
		g.t.Fatalf("create volume %s: %v", name, err)
	}
}

func (g *group) wantVolume(name string) {
	g.t.Helper()
	if _, err := g.ask(&ompb.Request{Op: &ompb.Request_GetVolume{GetVolume: &ompb.GetVolume{Volume: name}}}); err != nil {
		g.t.Errorf("volume %s was acknowledged: %v", name, err)
	}
}

// lacks reports whether the om knows of acknowledged changes that it does not have.
func (s *Server) lacks() bool {
	err := s.member.Incomplete()
	return err != nil && strings.Contains(err.Error(), "the log of this om ends at")
}

// TestOMFromAnOlderCopy: om2 lacks the last changes, om3 is down, and om1 is started with an older
// copy of its directory. om1 and om2 are a majority, but neither of them has what om1 and om3 have
// acknowledged.
func TestOMFromAnOlderCopy(t *testing.T) {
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
	g.until("om1 has caught up", func() bool { return g.servers["om1"].isOpen() && g.servers["om1"].member.Incomplete() == nil })
	g.stop("om3")
	g.createVolume("without-om3")
	g.wantVolume("late-19")
}

// TestOldOMAfterRecovery: om1 lacked changes when it was recovered. om2, which had them, returns with
// its old directory while no other om runs, so it cannot learn of the recovery at its start. The
// recovered group must work beside it, and om2 must end, so that it can join again.
func TestOldOMAfterRecovery(t *testing.T) {
	g := newGroup(t)
	g.form()
	g.stop("om1")
	for i := range 20 {
		g.createVolume(fmt.Sprint("late-", i))
	}
	g.stop("om2", "om3")
	if err := errors.Join(raftnode.Recover(g.configs["om1"].Dir, time.Now()), os.RemoveAll(g.configs["om3"].Dir)); err != nil {
		t.Fatal(err)
	}
	g.start("om1", "om3")
	g.until("om3 has a vote", func() bool { s := g.servers["om3"]; return s.isOpen() && s.Ready() == nil && s.member.Voters() == 2 })
	g.createVolume("recovered")
	g.stop("om1", "om3")

	g.start("om2")
	g.until("om2 is open", g.servers["om2"].isOpen)
	g.start("om1", "om3")
	g.createVolume("after")
	g.wantVolume("recovered")
	select {
	case err := <-g.servers["om2"].Failed():
		if !errors.Is(err, raftnode.ErrAbandoned) {
			t.Errorf("om2 ended: %v", err)
		}
	case <-testContext(t).Done():
		t.Error("om2 goes on with its old state")
	}
}

// TestCopiesOfOneOMStartTogether: a copy of om1 on another machine starts before om1 itself does, so
// neither finds the other at its start. The copy must end, and the group goes on.
func TestCopiesOfOneOMStartTogether(t *testing.T) {
	g := newGroup(t)
	g.form()
	g.stop("om1")
	copied := g.configs["om1"]
	copied.Dir, copied.Address, copied.RaftListen = t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	if err := os.CopyFS(copied.Dir, os.DirFS(g.configs["om1"].Dir)); err != nil {
		t.Fatal(err)
	}
	second := openServer(t, copied)
	defer closeServer(t, second)
	g.until("the copy is open", second.isOpen)
	g.start("om1")
	select {
	case err := <-second.Failed():
		if !strings.Contains(err.Error(), "om1 already runs at "+g.configs["om1"].Address) {
			t.Errorf("the copy ends with %q", err)
		}
	case <-testContext(t).Done():
		t.Error("the copy goes on")
	}
	g.createVolume("late")
	g.wantVolume("early")
}

// TestCopyOfAllMachines: all machines were copied and got new addresses, but can reach the originals. The first om of
// the copy must not take the place of its original.
func TestCopyOfAllMachines(t *testing.T) {
	g := newGroup(t)
	g.form()
	g.until("om1 knows the members", func() bool { return g.servers["om1"].Ready() == nil })
	g.stop("om1")
	copied := newGroup(t).configs["om1"]
	if err := os.CopyFS(copied.Dir, os.DirFS(g.configs["om1"].Dir)); err != nil {
		t.Fatal(err)
	}
	g.start("om1")
	second := openServer(t, copied)
	defer closeServer(t, second)
	select {
	case err := <-second.Failed():
		if !strings.Contains(err.Error(), "om1 already runs at "+g.configs["om1"].RaftListen) {
			t.Errorf("the copy ends with %q", err)
		}
	case <-testContext(t).Done():
		t.Error("the copy goes on")
	}
	g.createVolume("late")
}

// TestRestoredOMBesideARunningGroup: om1 is started with a restored backup, although the other oms have
// everything. It must not take part, or the group would lose what is newer than the backup.
func TestRestoredOMBesideARunningGroup(t *testing.T) {
	g := newGroup(t)
	g.form()
	var from []backup.Source
	var at uint64
	g.until("a backup can be made", func() (led bool) {
		from, at, led = backup.Sources(t.Context(), []backup.Source{g.servers["om1"], g.servers["om2"], g.servers["om3"]})
		return led
	})
	path, _, err := backup.Fetch(t.Context(), from[0], &ompb.GetBackup{AtLeast: at}, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	g.stop("om1")
	g.createVolume("late")
	_, stream, err := backup.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	restored := g.configs["om1"]
	restored.Dir = t.TempDir()
	if err := errors.Join(raftnode.Restore(restored.Dir, "om1", stream, time.Now()), stream.Close()); err != nil {
		t.Fatal(err)
	}
	g.configs["om1"] = restored
	g.start("om1")
	g.until("om1 ends", func() bool {
		select {
		case err := <-g.servers["om1"].Failed():
			if !strings.Contains(err.Error(), "empty directory") {
				t.Errorf("om1 ends with %q", err)
			}
			return true
		default:
			return false
		}
	})
	g.createVolume("later")
	g.wantVolume("late")
}
