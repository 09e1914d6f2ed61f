package repair

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	rs22 = "rs-2-2-1024k"
	rs32 = "rs-3-2-1024k"
	rs42 = "rs-4-2-1024k"
)

// encoded returns a cluster with some containers that are encoded.
func encoded(t *testing.T, machines, scheme string, containers int) *cluster {
	c := newCluster(t, machines, 1)
	for range containers {
		c.write("THREE")
	}
	c.setScheme(scheme)
	c.settle(scheme)
	c.pass(time.Minute) // for the check after the switch
	clear(c.given)
	return c
}

func (c *cluster) deletions() int { return c.given["delete_shard"] + c.given["delete_container"] }

func TestConversionThereAndBack(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "aaaaaa", 1)
	for range 10 {
		c.write("THREE")
	}
	c.pass(5 * time.Minute)
	data := 10 * twelveBlocks.bytes()
	replicated := c.report().Encoding.Replicated
	if replicated.Containers != 10 {
		t.Fatalf("without a scheme: got %d replicated containers, want 10", replicated.Containers)
	}
	if replicated.DiskBytes != 3*data {
		t.Fatalf("without a scheme: got %d bytes on the disks, want %d", replicated.DiskBytes, 3*data)
	}
	if c.log[1].Fenced {
		t.Fatalf("container 1 is fenced after five minutes, want it unfenced: %v", c.log[1])
	}
	c.setScheme(rs42)
	if r := c.report().Encoding; r.Waiting.Bytes != data {
		t.Errorf("at first: waiting bytes: got %v, want %v", r.Waiting.Bytes, data)
	} else if r.WaitingFor["turn"] != 10 {
		t.Errorf("at first: containers that wait for their turn: got %v, want 10", r.WaitingFor["turn"])
	}
	c.until("the first switch", func() bool { return c.log[1].Encoding != nil })
	c.pass(c.cfg.DeleteGrace - simTick)
	if got := c.deletions(); got > 0 {
		t.Errorf("deletions while clients may read the replicas: got %v, want 0", got)
	}
	c.settle(rs42)
	r := c.report().Encoding
	if r.Encoded.Bytes != data {
		t.Errorf("got %d encoded bytes, want %d", r.Encoded.Bytes, data)
	}
	if want := data * 3 / 2; r.Encoded.DiskBytes != want {
		t.Errorf("got %d bytes on the disks, want %d", r.Encoded.DiskBytes, want)
	}
	if want := data * 149 / 100; r.SavedBytes < want {
		t.Errorf("got %d saved bytes, want at least %d", r.SavedBytes, want)
	}
	if got := r.ByScheme[rs42].Containers; got != 10 {
		t.Errorf("got %d containers with %s, want 10", got, rs42)
	}
	if r.Waiting.Containers+r.Degraded.Containers+r.Exposed+r.WithoutSpare > 0 {
		t.Errorf("got %v, want nothing waiting, degraded, exposed or without a spare datanode", r)
	}
	if got := c.given["write_shard"]; got != 60 {
		t.Errorf("%d shards were written, want 60", got)
	}
	for _, scheme := range []string{rs22, "none", rs42} {
		c.setScheme(scheme)
		c.settle(scheme)
	}
}

// TestANewLeaderAtEachStep: nothing is lost, and no finished work is repeated.
func TestANewLeaderAtEachStep(t *testing.T) {
	testenv.Medium(t)
	for ticks := range 60 {
		c := newCluster(t, "abcdef", uint64(ticks))
		c.cfg.EncodeAfter = 0
		c.write("THREE")
		for _, scheme := range []string{rs42, rs22, "none"} {
			c.setScheme(scheme)
			c.pass(time.Duration(ticks) * simTick)
			c.elect()
			c.settle(scheme)
		}
		if n := c.given["write_shard"]; n != 6+4 {
			t.Errorf("new leader after %d ticks: %d shards were written", ticks, n)
		}
	}
}

// smallReserve is what a small disk needs to accept new blocks.
const smallReserve = 8 << 20

func TestWhatAConversionWaitsFor(t *testing.T) {
	testenv.Medium(t)
	for _, test := range []struct {
		name, waits   string
		cause, relief func(*cluster)
	}{
		{"full disks", "datanodes", func(c *cluster) {
			for _, d := range c.disks[:2] {
				d.capacity = d.used() + smallReserve + blockBytes
			}
		}, func(c *cluster) { // less than large disks keep free
			for _, d := range c.disks[:2] {
				d.capacity = d.used() + smallReserve + 3*twelveBlocks.bytes()
			}
		}},
		{"a machine without which two shards share one", "datanodes", func(c *cluster) { c.disks[0].capacity = c.disks[0].used() },
			func(c *cluster) { c.addDisk("g") }},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, "abcdeff", 3)
			c.write("THREE")
			c.setScheme(rs42)
			test.cause(c)
			c.pass(20 * time.Minute)
			r := c.report().Encoding
			if r.WaitingFor[test.waits] != 1 {
				t.Errorf("containers that wait for %v: got %v, want 1", test.waits, r.WaitingFor[test.waits])
			}
			if c.given["write_shard"] > 0 {
				t.Errorf("orders to write a shard: got %v, want 0", c.given["write_shard"])
			}
			test.relief(c)
			c.settle(rs42)
		})
	}
}

func TestContainersThatStayReplicated(t *testing.T) {
	testenv.Medium(t)
	for name, cause := range map[string]func(*cluster){
		"small":     func(c *cluster) { c.free(1, twelveBlocks&^2) },
		"preserved": func(c *cluster) { c.log[1].Preserved = true },
		"by class":  func(c *cluster) { c.log[1].Scheme, c.log[1].FixedScheme = "none", true },
	} {
		c := newCluster(t, "abcd", 1)
		c.write("THREE")
		c.setScheme(rs22)
		cause(c)
		c.pass(20 * time.Minute)
		if got := c.report().Encoding.Replicated.Containers; got != 1 {
			t.Errorf("%v: replicated containers: got %v, want 1\n%s", name, got, c.describe())
		}
		if c.given["write_shard"] > 0 {
			t.Errorf("%v: orders to write a shard: got %v, want 0\n%s", name, c.given["write_shard"], c.describe())
		}
	}
}

// Three replicas are not as safe as three parity shards, however little a container has.
func TestASmallContainerGetsMoreParity(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "aaaaaaaaa", 1)
	c.write("THREE")
	c.free(1, twelveBlocks&^2)
	c.setScheme("auto")
	c.pass(20 * time.Minute)
	if c.margin(1) != 3 {
		t.Error(c.describe())
	}
}

// TestContainersOfSeveralBuckets has the rule by which a container's scheme follows from its buckets.
func TestContainersOfSeveralBuckets(t *testing.T) {
	testenv.Medium(t)
	for _, test := range []struct {
		fallback, container string
		a, b                schemeSetting
		want                string // "ONE", or the scheme
	}{
		{"none", "THREE", schemeSetting{"THREE", rs42}, schemeSetting{"THREE", ""}, rs42},
		{"none", "THREE", schemeSetting{"THREE", rs42}, schemeSetting{"THREE", "none"}, "none"},
		{"none", "THREE", schemeSetting{"THREE", rs42}, schemeSetting{"THREE", rs22}, rs22},
		{"none", "THREE", schemeSetting{"THREE", "rs-2-1-1024k"}, schemeSetting{"THREE", ""}, "none"},
		{"none", "THREE", schemeSetting{"THREE", "rs-3-3-1024k"}, schemeSetting{"THREE", "none"}, "rs-3-3-1024k"},
		{"auto", "THREE", schemeSetting{"THREE", ""}, schemeSetting{"THREE", ""}, rs42},
		{"auto", "THREE", schemeSetting{"THREE", ""}, schemeSetting{"THREE", "none"}, "none"},
		{"auto", "ONE", schemeSetting{"THREE", ""}, schemeSetting{"ONE", ""}, "ONE"},
		{"none", "ONE", schemeSetting{"ONE", "none"}, schemeSetting{"ONE", ""}, "ONE"},
		{"none", "ONE", schemeSetting{"THREE", "none"}, schemeSetting{"ONE", ""}, "none"},
		{"none", "ONE", schemeSetting{"THREE", "auto"}, schemeSetting{"ONE", ""}, rs42},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			c := newCluster(t, "abcdef", 1)
			c.cfg.Scheme, c.choices = test.fallback, map[uint64]schemeSetting{1: test.a, 2: test.b, 3: {"THREE", "rs-2-4-1024k"}}
			c.inside[c.write(test.container)] = []uint64{1, 2}
			c.pass(10 * time.Minute)
			if test.want == "ONE" {
				if c.margin(1) != 0 {
					t.Fatal(c.describe())
				}
			} else if !c.tidy(1, test.want) {
				t.Fatal(c.describe())
			}
		})
	}
}

func TestASmallContainerWithOneReplicaGetsThree(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "aaaa", 1)
	c.free(c.write("ONE"), twelveBlocks&^2)
	c.setScheme("auto")
	c.settle("none")
}

// The lookup of a container's buckets is cached for minutes. A bucket that has written since is not among them.
func TestAChangedBucketIsLookedUpAgain(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abcd", 1)
	c.choices = map[uint64]schemeSetting{1: {"ONE", ""}, 2: {"ONE", ""}, 3: {"THREE", "none"}}
	id := c.write("ONE")
	if _, err := c.repl.bucketCache.readBucketsOf(c.repl.catalog, []uint64{id}, c.now, time.Hour); err != nil {
		t.Fatal(err)
	}
	c.inside[id] = []uint64{1, 2}
	c.choices[4] = schemeSetting{"THREE", "none"} // a new bucket has no blocks yet
	c.pass(5 * time.Minute)
	if got := c.repl.bucketCache.cachedBucketsOf(id).ids; len(got) != 1 {
		t.Fatalf("after a new bucket: got the buckets %v, want the cached one", got)
	}
	c.choices[2] = schemeSetting{"THREE", "none"}
	c.pass(5 * time.Minute)
	if !c.tidy(id, "none") {
		t.Error(c.describe())
	}
}

// TestEveryCombinationOfLostShards: each is rebuilt, in place or elsewhere, and nothing else is.
func TestEveryCombinationOfLostShards(t *testing.T) {
	testenv.Medium(t)
	faults := map[string]func(*disk){
		"dead": func(d *disk) { d.power(false) }, "wiped": (*disk).wipe,
		"damaged": func(d *disk) { d.c.shard(1, slices.Index(d.c.log[1].Nodes, d.node.Id)).damaged = true },
	}
	for name, fault := range faults {
		for lost := range uint(1 << 6) {
			if bits.OnesCount(lost) != 2 {
				continue
			}
			c := encoded(t, "abcdefgh", rs42, 1)
			fault(c.member(1, bits.TrailingZeros(lost)))
			fault(c.member(1, bits.Len(lost)-1))
			c.until("degraded", func() bool { return c.repl.Status().Encoding.Degraded.Containers == 1 })
			c.until("rebuilt", func() bool { return c.report().Encoding.Encoded.Containers == 1 })
			if got := c.margin(1); got != 2 {
				t.Errorf("%s %06b: got %d spare shards, want 2\n%s", name, lost, got, c.describe())
			}
			if got := c.given["write_shard"]; got != 2 {
				t.Errorf("%s %06b: %d shards were written, want 2", name, lost, got)
			}
			if c.deletions() > 0 {
				t.Errorf("%s %06b: got the orders %v, want no deletion", name, lost, c.given)
			}
		}
	}
}

func TestALostShardWaitsForANewDisk(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaa", rs22, 3)
	c.setScheme("auto")
	c.disks[0].power(false)
	c.pass(time.Hour)
	report := c.report()
	if got := report.Encoding.WithoutSpare; got != 3 {
		t.Errorf("got %d containers without a spare datanode, want 3", got)
	}
	if got := report.ByHealth["UNDER_REPLICATED"]; got != 3 {
		t.Errorf("got %d under-replicated containers, want 3", got)
	}
	if len(c.given) > 0 {
		t.Errorf("got the orders %v, want none", c.given)
	}
	c.addDisk("a")
	c.settle(rs22)
	if n := c.repl.lastAssessment.Load().containersByNode["dn00"]; n > 0 {
		t.Errorf("the old datanode cannot be forgotten: it has %d containers", n)
	}
}

func TestANodeReturnsWithOldShards(t *testing.T) {
	testenv.Medium(t)
	for _, again := range []bool{false, true} {
		c := encoded(t, "abcde", rs22, 1)
		away := c.member(1, 0)
		away.power(false)
		c.settle(rs22)
		if again {
			c.free(1, 0xff)
			c.pass(5 * time.Minute)
		}
		c.member(1, 1).power(false) // so the returning datanode is needed for another shard
		away.power(true)
		c.settle(rs22)
	}
}

func TestADiskMovesToANewNode(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcd", rs22, 3)
	c.disks[0].power(false)
	c.addDisk("e").shards, c.disks[0].shards = c.disks[0].shards, nil
	c.cfg.DeleteGrace = 0
	c.settle(rs22)
	if c.given["write_shard"] > 0 {
		t.Errorf("its shards are not used as they are: %v", c.given)
	}
}

func TestTooManyShardsAreLost(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdefghi", "rs-5-2-1024k", 1)
	c.setScheme(rs22)
	for _, i := range []int{1, 5, 6} {
		c.member(1, i).power(false)
	}
	c.pass(5 * time.Minute)
	clear(c.given)
	c.pass(time.Hour)
	if len(c.given) > 0 {
		t.Fatalf("got the orders %v, want none\n%s", c.given, c.describe())
	}
	if got := c.report().ByHealth["MISSING"]; got != 1 {
		t.Fatalf("missing containers: got %v, want 1\n%s", got, c.describe())
	}
	missing, _ := c.repl.findMissing()
	var locals []uint64
	for local := uint64(1); local <= 12; local++ {
		if missing[1].has(local) {
			locals = append(locals, local)
		}
	}
	if len(locals) != 12 {
		t.Errorf("got the missing blocks %v, want 12 blocks", locals)
	}
	if len(missing[1].possibleHolders) != 3 {
		t.Errorf("got the possible holders %v, want 3", missing[1].possibleHolders)
	}
	c.member(1, 5).power(true)
	c.settle(rs22)
}

func TestAnEmptyContainerNeedsNoShards(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdef", rs42, 2)
	c.log[2].Fenced = true
	c.free(1, twelveBlocks)
	c.free(2, twelveBlocks)
	c.pass(5 * time.Minute)
	if got := c.report().ByHealth["EMPTY"]; got != 1 {
		t.Errorf("got %d empty containers, want only the one that is not fenced", got)
	}
	if slices.ContainsFunc(c.disks, func(d *disk) bool { return d.used() > 0 }) {
		t.Errorf("a disk has data, want all empty\n%s", c.describe())
	}
	if c.log[2] != nil {
		t.Errorf("the fenced container is %v, want it forgotten", c.log[2])
	}
	if got := c.given["write_shard"]; got > 0 {
		t.Errorf("%d shards were written, want none", got)
	}
}

// TestAContainerIsEmptiedDuringItsConversion: its new shards are never reported. The next one must not wait for them.
func TestAContainerIsEmptiedDuringItsConversion(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdef", rs22, 2)
	c.setScheme(rs42)
	c.until("the first orders", func() bool { return !c.repl.idle() })
	c.log[1].Fenced = true
	c.free(1, twelveBlocks)
	c.pass(2 * time.Minute)
	if c.log[2].Encoding.Data != 4 {
		t.Error(c.describe())
	}
}

func TestAHealthyContainerCausesNoOrder(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdef", rs42, 2)
	c.free(1, 0b110)
	c.elect()
	c.pass(time.Hour)
	if len(c.given) > 0 {
		t.Errorf("orders %v", c.given)
	}
}

// TestShardsLackDifferentBlocks: more shards are incomplete than may be lost, but each block lacks only one piece.
func TestShardsLackDifferentBlocks(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdef", rs42, 1)
	for i := range 3 {
		c.shard(1, i).blocks &^= 2 << i
	}
	c.settle(rs42)
}

// TestASlowWriterCommitsLate: its block is on the datanodes, but om lists it only after a conversion and a rebuild.
func TestASlowWriterCommitsLate(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abcdefg", 1)
	c.listed[c.write("THREE")] &^= 2
	for _, scheme := range []string{rs22, rs42} {
		c.setScheme(scheme)
		c.settle(scheme)
	}
	c.member(1, 0).power(false)
	c.settle(rs42)
	c.listed[1] |= 2
	if c.margin(1) != 2 {
		t.Error(c.describe())
	}
}

// TestNarrowStripesAreWidenedOnce: a disk comes and goes. Without space to spare, nothing is widened or waits.
func TestNarrowStripesAreWidenedOnce(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaaa", rs32, 3)
	c.setScheme("auto")
	flapping := c.addDisk("a")
	flapping.capacity = smallReserve + twelveBlocks.bytes()/2
	c.pass(time.Hour)
	if len(c.given) > 0 {
		t.Fatalf("got the orders %v, want none\n%s", c.given, c.describe())
	}
	if got := c.report().Encoding.Encoded.Containers; got != 3 {
		t.Fatalf("encoded containers: got %v, want 3\n%s", got, c.describe())
	}
	flapping.capacity = 10 << 30
	for i := range 20 {
		flapping.power(i%2 == 1)
		c.pass(time.Duration(i) * time.Minute)
	}
	c.settle(rs42)
	if c.given["write_shard"] != 3*6 {
		t.Errorf("orders %v", c.given)
	}
}

// TestANewDiskInAFullStore: all disks must get space without a command, or no stripe could be written.
func TestANewDiskInAFullStore(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaaaa", rs42, 50)
	size := c.disks[0].used()
	for _, d := range c.disks {
		d.capacity = size
	}
	c.pass(time.Minute)
	c.addDisk("a").capacity = size
	c.until("space on every disk", func() bool {
		return !slices.ContainsFunc(c.disks, func(d *disk) bool { return d.used() > size*95/100 })
	})
}

// A large disk has space for a replica of every container, but the other disks must share that space.
func TestALargeDiskInAFullStoreWithCopies(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaa", "none", 2)
	size := c.disks[0].used()
	for _, d := range c.disks {
		d.capacity = size
	}
	c.pass(time.Minute)
	c.addDisk("a").capacity = 10 * size
	c.pass(10 * time.Minute)
	c.wantSpaceOn(3)
}

// The balancer cannot move containers that lack a replica, so it has to try again when they are complete.
func TestNewDisksInAFullMirror(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaa", "none", 10)
	size := c.disks[0].used()
	for _, d := range c.disks {
		d.capacity = size
	}
	c.disks[2].power(false)
	c.pass(20 * time.Minute)
	c.addDisk("a").capacity = 10 * size
	c.addDisk("a").capacity = 10 * size
	c.pass(15 * time.Minute)
	c.wantSpaceOn(4)
}

func TestANewDiskBesideDisksThatOtherProgramsFill(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaa", rs22, 20)
	size := c.disks[0].used()
	for _, d := range c.disks {
		d.capacity, d.foreign = size, 20*size
	}
	c.pass(time.Minute)
	c.addDisk("a").capacity = 21 * size
	c.pass(20 * time.Minute)
	c.wantSpaceOn(5)
}

// wantSpaceOn fails the test unless at least so many disks can take new blocks.
func (c *cluster) wantSpaceOn(disks int) {
	c.Helper()
	isFull := func(d *disk) bool { return d.used() > d.capacity*95/100 }
	if withSpace := slices.DeleteFunc(slices.Clone(c.disks), isFull); len(withSpace) < disks {
		c.Errorf("only %d disks have space\n%s", len(withSpace), c.describe())
	}
}

// TestTheReplacementOfAFullDisk takes all its shards, although that leaves less space than new blocks would need.
func TestTheReplacementOfAFullDisk(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaa", rs22, 10)
	c.disks[0].power(false)
	c.addDisk("a").capacity = c.disks[0].used()
	c.settle(rs22)
}

func TestTheLeastRedundantContainersComeFirst(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcd", rs22, 9)
	for key := range c.disks[0].shards {
		c.disks[0].shards[key].damaged = true
	}
	c.shard(9, (slices.Index(c.log[9].Nodes, "dn00")+1)%4).damaged = true
	c.disks[0].heartbeat()
	c.member(9, (slices.Index(c.log[9].Nodes, "dn00")+1)%4).heartbeat()
	if r, err := c.repl.Report(&ompb.GetReplication{Plan: &ompb.Plan{}}); err != nil {
		t.Errorf("plan: %v", err)
	} else if r.Steps[0].Container != 9 {
		t.Errorf("container of the first step: got %v, want 9", r.Steps[0].Container)
	}
}

// TestRestoredMetadata: the metadata names replicas or shards that a later conversion has deleted.
func TestRestoredMetadata(t *testing.T) {
	testenv.Medium(t)
	for _, test := range []struct {
		before, after   string
		preserved, dead bool
	}{
		{before: "none", after: rs42}, {before: "none", after: rs42, preserved: true}, {before: "none", after: rs42, dead: true},
		{before: rs22, after: rs42}, {before: rs42, after: "none"},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			c := encoded(t, "abcdefg", test.before, 1)
			backup := maps.Clone(c.log)
			c.setScheme(test.after)
			c.settle(test.after)
			if test.dead {
				c.member(1, 2).wipe()
				c.member(1, 2).power(false)
			}
			c.log = backup
			c.log[1].Preserved, c.log[1].Fenced = test.preserved, !test.preserved
			c.setScheme(test.before)
			clear(c.given)
			c.elect()
			c.until("adopted", func() bool { return c.margin(1) >= 0 })
			if test.preserved {
				c.listed[1] = 0 // they were all written after the backup
				c.pass(time.Hour)
				if got := c.deletions(); got > 0 {
					t.Errorf("deletions for a preserved container: got %v, want 0", got)
				}
				if c.log[1].Encoding == nil {
					t.Error("encoding of the preserved container: got none, want one")
				}
				return
			}
			c.settle(test.before)
		})
	}
}

func TestShardsOfAnUnknownContainerAreKept(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcd", rs22, 1)
	delete(c.log, 1)
	c.elect()
	c.pass(time.Hour)
	if len(c.given) > 0 {
		t.Errorf("got the orders %v, want none", c.given)
	} else if got := c.repl.UnknownContainers(); got != 1 {
		t.Errorf("unknown containers: got %v, want 1", got)
	}
}

func TestDecommissioningMovesShards(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdef", rs42, 3)
	leaver := c.disks[0]
	c.setState(leaver, ompb.Decommissioning)
	c.pass(10 * time.Minute)
	if got := c.reg.State("dn00"); got != ompb.Decommissioning {
		t.Fatalf("without a spare datanode: state of dn00: got %v, want %v\n%s",
			got, ompb.Decommissioning, c.describe())
	}
	if got := c.report().Encoding.WithoutSpare; got != 3 {
		t.Fatalf("without a spare datanode: containers without a spare: got %v, want 3\n%s", got, c.describe())
	}
	c.addDisk("g").heartbeat()
	plan, err := c.repl.Report(&ompb.GetReplication{Plan: &ompb.Plan{}})
	if err != nil {
		t.Fatal(err)
	}
	if len(plan.Steps) != 3 {
		t.Fatalf("got the steps %v, want 3", plan.Steps)
	}
	if got := plan.Steps[0].What; got != "rebuild" {
		t.Errorf("the first step is %q, want rebuild", got)
	}
	if got := plan.Steps[0].Replaces; got != "dn00" {
		t.Errorf("the first step replaces %q, want dn00", got)
	}
	if !c.repl.idle() {
		t.Errorf("the manager has work after a dry run, want it idle\n%s", c.describe())
	}
	c.settle(rs42)
	if got := c.reg.State("dn00"); got != ompb.Decommissioned {
		t.Errorf("state of dn00: got %v, want %v\n%s", got, ompb.Decommissioned, c.describe())
	}
	if len(leaver.shards) != 3 {
		t.Errorf("shards on dn00: got %v, want 3\n%s", len(leaver.shards), c.describe())
	}
}

func TestRepairsDoNotWaitForADecommissionedNode(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdefg", rs42, 1)
	leaver := c.member(1, 0)
	c.setState(leaver, ompb.Decommissioning)
	c.until("the node is decommissioned", func() bool { return c.reg.State(leaver.node.Id) == ompb.Decommissioned })
	leaver.up = false
	clear(c.member(1, 1).shards)
	c.until("the lost shard is rebuilt", func() bool { return c.shard(1, 1) != nil })
	if c.repl.view.Health(leaver.node.Id) == fleet.Dead {
		t.Error("the repair has waited until the decommissioned node was dead")
	}
}

// An empty container waits for its fence, because dead members may have a block. A member without any need not.
func TestAnEmptyContainerHoldsNoDecommissioningUp(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaaaa", rs22, 1)
	leaver := c.member(1, 2)
	c.member(1, 0).power(false)
	c.member(1, 1).power(false)
	c.free(1, twelveBlocks)
	c.setState(leaver, ompb.Decommissioning)
	c.pass(10 * time.Minute)
	if got := c.reg.State(leaver.node.Id); got != ompb.Decommissioned {
		t.Errorf("state of the leaving datanode: got %v, want %v\n%s", got, ompb.Decommissioned, c.describe())
	}
	if c.log[1].Fenced {
		t.Errorf("container 1 is fenced, want it unfenced\n%s", c.describe())
	}
}

func TestAutoFollowsTheCluster(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaa", "none", 2)
	c.setScheme("auto")
	for _, scheme := range []string{rs22, rs32, rs42} {
		c.addDisk("a")
		c.pass(5 * time.Minute)
		c.settle(scheme)
	}
	c.disks[0].power(false)
	c.pass(time.Hour)
	if got := c.report().Encoding.AutoScheme; got != rs42 {
		t.Errorf("automatic scheme during an outage: got %v, want %v", got, rs42)
	}
	for i, scheme := range []string{rs32, rs22, "none"} {
		c.setState(c.disks[i], ompb.Decommissioning)
		c.settle(scheme)
	}
}

// Without a spare disk, only a smaller scheme restores the redundancy. That must not take until the usual fence.
func TestASmallerSchemeAfterTheLossOfAllParity(t *testing.T) {
	testenv.Medium(t)
	for _, test := range []struct{ machines, from, to string }{
		{"aaaaaa", rs42, rs22}, {"abcdef", rs42, rs22}, {"aaaaa", rs32, "none"}, {"aaaaaaa", rs42, rs32},
	} {
		for _, removed := range []bool{true, false} {
			t.Run(fmt.Sprint(test, removed), func(t *testing.T) {
				c := encoded(t, test.machines, test.from, 1)
				c.pass(rebootGrace)
				for _, d := range []*disk{c.member(1, 0), c.member(1, 1)} {
					d.power(false)
					if removed {
						c.setState(d, ompb.Decommissioning)
					}
				}
				c.pass(3 * time.Minute) // om notices the loss
				c.setScheme(test.to)
				c.pass(3 * time.Minute)
				if !removed {
					if c.log[1].Fenced {
						t.Error("the container is fenced while its members may only be rebooting")
					}
					c.pass(rebootGrace)
				}
				if got := ompb.SchemeOf(c.log[1].Encoding).String(); got != test.to {
					t.Errorf("scheme: got %v, want %v\n%s", got, test.to, c.describe())
				} else if got := c.report().ByHealth["HEALTHY"]; got != 1 {
					t.Errorf("healthy containers: got %v, want 1\n%s", got, c.describe())
				}
			})
		}
	}
}

func TestASmallerSchemeAfterTheDeletionOfALostObject(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaaaa", rs42, 1)
	c.shard(1, 2).blocks &^= 2
	for _, d := range []*disk{c.member(1, 0), c.member(1, 1)} {
		d.power(false)
		c.setState(d, ompb.Decommissioning)
	}
	c.pass(3 * time.Minute)
	c.setScheme(rs22)
	c.pass(20 * time.Minute)
	c.free(1, 2)
	c.pass(90 * time.Minute)
	if !c.tidy(1, rs22) {
		t.Error(c.describe())
	}
}

// The shards on a read-only disk count as damaged, but can be read.
func TestASmallerSchemeDrainsReadOnlyDisks(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaaaa", rs42, 1)
	c.setScheme("auto")
	c.member(1, 0).power(false)
	c.pass(3 * time.Minute)
	for i := range 3 {
		c.shard(1, i).damaged, c.shard(1, i).bad = true, 1<<30 // no listed block is bad
		c.setState(c.member(1, i), ompb.Decommissioning)
	}
	c.pass(20 * time.Minute)
	if !c.tidy(1, "none") {
		t.Error(c.describe())
	}
}

func TestAnOutageAloneFencesNothing(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aabbcc", rs42, 1)
	c.disks[0].power(false)
	c.disks[1].power(false)
	c.pass(time.Hour)
	if c.log[1].Fenced {
		t.Error(c.describe())
	}
}

func TestTheBalancerKeepsReplicasOnDifferentMachines(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abc", "none", 10)
	size := c.disks[0].used()
	for _, d := range c.disks {
		d.capacity = size
	}
	c.pass(time.Minute)
	first, second := c.addDisk("d"), c.addDisk("d")
	for range 100 {
		c.tick()
		for id, info := range c.log {
			if slices.Contains(info.Nodes, first.node.Id) && slices.Contains(info.Nodes, second.node.Id) {
				t.Fatalf("container %d has two replicas on the new machine\n%s", id, c.describe())
			}
		}
	}
	if first.used()+second.used() == 0 {
		t.Error("nothing was moved")
	}
}

func TestMaintenanceLeavesAShardToSpare(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdef", rs42, 1)
	c.setState(c.disks[0], ompb.EnteringMaintenance)
	c.until("in maintenance", func() bool { return c.reg.State("dn00") == ompb.InMaintenance })
	c.disks[0].power(false)
	c.setState(c.disks[1], ompb.EnteringMaintenance)
	c.pass(time.Hour)
	if got := c.reg.State("dn01"); got != ompb.EnteringMaintenance {
		t.Errorf("state of a second datanode, which must not be turned off: got %v, want %v",
			got, ompb.EnteringMaintenance)
	}
	c.addDisk("g")
	c.addDisk("h")
	c.until("in maintenance", func() bool { return c.reg.State("dn01") == ompb.InMaintenance })
	c.pass(time.Hour)
	if c.given["write_shard"] != 1 {
		t.Errorf("orders %v", c.given)
	}
}

func TestShardsSpreadWhenMachinesAreAdded(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaabbb", rs42, 4)
	if r := c.report().Encoding; r.Exposed != 4 {
		t.Errorf("three shards on each of two machines: %v", r)
	}
	c.addDisk("c")
	c.addDisk("c")
	c.until("two shards on each machine", func() bool { return c.report().Encoding.Exposed == 0 })
	c.settle(rs42)
	if c.given["write_shard"] != 8 {
		t.Errorf("orders to write a shard: got %v, want 8\n%s", c.given["write_shard"], c.describe())
	} else if got := c.report().ByHealth["HEALTHY"]; got != 4 {
		t.Errorf("healthy containers: got %v, want 4\n%s", got, c.describe())
	}
}

func TestTheBalancerMovesShards(t *testing.T) {
	testenv.Long(t)
	c := encoded(t, "abcd", rs22, 20)
	empty := c.addDisk("a")
	c.tick()
	if err := c.repl.startBalancer(&ompb.Balancer{Threshold: 0.01}); err != nil {
		t.Fatal(err)
	}
	c.until("the balancer stops", func() bool { return !c.report().Balancer.Running })
	c.settle(rs22)
	for id, info := range c.log {
		var domains []fleet.FailureDomain
		for _, n := range c.reg.Find(info.Nodes) {
			domains = append(domains, fleet.DomainOf(n))
		}
		if fleet.ToleranceOf(domains, 2).Machines != 2 {
			t.Errorf("container %d is on %v", id, domains)
		}
	}
	if n := len(empty.shards); n != 4 { // from the other disk of its machine
		t.Errorf("shards on the empty disk: got %v, want 4", n)
	} else if got := c.report().Balancer.MovedContainers; got != 4 {
		t.Errorf("moved containers: got %v, want 4", got)
	}
}

var schedules = flag.Int("schedules", 0, "number of random schedules of TestRandomSchedules; 0: the usual number")

// TestRandomSchedules: whatever happens during conversions and rebuilds, each container can be read from its
// members at all times. In the end it has its scheme, and nothing else is left.
func TestRandomSchedules(t *testing.T) {
	testenv.Medium(t)
	for seed := range testenv.Seeds(t, cmp.Or(*schedules, testenv.Cases(40))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newCluster(t, []string{"aaaaaa", "aabbccdd", "abcdefg"}[seed%3], seed)
			c.flaky, c.cfg.EncodeAfter, c.cfg.DeleteGrace = true, 0, time.Duration(seed%2)*time.Minute
			for range 4 {
				c.write("THREE")
			}
			for range 40 {
				c.disturb()
				c.pass(time.Duration(2+c.rand.IntN(1<<c.rand.IntN(7))) * simTick)
				for id := range c.log {
					if c.margin(id) < 0 {
						t.Fatalf("container %d is lost\n%s", id, c.describe())
					}
				}
			}
			c.flaky, c.cfg.EncodeMinSize, c.cfg.FenceAfter = false, 0, time.Hour // a copy may have missed a deletion
			for _, d := range c.disks {
				d.up = true
				c.setState(d, ompb.InService)
			}
			scheme := []string{rs42, "none", rs22, rs42}[seed%4]
			c.setScheme(scheme)
			c.settle(scheme)
		})
	}
}

// disturb does one random thing to the cluster.
func (c *cluster) disturb() {
	d := c.disks[c.rand.IntN(len(c.disks))]
	switch c.rand.IntN(12) {
	case 0, 1, 2:
		c.setScheme([]string{rs42, rs22, "none", "auto"}[c.rand.IntN(4)])
	case 3, 4:
		d.power(false)
	case 5:
		c.setState(d, []ompb.NodeState{ompb.Decommissioning, ompb.EnteringMaintenance}[c.rand.IntN(2)])
	case 6, 7:
		for _, d := range c.disks {
			d.up = true
			c.setState(d, ompb.InService)
		}
	case 8:
		c.elect()
	case 9:
		c.free(1+c.rand.Uint64N(4), blockSet(c.rand.Uint64()&c.rand.Uint64()))
	default:
		if !d.up || len(d.done) > 0 { // om cannot guard against what it cannot know
			return
		}
		if c.rand.IntN(2) == 0 {
			d.tryFault(d.wipe)
			return
		}
		d.tryFault(func() {
			for _, p := range d.shards {
				p.damaged = true
			}
		})
	}
}
