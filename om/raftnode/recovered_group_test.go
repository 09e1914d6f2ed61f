package raftnode

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

// One node was recovered while it was cut off, and then the others reach it again. They still count it as a
// member, and raft would replace one log with the other.
func TestMessagesOfTheOldGroup(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.propose(initCluster("CID-A"))
		leader := c.propose(createVolume("before"))
		id := c.followers(leader)[0]
		c.stop(id)
		if err := Recover(c.dirs[id], time.Now()); err != nil {
			t.Fatal(err)
		}
		c.start(id, false)
		recovered := c.nodes[id]
		if err := recovered.WaitLeader(testContext(t)); err != nil {
			t.Fatal(err)
		}
		leader.trans.Transport.(*raft.NetworkTransport).CloseStreams() // those to the node that was at the address before
		for name, err := range sendAll(leader, recovered) {
			if err == nil {
				t.Errorf("%v: got no error, want one", name)
			} else if !strings.Contains(err.Error(), "recover") {
				t.Errorf("%v: got %q, want it to contain %q", name, err, "recover")
			}
		}
		mustPropose(t, recovered, createVolume("recovered"))
		mustPropose(t, leader, createVolume("old"))
		for _, n := range c.nodes {
			if n == recovered && hasVolume(t, n, "old") {
				t.Errorf("the recovered node %s has the volume of the old group", n.cfg.ID)
			}
			if n == recovered && !hasVolume(t, n, "recovered") {
				t.Errorf("the recovered node %s lacks its own volume", n.cfg.ID)
			}
			if n == leader && hasVolume(t, n, "recovered") {
				t.Errorf("the old leader %s has the volume of the recovered group", n.cfg.ID)
			}
		}
	})
}
