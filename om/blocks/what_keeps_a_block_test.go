package blocks

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const testGrace = time.Hour

// store is a collector with its tables, and without raft. Container 1 is on the datanodes a and b. All requests are
// logged at the time start, and this om has led for long before that.
type store struct {
	*collector
	t       *testing.T
	db      *table.DB
	applied uint64 // the raft index
	start   time.Time
	uptime  time.Duration // by which the health of datanodes is judged
	refusal error         // of the log; nil: it works
}

func newStore(t *testing.T) *store {
	db, err := table.Open(t.TempDir(), table.Options{Log: zerolog.Nop(), MemTableSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	s := &store{t: t, db: db, start: time.Now()}
	cfg := DefaultConfig()
	cfg.DeleteGrace = testGrace
	view := fleet.NewView(fleet.DefaultConfig(), func() time.Time { return s.start.Add(s.uptime) })
	s.collector = newCollector(&cfg, view, fleet.NewRegistry(view), fleet.NewOrders(ids.New("order", 1, s.log)), s.log)
	s.readers.since = s.start.Add(-testGrace)

	s.must(ompb.New(&ompb.SetFeatureLevel{Level: ompb.FeatureLevel}))
	for _, id := range []string{"a", "b"} {
		s.must(ompb.New(&ompb.RegisterNode{Node: &commonpb.Node{Id: id}}))
		s.nodes.Put(&ompb.NodeInfo{Node: &commonpb.Node{Id: id}})
		s.heartbeat(id)
	}
	s.must(ompb.New(&ompb.CreateContainer{Nodes: []string{"a", "b"}}))
	s.must(ompb.New(&ompb.CreateBucket{Volume: "vol", Bucket: "bkt", S3: true}))
	return s
}

func (s *store) heartbeat(node string) {
	s.view.Heartbeat(&dnpb.Heartbeat{Node: &commonpb.Node{Id: node}})
}

// write commits a change of the rows as the next entry.
func (s *store) write(change func(tx *table.Txn, index uint64)) {
	tx := s.db.Update()
	defer tx.Discard()
	s.applied++
	change(tx, s.applied)
	if err := tx.Commit(s.applied, 1); err != nil {
		s.t.Fatal(err)
	}
}

func (s *store) log(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	if s.refusal != nil {
		return nil, s.refusal
	}
	return s.must(req), nil
}

func (s *store) must(req *ompb.Request) (resp *ompb.Response) {
	s.t.Helper()
	req.TimeNs = s.start.UnixNano()
	s.write(func(tx *table.Txn, index uint64) { resp = state.Apply(tx, index, req) })
	if resp.Error != nil {
		s.t.Fatalf("%v: %v", req, resp.Error)
	}
	return resp
}

func (s *store) read(read func(*table.Txn) error) error {
	tx := s.db.View()
	defer tx.Discard()
	return read(tx)
}

// putAndDelete frees the blocks first to last of container 1. It returns their layout, if they are enough to have one.
func (s *store) putAndDelete(first, last uint64) *ompb.Layout {
	ref := &ompb.BucketRef{Bucket: "bkt"}
	put := &ompb.CommitKey{Ref: ref, Key: "k", Size: last - first + 1}
	for local := first; local <= last; local++ {
		put.Blocks = append(put.Blocks, &commonpb.Block{Id: inContainer1(local), BlockLength: 1, Length: 1})
	}
	s.must(ompb.New(put))
	tx := s.db.View()
	defer tx.Discard()
	layout := state.Read(tx, ompb.New(&ompb.GetKey{Ref: ref, Key: "k", Paged: true})).GetKey().Key.Layout
	s.must(ompb.New(&ompb.DeleteKeys{Ref: ref, Keys: []*ompb.KeyToDelete{{Key: "k"}}}))
	return layout
}

func inContainer1(local uint64) *commonpb.BlockID {
	return &commonpb.BlockID{Container: 1, Local: local}
}

// stepAt runs the collector at a time after the deletions.
func (s *store) stepAt(after time.Duration) {
	s.t.Helper()
	if err := s.step(s.t.Context(), s.start.Add(after), s.read); err != nil {
		s.t.Fatal(err)
	}
}

// obey lets a datanode confirm its orders, and returns the blocks that it has deleted.
func (s *store) obey(node string) (locals []uint64) {
	for _, order := range s.orders.Pending(node, s.start, 100) {
		for _, id := range order.GetDeleteBlocks().Blocks {
			locals = append(locals, id.Local)
		}
		s.orders.Done(node, []uint64{order.Id})
	}
	slices.Sort(locals)
	return locals
}

func (s *store) wantDeletedOn(node, when string, want ...uint64) {
	s.t.Helper()
	if got := s.obey(node); !slices.Equal(got, want) {
		s.t.Errorf("%s: %s deletes the blocks %v, want %v", when, node, got, want)
	}
}

func (s *store) wantRows(rows table.Raw, what string, want int) {
	s.t.Helper()
	tx := s.db.View()
	defer tx.Discard()
	if got := rows.Iter(tx, nil).Count(1 << 20); got != want {
		s.t.Errorf("%s: got %d rows, want %d", what, got, want)
	}
}

func TestGracePeriodEndsByEveryClock(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.putAndDelete(1, 2)
	s.maxClockError = time.Minute
	s.stepAt(testGrace + time.Minute - 1)
	s.wantDeletedOn("a", "just before the end")
	s.stepAt(testGrace + time.Minute)
	s.wantDeletedOn("a", "at the end", 1, 2)
}

// The first block is queued although its count says that it is in use, and the last although it has a reference row.
func TestBlockInUseIsKeptAndReported(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.putAndDelete(1, 4)
	freedAt := s.applied
	countOfOne := []byte{3: 1, 15: 0}
	referenceRow := func(local uint64) []byte { return append(table.BlockKey(1, local), 'V') }
	s.write(func(tx *table.Txn, _ uint64) {
		table.Blocks.Put(tx, table.BlockKey(1, 1), countOfOne)
		table.References.Put(tx, referenceRow(3), nil)
		table.References.Put(tx, referenceRow(4), nil)
	})
	wantReport := func(when string, want ...string) {
		t.Helper()
		tx := s.db.View()
		defer tx.Discard()
		if got := (&Manager{gc: s.collector}).Contradictions(tx); !slices.Equal(got, want) {
			t.Errorf("%s: got the report %q, want %q", when, got, want)
		}
	}
	s.stepAt(testGrace)
	s.wantDeletedOn("a", "with the damage", 2)
	wantReport("with the damage",
		"block 1/1: count 1, reference rows 0, queued for deletion",
		"block 1/3: count 0, reference rows 1, queued for deletion",
		"block 1/4: count 0, reference rows 1, queued for deletion")

	// A check takes block 1 out of the queue. Its later deletion gets a new row, with a new grace period.
	s.write(func(tx *table.Txn, _ uint64) {
		table.Deleted.Delete(tx, table.PositionKey(freedAt, 0))
		table.References.Delete(tx, referenceRow(3))
	})
	wantReport("after the check", "block 1/4: count 0, reference rows 1, queued for deletion")
	s.write(func(tx *table.Txn, _ uint64) { table.Blocks.Delete(tx, table.BlockKey(1, 1)) })
	s.stepAt(testGrace)
	s.wantDeletedOn("a", "after the check", 3)
}

// After a failed read, a block in use could look unused.
func TestFailedReadDeletesNothing(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.putAndDelete(1, 2)
	s.write(func(tx *table.Txn, _ uint64) { table.Blocks.Put(tx, table.BlockKey(1, 2), []byte("damaged")) })
	if err := s.step(t.Context(), s.start.Add(testGrace), s.read); err == nil {
		t.Error("got no error, want that of the damaged row")
	}
	if s.backlog != 0 {
		t.Errorf("got %d deletions under way, want none", s.backlog)
	}
}

func TestRowStaysUntilEveryReplicaHasDeleted(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.putAndDelete(1, 2)
	s.refusal = errors.New("no majority")
	wantRefusal := func(what string) {
		t.Helper()
		if err := s.step(t.Context(), s.start.Add(testGrace), s.read); !errors.Is(err, s.refusal) {
			t.Errorf("%s: got %v, want %v", what, err, s.refusal)
		}
		s.refusal = nil
	}
	wantRefusal("the orders")
	s.stepAt(testGrace)
	s.wantDeletedOn("a", "in the second attempt", 1, 2)
	s.stepAt(testGrace)
	s.wantRows(table.Deleted.Raw, "without b's confirmation", 2)

	(&Manager{gc: s.collector}).ReplicasChanged(1, []string{"c", "d"}, []string{"a"})
	s.stepAt(testGrace)
	s.wantDeletedOn("b", "as an old member", 1, 2)
	s.wantDeletedOn("c", "as a new member", 1, 2)
	s.stepAt(testGrace)
	s.wantRows(table.Deleted.Raw, "without d's confirmation", 2)

	s.wantDeletedOn("d", "as a new member", 1, 2)
	s.refusal = errors.New("no majority")
	wantRefusal("the removal of the rows")
	s.stepAt(testGrace)
	s.wantRows(table.Deleted.Raw, "with all confirmations", 0)
}

func TestOnlyAFullBacklogGivesUpOnADeadDatanode(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.putAndDelete(1, 2)
	s.stepAt(testGrace)
	s.obey("a")
	health := fleet.DefaultConfig()
	for _, c := range []struct {
		name     string
		silence  time.Duration // of b
		backlog  int
		wantRows int
	}{
		{"b is stale, and the backlog is full", health.DeadAfter - 1, 2, 2},
		{"b is dead, and the backlog has space", health.DeadAfter, 3, 2},
		{"b is dead, and the backlog is full", health.DeadAfter, 2, 0},
	} {
		s.uptime = c.silence
		s.heartbeat("a")
		s.cfg.DeleteBacklog = c.backlog
		s.stepAt(testGrace)
		s.stepAt(testGrace)
		s.wantRows(table.Deleted.Raw, c.name, c.wantRows)
	}
	s.wantDeletedOn("b", "after its return")

	// A living datanode is still waited for.
	s.putAndDelete(3, 4)
	for range 3 {
		s.stepAt(testGrace)
	}
	s.wantRows(table.Deleted.Raw, "without a's confirmation", 2)
}

func TestReaderKeepsEachOfItsBlocks(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.start = s.start.Add(-testGrace) // Keep goes by the real clock
	s.readers.since = s.start
	s.putAndDelete(1, 4)
	read := []*commonpb.BlockID{inContainer1(1), inContainer1(4), {Container: 2, Local: 3}, inContainer1(2)}
	if err := (&Manager{gc: s.collector}).Keep(&ompb.KeepBlocks{Blocks: read}); err != nil {
		t.Fatal(err)
	}
	s.stepAt(testGrace)
	s.wantDeletedOn("a", "during the read", 3)

	// The day for which a reader may keep a block must be over by every clock.
	row := &ompb.DeletedBlock{Id: read[0], DeletedNs: s.start.Add(-maxKept).UnixNano()}
	if !s.readers.holdsBlock(row, s.start, 1) {
		t.Error("by a clock that may be fast, the block is given up, want it kept")
	}
}

func TestReaderOfALargeObjectKeepsAllItsBlocks(t *testing.T) {
	t.Parallel()
	const blocks = 600 // of an object, which is enough for a layout
	s := newStore(t)
	s.start = s.start.Add(-testGrace) // Keep goes by the real clock
	s.readers.since = s.start.Add(-testGrace)
	layout := s.putAndDelete(1, blocks)
	s.putAndDelete(blocks+1, 2*blocks)
	if err := (&Manager{gc: s.collector}).Keep(&ompb.KeepBlocks{Layout: layout}); err != nil {
		t.Fatal(err)
	}
	s.maxClockError = time.Minute
	for _, c := range []struct {
		name        string
		after       time.Duration
		renewedAt   time.Duration // 0: the reader does not renew
		wantLayouts int
		wantDeleted int
	}{
		{"within the grace period by a slow clock", testGrace + time.Minute - 1, 0, 2, 0},
		{"after the grace period", testGrace + time.Minute, 0, 1, blocks},
		{"at the end of a renewal", 5 * testGrace, 4 * testGrace, 1, 0},
		{"after the reader has fallen silent", 5*testGrace + 1, 0, 0, blocks},
	} {
		if c.renewedAt != 0 {
			if err := s.readers.keepLayout(layout, s.start.Add(c.renewedAt)); err != nil {
				t.Fatal(err)
			}
		}
		s.stepAt(c.after)
		s.wantRows(table.FreedLayouts.Raw, c.name, c.wantLayouts)
		if got := len(s.obey("a")); got != c.wantDeleted {
			t.Errorf("%s: got %d deleted blocks, want %d", c.name, got, c.wantDeleted)
		}
	}
}

func TestWhenALayoutIsDue(t *testing.T) {
	t.Parallel()
	g := &collector{cfg: &Config{DeleteGrace: testGrace}}
	for _, c := range []struct {
		name              string
		age               time.Duration
		isBeingRead, want bool
	}{
		{"read for almost a day", maxKept - 1, true, false},
		{"read for a day", maxKept, true, true},
		{"dated a day ahead", -maxKept, false, false},
		{"dated further ahead", -maxKept - 1, false, true},
		{"dated further ahead, and read", -maxKept - 1, true, false},
	} {
		if got := g.isLayoutDue(c.age, c.isBeingRead); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}

// A flood of new readers must not cost the present ones their blocks.
func TestReaderCanRenewWhenNoMoreBlocksCanBeKept(t *testing.T) {
	t.Parallel()
	r := newReaders(testGrace)
	r.until = make(map[blockID]time.Time, maxRead)
	for local := range uint64(maxRead - 1) {
		r.until[blockID{2, local}] = r.since
	}
	for _, c := range []struct {
		name  string
		local uint64
		want  ozerr.Code
	}{
		{"the last block", 1, ""},
		{"a further block", 2, ozerr.Unavailable},
		{"a renewal", 1, ""},
	} {
		if got := ozerr.CodeOf(r.keep([]*commonpb.BlockID{inContainer1(c.local)}, r.since)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
