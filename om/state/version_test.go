package state

import (
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func setBucket(bucket string, change *ompb.SetBucket) *ompb.Request {
	change.Ref = ref(bucket)
	return &ompb.Request{Op: &ompb.Request_SetBucket{SetBucket: change}}
}

func setVersions(bucket, to string) *ompb.Request {
	return setBucket(bucket, &ompb.SetBucket{Change: &ompb.SetBucket_Versioning{Versioning: to}})
}

func getVersion(bucket, key, id string) *ompb.Request {
	req := get(bucket, key)
	req.GetGetKey().VersionId = id
	return req
}

func removeVersion(bucket, key, id string) *ompb.Request {
	req := remove(bucket, key)
	req.GetDeleteKeys().Keys[0].VersionId = id
	return req
}

// removed sends a deletion of one key and returns its result, which has no error.
func (m *machine) removed(req *ompb.Request) *ompb.DeleteResult {
	m.t.Helper()
	r := m.must(req).GetDeletes().Results[0]
	if r.Error != nil {
		m.t.Fatalf("delete %v: %v", req, r.Error)
	}
	return r
}

// versions returns "key:etag" for each version of a bucket and "key:-" for each delete marker,
// followed by "*" for the latest version and "!" for null versions.
func (m *machine) versions(r *ompb.ListVersions) string {
	m.t.Helper()
	l := m.must(&ompb.Request{Op: &ompb.Request_ListVersions{ListVersions: r}}).GetVersions()
	var out []string
	for _, v := range l.Versions {
		s := v.Key + ":" + v.Etag
		if v.DeleteMarker {
			s = v.Key + ":-"
		}
		if v.Latest {
			s += "*"
		}
		if v.VersionId == "" {
			s += "!"
		}
		out = append(out, s)
	}
	out = append(out, l.CommonPrefixes...)
	return strings.Join(out, " ")
}

// etag sets the etag of a CommitKey.
func etag(req *ompb.Request, etag string) *ompb.Request {
	req.GetCommitKey().Etag = etag
	return req
}

func TestVersionsOfAKey(t *testing.T) {
	m := testMachine(t)
	local := uint64(0)
	put := func(name string) string {
		local++
		return m.must(etag(commit("bkt", "k", nil, block(local, 1)), name)).GetKey().Key.VersionId
	}
	is := func(want string) {
		t.Helper()
		if got := m.versions(&ompb.ListVersions{Ref: ref("bkt")}); got != want {
			t.Fatalf("%s, want %s", got, want)
		}
		current := "" // GetKey and ListKeys agree with it
		if first, _, _ := strings.Cut(want, " "); first != "" && !strings.Contains(first, "-") {
			current = strings.TrimRight(strings.TrimPrefix(first, "k:"), "*!")
		}
		keys := m.must(&ompb.Request{Op: &ompb.Request_ListKeys{ListKeys: &ompb.ListKeys{Ref: ref("bkt")}}}).GetKeys().Keys
		if (len(keys) == 1) != (current != "") {
			t.Fatalf("the listing has %v, want %q", keys, current)
		}
		if current != "" && keys[0].Etag != current {
			t.Fatalf("listed ETag: got %q, want %q", keys[0].Etag, current)
		}
		got := m.do(get("bkt", "k")).GetKey().GetKey()
		if got.GetEtag() != current {
			t.Fatalf("get: ETag: got %q, want %q", got.GetEtag(), current)
		}
		if wantMarker := strings.HasPrefix(want, "k:-"); got.GetDeleteMarker() != wantMarker {
			t.Fatalf("get: delete marker: got %v, want %v", got.GetDeleteMarker(), wantMarker)
		}
	}
	put("a")
	is("k:a*!")
	m.must(setVersions("bkt", enabled))
	b := put("b")
	is("k:b* k:a!")
	c := put("c")
	is("k:c* k:b k:a!")
	if got := m.must(getVersion("bkt", "k", b)).GetKey().Key.Etag; got != "b" {
		t.Errorf("ETag of version %v: got %q, want %q", b, got, "b")
	} else if got := m.must(getVersion("bkt", "k", nullVersion)).GetKey().Key.Etag; got != "a" {
		t.Errorf("ETag of the null version: got %q, want %q", got, "a")
	}
	m.wants(getVersion("bkt", "k", strings.Repeat("0", 32)), ozerr.VersionNotFound)
	m.wants(getVersion("bkt", "k", "x"), ozerr.VersionNotFound)
	m.wants(getVersion("bkt", "k", c[:31]+string("01"[btoi(c[31] == '0')])), ozerr.VersionNotFound) // the entropy counts
	marker := m.removed(remove("bkt", "k"))
	wantEqual(t, "DeleteMarker", marker.DeleteMarker, true)
	wantEqual(t, "MarkerAdded", marker.MarkerAdded, true)
	wantEqual(t, "Existed", marker.Existed, true)
	wantEqual(t, "length of the marker's id", len(marker.VersionId), 32)
	is("k:-* k:c k:b k:a!")
	m.wants(copyOf("bkt", "k", "bkt", "l"), ozerr.KeyNotFound)
	m.wants(commit("bkt", "k", &ompb.Condition{IfMatch: []string{"*"}}), ozerr.KeyNotFound)
	second := m.removed(remove("bkt", "k"))
	is("k:-* k:- k:c k:b k:a!")
	m.removed(removeVersion("bkt", "k", marker.VersionId)) // not the newest: nothing comes back
	is("k:-* k:c k:b k:a!")
	gone := m.removed(removeVersion("bkt", "k", second.VersionId))
	wantEqual(t, "DeleteMarker", gone.DeleteMarker, true)
	wantEqual(t, "MarkerAdded", gone.MarkerAdded, false)
	wantEqual(t, "id of the removed marker", gone.VersionId, second.VersionId)
	is("k:c* k:b k:a!")
	m.must(setVersions("bkt", suspended))
	put("d") // replaces the null version wherever it is
	is("k:d*! k:c k:b")
	put("e")
	is("k:e*! k:c k:b")
	null := m.removed(remove("bkt", "k"))
	if null.VersionId != nullVersion {
		t.Errorf("version of the marker: got %q, want %q", null.VersionId, nullVersion)
	}
	if !null.MarkerAdded {
		t.Error("MarkerAdded: got false, want true")
	}
	is("k:-*! k:c k:b")
	m.removed(remove("bkt", "k"))
	is("k:-*! k:c k:b")
	put("f")
	is("k:f*! k:c k:b")
	m.must(setVersions("bkt", enabled))
	g := put("g")
	is("k:g* k:f! k:c k:b")
	m.removed(removeVersion("bkt", "k", g))
	is("k:f*! k:c k:b")
	m.removed(removeVersion("bkt", "k", nullVersion))
	is("k:c* k:b")
	if r := m.removed(removeVersion("bkt", "k", nullVersion)); r.Existed {
		t.Errorf("%v", r)
	}
	m.wants(deleteBucket(ref("bkt")), ozerr.BucketNotEmpty)
	for _, id := range []string{b, c} {
		m.removed(removeVersion("bkt", "k", id))
	}
	is("")
	if r := m.removed(remove("bkt", "k")); !r.MarkerAdded {
		t.Error("a marker for a missing key: MarkerAdded: got false, want true")
	} else if r.Existed {
		t.Error("a marker for a missing key: Existed: got true, want false")
	}
	m.wants(deleteBucket(ref("bkt")), ozerr.BucketNotEmpty)
	m.removed(removeVersion("bkt", "k", m.must(get("bkt", "k")).GetKey().Key.VersionId))
	m.must(deleteBucket(ref("bkt")))
	for n := range local {
		if m.referenced(n + 1) {
			t.Errorf("block %v is still referenced", n+1)
		} else if !m.deleted()[n+1] {
			t.Errorf("block %v is not among the deleted blocks", n+1)
		}
	}
}

// TestNullVersionOfAPlainBucket: the id `null` works in a bucket that never had versioning.
func TestNullVersionOfAPlainBucket(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "k", nil, block(1, 1)))
	got := m.must(getVersion("bkt", "k", nullVersion)).GetKey().Key
	if got.VersionId != "" {
		t.Errorf("version id: got %q, want none", got.VersionId)
	}
	if !got.Latest {
		t.Error("latest: got false, want true")
	}
	if r := m.removed(removeVersion("bkt", "k", strings.Repeat("0", 32))); r.Existed {
		t.Errorf("%v", r)
	}
	if r := m.removed(removeVersion("bkt", "k", nullVersion)); !r.Existed {
		t.Error("removing the null version: Existed: got false, want true")
	} else if r.VersionId != nullVersion {
		t.Errorf("removing the null version: version id: got %q, want %q", r.VersionId, nullVersion)
	}
	if m.referenced(1) {
		t.Error("the block is still referenced")
	}
	m.must(deleteBucket(ref("bkt")))
}

// TestVersionsInOneEntry: versions of one key in one entry of the log, and in one batch.
func TestVersionsInOneEntry(t *testing.T) {
	m := testMachine(t)
	tx := m.db.Update()
	m.index++
	reqs := []*ompb.Request{
		etag(commit("bkt", "k", nil, block(1, 1)), "a"), setVersions("bkt", enabled),
		etag(commit("bkt", "k", nil, block(2, 1)), "b"), remove("bkt", "k"), etag(commit("bkt", "k", nil, block(3, 1)), "c"),
	}
	var last *ompb.Response
	for _, req := range reqs {
		m.stamp(req)
		if last = Apply(tx, m.index, req); last.Error != nil {
			t.Fatal(last.Error)
		}
	}
	if resp := Apply(tx, m.index, deleteBucket(ref("bkt"))); ozerr.Code(resp.GetError().GetCode()) != ozerr.BucketNotEmpty {
		t.Errorf("%v", resp)
	}
	if err := tx.Commit(m.index, 1); err != nil {
		t.Fatal(err)
	}
	if got := m.versions(&ompb.ListVersions{Ref: ref("bkt")}); got != "k:c* k:- k:b k:a!" {
		t.Error(got)
	}
	wrong := removeVersion("bkt", "k", last.GetKey().Key.VersionId)
	d := wrong.GetDeleteKeys().Keys[0]
	d.Condition, d.IfSerial = &ompb.Condition{IfGeneration: m.index}, last.GetKey().Key.Serial-1
	if r := m.must(wrong).GetDeletes().Results[0]; ozerr.Code(r.GetError().GetCode()) != ozerr.PreconditionFailed {
		t.Errorf("%v", r)
	}
	right := removeVersion("bkt", "k", last.GetKey().Key.VersionId)
	right.GetDeleteKeys().Keys[0].IfSerial = last.GetKey().Key.Serial
	m.removed(right)
}

// TestEmptyingInOneRequest deletes all versions of a key, the newest first, in one request.
func TestEmptyingInOneRequest(t *testing.T) {
	m := testMachine(t)
	m.must(setVersions("bkt", enabled))
	req := remove("bkt")
	for i := range uint64(400) {
		id := m.must(commit("bkt", "k", nil, block(i+1, 1))).GetKey().Key.VersionId
		req.GetDeleteKeys().Keys = append([]*ompb.KeyToDelete{{Key: "k", VersionId: id}}, req.GetDeleteKeys().Keys...)
	}
	m.must(req)
	if len(m.deleted()) != 400 {
		t.Errorf("%d blocks freed", len(m.deleted()))
	}
	m.must(deleteBucket(ref("bkt")))
}

// TestLargeVersionsKeepTheirRows: body and reference rows of a large object stay as they are
// when it is tagged, becomes non-current and current again.
func TestLargeVersionsKeepTheirRows(t *testing.T) {
	m := testMachine(t)
	m.must(setVersions("bkt", enabled))
	large := commit("bkt", "k", nil)
	for i := range uint64(2000) {
		large.GetCommitKey().Blocks = append(large.GetCommitKey().Blocks, block(i+1, 1))
	}
	large.GetCommitKey().Size = 2000
	first := m.must(large).GetKey().Key.VersionId
	size := func(req *ompb.Request) int {
		m.stamp(req)
		m.index++
		tx := m.db.Update()
		if resp := Apply(tx, m.index, req); resp.Error != nil {
			t.Fatal(resp.Error)
		}
		n := tx.Size()
		if err := tx.Commit(m.index, 1); err != nil {
			t.Fatal(err)
		}
		return n
	}
	tag := func(id string) *ompb.Request {
		op := &ompb.SetKeyTags{Ref: ref("bkt"), Key: "k", VersionId: id, Tags: map[string]string{"a": "b"}}
		return &ompb.Request{Op: &ompb.Request_SetKeyTags{SetKeyTags: op}}
	}
	if n := size(tag("")); n > 1000 {
		t.Errorf("a tag wrote %d bytes", n)
	}
	if n := size(commit("bkt", "k", nil)); n > 1000 {
		t.Errorf("a PUT over it wrote %d bytes", n)
	}
	if n := size(tag(first)); n > 1000 {
		t.Errorf("a tag of a version behind wrote %d bytes", n)
	}
	if n := size(remove("bkt", "k")); n > 1000 {
		t.Errorf("a DELETE wrote %d bytes", n)
	}
	for _, v := range m.must(&ompb.Request{Op: &ompb.Request_ListVersions{ListVersions: &ompb.ListVersions{Ref: ref("bkt"), Limit: 2}}}).GetVersions().Versions {
		if n := size(removeVersion("bkt", "k", v.VersionId)); n > 1000 {
			t.Errorf("removing what is in front of it wrote %d bytes", n)
		}
	}
	current := m.must(get("bkt", "k")).GetKey().Key
	wantEqual(t, "current version", current.VersionId, first)
	wantEqual(t, "blocks", len(current.Blocks), 2000)
	wantEqual(t, "tag", current.Meta.GetTags()["a"], "b")
}

// A change of tags or ACL can name a generation. It fails if the key has been written since.
func TestChangeOfOneGeneration(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "k", nil))
	seen := m.must(get("bkt", "k")).GetKey().Key.Generation
	change := func(generation uint64) []*ompb.Request {
		tags := &ompb.SetKeyTags{Ref: ref("bkt"), Key: "k", Tags: map[string]string{"a": "b"}, IfGeneration: generation}
		acl := &ompb.SetKeyACL{Ref: ref("bkt"), Key: "k", Acl: &ompb.ACL{Owner: "o"}, IfGeneration: generation}
		return []*ompb.Request{{Op: &ompb.Request_SetKeyTags{SetKeyTags: tags}}, {Op: &ompb.Request_SetKeyAcl{SetKeyAcl: acl}}}
	}
	for _, req := range append(change(seen), change(0)...) {
		m.must(req)
	}
	m.must(commit("bkt", "k", nil))
	for _, req := range change(seen) {
		m.wants(req, ozerr.PreconditionFailed)
	}
	k := m.must(get("bkt", "k")).GetKey().Key
	if len(k.Meta.GetTags()) > 0 {
		t.Errorf("after the refused changes: tags: got %v, want 0", len(k.Meta.GetTags()))
	}
	if k.Acl != nil {
		t.Errorf("after the refused changes: ACL: got %v, want none", k.Acl)
	}
}

// TestPlainBucketHasPlainRows: in a bucket that never had versioning, a write changes only the row
// of the key and those of its blocks.
func TestPlainBucketHasPlainRows(t *testing.T) {
	m := testMachine(t)
	for range 3 {
		m.must(commit("bkt", "k", nil, block(m.index+10, 1)))
	}
	m.must(remove("bkt", "k"))
	m.must(commit("bkt", "k", nil, block(m.index+10, 1)))
	tx := m.db.View()
	defer tx.Discard()
	n := 0
	for key := range tx.All() {
		n += btoi(key[0] == 'w' || key[0] == 'z')
	}
	if n != 0 {
		t.Errorf("rows of versions: got %v, want 0", n)
	} else if got := table.Keys.Head(tx, table.ObjectKey(1, "k")).GetVersionId(); got != "" {
		t.Errorf("version id of the key: got %q, want none", got)
	}
}

// Versions that are copied from another store keep their dates and ETags.
func TestCopiesKeepDates(t *testing.T) {
	m := testMachine(t)
	m.must(setVersions("bkt", enabled))
	const day = int64(24 * time.Hour)
	put := commit("bkt", "k", nil, block(1, 1))
	put.GetCommitKey().ModifiedNs = 1 * day
	m.must(put)
	gone := remove("bkt", "k")
	gone.GetDeleteKeys().Keys[0].ModifiedNs = 2 * day
	m.removed(gone)
	id, parts := m.upload("k", 1)
	done := complete("bkt", "k", id, parts...)
	done.GetCompleteUpload().ModifiedNs, done.GetCompleteUpload().Etag = 3*day, "theirs-7"
	m.must(done)
	m.must(commit("bkt", "k", nil, block(9, 1)))

	list := m.must(&ompb.Request{Op: &ompb.Request_ListVersions{ListVersions: &ompb.ListVersions{Ref: ref("bkt")}}}).GetVersions().Versions
	if len(list) != 4 {
		t.Fatal(list)
	}
	for i, want := range []int64{list[0].ModifiedNs, 3 * day, 2 * day, 1 * day} {
		if list[i].ModifiedNs != want {
			t.Errorf("date of version %v: got %v, want %v", i, list[i].ModifiedNs, want)
		}
		if want == 0 {
			t.Errorf("version %v has no date, want one", i)
		}
	}
	if list[1].Etag != "theirs-7" {
		t.Errorf("ETag %s", list[1].Etag)
	}
}
