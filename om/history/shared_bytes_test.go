package history

import (
	"fmt"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (r *rig) copy(bucket, key, toBucket, toKey string) {
	r.change(ompb.New(&ompb.CopyKey{Source: ref(bucket), SourceKey: key, Ref: ref(toBucket), Key: toKey}))
}

// measure measures, even if no measurement is due.
func (r *rig) measure() {
	r.t.Helper()
	r.measuring = measurement{}
	for more := true; more; {
		var err error
		if more, err = r.MeasureSharing(r.t.Context()); err != nil {
			r.t.Fatal(err)
		}
	}
}

// wantPastBytes measures, and checks the size of all histories.
func (r *rig) wantPastBytes(after string, want uint64) {
	r.t.Helper()
	r.measure()
	got, err := r.node.Read(r.PastBytes)
	if err != nil {
		r.t.Fatal(err)
	}
	if got != want {
		r.t.Errorf("after %s, the history has %d bytes, want %d", after, got, want)
	}
}

func TestSharedBytesAreNoHistory(t *testing.T) {
	r := newRig(t)
	r.put("one", "attempt")
	r.copy("one", "attempt", "one", "task")
	r.remove("one", "attempt")
	r.copy("one", "task", "one", "part")
	r.remove("one", "task")
	r.wantPastBytes("two renames", 0)

	r.copy("one", "part", "two", "part")
	r.remove("one", "part")
	r.wantPastBytes("a move to another bucket", 0)

	r.remove("two", "part")
	r.wantPastBytes("the deletion of the last copy", 100)

	r.put("two", "other")
	r.remove("two", "other")
	r.wantPastBytes("the deletion of another object", 200)
}

func TestSharingIsMeasuredOnAllPages(t *testing.T) {
	testenv.Medium(t)
	r := newRig(t)
	r.put("one", "kept")
	copies := &ompb.DeleteKeys{Ref: ref("one")}
	for i := range 1000 {
		copies.Keys = append(copies.Keys, &ompb.KeyToDelete{Key: fmt.Sprint(i)})
		r.copy("one", "kept", "one", fmt.Sprint(i))
	}
	r.change(ompb.New(copies))
	r.copy("one", "kept", "one", "last")
	r.remove("one", "last")
	r.wantPastBytes("the deletion of 1,001 copies", 0)
}

func (r *rig) wantEvictable(when string, want uint64) {
	r.t.Helper()
	r.measure()
	r.work()
	if got := r.Evictable(); got != want {
		r.t.Errorf("%s, %d bytes may be evicted, want %d", when, got, want)
	}
}

func TestOnlyWhatAnEvictionFreesIsEvictable(t *testing.T) {
	r := newRig(t)
	r.space.Capacity = 5000
	r.space.Free = 2500
	r.put("one", "old")
	r.age()
	r.remove("one", "old")
	r.wantEvictable("with an object that was a day old", 0)

	r.put("one", "in a snapshot")
	r.change(ompb.New(&ompb.CreateSnapshot{Ref: ref("one")}))
	r.copy("one", "in a snapshot", "one", "copy")
	r.remove("one", "copy")
	r.remove("one", "in a snapshot")
	r.wantEvictable("with an object of a snapshot, and its copy", 0)

	r.put("one", "draft")
	r.copy("one", "draft", "one", "final")
	r.remove("one", "draft")
	r.wantEvictable("after a rename", 0)

	r.churn("one", 2)
	r.wantEvictable("with two young objects", 200)

	r.space.Taken = 2000
	r.wantEvictable("while another program has the space", 0)

	r.space.Taken = 0
	r.change(ompb.New(&ompb.PurgeHistory{Ref: ref("one")}))
	r.work()
	if got := r.Evictable(); got != 0 {
		t.Errorf("after a purge and before the next measurement, %d bytes may be evicted, want 0", got)
	}
}

func TestDeletionsAreExaminedOnlyOnceTheyAreEvicted(t *testing.T) {
	r := newRig(t)
	r.space.Capacity = 5000
	r.churn("one", 4)
	arrival := r.node.Applied()
	if r.HasExamined(arrival) {
		t.Fatal("the deletions count as examined before any round")
	}
	r.work()
	if !r.HasExamined(arrival) {
		t.Error("a writer would wait for ever")
	}
	if r.freeSpace().AwaitingDeletion == 0 {
		t.Error("nothing was evicted without a measurement")
	}
}

func TestSmallStoreOnALargeSharedDiskEvicts(t *testing.T) {
	r := newRig(t)
	r.space.Capacity = 1_000_000
	r.space.Foreign = 999_000
	r.churn("one", 4)
	r.work()
	if r.freeSpace().AwaitingDeletion == 0 {
		t.Error("the full store has spared two fifths of its space as negligible")
	}
}
