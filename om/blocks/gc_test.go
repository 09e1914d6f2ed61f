package blocks

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// freed returns a collector and two blocks of deleted objects. The node has no other rows.
func freed(t *testing.T) (*collector, *raftnode.Node, []*commonpb.BlockID) {
	node := nodetest.Open(t)
	change := func(req *ompb.Request) *ompb.Response {
		t.Helper()
		req.User = "u"
		resp, err := node.Change(t.Context(), req)
		if err != nil {
			t.Fatalf("%T: %v", req.Op, err)
		}
		return resp
	}
	dn := &commonpb.Node{Id: "dn1", Host: "dn1", Address: "dn1:9859"}
	change(&ompb.Request{Op: &ompb.Request_RegisterNode{RegisterNode: &ompb.RegisterNode{Node: dn}}})
	ref := &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"}
	change(&ompb.Request{Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{
		Volume: ref.Volume, Bucket: ref.Bucket, S3: true, Replication: "ONE"}}})
	container := change(&ompb.Request{Op: &ompb.Request_CreateContainer{CreateContainer: &ompb.CreateContainer{
		Replication: "ONE", Nodes: []string{dn.Id}}}}).GetContainer().Id
	first, err := ids.New("block", 10, node.Change).Take(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	var blocks []*commonpb.BlockID
	for i := range uint64(2) {
		id := &commonpb.BlockID{Container: container, Local: first + i}
		blocks = append(blocks, id)
		change(&ompb.Request{Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref, Key: id.String(), Size: 10,
			Etag: "d41d8cd98f00b204e9800998ecf8427e", Blocks: []*commonpb.Block{{Id: id, BlockLength: 10, Length: 10}}}}})
		change(&ompb.Request{Op: &ompb.Request_DeleteKeys{DeleteKeys: &ompb.DeleteKeys{Ref: ref, Keys: []*ompb.KeyToDelete{{Key: id.String()}}}}})
	}
	view := fleet.NewView(fleet.DefaultConfig(), nil)
	nodes := fleet.NewRegistry(view)
	nodes.Put(&ompb.NodeInfo{Node: dn})
	cfg := DefaultConfig()
	cfg.DeleteGrace = time.Hour
	return newCollector(&cfg, view, nodes, fleet.NewOrders(ids.New("order", 10, node.Change)), node.Change), node, blocks
}

// collectedAt returns the local ids of the blocks that are due.
func collectedAt(t *testing.T, g *collector, node *raftnode.Node, now time.Time) (out []uint64) {
	t.Helper()
	err := node.View(func(tx *table.Txn) error {
		for _, p := range g.collect(tx, now, 10) {
			out = append(out, p.row.Id.Local)
		}
		return tx.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestGracePeriod(t *testing.T) {
	g, node, blocks := freed(t)
	now := time.Now()
	if got := collectedAt(t, g, node, now.Add(time.Hour-time.Minute)); len(got) != 0 {
		t.Errorf("%v are deleted before the grace period is over", got)
	}
	if got := collectedAt(t, g, node, now.Add(time.Hour+time.Minute)); len(got) != len(blocks) {
		t.Errorf("%v are deleted after it, want %v", got, blocks)
	}
}

// Freed blocks are kept while a client reads them: until the client has been silent for the grace
// period, and for a day at most.
func TestReadersKeepFreedBlocks(t *testing.T) {
	g, node, blocks := freed(t)
	began := time.Now()
	collected := func(after time.Duration) []uint64 { return collectedAt(t, g, node, began.Add(after)) }
	read, unread := blocks[0], blocks[1]
	keep := func(after time.Duration) {
		t.Helper()
		if err := g.readers.keep([]*commonpb.BlockID{read}, began.Add(after)); err != nil {
			t.Fatal(err)
		}
	}
	keep(50 * time.Minute)
	if got := collected(100 * time.Minute); !slices.Equal(got, []uint64{unread.Local}) {
		t.Errorf("%v are deleted while %d is read and %d is not", got, read.Local, unread.Local)
	}
	keep(105 * time.Minute)
	if got := collected(160 * time.Minute); len(got) != 0 {
		t.Errorf("%v are deleted while the client still reads", got)
	}
	if got := collected(166 * time.Minute); !slices.Equal(got, []uint64{read.Local}) {
		t.Errorf("%v are deleted after the client fell silent", got)
	}
	keep(24 * time.Hour)
	row := (&ompb.DeletedBlock{Id: read, DeletedNs: began.UnixNano()})
	if g.readers.holdsBlock(row, began.Add(maxKept), 0) {
		t.Error("a reader still keeps a block after a day, want exactly a day")
	}
	if !g.readers.holdsBlock(row, began.Add(maxKept-1), 0) {
		t.Error("a reader no longer keeps a block just before a day is over, want exactly a day")
	}
}

// A container is encoded after its replicas have deleted a block, and before the row is removed. The shards may
// have the block.
func TestNewMembersDeleteWhatOldOnesHaveConfirmed(t *testing.T) {
	g, node, blocks := freed(t)
	later := time.Now().Add(2 * time.Hour)
	step := func(dn string) (deleted int) {
		if err := g.step(t.Context(), later, node.View); err != nil {
			t.Fatal(err)
		}
		for _, o := range g.orders.Pending(dn, later, 8) {
			deleted += len(o.GetDeleteBlocks().Blocks)
			g.orders.Done(dn, []uint64{o.Id})
		}
		return deleted
	}
	step("dn1")
	g.replicasChanged(blocks[0].Container, []string{"dn2"}, []string{"dn1"})
	if n := step("dn2"); n != len(blocks) {
		t.Errorf("the new member deletes %d of %d blocks", n, len(blocks))
	}
	step("dn2")
	if g.backlog != 0 {
		t.Errorf("%d rows are left", g.backlog)
	}
}

// A new leader deletes nothing before every reader had the time to contact it.
func TestNewLeaderWaitsForReaders(t *testing.T) {
	r := newReaders(time.Minute)
	if r.allHaveReported(r.since.Add(time.Minute - 1)) {
		t.Error("the leader does not wait for readers")
	}
	if !r.allHaveReported(r.since.Add(time.Minute)) {
		t.Error("the leader waits too long")
	}
}

// Freed blocks are deleted after the grace period, also those that a wrong clock dated in the future.
func TestMisdatedDeletions(t *testing.T) {
	g := &collector{cfg: &Config{DeleteGrace: time.Minute}}
	const farAhead = 40 * 24 * time.Hour
	now := time.Now()
	row := func(index uint64, age time.Duration) *ompb.DeletedBlock {
		return &ompb.DeletedBlock{Index: index, DeletedNs: now.Add(-age).UnixNano()}
	}
	for _, c := range []struct {
		what  string
		row   *ompb.DeletedBlock
		after time.Duration
		lag   time.Duration
		want  bool
	}{
		{"young", row(1, time.Second), 0, 0, false},
		{"old", row(1, time.Hour), 0, 0, true},
		{"old only by a clock that is ahead", row(1, time.Hour), 0, 2 * time.Hour, false},
		{"from the future", row(2, -farAhead), 0, 0, false},
		{"from the future, after the grace", row(2, -farAhead), time.Minute, 0, true},
		{"the next one, which was there then", row(9, -farAhead), time.Minute, 0, true},
		{"one that came later", row(11, -farAhead), time.Minute, 0, false},
	} {
		g.maxClockError = c.lag
		if got := g.hasGraceEnded(c.row, 10, now.Add(c.after)); got != c.want {
			t.Errorf("%s: expired is %v", c.what, got)
		}
	}
}

// While space is short, only readers keep a block for longer than seconds. A backlog is worked off without a pause.
func TestShortGrace(t *testing.T) {
	g, node, blocks := freed(t)
	m, now := &Manager{gc: g}, time.Now()
	if err := g.readers.keep(blocks[:1], now); err != nil {
		t.Fatal(err)
	}
	m.SetShort(true)
	if got := collectedAt(t, g, node, now.Add(ShortGrace)); len(got) != 1 {
		t.Errorf("%v are deleted, want one block", got)
	} else if got[0] != blocks[1].Local {
		t.Errorf("the deleted block: got %v, want %v", got[0], blocks[1].Local)
	}
	g, node, _ = freed(t)
	m, g.cfg.DeleteLimit = &Manager{gc: g}, 1
	for _, want := range []bool{true, false} {
		if err := g.step(t.Context(), now.Add(2*time.Hour), node.View); err != nil {
			t.Errorf("step: got %v, want no error", err)
		} else if got := m.SetShort(false); got != want {
			t.Errorf("another step at once: got %t, want %t", got, want)
		}
	}
}

// Each case has one reason to delete nothing yet, although the grace period of the blocks is over.
func TestNothingIsDeletedWhileItMayBeNeeded(t *testing.T) {
	later := time.Now().Add(2 * time.Hour)
	for _, obstacle := range []string{"none", "a new leader", "a reader"} {
		g, node, blocks := freed(t)
		switch obstacle {
		case "a new leader":
			g.readers.since = later.Add(-g.cfg.DeleteGrace + time.Second)
		case "a reader":
			if err := g.readers.keep(blocks, later); err != nil {
				t.Fatal(err)
			}
		}
		err := g.step(t.Context(), later, node.View)
		if (g.backlog > 0) != (obstacle == "none") {
			t.Errorf("with the obstacle %q, %d blocks are deleted: %v", obstacle, g.backlog, err)
		}
	}
}

// Even while space is short, a new leader gives the readers time to announce their blocks.
func TestNewLeaderAwaitsReadersWhileSpaceIsShort(t *testing.T) {
	g, node, _ := freed(t)
	elected := time.Now().Add(2 * time.Hour)
	g.isSpaceShort, g.readers.since = true, elected
	for _, age := range []time.Duration{0, ShortGrace - 1, ShortGrace} {
		err := g.step(t.Context(), elected.Add(age), node.View)
		if err != nil {
			t.Errorf("the step %v after the election: got %v, want no error", age, err)
		} else if (g.backlog > 0) != (age == ShortGrace) {
			t.Errorf("%v after the election, %d blocks are deleted, want some exactly from %v on", age, g.backlog, ShortGrace)
		}
	}
}

// Readers may be talking to a newer leader, so an om that cannot confirm that it leads deletes nothing.
func TestOnlyAConfirmedLeaderDeletes(t *testing.T) {
	t.Parallel()
	g, node, blocks := freed(t)
	later := time.Now().Add(2 * time.Hour)
	m := &Manager{gc: g, node: node}
	if err := m.DeleteFreed(t.Context(), later, 90*time.Minute); err != nil {
		t.Fatal(err)
	}
	if g.backlog != 0 {
		t.Errorf("by a clock that may be far ahead, %d blocks are deleted, want none", g.backlog)
	}

	deposed := nodetest.Open(t)
	if err := deposed.Close(); err != nil {
		t.Fatal(err)
	}
	g.readers.since = later // so that a step would read nothing, and succeed
	if err := (&Manager{gc: g, node: deposed}).DeleteFreed(t.Context(), later, 0); err == nil {
		t.Error("an om that does not lead: got no error, want one")
	}

	if err := m.DeleteFreed(t.Context(), later.Add(time.Hour), 0); err != nil {
		t.Fatal(err)
	}
	if g.backlog != len(blocks) {
		t.Errorf("the leader deletes %d blocks, want %d", g.backlog, len(blocks))
	}
}
