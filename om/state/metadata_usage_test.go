package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func longKey(n int) string { return fmt.Sprintf("%01024d", n) }

func (m *machine) bytesOfRows() (n int) {
	tx, end := m.view()
	defer end()
	for key, value := range tx.All() {
		n += len(key) + len(value)
	}
	return n
}

// quotaMachine returns a machine whose bucket has versions, a quota of 1 MiB, and the object "tiny" of 1,000 blocks.
func quotaMachine(t *testing.T) *machine {
	m := undoMachine(t)
	m.must(ompb.New(&ompb.SetQuota{Of: &ompb.UsageScope{Scope: &ompb.UsageScope_User{User: "alice"}}, Bytes: new(uint64(1 << 20))}))
	m.must(ompb.New(&ompb.SetBucket{Ref: ref("bkt"), Change: &ompb.SetBucket_Versioning{Versioning: enabled}}))
	var blocks []*commonpb.Block
	for id := range uint64(1000) {
		blocks = append(blocks, block(id+1, 1))
	}
	m.must(commit("bkt", "tiny", nil, blocks...))
	return m
}

// untilRefused sends requests until a quota refuses one, and returns how many have succeeded.
func (m *machine) untilRefused(most int, request func(n int) *ompb.Request) int {
	m.t.Helper()
	for n := range most {
		resp := m.do(request(n))
		if results := resp.GetDeletes().GetResults(); len(results) > 0 {
			resp.Error = results[0].Error
		}
		if ozerr.Code(resp.Error.GetCode()) == ozerr.QuotaExceeded {
			return n
		}
	}
	m.t.Fatalf("no quota has refused one of %d requests", most)
	return most
}

func TestQuotaBoundsMetadata(t *testing.T) {
	testenv.Medium(t)
	m := quotaMachine(t)
	id := m.must(createUpload("bkt", longKey(-1))).GetUpload().UploadId
	m.must(part("bkt", longKey(-1), id, 1, md5Hex(), block(2000, 1)))
	copies := m.untilRefused(30, func(n int) *ompb.Request { return copyOf("bkt", "tiny", "bkt", longKey(n)) })
	m.untilRefused(1000, func(n int) *ompb.Request { return createUpload("bkt", longKey(n)) })
	m.untilRefused(10, func(n int) *ompb.Request { return commit("bkt", fmt.Sprint("empty", n), nil) })
	m.untilRefused(2, func(n int) *ompb.Request { return remove("bkt", fmt.Sprint("missing", n)) })
	m.untilRefused(2, func(n int) *ompb.Request { return part("bkt", longKey(-1), id, uint32(n+2), md5Hex()) })
	tags := map[string]string{"a": strings.Repeat("b", 256)}
	m.wants(ompb.New(&ompb.SetKeyTags{Ref: ref("bkt"), Key: "tiny", Tags: tags}), ozerr.QuotaExceeded)
	if n := m.bytesOfRows(); n < 15<<20 || n > 18<<20 {
		t.Errorf("with a quota of 1 MiB, the rows have %v bytes, want 15 to 18 MiB", n)
	}

	// What has begun can finish, and deletions free space.
	m.must(complete("bkt", longKey(-1), id, &ompb.Part{Number: 1, Etag: md5Hex()}))
	for n := range 2 {
		keys := []*ompb.KeyToDelete{{Key: longKey(n)}, {Key: longKey(n), VersionId: m.lookUp(longKey(n), nil, true).VersionId}}
		for _, result := range m.must(ompb.New(&ompb.DeleteKeys{Ref: ref("bkt"), Keys: keys})).GetDeletes().Results {
			if result.Error != nil {
				t.Fatal(result.Error)
			}
		}
	}
	m.must(copyOf("bkt", "tiny", "bkt", longKey(copies)))
}

func TestMetadataFromBeforeAnUpgradeIsNotSubtracted(t *testing.T) {
	m := testMachineAtLevel(t, ompb.MetadataLevel-1)
	counted := func() uint64 {
		return m.must(ompb.New(&ompb.GetUsage{Of: &ompb.UsageScope{Scope: &ompb.UsageScope_User{User: "alice"}}})).GetUsage().MetadataBytes
	}
	m.must(commit("bkt", "k", nil, block(1, 1)))
	id := m.must(createUpload("bkt", "u")).GetUpload().UploadId
	m.must(part("bkt", "u", id, 1, md5Hex(), block(2, 1)))
	before := counted()
	m.must(ompb.New(&ompb.SetFeatureLevel{Level: ompb.MetadataLevel}))
	m.must(appendAt("bkt", "k", 1, block(3, 1)))
	m.must(complete("bkt", "u", id, &ompb.Part{Number: 1, Etag: md5Hex()}))
	during := counted()
	m.must(remove("bkt", "k", "u"))
	wantEqual(t, "bytes of metadata before the upgrade", before, 0)
	if during == 0 {
		t.Error("no metadata is counted after the upgrade")
	}
	wantEqual(t, "bytes of metadata in the empty bucket", counted(), 0)
}

func TestNoQuotaRefusesFewerGrantsOrTags(t *testing.T) {
	testenv.Medium(t)
	setACL := func(acl *ompb.ACL) *ompb.Request {
		req := ompb.New(&ompb.SetKeyACL{Ref: ref("bkt"), Key: "tiny", Acl: acl})
		req.AccessKey = "AKIA1" // so that the version keeps its former ACL
		return req
	}
	setTags := func(tags map[string]string) *ompb.Request {
		return ompb.New(&ompb.SetKeyTags{Ref: ref("bkt"), Key: "tiny", Tags: tags})
	}
	open := &ompb.ACL{Grants: []*ompb.Grant{{Permission: "READ"}}}
	m := testMachineAtLevel(t, ompb.RestrictionsExemptLevel-1)
	var blocks []*commonpb.Block
	for id := range uint64(1000) {
		blocks = append(blocks, block(id+1, 1))
	}
	m.must(commit("bkt", "tiny", nil, blocks...))
	m.must(setACL(open))
	m.must(setTags(map[string]string{"public": "yes", "team": "a"}))
	for n := range 17 { // each copy has more than 1 MiB of metadata
		m.must(copyOf("bkt", "tiny", "bkt", longKey(n)))
	}
	alice := &ompb.UsageScope{Scope: &ompb.UsageScope_User{User: "alice"}}
	m.must(ompb.New(&ompb.SetQuota{Of: alice, Bytes: new(uint64(1))}))
	m.wants(setACL(nil), ozerr.QuotaExceeded) // as in the logs of level 2

	m.must(ompb.New(&ompb.SetFeatureLevel{Level: ompb.RestrictionsExemptLevel}))
	m.must(setACL(nil))
	m.must(setTags(map[string]string{"team": "a"}))
	m.must(setTags(nil))
	m.wants(setACL(open), ozerr.QuotaExceeded)
	m.wants(setTags(map[string]string{"public": "yes"}), ozerr.QuotaExceeded)
}
