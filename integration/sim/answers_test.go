package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// believer is an operator who destroys whatever the store says it can do without.
type believer struct {
	*cluster
	ledger  *ledger
	written int
	weak    []string // servers that may lack data, and are therefore the last to be destroyed
	holders []string // datanodes that get the next copies, and are the first to be weakened or destroyed
}

// machineOf puts each om on the machine of a datanode, and the two other datanodes together on a fourth machine.
func machineOf(server string) string { return "machine" + min(server[2:], "4") }

func newBeliever(t *testing.T, seed uint64) *believer {
	b := &believer{cluster: newCluster(t, seed, func(c *cluster) {
		c.changeOM = func(cfg *om.Config) { cfg.BootID = machineOf(cfg.ID) }
		c.changeDatanode = func(cfg *datanode.Config) { cfg.BootID = machineOf(cfg.Hostname) }
	})}
	b.ledger = &ledger{t: t, http: newUndoClient(t, seed, b.net.Process("users")).http}
	b.createBucket("copies", "none", 0)
	b.createBucket("shards", "rs-2-2-1024k", 0)
	b.write()
	return b
}

// TestAnswersHold weakens a cluster, asks the status or ok-to-stop at a random moment, destroys all that the answer
// allows, and reads everything back before any server returns.
func TestAnswersHold(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	seed := testenv.Seed(t)
	simnet.Run(t, func(t *testing.T) {
		b, destroyed := newBeliever(t, seed), 0
		for _, i := range b.rng.Perm(len(weaknesses)) {
			b.awaitFullSafety()
			b.write()
			b.weak, b.holders = nil, b.holdersOfNewCopies()
			b.note("%s", weaknesses[i].name)
			weaknesses[i].cause(b)
			b.hold([]time.Duration{time.Millisecond, 3 * time.Second, 40 * time.Second}[b.rng.IntN(3)])
			questions := []func() []string{b.disksThatMayFail, b.machinesThatMayFail, b.serversThatMayStop}
			victims := questions[(i+int(seed))%len(questions)]()
			b.note("destroyed: %v", victims)
			b.wipe(victims...)
			destroyed += len(victims)
			b.ledger.audit()
			if t.Failed() {
				return
			}
			b.start(servers...)
		}
		b.awaitFullSafety()
		if destroyed == 0 {
			t.Error("the test proves nothing, because no answer has allowed anything")
		}
	})
}

// weaknesses leave a cluster with fewer copies than it seems to have.
var weaknesses = []struct {
	name  string
	cause func(*believer)
}{
	{"a datanode misses writes", (*believer).missWrites},
	{"a datanode misses writes, and the leader that knows of it is killed", func(b *believer) {
		b.missWrites()
		leader, _ := b.leader()
		b.kill(leader)
		b.start(leader)
	}},
	{"containers are opened while most datanodes are away", func(b *believer) {
		b.weak = b.some(datanodes, 3)
		b.kill(b.weak...)
		time.Sleep(20 * time.Second)
		b.write()
		b.start(b.weak...)
	}},
	{"a datanode and an om are killed", func(b *believer) {
		b.weak = []string{b.any(b.holders), b.any(oms)}
		b.kill(b.weak...)
	}},
	{"a datanode returns with an older disk, and an om with an empty one", func(b *believer) {
		b.weak = []string{b.any(b.holders), b.any(oms)}
		older := b.disks[b.weak[0]].afterPowerLoss(b.rng.Uint64())
		b.write()
		b.wipe(b.weak...)
		b.disks[b.weak[0]] = older
		b.start(b.weak...)
	}},
}

func (b *believer) missWrites() {
	b.weak = []string{b.any(b.holders)}
	for _, gateway := range gateways {
		b.net.Reject(gateway, b.weak[0])
	}
	b.write()
	b.heal()
}

// write stores some objects as copies and as shards.
func (b *believer) write() {
	for _, bucket := range []string{"copies", "shards", "copies", "shards"} {
		b.written++
		path := fmt.Sprintf("/%s/%d", bucket, b.written)
		if body := []byte(strings.Repeat(path, 5000)); b.ledger.change("PUT", path, body).ok() {
			b.ledger.establish(path, summary(body))
		}
	}
}

// holdersOfNewCopies returns the datanodes of the newest container with three members.
func (b *believer) holdersOfNewCopies() (hosts []string) {
	containers, _, err := b.admin.ListContainers(b.ctx(), 0, 1000)
	b.must(err)
	containers = slices.DeleteFunc(containers, func(c *ompb.ContainerInfo) bool { return len(c.Nodes) != 3 })
	nodes, err := b.admin.ListNodes(b.ctx())
	b.must(err)
	for _, n := range nodes {
		if slices.Contains(containers[len(containers)-1].Nodes, n.ID) {
			hosts = append(hosts, n.Host)
		}
	}
	return hosts
}

func (b *believer) status() (status client.ClusterStatus) {
	b.await("a leader gives the status", time.Minute, func() (err error) {
		status, err = b.admin.Status(b.ctx())
		return err
	})
	return status
}

// awaitFullSafety shows that the answers are not more careful than necessary for ever.
func (b *believer) awaitFullSafety() {
	b.await("the status counts all copies", repairLimit, func() error {
		status := b.status()
		if s := status.Safety; s.Unknown || s.Data.Disks < 2 || s.Store != (client.Tolerance{Disks: 1, Machines: 1}) {
			return fmt.Errorf("%s %v", s.Summary, status.Problems)
		}
		return nil
	})
}

// strongestFirst returns the servers in a random order, but the holders first and the weak ones last.
func (b *believer) strongestFirst(names []string) []string {
	strong := without(b.some(names, len(names)), b.weak...)
	others := without(strong, b.holders...)
	return slices.Concat(without(strong, others...), others, without(names, strong...))
}

func (b *believer) disksThatMayFail() []string {
	s := b.status().Safety
	b.note("%s", s.Summary)
	return slices.Concat(b.strongestFirst(datanodes)[:s.Data.Disks], b.strongestFirst(oms)[:s.Metadata.Disks])
}

func (b *believer) machinesThatMayFail() []string {
	s := b.status().Safety
	b.note("%s", s.Summary)
	chosen := b.strongestFirst(datanodes)[:s.Store.Machines]
	return slices.DeleteFunc(slices.Concat(oms, datanodes), func(server string) bool {
		return !slices.ContainsFunc(chosen, func(other string) bool { return machineOf(other) == machineOf(server) })
	})
}

// serversThatMayStop adds servers to its question for as long as the answer is yes.
func (b *believer) serversThatMayStop() (allowed []string) {
	var names []string
	for _, server := range b.strongestFirst(slices.Concat(oms, datanodes)) {
		name := server
		if slices.Contains(datanodes, server) {
			name += ":9859" // without the port, it would be the whole machine
		}
		if answer, err := b.admin.OKToStop(b.ctx(), append(names, name)...); err == nil && answer.OK {
			names, allowed = append(names, name), append(allowed, server)
		}
	}
	return allowed
}

// After a start of the oms, the holders of an object stay away. They are not dead yet, but the status must not promise
// other copies.
func TestStatusWithoutTheHolders(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		b := newBeliever(t, 1)
		b.kill(servers...)
		b.start(slices.Concat(oms, datanodes[:1])...)
		if s := b.status().Safety; !s.Unknown {
			t.Errorf("just after the start: the safety is %+v, want it unknown", s)
		} else if s.Store.Disks != 0 {
			t.Errorf("disks of the store just after the start: got %v, want 0", s.Store.Disks)
		}
		time.Sleep(15 * time.Second)
		status := b.status()
		isErrorOfFirstFault := func(p client.Problem) bool {
			return p.Error && cmp.Or(p.Cause, p.Kind) == status.Problems[0].Kind
		}
		if !strings.Contains(status.Safety.Summary, "cannot be read") {
			t.Errorf("the summary: got %q, want %q in it", status.Safety.Summary, "cannot be read")
		}
		if !slices.ContainsFunc(status.Problems, isErrorOfFirstFault) {
			t.Errorf("the problems are %+v, want an error that stems from the first of them", status.Problems)
		}
		if answer, err := b.admin.OKToStop(b.ctx(), "dn5"); err != nil {
			t.Errorf("OKToStop: got %v, want no error", err)
		} else if answer.OK {
			t.Errorf("got %+v, want a refusal: a datanode that is down may have the last copies", answer)
		}
	})
}
