package replication_test

import (
	"io"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Targets sort versions by date, and om by position. These tests make the two orders differ.

// skew is the error of a wrong clock. With much more, S3 would refuse the signatures of that machine.
const skew = 10 * time.Minute

// withClock starts a Mini Ozone whose om is ahead of the true time by a duration, which set changes.
func withClock(t testing.TB, ahead time.Duration) (_ *site, set func(time.Duration)) {
	var offset atomic.Int64
	set = func(d time.Duration) { offset.Store(int64(d)) }
	set(ahead)
	return ozone(t, ozonetest.Clock(func() time.Time { return time.Now().Add(time.Duration(offset.Load())) })), set
}

// wantDate checks how far the date of the newest version of a key is ahead of the true time.
func (s *site) wantDate(key string, ahead time.Duration) {
	s.t.Helper()
	if got := time.Until(s.versions(key)[0].LastModified); (got - ahead).Abs() > skew/2 {
		s.t.Fatalf("the date of %q is %v ahead, want %v", key, got, ahead)
	}
}

// wantCurrent checks the content of keys. "" stands for a key that does not exist.
func (s *site) wantCurrent(want map[string]string) {
	s.t.Helper()
	for key, content := range want {
		var got []byte
		body, _, _, err := s.s3.GetObject(s.ctx, bucket, key, minio.GetObjectOptions{})
		if minio.ToErrorResponse(err).Code != minio.NoSuchKey {
			check(s.t, err)
			got = must(io.ReadAll(body))(s.t)
			check(s.t, body.Close())
		}
		if string(got) != content {
			s.t.Errorf("%q has %q, want %q", key, got, content)
		}
	}
}

// snapshot returns a function that undoes all that has happened to the bucket since the call.
func (s *site) snapshot() (undo func()) {
	c, ref := standalone.ClientOf(s.store), client.S3Bucket(bucket)
	must(c.CreateSnapshot(s.ctx, ref, "before", client.PointInTime{}))(s.t)
	return func() {
		s.t.Helper()
		plan := must(c.PlanUndo(s.ctx, ref, client.UndoOptions{At: client.PointInTime{Snapshot: "before"}, Exact: true, LockFiles: true}))(s.t)
		for _, err := range must(c.Restore(s.ctx, ref, plan.Steps, ""))(s.t).Errs {
			check(s.t, err)
		}
	}
}

// wantSameOrder deletes the newest version of each key until one is left, and compares the sites each time. So it
// also finds an order that only the listing of the target has right.
func wantSameOrder(from, to *site) {
	from.t.Helper()
	for removed := true; removed; {
		from.settle(0)
		wantEqual(from, to, true)
		wantEqual(from, to, false)
		removed = false
		all := from.versions("")
		for i, v := range all[:len(all)-1] {
			if v.IsLatest && all[i+1].Key == v.Key {
				from.remove(v.Key, v.VersionID)
				removed = true
			}
		}
	}
}

// beforeChangeSet writes three versions of some keys, and returns what an undo of the change set must make current.
func (s *site) beforeChangeSet() map[string]string {
	want := map[string]string{"created": ""}
	for _, key := range []string{"overwritten", "deleted", "no newest", "no middle", "no versions", "replaced"} {
		for _, want[key] = range []string{"first", "second", "third"} {
			s.put(key, want[key])
		}
	}
	return want
}

func (s *site) changeSet(versions bool) {
	s.put("created", "accident")
	s.put("overwritten", "accident")
	s.remove("deleted", "")
	if versions {
		s.remove("no newest", s.versions("no newest")[0].VersionID)
		s.remove("no middle", s.versions("no middle")[1].VersionID)
		for _, v := range append(s.versions("no versions"), s.versions("replaced")...) {
			s.remove(v.Key, v.VersionID)
		}
		s.put("replaced", "accident")
	}
}

// TestUndoArrives: an undo brings back versions with old dates, and the same ones are current at the target, whether
// the change set had arrived there or not.
func TestUndoArrives(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name, c := range map[string]struct{ source, copies, late bool }{
		"versions":                 {true, true, false},
		"versions after an outage": {true, true, true},
		"objects":                  {false, false, false},
		"objects over versions":    {false, true, false},
		"current versions":         {true, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			atBoth(t, func(t *testing.T, to *site) {
				from, l := ozone(t).create(c.source && c.copies), linkTo(to.create(c.copies))
				if c.source {
					check(t, from.s3.EnableVersioning(from.ctx, bucket))
				}
				from.replicateTo(l.url)
				want, undo := from.beforeChangeSet(), from.snapshot()
				from.settle(0)
				l.set(func() { l.down = c.late })
				from.changeSet(c.source)
				if !c.late {
					from.settle(0)
					to.wantCurrent(map[string]string{"overwritten": "accident", "deleted": ""})
				}
				undo()
				l.set(func() { l.down = false })
				from.settle(0)
				to.wantCurrent(want)
				wantEqual(from, to, false)
				if c.source && c.copies {
					wantSameOrder(from, to)
				}
			})
		})
	}
}

// TestUncoveredVersionArrives: the second undo puts the null version back in place of the null delete marker, but below
// the copy that the first undo has made. That copy becomes current, although the undo has not written it.
func TestUncoveredVersionArrives(t *testing.T) {
	t.Parallel()
	from, to := ozone(t).create(false), openOzone(t).create(false)
	from.replicateTo(to.url)
	from.put("key", "first")
	undo := from.snapshot()
	check(t, from.s3.SuspendVersioning(from.ctx, bucket))
	from.put("key", "second")
	undo()
	versions := from.versions("key")
	from.remove("key", versions[len(versions)-1].VersionID)
	from.remove("key", "")
	from.settle(0)
	to.wantCurrent(map[string]string{"key": ""})

	undo()
	from.settle(0)
	to.wantCurrent(map[string]string{"key": "first"})
}

// TestClockIsSetBack: versions that follow one from the future are current at the target too, whether they were
// written before the rule or after it.
func TestClockIsSetBack(t *testing.T) {
	testenv.Medium(t)
	atBoth(t, func(t *testing.T, to *site) {
		from, setClock := withClock(t, skew)
		from.create(true)
		for _, key := range []string{"existing", "written", "deleted", "renamed", "undone"} {
			from.put(key, "future")
		}
		from.wantDate("existing", skew)
		setClock(0)
		from.put("existing", "second")
		from.put("existing", "third")
		from.wantDate("existing", 0)
		to.create(true)
		from.replicateTo(to.url)
		from.settle(0)

		undo := from.snapshot()
		from.put("undone", "accident")
		undo()
		from.put("written", "second")
		from.put("written", "third")
		from.remove("deleted", "")
		from.put("to rename", "second")
		check(t, standalone.ClientOf(from.store).RenameObject(t.Context(), client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: "to rename"},
			"renamed", client.RenameOptions{Replace: true}))
		from.settle(0)
		to.wantCurrent(map[string]string{"existing": "third", "written": "third", "deleted": "", "renamed": "second", "undone": "future"})
		wantSameOrder(from, to)
	})
}

// TestSitesWithDifferentClocks: if two sites take turns, the last change of a key is current at both, also that of the
// site whose clock is behind. If both write at once, they end with the same versions, ordered by date.
func TestSitesWithDifferentClocks(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for name, versions := range map[string]bool{"versions": true, "objects": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fast, _ := withClock(t, skew)
			slow, toFast := ozone(t).create(versions), linkTo(fast.create(versions))
			toSlow := linkTo(slow)
			fast.replicateTo(toSlow.url)
			slow.replicateTo(toFast.url)
			wantAtBoth := func(want map[string]string) {
				t.Helper()
				fast.settle(0)
				slow.settle(0)
				slow.wantCurrent(want)
				wantEqual(fast, slow, false)
			}
			fast.settle(0) // clients must not write while existing objects are sent
			slow.settle(0)
			want := fast.beforeChangeSet()
			fast.wantDate("overwritten", skew)
			wantAtBoth(want)
			undo := slow.snapshot()
			slow.changeSet(versions)
			wantAtBoth(map[string]string{"overwritten": "accident", "deleted": ""})
			undo()
			wantAtBoth(want)
			fast.put("overwritten", "back")
			wantAtBoth(map[string]string{"overwritten": "back"})
			if !versions {
				return
			}

			for _, l := range []*link{toFast, toSlow} {
				l.set(func() { l.down = true })
			}
			fast.put("both", "later date")
			slow.put("both", "written last")
			for _, l := range []*link{toFast, toSlow} {
				l.set(func() { l.down = false })
			}
			wantAtBoth(map[string]string{"both": "later date"})
			// A documented limit: the undo has put versions from the future back behind a version with an earlier date.
			// Both sites have them, but perhaps in another order.
			if x, y := fast.contents(true), slow.contents(true); !slices.Equal(slices.Sorted(slices.Values(x)), slices.Sorted(slices.Values(y))) {
				t.Fatalf("one site has %q, and the other %q", x, y)
			}
			for _, v := range slow.versions("replaced") {
				slow.remove(v.Key, v.VersionID)
			}
			wantSameOrder(slow, fast)
		})
	}
}

// The changes of a version that wait together are sent as one, which must not lose the deletion.
func TestChangeAndDeletionThatWaitTogether(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for name, versions := range map[string]bool{"versions": true, "objects": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := ozone(t).create(versions), ozone(t).create(versions)
			l := linkTo(to)
			from.replicateTo(l.url)
			from.settle(0)
			ids := map[string]string{}
			for i := range 20 { // the sender takes some of the first changes before the deletion has happened
				key := strconv.Itoa(i)
				ids[key] = from.put(key, "sent")
			}
			from.settle(0)
			l.set(func() { l.down = true })
			for key, id := range ids {
				if versions {
					from.tag(key, id, map[string]string{"a": "b"})
					from.tag(key, id, map[string]string{"a": "c"})
				} else {
					from.put(key, "second")
					from.put(key, "third")
				}
				from.remove(key, id)
			}
			l.set(func() { l.down = false })
			from.settle(0)
			if left := to.contents(versions); len(left) > 0 {
				t.Errorf("the target still has %q", left)
			}
		})
	}
}
