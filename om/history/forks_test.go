package history

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestWhatKeepsAnExpiredFork(t *testing.T) {
	for reason, keep := range map[string]func(*rig){
		"an uncertain time": func(r *rig) { r.reading.Earliest = time.Now() },
		"a snapshot":        func(r *rig) { r.change(ompb.New(&ompb.CreateSnapshot{Ref: ref("fork"), Name: "mine"})) },
		"object lock": func(r *rig) {
			r.set("fork", &ompb.SetBucket{Change: &ompb.SetBucket_Versioning{Versioning: "Enabled"}})
			r.set("fork", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{ObjectLock: &ompb.ObjectLock{}}})
		},
	} {
		r := newRig(t)
		r.put("one", "k")
		r.change(ompb.New(&ompb.ForkBucket{Source: ref("one"), LifetimeNs: int64(time.Hour),
			Bucket: &ompb.CreateBucket{Volume: "vol", Bucket: "fork"}}))
		r.work()
		r.reading = truetime.Certain(time.Now().Add(2 * time.Hour))
		keep(r)
		r.work()
		if failure := r.read(ompb.New(&ompb.GetKey{Ref: ref("fork"), Key: "k"})).Error; failure != nil {
			t.Errorf("in spite of %s: %v", reason, failure)
		}
	}
}

// During a round, another bucket may take the name of the fork, and another object that of a key.
func TestOnlyTheForkItselfIsDeleted(t *testing.T) {
	r := newRig(t)
	r.put("one", "k")
	id := r.read(ompb.New(&ompb.GetBucket{Ref: ref("one")})).GetBucket().Id
	next := func(id uint64) *ompb.Request {
		b := bucket{BucketHistory: &ompb.BucketHistory{Volume: "vol", Bucket: "one"}, id: id}
		req, err := r.node.Read(func(tx *table.Txn) *ompb.Request { return nextDeletion(tx, b) })
		if err != nil {
			t.Fatal(err)
		}
		return req
	}
	if req := next(id + 1); req != nil {
		t.Errorf("another bucket gets %v", req)
	}
	late := next(id)
	r.put("one", "k")
	r.change(late)
	if failure := r.read(ompb.New(&ompb.GetKey{Ref: ref("one"), Key: "k"})).Error; failure != nil {
		t.Errorf("the newer object: %v", failure)
	}
}

// The originals in a fork lose their protection only if the fork expires and is certainly younger than a day.
func TestOnlyYoungExpiringForksAreDisposable(t *testing.T) {
	r := newRig(t)
	r.put("one", "k")
	for name, lifetime := range map[string]time.Duration{"expiring": 100 * time.Hour, "permanent": 0} {
		r.change(ompb.New(&ompb.ForkBucket{Source: ref("one"), LifetimeNs: int64(lifetime),
			Bucket: &ompb.CreateBucket{Volume: "vol", Bucket: name}}))
		r.work()
		r.remove(name, "k")
	}
	check := func(when, want string) {
		t.Helper()
		a, err := r.node.Read(r.readRoundState)
		got := ""
		for _, b := range a.buckets {
			if b.isYoungExpiringFork {
				got += b.Bucket
			}
		}
		if err != nil {
			t.Errorf("%s: got %v, want no error", when, err)
		} else if got != want {
			t.Errorf("%s, %q is disposable, want %q", when, got, want)
		}
	}
	r.reading = truetime.Certain(time.Now().Add(23 * time.Hour))
	check("within a day", "expiring")
	r.reading.Latest = time.Now().Add(25 * time.Hour)
	check("if a day may have passed", "")
	r.reading = truetime.Certain(r.reading.Latest)
	check("after a day", "")
}

// Versions that await replication cannot expire. Trying again at once would flood the raft log.
func TestExpiredForkWaitsForReplication(t *testing.T) {
	r := newRig(t)
	r.change(ompb.New(&ompb.ForkBucket{Source: ref("one"), LifetimeNs: int64(time.Hour),
		Bucket: &ompb.CreateBucket{Volume: "vol", Bucket: "fork"}}))
	r.work()
	address := &ompb.ChangeTargets_Address{Address: &ompb.TargetAddress{Url: "http://other", Bucket: "b"}}
	added, err := r.node.Change(t.Context(), ompb.New(&ompb.ChangeTargets{Ref: ref("fork"), Change: address}))
	if err != nil {
		t.Fatal(err)
	}
	rules := &ompb.ChangeTargets_Rules{Document: []byte("rules"),
		Rules: []*ompb.ReplicationRule{{Target: added.GetTargets().Targets[0].Id}}}
	r.change(ompb.New(&ompb.ChangeTargets{Ref: ref("fork"), Change: &ompb.ChangeTargets_Rules_{Rules: rules}}))
	r.put("fork", "unsent")
	r.reading = truetime.Certain(time.Now().Add(2 * time.Hour))
	for range 20 {
		if more, err := r.Round(t.Context()); err != nil {
			t.Fatal(err)
		} else if !more {
			return
		}
	}
	t.Error("the rounds never pause")
}
