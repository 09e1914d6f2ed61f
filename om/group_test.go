package om

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// group has three oms with the default timeouts on a simulated network, and the heartbeats of one datanode. Its tests
// run in simnet.Run, and look into the servers. Those that need real datanodes are in integration/sim.
type group struct {
	t        *testing.T
	net      *simnet.Network
	configs  map[string]Config
	servers  map[string]*Server
	beat     *dnpb.Heartbeat
	sequence uint64
}

func newGroup(t *testing.T) *group {
	t.TempDir() // so that the directories of the test are removed after its servers have stopped
	g := &group{t: t, net: simnet.New(), configs: map[string]Config{}, servers: map[string]*Server{},
		beat: &dnpb.Heartbeat{Node: &commonpb.Node{Id: "dn1", Host: "dn1", Address: "dn1:9859"}}}
	peers := peersAt("om")
	for _, p := range peers {
		cfg := DefaultConfig()
		cfg.ID, cfg.Peers, cfg.Dir, cfg.HTTPAddress = p.ID, peers, testenv.FastTempDir(t), ""
		cfg.Raft.Network, cfg.Raft.SegmentBytes, cfg.Raft.MemTableSize = g.net.Process(p.ID), 1<<20, 4<<20
		cfg.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
		g.configs[p.ID] = cfg
	}
	t.Cleanup(func() { g.stop(slices.Collect(maps.Keys(g.servers))...) })
	return g
}

// peersAt returns the oms om1 to om3 on the machines with these numbers after the prefix.
func peersAt(prefix string) (peers []raftnode.Peer) {
	for _, n := range []string{"1", "2", "3"} {
		peers = append(peers, raftnode.Peer{ID: "om" + n, RaftAddress: prefix + n + ":9872", RPCAddress: prefix + n + ":9862"})
	}
	return peers
}

// threeServers starts a group, and returns its servers when all of them vote.
func threeServers(t *testing.T, change func(*Config)) []*Server {
	t.Helper()
	g := newGroup(t)
	for id := range g.configs {
		g.configure(id, change)
	}
	g.withoutDatanode()
	g.form()
	return []*Server{g.servers["om1"], g.servers["om2"], g.servers["om3"]}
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
		response, err := s.Heartbeat(ctx, g.beat)
		cancel()
		if err != nil {
			continue
		}
		g.beat.ClusterId = cmp.Or(response.ClusterId, g.beat.ClusterId)
		if response.Adopt {
			g.beat.Recovery, g.beat.Acknowledged = response.Recovery, 0
		}
		g.beat.Acknowledged = max(g.beat.Acknowledged, response.Acknowledged)
	}
}

// until sends heartbeats until f returns true.
func (g *group) until(what string, f func() bool) {
	g.t.Helper()
	testenv.EventuallyWithin(g.t, patience, what, func() (any, bool) {
		g.heartbeat()
		readiness := map[string]error{}
		for id, s := range g.servers {
			readiness[id] = s.Ready()
		}
		return readiness, f()
	})
}

// lead makes an om the leader.
func (g *group) lead(id string) {
	g.t.Helper()
	g.until(id+" leads", func() bool {
		if _, leads := g.servers[id].node.Leading(); leads {
			return true
		}
		_, _ = g.ask(ompb.New(&ompb.ChangeGroup{Action: ompb.ChangeGroup_TRANSFER, Id: id})) // or in the next round
		return false
	})
}

// ask repeats a request until an om answers it.
func (g *group) ask(req *ompb.Request) (resp *ompb.Response, err error) {
	g.t.Helper()
	g.sequence++
	req.ClientId, req.Sequence = "group", g.sequence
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

// withoutDatanode is for tests that have their own datanodes, or none.
func (g *group) withoutDatanode() {
	g.beat = &dnpb.Heartbeat{}
	for id := range g.configs {
		g.configure(id, func(c *Config) { c.DatanodeWait = 0 })
	}
}
