package history

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// rig is a Service on a log of its own. It is the service's clock, too.
type rig struct {
	*Service
	t       testing.TB
	node    *raftnode.Node
	reading truetime.Reading
	wrong   bool
	space   Space
	blocks  uint64
	behind  atomic.Int64 // by how many nanoseconds the clock of the log is behind
}

func (r *rig) Now() truetime.Reading { return r.reading }
func (r *rig) Good() bool            { return !r.wrong }

// newRig returns a rig with a window of a day, and the buckets "one" and "two".
func newRig(t testing.TB) *rig { return newRigInThePast(t, 0) }

// newRigInThePast is newRig with a log whose requests are dated earlier, until catchUp is called.
func newRigInThePast(t testing.TB, ago time.Duration) *rig {
	r := &rig{t: t, reading: truetime.Certain(time.Now()), space: Space{Metadata: math.MaxUint64}}
	r.behind.Store(int64(ago))
	r.node = nodetest.OpenWithClock(t, func() truetime.Reading {
		return truetime.Certain(time.Now().Add(-time.Duration(r.behind.Load())))
	})
	r.Service = New(Config{Window: 24 * time.Hour}, zerolog.Nop(), r.node, r, r.freeSpace, prometheus.NewRegistry())
	r.change(&ompb.Request{Op: &ompb.Request_InitCluster{InitCluster: &ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}}})
	r.change(&ompb.Request{Op: &ompb.Request_RegisterNode{RegisterNode: &ompb.RegisterNode{Node: &commonpb.Node{Id: "n", Address: "h:1"}}}})
	r.change(&ompb.Request{Op: &ompb.Request_CreateContainer{CreateContainer: &ompb.CreateContainer{Replication: "ONE", Nodes: []string{"n"}}}})
	for _, name := range []string{"one", "two"} {
		r.change(&ompb.Request{Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{Volume: "vol", Bucket: name, S3: true}}})
	}
	r.work()
	return r
}

// freeSpace counts all freed blocks as on their way, because no datanode deletes them here.
func (r *rig) freeSpace() Space {
	space := r.space
	err := r.node.View(func(tx *table.Txn) error {
		for _, block := range table.Deleted.Scan(tx, nil, nil) {
			space.AwaitingDeletion += block.Length
		}
		return tx.Err()
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return space
}

func (r *rig) catchUp() { r.behind.Store(0) }

func ref(bucket string) *ompb.BucketRef { return &ompb.BucketRef{Volume: "vol", Bucket: bucket} }

func (r *rig) change(req *ompb.Request) {
	r.t.Helper()
	if _, err := r.node.Change(r.t.Context(), req); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) read(req *ompb.Request) *ompb.Response {
	r.t.Helper()
	resp, err := r.node.Read(func(tx *table.Txn) *ompb.Response { return state.Read(tx, req) })
	if err != nil {
		r.t.Fatal(err)
	}
	return resp
}

func (r *rig) set(bucket string, change *ompb.SetBucket) {
	change.Ref = ref(bucket)
	r.change(&ompb.Request{Op: &ompb.Request_SetBucket{SetBucket: change}})
}

// work runs rounds until there is nothing to do.
func (r *rig) work() {
	r.t.Helper()
	for more := true; more; {
		var err error
		if more, err = r.Round(r.t.Context()); err != nil {
			r.t.Fatal(err)
		}
	}
}

// put writes a key of 100 bytes.
func (r *rig) put(bucket, key string) {
	r.blocks++
	r.change(&ompb.Request{Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref(bucket), Key: key, Size: 100,
		Blocks: []*commonpb.Block{{Id: &commonpb.BlockID{Container: 1, Local: r.blocks}, BlockLength: 100, Length: 100}}}}})
}

func (r *rig) remove(bucket, key string) {
	r.change(&ompb.Request{Op: &ompb.Request_DeleteKeys{DeleteKeys: &ompb.DeleteKeys{Ref: ref(bucket), Keys: []*ompb.KeyToDelete{{Key: key}}}}})
}

// churn makes n past versions.
func (r *rig) churn(bucket string, n int) {
	for range n {
		r.put(bucket, "k")
		r.remove(bucket, "k")
	}
}

// age makes all that has been written so far count as older than a day. No window ends, because the clock's earliest
// possible time stays.
func (r *rig) age() {
	next := time.Now().Truncate(time.Second).Add(time.Second) // points in time are whole seconds
	time.Sleep(time.Until(next))
	r.reading.Latest = next.Add(state.Guarded)
}

// wantPast measures and works, and checks how many past versions the two buckets have then.
func (r *rig) wantPast(when string, want ...uint64) {
	r.t.Helper()
	r.measure()
	r.wantPastWithoutMeasuring(when, want...)
}

func (r *rig) wantPastWithoutMeasuring(when string, want ...uint64) {
	r.t.Helper()
	r.work()
	var got []uint64
	for _, name := range []string{"one", "two"} {
		b := r.read(&ompb.Request{Op: &ompb.Request_GetBucket{GetBucket: &ompb.GetBucket{Ref: ref(name)}}}).GetBucket()
		got = append(got, b.History.Objects)
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("%s: %v past versions, want %v", when, got, want)
	}
}

func TestExpiryDistrustsTheClock(t *testing.T) {
	r := newRig(t)
	r.set("two", &ompb.SetBucket{Change: &ompb.SetBucket_UndoWindowNs{UndoWindowNs: int64(72 * time.Hour)}})
	r.churn("one", 2)
	r.churn("two", 3)
	now := time.Now()
	r.reading = truetime.Certain(now.Add(23 * time.Hour))
	r.wantPast("within the window", 2, 3)
	r.reading.Date, r.reading.Latest = now.Add(100*time.Hour), now.Add(100*time.Hour)
	r.wantPast("if the window may not have passed", 2, 3)
	r.reading, r.wrong = truetime.Certain(now.Add(26*time.Hour)), true
	r.wantPast("with a wrong clock", 2, 3)
	r.wrong = false
	r.wantPast("after a day", 0, 3)
	if index, err := r.node.Read(func(tx *table.Txn) uint64 { return state.IndexAt(tx, 1) }); index == 0 {
		t.Errorf("the longer window needs its points in time: %v", err)
	}
	r.reading = truetime.Certain(now.Add(100 * time.Hour))
	r.wantPast("after four days", 0, 0)
	if left, _ := r.node.Read(func(tx *table.Txn) bool { return state.HasPointInTimeBefore(tx, math.MaxInt64) }); left {
		t.Error("points in time are left")
	}
	at := ompb.New(&ompb.ListKeys{Ref: ref("two"), At: &ompb.At{Point: &ompb.At_TimeNs{TimeNs: 1}}})
	if err := r.read(at).Error; err.GetCode() != string(ozerr.HistoryExpired) {
		t.Errorf("a time without points in time: %v", err)
	}
	if where := r.Shortage(); where != "" {
		t.Errorf("space is short on %s", where)
	}
}

func TestWindowShrinksBeforeDatanodesAreFull(t *testing.T) {
	r := newRig(t)
	r.put("one", "in a snapshot")
	r.change(&ompb.Request{Op: &ompb.Request_CreateSnapshot{CreateSnapshot: &ompb.CreateSnapshot{Ref: ref("one")}}})
	r.remove("one", "in a snapshot")
	r.churn("two", 4)
	r.churn("one", 5)
	r.space.Capacity, r.space.Free = 5000, 500
	r.wantPast("with a tenth free", 6, 4)
	r.space.Capacity, r.space.Free = 50_000, 1000
	r.wantPast("if the history is not larger than the free space", 6, 4)
	r.space.Free = 600
	r.wantPast("with less space, the largest history gives way", 4, 4)
	r.wantPast("before the datanodes have deleted the blocks", 4, 4)
	if where := r.Shortage(); where != "the datanodes" {
		t.Errorf("space is short on %q", where)
	}
	r.space.Capacity, r.space.Free = 5000, 0
	r.space.Written = 600
	r.wantPast("when they are full, and more than a twentieth is about to become free", 1, 1)
}

// Evicted bytes need seconds to become free, so eviction must begin while the free space lasts that long.
func TestEvictionIsAheadOfTheWriters(t *testing.T) {
	r := newRig(t)
	r.churn("one", 20)
	r.space.Capacity = 10_000
	r.space.Free = 2000
	r.space.Written = 1000
	r.wantPast("while the free space is enough", 20, 0)
	r.space.Written = 1500
	r.space.Taken = r.space.Capacity / 2
	r.wantPast("if another program writes", 20, 0)
	r.space.Taken = 0
	r.wantPast("with faster writers", 15, 0)
	r.wantPast("while the evicted bytes are on their way", 15, 0)
	r.space.Written = 5000
	r.wantPast("with the fastest writers, the young original stays", 1, 0)
	if held := r.Held(); len(held) > 0 {
		t.Errorf("the status names %q although there is much space", held)
	}
}

// The budgets count neither originals nor snapshots, and keeping them is no reason for a warning.
func TestBudgets(t *testing.T) {
	r := newRig(t)
	for i := range 10 {
		r.put("one", fmt.Sprint(i))
	}
	for i := range 10 {
		r.remove("one", fmt.Sprint(i))
	}
	r.churn("one", 2)
	r.churn("two", 9)
	r.space.Capacity, r.space.Free = 4000, 2000
	r.wantPast("with a quarter of the capacity", 12, 9)
	r.churn("two", 3)
	r.wantPast("with more, the bucket that has the most gives way", 12, 9)
	r.change(ompb.New(&ompb.SetQuota{Of: &ompb.UsageScope{Scope: &ompb.UsageScope_Bucket{Bucket: ref("two")}}, Bytes: new(uint64(300))}))
	r.wantPast("with a quota", 12, 4)
	if where := r.Shortage(); where != "" {
		t.Errorf("space is short on %s", where)
	}
}

// What an administrator's undo removes may exceed the budgets. It gives way only to a lack of space, and last.
func TestUndoCanBeTakenBack(t *testing.T) {
	r := newRig(t)
	r.churn("one", 1)
	undo := &ompb.RestoreKeys{Ref: ref("one"), ByAdministrator: true}
	for i := range 10 {
		r.put("one", fmt.Sprint(i))
		index, _ := r.node.Read((*table.Txn).Index)
		undo.Keys = append(undo.Keys, &ompb.KeyToRestore{Key: fmt.Sprint(i), Delete: true, IfGeneration: index})
	}
	r.change(ompb.New(undo))
	r.churn("two", 3)
	r.space.Capacity, r.space.Free = 2000, 1000
	r.wantPast("beyond the budget", 11, 3)
	r.space.Capacity, r.space.Free = 5000, 300
	r.wantPast("when space is short", 11, 1)
	r.space.Free = 0
	r.space.Written = 1000
	r.wantPast("on full disks", 1, 1)
}

// What the undo has removed is short-lived too, and comes first in the history.
func TestThinningOfShortLivedVersionsSparesWhatAnUndoRemoved(t *testing.T) {
	r := newRig(t)
	r.churn("one", 1)
	r.put("one", "report")
	index, _ := r.node.Read((*table.Txn).Index)
	step := &ompb.KeyToRestore{Key: "report", Delete: true, IfGeneration: index}
	r.change(ompb.New(&ompb.RestoreKeys{Ref: ref("one"), ByAdministrator: true, Keys: []*ompb.KeyToRestore{step}}))
	r.churn("one", 4)
	r.space.Capacity, r.space.Free = 400, 400
	r.wantPast("within the budget", 3, 0)
	get := &ompb.GetKey{Ref: ref("one"), Key: "report", At: &ompb.At{Point: &ompb.At_Index{Index: index}}}
	if err := r.read(ompb.New(get)).Error; err != nil {
		t.Errorf("the report: %v", err)
	}
}

func TestShortLivedVersionsGoFirst(t *testing.T) {
	r := newRigInThePast(t, 3*time.Hour)
	r.churn("one", 1)
	r.put("one", "photo")
	r.catchUp()
	index, _ := r.node.Read((*table.Txn).Index)
	r.remove("one", "photo")
	r.churn("one", 3)
	r.space.Capacity, r.space.Free = 400, 400
	r.wantPast("within the budget", 2, 0)
	get := &ompb.GetKey{Ref: ref("one"), Key: "photo", At: &ompb.At{Point: &ompb.At_Index{Index: index}}}
	if err := r.read(ompb.New(get)).Error; err != nil {
		t.Errorf("the photo: %v", err)
	}
}

func TestDeletedSnapshotExpires(t *testing.T) {
	r := newRig(t)
	r.change(ompb.New(&ompb.CreateSnapshot{Ref: ref("one"), Name: "s"}))
	r.change(ompb.New(&ompb.DeleteSnapshot{Ref: ref("one"), Name: "s", ProtectHistory: true}))
	for _, c := range []struct{ hours, want int }{{23, 1}, {25, 0}} {
		r.reading = truetime.Certain(time.Now().Add(time.Duration(c.hours) * time.Hour))
		r.work()
		if got := r.read(ompb.New(&ompb.ListSnapshots{Ref: ref("one")})).GetSnapshots().GetSnapshots(); len(got) != c.want {
			t.Errorf("after %d hours: %v", c.hours, got)
		}
	}
}

// A writer fills the disks by rewriting a key. Another bucket loses nothing, not even what it had only for a moment.
func TestWriterCannotEraseOtherHistories(t *testing.T) {
	r := newRig(t)
	r.churn("one", 3)
	r.churn("two", 20)
	r.space.Capacity, r.space.Free = 50_000, 0
	r.space.Written = 2000
	r.wantPast("on full disks", 3, 0)
	r.churn("two", 20)
	r.space.Written = 4000
	r.wantPast("if the writer goes on", 3, 1)
}

// What a writer rewrites within a second leaves no past version, but fills the disks until its blocks are deleted.
func TestDeadBlocksDisplaceNoHistory(t *testing.T) {
	r := newRig(t)
	r.churn("one", 5)
	for range 50 {
		r.put("two", "k")
	}
	r.space.Capacity, r.space.Free = 5000, 0
	r.work()
	if b := r.read(ompb.New(&ompb.GetBucket{Ref: ref("one")})).GetBucket(); b.History.Objects != 5 {
		t.Errorf("%d of 5 past versions are left", b.History.Objects)
	}
}

// Ransomware replaces every object twice, until the disks are full. The originals stay for a day, and an undo finds them.
func TestOriginalsSurviveFullDisks(t *testing.T) {
	r := newRig(t)
	r.set("one", &ompb.SetBucket{Change: &ompb.SetBucket_UndoWindowNs{UndoWindowNs: int64(72 * time.Hour)}})
	keys := []string{"a", "b", "c"}
	for _, key := range keys {
		r.put("one", key)
	}
	r.age()
	index, _ := r.node.Read((*table.Txn).Index)
	for _, key := range slices.Concat(keys, keys) {
		r.remove("one", key)
		r.put("one", key)
	}
	r.space.Capacity, r.space.Free = 700, 0
	r.space.Written = 600
	r.wantPast("on full disks", 3, 0)
	if held := r.Held(); !slices.Equal(held, []string{"/s3v/one"}) {
		t.Errorf("the status names %q", held)
	}
	op := &ompb.PlanUndo{Ref: ref("one"), At: &ompb.At{Point: &ompb.At_Index{Index: index + 2}}}
	if err := r.read(ompb.New(op)).Error; err.GetCode() != string(ozerr.HistoryExpired) {
		t.Errorf("a state that may be incomplete: %v", err)
	}
	op.At.Point = &ompb.At_Index{Index: index}
	plan := r.read(ompb.New(op)).GetUndoPlan()
	if len(plan.GetSteps()) != 3 {
		t.Fatalf("got %d steps of the undo, want 3: %v", len(plan.GetSteps()), plan.GetSteps())
	}
	if plan.Incomplete {
		t.Errorf("the undo is incomplete: %v", plan)
	}
	if slices.ContainsFunc(plan.Steps, func(s *ompb.UndoStep) bool { return s.Version.Generation > index }) {
		t.Errorf("the undo restores a version from after index %d: %v", index, plan)
	}
	r.reading.Date = time.Now().Add(25 * time.Hour)
	r.reading.Latest = r.reading.Date
	r.wrong = true
	r.wantPast("with a wrong clock", 3, 0)
	r.reading = truetime.Certain(r.reading.Date)
	r.wrong = false
	r.wantPast("after a day", 0, 0)
}

// Originals that are younger than a day go last, and only as far as writes need the space.
func TestYoungOriginalsGoLast(t *testing.T) {
	r := newRig(t)
	for i := range 10 {
		r.put("one", fmt.Sprint(i))
	}
	for i := range 10 {
		r.remove("one", fmt.Sprint(i))
	}
	r.space.Capacity, r.space.Free = 6000, 300
	r.wantPast("with a twentieth free", 10, 0)
	r.churn("two", 2)
	r.space.Free = 0
	r.space.Written = 1200
	r.wantPast("on full disks", 8, 1)
	r.wantPast("before the datanodes have deleted the blocks", 8, 1)
	r.space.Margin = 400
	r.wantPast("if the datanodes need more before they take blocks", 4, 1)
}

// The young originals of a cache would otherwise slow down its writers for a day.
func TestOnlyACacheLosesYoungOriginalsToWaitingWriters(t *testing.T) {
	r := newRig(t)
	for _, bucket := range []string{"one", "two"} {
		for i := range 3 {
			r.put(bucket, fmt.Sprint(i))
		}
		for i := range 3 {
			r.remove(bucket, fmt.Sprint(i))
		}
	}
	r.space.Capacity = 2000
	r.space.Written = 5000
	r.churn("two", 10)
	r.wantPast("before the bucket has written as much as the store holds", 3, 3)
	r.space.Free = 1
	r.churn("two", 10)
	r.wantPast("while no writer waits", 3, 3)
	r.space.Free = 0
	r.wantPast("while writers wait", 3, 0)
}

// Forks for test runs have all keys of their source. They must not fill om's disk for a day after their end.
func TestHistoryOfExpiredForksGivesWay(t *testing.T) {
	r := newRig(t)
	for i := range 3 {
		r.put("one", fmt.Sprint(i))
	}
	r.age()
	r.change(ompb.New(&ompb.ForkBucket{Source: ref("one"), LifetimeNs: 1,
		Bucket: &ompb.CreateBucket{Volume: "vol", Bucket: "fork", S3: true}}))
	r.reading.Earliest = time.Now().Add(time.Minute)
	r.remove("one", "0")
	kept := func() (n uint64) {
		r.work()
		r.work() // the first has only copied the fork
		for _, b := range r.read(ompb.New(&ompb.ListDeletedBuckets{})).GetBuckets().GetBuckets() {
			n += b.History.Objects
		}
		return n
	}
	if n := kept(); n != 3 {
		t.Fatalf("while there is space, the expired fork has %d past versions", n)
	}
	r.space.Metadata = 0
	if n := kept(); n != 0 {
		t.Errorf("without space, the expired fork has %d past versions", n)
	}
	r.wantPast("the source", 1, 0)
}

func TestWindowShrinksBeforeOMsDiskIsFull(t *testing.T) {
	r := newRig(t)
	r.churn("one", 3)
	r.churn("two", 3)
	r.space.Metadata = 4 * rowBytes
	r.wantPast("with little space", 1, 3)
	if where := r.Shortage(); where != "the metadata disk" {
		t.Errorf("space is short on %q", where)
	}
	r.space.MetadataFull = true
	r.work()
	r.wantPast("on a full disk", 1, 3)
	r.space = Space{Metadata: math.MaxUint64}
	r.work()
	r.churn("one", 1)
	r.wantPast("with space again", 2, 3)
}

func TestSchedule(t *testing.T) {
	r := newRig(t)
	r.set("one", &ompb.SetBucket{Change: &ompb.SetBucket_SnapshotSchedule{SnapshotSchedule: &ompb.SnapshotSchedule{Hourly: 2, Daily: 2}}})
	r.change(&ompb.Request{Op: &ompb.Request_CreateSnapshot{CreateSnapshot: &ompb.CreateSnapshot{Ref: ref("one"), Name: "daily-by-hand"}}})
	for hour := range 5 {
		r.reading, r.wrong = truetime.Certain(time.Date(2020, 1, 1, 21+hour, 30, 0, 0, time.UTC)), hour == 4
		r.work()
		r.work()
	}
	var got []string
	list := r.read(&ompb.Request{Op: &ompb.Request_ListSnapshots{ListSnapshots: &ompb.ListSnapshots{Ref: ref("one")}}})
	for _, s := range list.GetSnapshots().GetSnapshots() {
		got = append(got, s.Name)
	}
	if want := []string{"daily-by-hand", "daily-20200101", "hourly-20200101-23", "hourly-20200102-00", "daily-20200102"}; !slices.Equal(got, want) {
		t.Errorf("snapshots %q, want %q", got, want)
	}
}

// BenchmarkIdleInterval measures the work of an interval with nothing to do, after test jobs have filled and deleted many buckets.
func BenchmarkIdleInterval(b *testing.B) {
	r := newRig(b)
	var jobs errgroup.Group
	jobs.SetLimit(200)
	for n := range 10_000 {
		jobs.Go(func() error { r.fillAndDelete(fmt.Sprint("job-", n)); return nil })
	}
	_ = jobs.Wait()
	for b.Loop() {
		if _, err := r.Batch(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
}

// fillAndDelete leaves a deleted bucket with one past version.
func (r *rig) fillAndDelete(name string) {
	r.change(&ompb.Request{Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{Volume: "vol", Bucket: name, S3: true}}})
	r.change(&ompb.Request{Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{Ref: ref(name), Key: "k"}}})
	r.remove(name, "k")
	r.change(&ompb.Request{Op: &ompb.Request_DeleteBucket{DeleteBucket: &ompb.DeleteBucket{Ref: ref(name)}}})
}

func TestLeaderWithoutTheSettingKeepsTheWindow(t *testing.T) {
	r := newRig(t)
	r.cfg.Window = 30 * 24 * time.Hour
	r.work()
	r.churn("one", 2)
	r.reading = truetime.Certain(time.Now().Add(72 * time.Hour))
	r.cfg.Window, r.cfg.WindowIsDefault = 24*time.Hour, true
	r.wantPast("without the setting", 2, 0)
	r.cfg.WindowIsDefault = false
	r.wantPast("with the setting", 0, 0)
}

// refusingLog is a log on which every change fails.
type refusingLog struct{ Log }

func (refusingLog) Change(context.Context, *ompb.Request) (*ompb.Response, error) {
	return nil, ozerr.New(ozerr.Unavailable, "the log is busy")
}

func TestFailedEvictionExaminesNothing(t *testing.T) {
	r := newRig(t)
	r.space.Capacity = 5000
	r.churn("one", 4)
	r.Service.node = refusingLog{r.node}
	if _, err := r.Round(t.Context()); err == nil {
		t.Fatal("got no error, want that of the eviction")
	}
	if r.HasExamined(r.node.Applied()) {
		t.Error("a writer would be refused, although the next round may free space")
	}
}

// On full disks, only the version that was old at its deletion stays, whatever is in doubt about the clock.
func TestDoubtAboutTheClockKeepsOnlyProtectedHistory(t *testing.T) {
	for name, c := range map[string]struct{ earliest, date, latest time.Duration }{
		"asleep for days":            {0, 3 * oneDay, 3 * oneDay},
		"woken before the deletions": {-3 * oneDay, 0, 0},
		"jumped back":                {-3 * oneDay, -3 * oneDay, 0},
	} {
		r := newRigInThePast(t, 3*oneDay)
		r.put("one", "old")
		r.behind.Store(int64(2 * time.Hour))
		r.put("two", "young")
		r.catchUp()
		r.remove("one", "old")
		r.remove("two", "young")
		r.churn("two", 3)
		r.space.Capacity = 5000
		r.space.Written = 5000
		r.space.Margin = 1000
		r.reading.Earliest = time.Unix(0, 0)
		r.wantPast("before a peer has answered", 1, 4)

		now := time.Now()
		r.reading = truetime.Reading{Earliest: now.Add(c.earliest), Date: now.Add(c.date), Latest: now.Add(c.latest)}
		r.wrong = c.date < c.latest
		r.wantPast(name, 1, 0)
	}
}

func TestThrowawayHistoryTakesAQuarterOfWhatOthersLeave(t *testing.T) {
	r := newRigInThePast(t, 3*oneDay)
	for _, bucket := range []string{"one", "two"} {
		for i := range 10 {
			r.put(bucket, fmt.Sprint(i))
		}
		r.catchUp() // so only the objects of the first bucket are old
		for i := range 10 {
			r.remove(bucket, fmt.Sprint(i))
		}
	}
	r.space.Capacity = 10_000
	r.space.Foreign = 6800
	r.space.Free = 1200
	r.wantPast("if young originals are protected", 10, 10)
	r.cfg.YoungIsThrowaway = true
	r.wantPast("if they are not", 10, 8)
}

func TestIgnoredMassChangeDoesNotBecomeARoutine(t *testing.T) {
	r := newRigInThePast(t, 10*time.Second)
	r.cfg.IgnoresMassChanges = true
	for i := range leastMassChange {
		r.put("one", fmt.Sprint(i))
	}
	for i := range leastMassChange {
		r.remove("one", fmt.Sprint(i))
	}
	if r.warns() {
		t.Errorf("got %q, want no warning", r.MassChanges())
	}
	r.cfg.IgnoresMassChanges = false
	if !r.warns() {
		t.Error("got no warning after the store was secured")
	}
}

func TestAbsentDiskEvictsOnlyForAWaitingWriter(t *testing.T) {
	r := newRig(t)
	var absences Absences
	now := time.Now()
	r.churn("one", 10)
	r.space.Capacity = 4000
	absences.Note(now, r.space, false)
	r.space.Capacity = 2000
	r.space.BeforeAbsence = absences.Note(now, r.space, true)
	arrival := r.node.Applied()
	r.wantPast("with half the size and nothing free", 10, 0)
	if r.HasExamined(arrival) {
		t.Error("a writer would be refused before anything is evicted")
	}
	if held := r.Held(); len(held) > 0 {
		t.Errorf("the status advises to purge %q", held)
	}
	r.space.WriterWaits = true
	r.wantPast("if a writer waits", 8, 0)
	r.space.WriterWaits = false
	r.churn("one", 10)
	r.wantPast("beyond the budget of the whole store", 11, 0)
	if before := absences.Note(now.Add(absenceLingers), r.space, false); before != nil {
		t.Error("the absence does not end")
	}
	r.space.WriterWaits = true
	if before := absences.Note(now, r.space, false); before != nil {
		t.Error("a writer that waits for all disks does not end the absence")
	}
}

func TestEvictionsAreSummedUpInTheLog(t *testing.T) {
	r := newRig(t)
	var log strings.Builder
	r.log = zerolog.New(&log)
	r.space.Capacity = 400
	r.space.Free = 400
	for range 3 {
		r.churn("one", 3)
		r.measure()
		r.work()
		r.LogEvictions(false)
	}
	r.LogEvictions(true)
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 2 {
		t.Fatalf("got %q, want the first eviction, and the sum of the others", lines)
	}
	for i, want := range []string{`"objects":1,"size":"100 B"`, `"objects":6,"size":"600 B"`} {
		if !strings.Contains(lines[i], want) {
			t.Errorf("got %s, want %s", lines[i], want)
		}
	}
}

func TestFutileEvictionEndsWhileADiskIsAbsent(t *testing.T) {
	r := newRig(t)
	r.Service.freeSpace = func() Space { return r.space } // the freed blocks were on disks that are not full
	r.churn("one", 10)
	r.space.Capacity = 4000
	r.space.BeforeAbsence = new(r.space.History)
	r.space.Capacity = 1000
	r.space.WriterWaits = true
	arrival := r.node.Applied()
	r.wantPast("if no space arrives", 7, 0)
	if !r.HasExamined(arrival) {
		t.Error("the writer would wait for ever")
	}
	r.space.BeforeAbsence = nil
	r.wantPast("once the disk is removed", 0, 0)
}
