package raftnode

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

// move gives members of a cluster new ports. Running nodes keep their old configuration.
func (c *cluster) move(ids ...string) {
	c.t.Helper()
	moved := slices.Clone(c.peers)
	for i, p := range moved {
		if slices.Contains(ids, p.ID) {
			moved[i].RaftAddress += "0" // another port
		}
	}
	c.peers = moved
}

// TestMembersChangeTheirAddresses: the log keeps the addresses of the first start, but
// members are dialled at their configured ones. The race detector would report raft itself: it reads the id of a member
// without the lock under which it replaces the address.
func TestMembersChangeTheirAddresses(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	all := []string{"om1", "om2", "om3"}
	for name, moved := range map[string][]string{"all": all, "two of three": all[1:]} {
		t.Run(name, func(t *testing.T) {
			simnet.Run(t, func(t *testing.T) {
				c := newCluster(t, nil)
				c.propose(createVolume("before"))
				for _, id := range all {
					c.stop(id)
				}
				c.move(moved...)
				for _, id := range all {
					c.start(id, false)
				}
				c.checkMoved()
			})
		})
	}
	t.Run("one after another", func(t *testing.T) {
		simnet.Run(t, func(t *testing.T) {
			c := newCluster(t, nil)
			for round := range 2 { // in the second, the log of the first start has none of the addresses
				c.propose(createVolume(fmt.Sprint("before-", round)))
				c.recordAddresses()
				c.move(all...)
				for _, id := range all {
					c.stop(id)
					leader := c.propose(createVolume(fmt.Sprint("while-", id, "-moves-", round)))
					acknowledged := leader.LastIndex() // it cannot ask for votes until it has this entry
					c.change = func(cfg *Config) { cfg.Acknowledged = func() (uint64, bool) { return acknowledged, true } }
					c.start(id, false)
					c.caughtUp(id, leader) // which still has the old settings
					c.recordAddresses()
				}
			}
			c.propose(createVolume("before"))
			c.checkMoved()
		})
	})
}

// recordAddresses waits until the log has the current addresses of all running members.
func (c *cluster) recordAddresses() {
	c.t.Helper()
	ctx := testContext(c.t)
	testenv.EventuallyWithin(c.t, patience, "the log has the present addresses", func() (any, bool) {
		leader := c.leader()
		err := leader.RecordAddresses(ctx)
		recorded := err == nil
		for _, s := range leader.raft.GetConfiguration().Configuration().Servers {
			recorded = recorded && string(s.Address) == c.nodes[string(s.ID)].cfg.self().RaftAddress
		}
		return err, recorded
	})
}

// checkMoved checks that the cluster still has its data, and that all members have their new addresses.
func (c *cluster) checkMoved() {
	c.t.Helper()
	leader := c.propose(createVolume("after"))
	if !hasVolume(c.t, leader, "before") {
		c.t.Error("earlier data is lost")
	}
	for _, p := range c.peers {
		c.sameState(p.ID)
		if r, _ := c.role(leader, p.ID); r.RaftAddress != p.RaftAddress {
			c.t.Errorf("%s is listed at %s, want %s", p.ID, r.RaftAddress, p.RaftAddress)
		}
	}
}

// TestExchangedAddresses: a response counts only for the member that gave it.
func TestExchangedAddresses(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		leader := c.propose(createVolume("one"))
		ids := c.followers(leader)
		cfg := leader.cfg
		cfg.Peers = append([]Peer(nil), cfg.Peers...)
		for i, p := range cfg.Peers { // the first follower's address is configured as the second's
			if p.ID == ids[1] {
				cfg.Peers[i].RaftAddress = c.nodes[ids[0]].cfg.self().RaftAddress
			}
		}
		trans := &peerTransport{Transport: leader.trans.Transport, node: &Node{cfg: cfg, fsm: &fsm{}}}
		var vote raft.RequestVoteResponse
		err := trans.RequestVote(raft.ServerID(ids[1]), "", &raft.RequestVoteRequest{RPCHeader: leaderHeader(leader)}, &vote)
		if err == nil {
			t.Error("a vote of another member: got no error, want one")
		} else if want := fmt.Sprintf("%s answers at the address of %s", ids[0], ids[1]); !strings.Contains(err.Error(), want) {
			t.Errorf("a vote of another member: got %v, want an error with %q", err, want)
		}
	})
}

func leaderHeader(n *Node) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.ID), Addr: []byte(n.cfg.self().RaftAddress)}
}

// heartbeatSource is a transport that hands out the handler of heartbeats.
type heartbeatSource struct {
	raft.Transport
	handle func(raft.RPC)
}

func (s *heartbeatSource) SetHeartbeatHandler(handle func(raft.RPC)) { s.handle = handle }

// A heartbeat may use the file of votes, and raft panics if that is closed.
func TestCloseWaitsForHeartbeats(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		n := openOne(t, oneConfig(t, t.TempDir()))
		source, resume := new(heartbeatSource), make(chan struct{})
		synctest.Wait()
		inner := n.trans.Transport
		n.trans.Transport = source
		n.trans.SetHeartbeatHandler(func(raft.RPC) { <-resume })
		n.trans.Transport = inner
		go source.handle(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: leaderHeader(n)}})
		synctest.Wait()
		closed := make(chan error)
		go func() { closed <- n.Close() }()
		select {
		case <-closed:
			close(resume)
			t.Fatal("the stores were closed during a heartbeat")
		case <-time.After(time.Minute):
		}
		close(resume)
		if err := <-closed; err != nil {
			t.Error(err)
		}
	})
}
