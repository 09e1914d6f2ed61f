package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// copied is a version of another store.
type copied struct {
	id     string
	date   int64
	marker bool
	local  uint64 // its block
}

func (v copied) request() *ompb.Request {
	if v.marker {
		req := remove("bkt", "k")
		req.GetDeleteKeys().Keys[0].MarkerId, req.GetDeleteKeys().Keys[0].ModifiedNs = v.id, v.date
		return req
	}
	req := commit("bkt", "k", nil, block(v.local, 1))
	req.GetCommitKey().VersionId, req.GetCommitKey().ModifiedNs = v.id, v.date
	return req
}

// versionsOf describes the versions of bkt/k, the newest first.
func (m *machine) versionsOf() (out []string) {
	m.t.Helper()
	for _, v := range m.must(listVersions(&ompb.ListVersions{Ref: ref("bkt")})).GetVersions().Versions {
		out = append(out, fmt.Sprint(versionName(v), v.ModifiedNs, v.DeleteMarker, v.Latest))
	}
	return out
}

func described(versions []copied) (out []string) {
	for i, v := range versions {
		out = append(out, fmt.Sprint(v.id, v.date, v.marker, i == 0))
	}
	return out
}

// Copied versions are ordered by their dates, in whatever order they arrive, and found by their
// ids. They can arrive twice, and be deleted one by one.
func TestReplicasInAnyOrder(t *testing.T) {
	for seed := range testenv.Seeds(t, 8) {
		r := rand.New(rand.NewPCG(seed, 1))
		m := testMachine(t)
		m.must(setVersions("bkt", enabled))
		var all []copied
		for i := range 40 { // dates a second apart, or a nanosecond
			all = append(all, copied{fmt.Sprintf("%036d", i), int64(time.Hour)*1e5 + int64(i/4)*1e9 + int64(i%4), r.IntN(4) == 0, uint64(1000 + i)})
		}
		all[r.IntN(len(all))].id = nullVersion
		slices.Reverse(all) // the newest first
		order := r.Perm(len(all))
		switch seed {
		case 0:
			slices.Sort(order)
		case 1:
			slices.Sort(order)
			slices.Reverse(order)
		}
		for n, i := range order {
			m.must(all[i].request())
			if n%5 == 0 { // the same again, with the bytes in another block
				again := all[i]
				again.local += 1000
				m.must(again.request())
			}
		}
		if got, want := m.versionsOf(), described(all); !slices.Equal(got, want) {
			t.Fatalf("seed %d:\n%s\nwant\n%s", seed, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		for _, i := range r.Perm(len(all)) {
			v := m.must(getVersion("bkt", "k", all[i].id)).GetKey().Key
			wantEqual(t, "date", v.ModifiedNs, all[i].date)
			wantEqual(t, "delete marker", v.DeleteMarker, all[i].marker)
			wantEqual(t, "imported", v.Imported, true)
			if t.Failed() {
				t.Fatalf("seed %d, version %s: %v", seed, all[i].id, v)
			}
		}
		for len(all) > 0 {
			i := r.IntN(len(all))
			m.removed(removeVersion("bkt", "k", all[i].id))
			all = slices.Delete(all, i, i+1)
			if got, want := m.versionsOf(), described(all); !slices.Equal(got, want) {
				t.Fatalf("seed %d, after a deletion:\n%s\nwant\n%s", seed, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		}
		m.must(deleteBucket(ref("bkt")))
		tx, end := m.view()
		for row := range table.VersionIDs.Scan(tx, nil, nil) {
			t.Errorf("row %q is left", row)
		}
		for row := range table.References.Scan(tx, nil, nil) {
			t.Errorf("reference %q is left", row)
		}
		end()
	}
}

// A copy that arrives late does not hide versions that were written here later.
func TestLateReplica(t *testing.T) {
	m := testMachine(t)
	m.must(setVersions("bkt", enabled))
	m.must(commit("bkt", "k", nil, block(1, 1)))
	old := copied{strings.Repeat("a", 35) + "-", 5, false, 2}
	m.must(old.request())
	if k := m.must(get("bkt", "k")).GetKey().Key; k.Imported {
		t.Error("the current version: imported: got true, want false")
	} else if k.Blocks[0].Id.Local != 1 {
		t.Errorf("the current version: first block: got %v, want 1", k.Blocks[0].Id.Local)
	}
	gone := copied{strings.Repeat("b", 35) + "-", 6, true, 0}
	m.must(gone.request())
	if k := m.must(get("bkt", "k")).GetKey().Key; k.DeleteMarker {
		t.Error("a late delete marker deleted the key")
	}
}

// Ids of other stores must have the form of a version id, and need a bucket that keeps versions.
func TestForeignIDs(t *testing.T) {
	m := testMachine(t)
	v := copied{strings.Repeat("a", 35) + "-", 5, false, 1}
	m.wants(v.request(), ozerr.InvalidRequest)
	m.must(setVersions("bkt", enabled))
	for _, id := range []string{"short", strings.Repeat("0", 32), strings.Repeat("x", 40)} {
		v.id = id
		m.wants(v.request(), ozerr.InvalidArgument)
	}
}

// However many copies arrive in falling order, each one that is acknowledged exists.
func TestNoCopyOverwritesAnother(t *testing.T) {
	m := testMachine(t)
	m.must(setVersions("bkt", enabled))
	var acknowledged int
	for i := range 600 {
		v := copied{id: fmt.Sprintf("%036d", i), date: m.now - int64(i)*int64(time.Hour), local: uint64(i + 1)}
		acknowledged += btoi(m.do(v.request()).Error == nil)
	}
	if got := len(m.versionsOf()); got != acknowledged {
		t.Errorf("%d versions were acknowledged, and %d exist", acknowledged, got)
	}
}

// At a MinIO target, these ids would name other versions.
func TestAmbiguousIDsAreRefused(t *testing.T) {
	b := &ompb.BucketInfo{Versioning: enabled}
	for id, accepted := range map[string]bool{
		"18f59603-a557-1948-0000-000000000001": true,
		"3HL4kqtJlcpXroDTDmJ.rmSpXd3dIbrH":     true,
		"00000000-0000-0000-0000-000000000000": false,
		"18F59603-A557-1948-0000-000000000001": false,
		"18F59603A55719480000000000000001":     false,
		"18f59603a55719480000000000000001    ": false,
	} {
		if err := checkForeignID(b, id); (err == nil) != accepted {
			t.Errorf("%q: %v", id, err)
		}
	}
}
