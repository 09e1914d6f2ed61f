package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ctx returns the context of a request of the administrator.
func (c *cluster) ctx() context.Context {
	ctx, cancel := context.WithTimeout(client.WithCaller(context.Background(), "anonymous"), time.Minute)
	c.t.Cleanup(cancel)
	return ctx
}

// await waits until check returns nil. The test fails if that takes longer than limit.
func (c *cluster) await(what string, limit time.Duration, check func() error) {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(200*time.Millisecond + time.Since(began)/10) {
		err := check()
		if err == nil {
			return
		}
		if *showLogs {
			c.note("waiting until %s: %v", what, err)
		}
		c.checkAlive()
		if time.Since(began) > limit {
			c.t.Fatalf("%v was not enough until %s: %v", limit, what, err)
		}
	}
}

// group returns the group of oms as the named om sees it, or nil if it does not say.
func (c *cluster) group(name string) *ompb.GroupInfo {
	if c.running[name] == nil {
		return nil
	}
	resp, _ := c.running[name].om.Submit(context.Background(), ompb.New(&ompb.GetGroup{}))
	return resp.GetGroup()
}

// leader returns an om that takes itself for the leader, and the other oms.
func (c *cluster) leader() (leader string, followers []string) {
	c.t.Helper()
	c.await("an om leads", time.Minute, func() error {
		for _, leader = range oms {
			if c.group(leader).GetLeader() == leader {
				return nil
			}
		}
		return fmt.Errorf("none of %v does", oms)
	})
	return leader, without(oms, leader)
}

func without(names []string, excluded ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(excluded, name) })
}

// healthy returns nil if all oms vote and follow one leader, and that leader can write to all datanodes.
func (c *cluster) healthy() error {
	for _, name := range oms {
		g := c.group(name)
		learns := func(r *ompb.Role) bool { return r.Role == "LEARNER" }
		if g.GetLeader() == "" || len(g.Members) != len(oms) || slices.ContainsFunc(g.Members, learns) {
			return fmt.Errorf("%s sees the group %v, and says: %v", name, g.GetMembers(), c.running[name].om.Ready())
		}
	}
	nodes, err := c.admin.ListNodes(c.ctx())
	nodes = slices.DeleteFunc(nodes, func(n client.NodeInfo) bool { return n.Health != "HEALTHY" })
	if err == nil && len(nodes) != len(datanodes) {
		err = fmt.Errorf("%d datanodes are healthy", len(nodes))
	}
	return err
}
