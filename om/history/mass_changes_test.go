package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// putMany writes n keys without content.
func (r *rig) putMany(bucket, prefix string, n int) (keys []*ompb.KeyToDelete) {
	for i := range n {
		keys = append(keys, &ompb.KeyToDelete{Key: fmt.Sprint(prefix, i)})
		r.change(ompb.New(&ompb.CommitKey{Ref: ref(bucket), Key: keys[i].Key}))
	}
	return keys
}

func TestMassChanges(t *testing.T) {
	r := newRigInThePast(t, 10*time.Second)
	remove := func(bucket, user string, keys []*ompb.KeyToDelete) {
		req := ompb.New(&ompb.DeleteKeys{Ref: ref(bucket), Keys: keys})
		req.Actor = user
		r.change(req)
	}
	want := func(when string, want ...string) {
		t.Helper()
		r.work()
		if !slices.Equal(r.MassChanges(), want) {
			t.Errorf("%s: %q, want %q", when, r.MassChanges(), want)
		}
	}
	keys := r.putMany("one", "dir/", 330)
	remove("one", "mallory", keys[:100])
	want("less than a third")
	remove("one", "mallory", keys[100:120])
	first := "/s3v/one: mallory deleted 120 objects (0 B) in dir/"
	want("more than a third", first)
	r.catchUp()
	remove("one", "mallory", r.putMany("one", "new/", 220))
	want("the same again is routine", first)
	r.reading = truetime.Certain(time.Now().Add(time.Hour + time.Minute))
	want("an hour later")

	r.reading = truetime.Certain(time.Now())
	r.set("two", &ompb.SetBucket{Change: &ompb.SetBucket_Versioning{Versioning: "Enabled"}})
	for range 3 {
		keys = r.putMany("two", "dir/", 100)
	}
	remove("two", "bob", keys)
	r.work()
	if !slices.Contains(r.MassChanges(), "/s3v/two: bob deleted 100 objects (0 B) in dir/") {
		t.Errorf("with many versions of each key: %q", r.MassChanges())
	}
}

func TestForkExpires(t *testing.T) {
	r := newRig(t)
	r.put("one", "shared")
	fork := &ompb.CreateBucket{Volume: "vol", Bucket: "fork"}
	r.change(ompb.New(&ompb.ForkBucket{Source: ref("one"), Bucket: fork, LifetimeNs: int64(time.Hour)}))
	r.work()
	r.set("fork", &ompb.SetBucket{Change: &ompb.SetBucket_Versioning{Versioning: "Enabled"}})
	r.put("fork", "own")
	r.remove("fork", "own")
	r.change(ompb.New(&ompb.CreateUpload{Ref: ref("fork"), Key: "unfinished"}))
	exists := func() bool {
		r.work()
		return r.read(ompb.New(&ompb.GetBucket{Ref: ref("fork")})).Error == nil
	}
	if !exists() {
		t.Error("the fork is deleted too early")
	}
	r.reading, r.wrong = truetime.Certain(time.Now().Add(2*time.Hour)), true
	if !exists() {
		t.Error("the fork is deleted because of a wrong clock")
	}
	r.wrong = false
	if exists() {
		t.Error("the expired fork is not deleted")
	}
	deleted := r.read(ompb.New(&ompb.ListDeletedBuckets{})).GetBuckets().GetBuckets()
	r.change(ompb.New(&ompb.UndeleteBucket{Id: deleted[0].Id}))
	if !exists() {
		t.Error("it expires again after an undelete")
	}
}

// An append and new tags do not make an object too young to count for a slow attack.
func TestSlowChangeAfterHarmlessOnes(t *testing.T) {
	r := newRigInThePast(t, 2*minSettledAge)
	for i := range leastMassChange {
		r.change(ompb.New(&ompb.CommitKey{Ref: ref("one"), Key: fmt.Sprint(i)}))
	}
	r.catchUp()
	r.change(ompb.New(&ompb.CreateSnapshot{Ref: ref("one"), Name: "nightly"}))
	r.age()
	for i := range uint64(leastMassChange) {
		key, block := fmt.Sprint(i), &commonpb.Block{Id: &commonpb.BlockID{Container: 1, Local: i + 1}, BlockLength: 1, Length: 1}
		r.change(ompb.New(&ompb.SetKeyTags{Ref: ref("one"), Key: key, Tags: map[string]string{"a": "b"}}))
		r.change(ompb.New(&ompb.CommitKey{Ref: ref("one"), Key: key, Size: 1, WriteOffset: new(uint64), Blocks: []*commonpb.Block{block}}))
		r.remove("one", key)
	}
	r.work()
	var counted uint64
	for _, w := range r.detectors {
		for _, a := range w.slow.totalsByUser() {
			counted += a.Objects()
		}
	}
	if counted != leastMassChange {
		t.Errorf("%d objects count", counted)
	}
}

// A backup tool keeps two backups. Between its runs, the history expires and om forgets what it has in memory.
func TestMonthlyRotationIsRoutine(t *testing.T) {
	testenv.Medium(t)
	const month, months = 31 * 24 * time.Hour, 8
	r := newRigInThePast(t, months*month)
	backups := [][]*ompb.KeyToDelete{r.putMany("one", "a/", 110), r.putMany("one", "b/", 110)}
	for i := range months {
		r.reading = truetime.Certain(time.Now().Add(-time.Duration(r.behind.Add(-int64(month)))))
		r.change(ompb.New(&ompb.PurgeHistory{Ref: ref("one")}))
		r.detectors = nil
		backups = append(backups, r.putMany("one", fmt.Sprint(i, "/"), 110))
		r.change(ompb.New(&ompb.DeleteKeys{Ref: ref("one"), Keys: backups[i]}))
		r.work()
		if (len(r.MassChanges()) > 0) != (i == 0) {
			t.Errorf("rotation %d: %q, want a warning only for the first", i, r.MassChanges())
		}
	}
	r.change(ompb.New(&ompb.DeleteKeys{Ref: ref("one"), Keys: slices.Concat(backups[months:]...)}))
	r.work()
	if len(r.MassChanges()) == 0 {
		t.Error("no warning after the same user has deleted everything")
	}
	r.cfg.Unwatched = []string{"one"}
	r.work()
	if len(r.MassChanges()) > 0 {
		t.Errorf("the warning is turned off: %q", r.MassChanges())
	}
}

func TestUndoneChangeIsNoRoutine(t *testing.T) {
	r := newRigInThePast(t, 2*time.Hour)
	r.change(ompb.New(&ompb.DeleteKeys{Ref: ref("one"), Keys: r.putMany("one", "a/", 110)}))
	r.work()
	attack := r.read(ompb.New(&ompb.ListChangeSets{Ref: ref("one")})).GetChangeSets().ChangeSets[0]
	step := &ompb.KeyToRestore{Key: "a/0", RemovedIndex: attack.FirstIndex}
	r.change(ompb.New(&ompb.RestoreKeys{Ref: ref("one"), Keys: []*ompb.KeyToRestore{step}}))
	r.catchUp()
	r.change(ompb.New(&ompb.DeleteKeys{Ref: ref("one"), Keys: r.putMany("one", "a/", 110)}))
	r.work()
	if len(r.MassChanges()) != 1 {
		t.Errorf("got %q, want a warning about the second attack", r.MassChanges())
	}
}

// The requests are too slow for a burst.
func TestWipeInSmallSteps(t *testing.T) {
	r := newRigInThePast(t, 10*time.Minute)
	for keys := range slices.Chunk(r.putMany("one", "a/", 120), 6) {
		r.behind.Add(-int64(2 * time.Second))
		r.change(ompb.New(&ompb.DeleteKeys{Ref: ref("one"), Keys: append(keys, r.putMany("one", "new/", 1)...)}))
		r.work()
	}
	if got := r.MassChanges(); len(got) != 1 {
		t.Errorf("got %q, want one warning about the whole wipe", got)
	} else if !strings.Contains(got[0], "deleted 121 objects") {
		t.Errorf("the warning about the whole wipe: got %q, want %q in it", got[0], "deleted 121 objects")
	}
}
