package lifecycle

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// next returns every version of a listing with the facts that follow from its neighbours.
func TestVersionRun(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var list []*ompb.KeyInfo
		var want []listedVersion
		for k := range rapid.IntRange(0, 5).Draw(rt, "keys") {
			n := rapid.IntRange(1, 6).Draw(rt, "versions")
			newer := 0
			for i := range n {
				v := &ompb.KeyInfo{
					Key: fmt.Sprint(k), ModifiedNs: int64(1000*k + 100 - i), Latest: i == 0,
					DeleteMarker: rapid.Bool().Draw(rt, "marker"),
				}
				f := listedVersion{info: v, isOnlyVersion: n == 1}
				if i > 0 {
					f.noncurrentSince, f.newerNoncurrent = time.Unix(0, v.ModifiedNs+1), newer
					if !v.DeleteMarker {
						newer++
					}
				}
				list, want = append(list, v), append(want, f)
			}
		}
		var w versionRun
		var got []listedVersion
		for i, v := range append(list, nil) {
			f := w.next(v)
			if (f == nil) != (i == 0) {
				rt.Fatalf("version %d of %d gave %v", i, len(list), f)
			}
			if f != nil {
				got = append(got, *f)
			}
		}
		if len(got) != len(want) {
			rt.Fatalf("%d versions, want %d", len(got), len(want))
		}
		for i := range got {
			g, w := got[i], want[i]
			if g.info != w.info {
				rt.Fatalf("version %d is %v, want %v", i, g.info, w.info)
			}
			if g.isOnlyVersion != w.isOnlyVersion {
				rt.Fatalf("version %d is the only one: %v, want %v", i, g.isOnlyVersion, w.isOnlyVersion)
			}
			if g.newerNoncurrent != w.newerNoncurrent {
				rt.Fatalf("version %d has %d newer ones, want %d", i, g.newerNoncurrent, w.newerNoncurrent)
			}
			if !g.noncurrentSince.Equal(w.noncurrentSince) {
				rt.Fatalf("version %d is noncurrent since %v, want %v", i, g.noncurrentSince, w.noncurrentSince)
			}
		}
	})
}

// If a listing returns to the latest version of a key, the count of newer versions starts again.
func TestVersionRunAgain(t *testing.T) {
	var w versionRun
	version := func(latest bool) *ompb.KeyInfo { return &ompb.KeyInfo{Key: "k", Latest: latest} }
	for _, v := range []*ompb.KeyInfo{version(true), version(false), version(false), version(true), version(false)} {
		w.next(v)
	}
	if f := w.next(nil); f.newerNoncurrent != 0 {
		t.Errorf("%d newer noncurrent versions, want none", f.newerNoncurrent)
	}
}

// A rename keeps the date of the object, so an attacker could otherwise make a version noncurrent since long ago.
func TestRenamedVersionDoesNotBackdateItsPredecessor(t *testing.T) {
	var w versionRun
	w.next(&ompb.KeyInfo{Key: "k", Latest: true, ModifiedNs: 1, OrderNs: 1000})
	w.next(&ompb.KeyInfo{Key: "k", ModifiedNs: 2, OrderNs: 2})
	if since := w.next(nil).noncurrentSince; since.UnixNano() != 1000 {
		t.Errorf("the version is noncurrent since %d, want 1000", since.UnixNano())
	}
}

// Otherwise one backdated copy would make a version due that was current until today.
func TestBackdatedCopyMakesNoVersionOlder(t *testing.T) {
	var w versionRun
	w.next(&ompb.KeyInfo{Key: "k", Latest: true, ModifiedNs: 900, OrderNs: 900, WrittenNs: 900})
	w.next(&ompb.KeyInfo{Key: "k", ModifiedNs: 101, OrderNs: 101, WrittenNs: 901})
	w.next(&ompb.KeyInfo{Key: "k", ModifiedNs: 100, OrderNs: 100, WrittenNs: 100})
	if f := w.next(nil); f.noncurrentSince.UnixNano() < 900 {
		t.Errorf("the oldest version is noncurrent since %d", f.noncurrentSince.UnixNano())
	}
}
