package sim

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
)

// fault breaks something, and returns when the fault is to end. The episode then heals the network and the disks, and
// starts the servers that are down.
//
// No fault goes beyond what the store promises to survive: at most one copy of anything is destroyed at a time.
type fault struct {
	name   string
	strike func(*episode)
}

var faults = []fault{
	{"the leader is killed", func(e *episode) {
		leader, _ := e.leader()
		e.kill(leader)
		e.hold(5 * time.Second)
	}},
	{"two oms are killed", func(e *episode) {
		e.kill(without(oms, e.any(oms))...)
		e.hold(5 * time.Second)
	}},
	{"any two servers are killed", func(e *episode) {
		e.rush()
		e.kill(e.some(servers, 2)...)
		e.hold(5 * time.Second)
	}},
	{"the power fails everywhere while the disks are slow", func(e *episode) {
		for _, name := range datanodes {
			e.disks[name].slowDown(e.upTo(100 * time.Millisecond))
		}
		e.rush()
		e.kill(servers...)
		e.hold(2 * time.Second)
	}},
	{"the leader is restarted", func(e *episode) {
		leader, _ := e.leader()
		e.rush()
		e.stop(leader)
		e.hold(2 * time.Second)
	}},
	{"the leader hands over while its followers are slow to respond", handOverOnSlowLinks},
	{"the leader is cut off together with a gateway and some datanodes", func(e *episode) {
		leader, _ := e.leader()
		side := append(e.some(datanodes, e.rng.IntN(4)), leader, e.any(gateways))
		e.net.Partition(side, without(servers, side...))
		e.rush()
		e.hold(10 * time.Second)
	}},
	{"the leader can only send, or only receive", func(e *episode) {
		leader, followers := e.leader()
		deaf := e.rng.IntN(2) == 0
		for _, follower := range followers {
			if deaf {
				e.net.Cut(follower, leader)
			} else {
				e.net.Cut(leader, follower)
			}
		}
		e.hold(10 * time.Second)
	}},
	{"random links fail in one direction", func(e *episode) {
		for range 12 {
			e.net.Cut(e.any(servers), e.any(servers))
		}
		e.hold(20 * time.Second)
	}},
	{"random links are slow", func(e *episode) {
		for range 20 {
			e.net.Delay(e.any(servers), e.any(servers), e.upTo(1500*time.Millisecond))
		}
		e.hold(20 * time.Second)
	}},
	{"a gateway loses the responses of the leader, and repeats its requests", func(e *episode) {
		leader, _ := e.leader()
		gateway := e.any(gateways)
		for range 3 {
			e.net.Delay(leader, gateway, 100*time.Millisecond)
			e.rush()
			e.net.Reset(leader, gateway)
		}
	}},
	{"the gateways lose the oms and a datanode, and go on with the blocks that they have leased", func(e *episode) {
		lost := append(e.some(datanodes, 1), oms...)
		e.rush()
		for _, gateway := range gateways {
			for _, name := range lost {
				e.net.Reject(gateway, name)
			}
		}
		time.Sleep(4*time.Second + e.upTo(6*time.Second))
	}},
	{"a server is paused", func(e *episode) {
		name := e.any(servers)
		e.net.Unplug(name)
		if d := e.disks[name]; d != nil {
			d.hang()
		}
		e.hold(30 * time.Second)
	}},
	{"an om is started with a restored backup, although the others have lost nothing", func(e *episode) {
		file, name := e.backUp(), e.any(oms)
		e.kill(name)
		own := e.dirs[name]
		e.dirs[name] = e.restore(file, name)
		e.start(name)
		e.hold(10 * time.Second)
		e.rush()
		e.kill(name)
		e.dirs[name] = own
	}},
	{"a disk hangs", func(e *episode) {
		e.disks[e.any(datanodes)].hang()
		e.hold(40 * time.Second)
	}},
	{"an om loses its disk, and is cut off with the leader while it is a learner", isolateLeaderWithLearner},
	{"the gateways reach only one datanode, which then loses its disk", loseOnlyReachableDatanode},
}

// disasters lose the majority of the oms. One of them is the last random fault of every second episode, because the
// containers that exist at a recovery are never encoded. The other episodes show what a recovery would hide.
var disasters = []fault{
	{"two oms are lost, and the one with the newest log is recovered", func(e *episode) {
		e.rush()
		e.kill(oms...)
		survivor := slices.MaxFunc(oms, func(a, b string) int {
			x, errX := raftnode.Inspect(e.dirs[a])
			y, errY := raftnode.Inspect(e.dirs[b])
			e.must(errors.Join(errX, errY))
			return cmp.Or(cmp.Compare(x.Term, y.Term), cmp.Compare(x.Index, y.Index))
		})
		e.wipe(without(oms, survivor)...)
		e.recover(survivor)
		e.start(oms...)
		e.mustAdopt(len(datanodes))
	}},
	{"all oms are lost just after a backup, which is restored", func(e *episode) {
		e.kill(gateways...) // nothing is acknowledged after the backup
		file, first := e.backUp(), e.any(oms)
		e.wipe(oms...)
		e.dirs[first] = e.restore(file, first)
		e.start(servers...)
		e.mustAdopt(len(datanodes))
	}},
}

// handOverOnSlowLinks makes an old leader hear late that it was replaced. Meanwhile, one gateway writes through the new
// leader and the other reads from the old one. That time is short, so the fault strikes twice.
func handOverOnSlowLinks(e *episode) {
	for range 2 {
		e.heal()
		time.Sleep(2 * time.Second)
		leader, followers := e.leader()
		for _, follower := range followers {
			e.net.Delay(follower, leader, 200*time.Millisecond+e.upTo(100*time.Millisecond))
		}
		time.Sleep(time.Second)
		var transfer sync.WaitGroup
		ctx := e.ctx()
		transfer.Go(func() { _ = e.admin.TransferLeadership(ctx, followers[0]) }) // it may fail like any request
		for range 200 {
			time.Sleep(5 * time.Millisecond)
			if e.group(followers[0]).GetLeader() == followers[0] {
				break
			}
		}
		order := e.some(gateways, 2)
		e.net.Reject(order[0], leader)
		e.readAfterWrite(order[0], order[1])
		e.rush()
		transfer.Wait()
	}
}

// readAfterWrite writes a new key through one gateway, and at once reads it through the other.
func (e *episode) readAfterWrite(writer, reader string) {
	path := fmt.Sprintf("/%s/written-at-%d", undoBucket, time.Now().UnixNano())
	if status, _ := e.undo.send(writer, "PUT", path, ""); status != http.StatusOK {
		return
	}
	if status, _ := e.undo.send(reader, "GET", path, ""); status == http.StatusNotFound {
		e.t.Errorf("VIOLATION: %s has acknowledged %s, and %s does not find it afterwards", writer, path, reader)
	}
}

// isolateLeaderWithLearner checks that a learner counts for no majority. Its request for a vote goes to the leader's
// rpc port and is slow, so that it stays a learner for some time.
func isolateLeaderWithLearner(e *episode) {
	leader, followers := e.leader()
	learner, voter := followers[0], followers[1]
	e.wipe(learner)
	e.net.Delay(learner, leader, 100*time.Millisecond)
	e.start(learner)
	e.hold(3 * time.Second)
	side := []string{leader, learner, gateways[0]}
	e.net.Partition(side, []string{voter, gateways[1]})
	e.rush()
	e.hold(3 * time.Second)
}

// loseOnlyReachableDatanode loses every write that was acknowledged with a single copy.
func loseOnlyReachableDatanode(e *episode) {
	e.await("all data are redundant", repairLimit, e.redundant)
	victim := e.any(datanodes)
	for _, gateway := range gateways {
		for _, other := range without(datanodes, victim) {
			e.net.Reject(gateway, other)
		}
	}
	e.rush()
	e.hold(5 * time.Second)
	e.wipe(victim)
}

// any returns one of the names.
func (c *cluster) any(names []string) string { return names[c.rng.IntN(len(names))] }

// some returns n of the names.
func (c *cluster) some(names []string, n int) []string {
	names = slices.Clone(names)
	c.rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:n]
}

// upTo returns a random duration.
func (c *cluster) upTo(d time.Duration) time.Duration { return time.Duration(c.rng.Int64N(int64(d))) }

// hold lets a fault last for a random time.
func (c *cluster) hold(atMost time.Duration) { time.Sleep(c.upTo(atMost)) }
