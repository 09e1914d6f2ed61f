package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An import may replace or delete what is marked as imported, so no work of a client may have that mark.
func TestWorkOfAClientIsNotImported(t *testing.T) {
	for name, c := range map[string]struct {
		change *ompb.Request
		key    string
	}{
		"append": {appendAt("bkt", "k", 1, block(2, 2)), "k"},
		"rename": {rename("bkt", "k", "other"), "other"},
		"copy":   {copyOf("bkt", "k", "bkt", "other"), "other"},
		"marker": {remove("bkt", "k"), "k"},
	} {
		m := undoMachine(t)
		if name == "marker" {
			m.must(setVersions("bkt", enabled))
		}
		m.must(copied{date: 5, local: 1}.request())
		m.must(c.change)
		list := m.must(listVersions(&ompb.ListVersions{Ref: ref("bkt"), Prefix: c.key, Metadata: true}))
		if v := list.GetVersions().Versions[0]; v.Imported {
			t.Errorf("%s: %v", name, v)
		}
	}
}

func TestOtherSiteCannotBringBackAVersionWhoseDeletionIsUnsent(t *testing.T) {
	m := versionedMachine(t)
	m.replicate("bkt", true)
	foreign := copied{id: "3f0c7a0e-6f0e-4d3c-9a53-2f1f4a1b8c77", date: 5, local: 2}
	m.must(foreign.request())
	for _, id := range []string{foreign.id, m.putAs("app", 1)} {
		m.removed(removeVersion("bkt", "k", id))
		req := copied{id: versionid.Dashed(id), date: 5, local: 3}.request()
		req.Replica, req.Replicated = true, true
		m.wants(req, ozerr.PreconditionFailed)
	}
}

func (m *machine) replicateWithoutVersionDeletions(versions bool) *site {
	s := m.replicate("bkt", versions)
	m.must(changeTargets("bkt", &ompb.ChangeTargets{Change: &ompb.ChangeTargets_Rules_{Rules: &ompb.ChangeTargets_Rules{
		Document: []byte("rules"), Rules: []*ompb.ReplicationRule{{Target: s.target.Id, DeleteMarkers: true}},
	}}}))
	return s
}

func TestUncoveredObjectReachesATargetThatGetsNoDeletionsOfVersions(t *testing.T) {
	m := versionedMachine(t)
	s := m.replicateWithoutVersionDeletions(false)
	wantCopies := func(n int) {
		t.Helper()
		s.receive(m, false, 0, func() bool { return false })
		if len(s.copies) != n {
			t.Fatalf("the target has %v, want %d objects", s.copies, n)
		}
	}
	id := m.putAs("app", 1)
	wantCopies(1)
	marker := m.removed(remove("bkt", "k")).VersionId
	wantCopies(0)
	m.removed(removeVersion("bkt", "k", marker))
	wantCopies(1)
	m.removed(removeVersion("bkt", "k", id))
	wantCopies(1)
}

func TestOrderOfAVersionIsNotASecondID(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	alias := orderOf(m.must(get("bkt", "k")).GetKey().Key).versionID()
	m.must(setVersions("bkt", enabled))
	m.put("bkt", "k", 2)
	m.wants(getVersion("bkt", "k", alias), ozerr.VersionNotFound)
}

func TestPagesOfUploadsEndWithinAKey(t *testing.T) {
	m := testMachine(t)
	for _, key := range []string{"a", "a", "a", "b/1", "b/1", "c"} {
		m.must(createUpload("bkt", key))
	}
	for delimiter, want := range map[string]int{"": 6, "/": 5} {
		r, entries := &ompb.ListUploads{Ref: ref("bkt"), Delimiter: delimiter, Limit: 1}, 0
		for more := true; more && entries <= want; {
			page := m.must(ompb.New(r)).GetUploads()
			entries += len(page.Uploads) + len(page.CommonPrefixes)
			more, r.AfterKey, r.AfterUploadId = page.Truncated, page.NextKey, page.NextUploadId
		}
		if entries != want {
			t.Errorf("delimiter %q: %d entries, want %d", delimiter, entries, want)
		}
	}
}

func TestCompletionIsRepeatedOnlyForTheSameParts(t *testing.T) {
	m := testMachine(t)
	id, parts := m.upload("k", 10)
	m.must(complete("bkt", "k", id, parts...))
	m.must(complete("bkt", "k", id, parts...))
	for _, other := range []*ompb.Part{{Number: parts[0].Number, Etag: md5Hex("x")}, {Number: 9, Etag: parts[0].Etag}} {
		m.wants(complete("bkt", "k", id, other), ozerr.NoSuchUpload)
	}
}

func TestTokensOfRenamesBelongToTheirUser(t *testing.T) {
	m := testMachine(t)
	for i, user := range []string{"alice", "bob"} {
		m.put("bkt", "k", uint64(i+1))
		req := ompb.New(&ompb.RenameKey{Ref: ref("bkt"), Key: "k", To: "to", Replace: true, Token: "1"})
		req.User = user
		m.must(req)
	}
	m.wantKeys("bkt", nil, "to 2")
}

// A deletion is repeated after a new upload, and must not delete that upload.
func TestLateRepetitionIsNeverExecuted(t *testing.T) {
	for _, sequence := range []uint64{2, denseRun, denseRun + 10} {
		m := testMachine(t)
		deletion := func(key string, sequence, ackedBelow uint64) *ompb.Request {
			req := remove("bkt", key)
			req.ClientId, req.Sequence, req.AckedBelow = "client", sequence, ackedBelow
			return req
		}
		m.must(deletion("other", 1, 0))
		m.must(deletion("k", sequence, 0))
		m.must(ompb.New(&ompb.PruneResults{BeforeNs: m.now}))
		m.put("bkt", "k", 1)
		m.must(deletion("other", sequence+1, sequence))
		m.must(deletion("k", sequence, 0))
		m.must(deletion("other", sequence+2, sequence+1))
		m.wants(deletion("k", sequence, 0), ozerr.InvalidRequest)
		m.wantKeys("bkt", nil, "k 1")
	}
}
