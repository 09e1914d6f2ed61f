package state

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/partsums"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/precondition"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestKeyNames(t *testing.T) {
	m := testMachine(t)
	local := uint64(10)
	for _, key := range []string{"a/../b", "//", "/", "\x00", "é", strings.Repeat("k", 1024), "a b+c%"} {
		local++
		m.must(commit("bkt", key, nil, block(local, 1)))
		if got := m.must(get("bkt", key)).GetKey().Key; got.Key != key {
			t.Errorf("key: got %q, want %q", got.Key, key)
		} else if got.Blocks[0].Id.Local != local {
			t.Errorf("block of %q: got %v, want %v", key, got.Blocks[0].Id.Local, local)
		}
	}
	for _, key := range []string{"", "\xff", strings.Repeat("k", 1025)} {
		m.wants(commit("bkt", key, nil), ozerr.InvalidKeyName)
	}
}

func TestMetadataHasALimit(t *testing.T) {
	huge := commit("bkt", "k", nil)
	huge.GetCommitKey().Meta = &ompb.KeyMeta{Metadata: map[string]string{"a": strings.Repeat("x", maxMeta)}}
	testMachine(t).wants(huge, ozerr.InvalidArgument)
}

func TestConditions(t *testing.T) {
	const day = int64(24 * 3600 * 1e9)
	cur := &ompb.KeyInfo{Etag: "e", ModifiedNs: 10*day + 5, Generation: 7}
	tests := []struct {
		name          string
		cond          *ompb.Condition
		onCur, onNone ozerr.Code
	}{
		{"none", nil, "", ""},
		{"if-match", &ompb.Condition{IfMatch: []string{"x", "e"}}, "", ozerr.KeyNotFound},
		{"if-match other", &ompb.Condition{IfMatch: []string{"x"}}, ozerr.PreconditionFailed, ozerr.KeyNotFound},
		{"if-match any", &ompb.Condition{IfMatch: []string{"*"}}, "", ozerr.KeyNotFound},
		{"if-none-match any", &ompb.Condition{IfNoneMatch: []string{"*"}}, ozerr.PreconditionFailed, ""},
		{"if-none-match", &ompb.Condition{IfNoneMatch: []string{"e"}}, ozerr.PreconditionFailed, ""},
		{"if-none-match other", &ompb.Condition{IfNoneMatch: []string{"x"}}, "", ""},
		{"modified", &ompb.Condition{IfModifiedSinceNs: 9 * day}, "", ""},
		{"not modified in that second", &ompb.Condition{IfModifiedSinceNs: 10 * day}, ozerr.PreconditionFailed, ""},
		{"unmodified in that second", &ompb.Condition{IfUnmodifiedSinceNs: 10 * day}, "", ""},
		{"not unmodified", &ompb.Condition{IfUnmodifiedSinceNs: 9 * day}, ozerr.PreconditionFailed, ""},
		{"if-match hides unmodified", &ompb.Condition{IfMatch: []string{"e"}, IfUnmodifiedSinceNs: 9 * day}, "", ozerr.KeyNotFound},
		{"if-none-match hides modified", &ompb.Condition{IfNoneMatch: []string{"x"}, IfModifiedSinceNs: 11 * day}, "", ""},
		{"generation", &ompb.Condition{IfGeneration: 7}, "", ozerr.KeyNotFound},
		{"other generation", &ompb.Condition{IfGeneration: 8}, ozerr.PreconditionFailed, ozerr.KeyNotFound},
	}
	for _, tt := range tests {
		if got := ozerr.CodeOf(precondition.Check(tt.cond, cur)); got != tt.onCur {
			t.Errorf("%s: %q on a key", tt.name, got)
		}
		if got := ozerr.CodeOf(precondition.Check(tt.cond, nil)); got != tt.onNone {
			t.Errorf("%s: %q without", tt.name, got)
		}
	}
}

func TestDeleteKeysOneByOne(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "a", nil, block(1, 1)))
	m.must(commit("bkt", "b", nil, block(2, 1)))
	req := remove("bkt", "a", "missing", "b", "gone", "\xff")
	keys := req.GetDeleteKeys().Keys
	keys[2].Condition = &ompb.Condition{IfMatch: []string{"other"}}
	keys[3].MustExist = true
	got := m.must(req).GetDeletes().Results
	want := []ozerr.Code{"", "", ozerr.PreconditionFailed, ozerr.KeyNotFound, ozerr.InvalidKeyName}
	for i, r := range got {
		if ozerr.Code(r.GetError().GetCode()) != want[i] {
			t.Errorf("%d: %v", i, r)
		}
	}
	for i, existed := range []bool{true, false, true} {
		if got[i].Existed != existed {
			t.Errorf("key %d existed: %v, want %v", i, got[i].Existed, existed)
		}
	}
}

func TestLargeObjectRows(t *testing.T) {
	m := testMachine(t)
	var blocks []*commonpb.Block
	for i := range uint64(2000) {
		blocks = append(blocks, block(100+i, 1))
	}
	m.must(commit("bkt", "big", nil, blocks...))
	m.must(rename("bkt", "big", "moved"))
	m.must(copyOf("bkt", "moved", "bkt", "copy"))
	m.must(remove("bkt", "moved"))
	got := m.must(get("bkt", "copy")).GetKey().Key
	if len(got.Blocks) != 2000 {
		t.Fatalf("blocks of the copy: got %v, want 2000", len(got.Blocks))
	}
	if got.Blocks[1999].Id.Local != 2099 {
		t.Fatalf("last block of the copy: got %v, want 2099", got.Blocks[1999].Id.Local)
	}
	m.must(remove("bkt", "copy"))
	if n := len(m.deleted()); n != 2000 {
		t.Errorf("%d deleted rows", n)
	}
	m.must(deleteBucket(ref("bkt")))
}

// upload creates an upload with parts of these sizes. It returns the id and the part list for
// CompleteUpload.
func (m *machine) upload(key string, sizes ...uint64) (string, []*ompb.Part) {
	id := m.must(createUpload("bkt", key)).GetUpload().UploadId
	var list []*ompb.Part
	for i, size := range sizes {
		p := part("bkt", key, id, uint32(i+1), md5Hex(key, fmt.Sprint(i)), block(m.index+1_000_000, size))
		m.must(p)
		list = append(list, &ompb.Part{Number: uint32(i + 1), Etag: p.GetCommitPart().Etag})
	}
	return id, list
}

func TestMultipartETag(t *testing.T) {
	// md5("a"), md5("b"); echo -n | md5sum of the two binary digests.
	got, err := partsums.ExtendETag(&ompb.Appends{}, &ompb.Part{Etag: md5Hex("a")}, &ompb.Part{Etag: md5Hex("b")})
	want := md5Hex("\x0c\xc1\x75\xb9\xc0\xf1\xb6\xa8\x31\xc3\x99\xe2\x69\x77\x26\x61", "\x92\xeb\x5f\xfe\xe6\xae\x2f\xec\x3a\xd7\x1c\x77\x75\x31\x57\x8f") + "-2"
	if got != want {
		t.Errorf("ETag: got %q, want %q", got, want)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestCompleteChecksums(t *testing.T) {
	m := testMachine(t)
	id := m.must(&ompb.Request{Op: &ompb.Request_CreateUpload{CreateUpload: &ompb.CreateUpload{
		Ref: ref("bkt"), Key: "k", ChecksumAlgorithm: "CRC32",
	}}}).GetUpload().UploadId
	value := base64.StdEncoding.EncodeToString([]byte{1, 2, 3, 4})
	p := part("bkt", "k", id, 1, md5Hex("1"), block(1, 10))
	p.GetCommitPart().Checksums = []*ompb.Checksum{{Algorithm: "CRC32", Value: value}}
	m.must(p)
	do := func(partSum, whole string) *ompb.Request {
		req := complete("bkt", "k", id, &ompb.Part{Number: 1, Etag: md5Hex("1")})
		op := req.GetCompleteUpload()
		if partSum != "" {
			op.Parts[0].Checksums = []*ompb.Checksum{{Algorithm: "CRC32", Value: partSum}}
		}
		if whole != "" {
			op.Checksums = []*ompb.Checksum{{Algorithm: "CRC32", Value: whole}}
		}
		return req
	}
	m.wants(do("AAAAAA==", ""), ozerr.InvalidPart)
	m.wants(do(value, "AAAAAA=="), ozerr.BadDigest)
	want := base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte{1, 2, 3, 4})))
	got := m.must(do(value, want)).GetKey().Key.Checksums
	mustHaveLen(t, "checksums", got, 1)
	wantEqual(t, "checksum", got[0].Value, want+"-1")
	wantEqual(t, "type of the checksum", got[0].Type, partsums.Composite)
	m.wants(&ompb.Request{Op: &ompb.Request_CreateUpload{CreateUpload: &ompb.CreateUpload{
		Ref: ref("bkt"), Key: "k", ChecksumAlgorithm: "SHA256", ChecksumType: partsums.FullObject,
	}}}, ozerr.InvalidRequest)
}

func TestListPartsAndUploads(t *testing.T) {
	m := testMachine(t)
	id, _ := m.upload("a/1", 1, 2, 3, 4)
	got := m.must(&ompb.Request{Op: &ompb.Request_ListParts{ListParts: &ompb.ListParts{Ref: ref("bkt"), Key: "a/1", UploadId: id, After: 1, Limit: 2}}}).GetParts()
	mustHaveLen(t, "parts", got.Parts, 2)
	wantEqual(t, "number of the first part", got.Parts[0].Number, 2)
	wantEqual(t, "the parts are truncated", got.Truncated, true)
	wantEqual(t, "key of the upload", got.Upload.Key, "a/1")
	if blocks := got.Parts[0].Blocks; blocks != nil {
		t.Errorf("a listed part has the blocks %v, want none", blocks)
	}
	ids := map[string]string{id: "a/1"}
	for _, key := range []string{"a/1", "a/2", "b", "b\x00", "b\x00c", "c"} {
		other, _ := m.upload(key)
		ids[other] = key
	}
	// List all uploads in pages of one, ordered by key and then by initiation.
	var keys []string
	r := &ompb.ListUploads{Ref: ref("bkt"), Limit: 1}
	for {
		l := m.must(&ompb.Request{Op: &ompb.Request_ListUploads{ListUploads: r}}).GetUploads()
		for _, u := range l.Uploads {
			if ids[u.UploadId] != u.Key {
				t.Fatalf("%v", u)
			}
			keys = append(keys, u.Key)
		}
		if !l.Truncated {
			break
		}
		r.AfterKey, r.AfterUploadId = l.NextKey, l.NextUploadId
	}
	if want := []string{"a/1", "a/1", "a/2", "b", "b\x00", "b\x00c", "c"}; !slices.Equal(keys, want) {
		t.Errorf("%q", keys)
	}
	l := m.must(&ompb.Request{Op: &ompb.Request_ListUploads{ListUploads: &ompb.ListUploads{Ref: ref("bkt"), Delimiter: "/", Limit: 2}}}).GetUploads()
	if want := []string{"a/"}; !slices.Equal(l.CommonPrefixes, want) {
		t.Errorf("common prefixes %q, want %q", l.CommonPrefixes, want)
	}
	mustHaveLen(t, "uploads", l.Uploads, 1)
	wantEqual(t, "key after the common prefix", l.Uploads[0].Key, "b")
	wantEqual(t, "the uploads are truncated", l.Truncated, true)
	l = m.must(&ompb.Request{Op: &ompb.Request_ListUploads{ListUploads: &ompb.ListUploads{Ref: ref("bkt"), Delimiter: "/", AfterKey: "a/", Prefix: ""}}}).GetUploads()
	if len(l.CommonPrefixes) != 0 {
		t.Errorf("common prefixes: got %v, want 0", len(l.CommonPrefixes))
	}
	if len(l.Uploads) != 4 {
		t.Errorf("uploads: got %v, want 4", len(l.Uploads))
	}
}

func TestPrune(t *testing.T) {
	m := testMachine(t)
	id, list := m.upload("k", 3)
	done := complete("bkt", "k", id, list...)
	done.ClientId, done.Sequence = "c", 1
	first := m.must(done)
	if again := m.must(proto.Clone(done).(*ompb.Request)); !proto.Equal(again, first) {
		t.Errorf("%v, first %v", again, first)
	}
	prune := func(before int64) {
		m.must(&ompb.Request{Op: &ompb.Request_PruneResults{PruneResults: &ompb.PruneResults{BeforeNs: before}}})
	}
	prune(m.now - 1_000_000_000_000)
	m.must(proto.Clone(done).(*ompb.Request))
	prune(m.now + 1)
	m.wants(proto.Clone(done).(*ompb.Request), ozerr.NoSuchUpload)
}

func TestAcknowledgedResultsAreForgotten(t *testing.T) {
	m := testMachine(t)
	for seq := range uint64(10) {
		req := createUpload("bkt", "k")
		req.ClientId, req.Sequence, req.AckedBelow = "c", seq, seq
		m.must(req)
	}
	old := createUpload("bkt", "k")
	old.ClientId, old.Sequence = "c", 3
	m.wants(old, ozerr.InvalidRequest)
}

// A request whose answer was removed must not be executed again, however many answers are removed
// at once. The blocks of a refused object may already be deleted.
func TestForgottenRefusalIsNotExecuted(t *testing.T) {
	m := testMachine(t)
	named := func(req *ompb.Request, seq, acked uint64) *ompb.Request {
		req.ClientId, req.Sequence, req.AckedBelow = "c", seq, acked
		return req
	}
	m.must(commit("bkt", "k", nil, block(1, 10)))
	refused := named(commit("bkt", "k", &ompb.Condition{IfNoneMatch: []string{"*"}}, block(2, 10)), 10, 1)
	m.wants(proto.CloneOf(refused), ozerr.PreconditionFailed)
	for seq := uint64(11); seq < 11+pruneBatch; seq++ { // while request 1 is delayed
		m.must(named(createUpload("bkt", "u"), seq, 1))
	}
	m.must(named(createUpload("bkt", "u"), 11+pruneBatch, 11+pruneBatch))
	m.must(remove("bkt", "k"))
	m.wants(refused, ozerr.InvalidRequest)
}

func TestUnknownOperationPanics(t *testing.T) {
	m := testMachine(t)
	defer func() {
		if recover() == nil {
			t.Error("Apply did not panic for an unknown operation")
		}
	}()
	tx := m.db.Update()
	defer tx.Discard()
	Apply(tx, m.index+1, &ompb.Request{})
}

// TestEveryOperationHasAHandler runs each request type, empty, as its kind in om.proto says.
func TestEveryOperationHasAHandler(t *testing.T) {
	m := testMachine(t)
	fields := (&ompb.Request{}).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range fields.Len() {
		req, field := &ompb.Request{}, fields.Get(i)
		req.ProtoReflect().Set(field, req.ProtoReflect().NewField(field))
		switch op := req.Operation(); {
		case op.Logged():
			m.do(req) // panics without a handler
		case op.Kind == ompb.Operation_READ:
			if resp := m.do(req); strings.Contains(resp.GetError().GetMessage(), "does not read metadata") {
				t.Errorf("%s is declared as a read, but has no handler", field.Name())
			}
		}
	}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
