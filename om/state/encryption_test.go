package state

import (
	"encoding/hex"
	"math"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func sealedBy(kind, salt string) *ompb.Encryption {
	return &ompb.Encryption{Kind: kind, Chunk: 1000, Overhead: 16, Salt: []byte(salt), WrappedKey: []byte("wrapped under " + kind)}
}

func TestStoredSize(t *testing.T) {
	for size, want := range map[uint64]uint64{
		0: 0, 1: 17, 999: 1015, 1000: 1016, 1001: 1033, 2000: 2032, math.MaxUint64: math.MaxUint64, math.MaxUint64 - 16: math.MaxUint64,
	} {
		if got := storedSize(sealedBy("SSE-C", ""), size); got != want {
			t.Errorf("storedSize(%d) = %d, want %d", size, got, want)
		}
		if got := storedSize(nil, size); got != size {
			t.Errorf("not encrypted: storedSize(%d) = %d", size, got)
		}
	}
}

func TestStoredSizeOfTheLargest(t *testing.T) {
	e := &ompb.Encryption{Chunk: 1, Overhead: maxCipherOverhead}
	for _, size := range []uint64{maxCipherSize, maxCipherSize + 1, 1 << 52, 1 << 56} {
		if got := storedSize(e, size); got != math.MaxUint64 && got/maxCipherOverhead < size {
			t.Errorf("storedSize(%d) = %d: an overflow", size, got)
		}
	}
}

func commitSealed(key string, e *ompb.Encryption, size uint64, blocks ...*commonpb.Block) *ompb.Request {
	req := commit("bkt", key, nil, blocks...)
	req.GetCommitKey().Encryption, req.GetCommitKey().Size = e, size
	return req
}

// The blocks of an encrypted object have the encrypted size, its row the plain size.
func TestEncryptedKey(t *testing.T) {
	m := testMachine(t)
	e := sealedBy("SSE-S3", "salt")
	for name, req := range map[string]*ompb.Request{
		"plain size of the blocks": commitSealed("k", e, 1516, block(1, 1516)),
		"one byte less":            commitSealed("k", e, 1500, block(1, 1531)),
		"one byte more":            commitSealed("k", e, 1500, block(1, 1533)),
		"no chunk":                 commitSealed("k", &ompb.Encryption{Kind: "SSE-C"}, 0),
		"no kind":                  commitSealed("k", &ompb.Encryption{Chunk: 1}, 0),
		"huge chunk":               commitSealed("k", &ompb.Encryption{Kind: "SSE-C", Chunk: maxCipherChunk + 1}, 0),
		"huge overhead":            commitSealed("k", &ompb.Encryption{Kind: "SSE-C", Chunk: 1, Overhead: math.MaxUint32}, 0),
		"long salt":                commitSealed("k", &ompb.Encryption{Kind: "SSE-C", Chunk: 1, Salt: make([]byte, maxSalt+1)}, 0),
		"overflow":                 commitSealed("k", e, math.MaxUint64-1000, block(1, 16)),
	} {
		if resp := m.do(req); ozerr.Code(resp.GetError().GetCode()) != ozerr.InvalidRequest {
			t.Errorf("%s: %v", name, resp)
		}
	}
	for _, resp := range []*ompb.Response{
		m.must(commitSealed("k", e, 1500, block(1, 1532))), m.must(get("bkt", "k")),
	} {
		k := resp.GetKey().GetKey()
		if k.Size != 1500 {
			t.Errorf("size: got %v, want 1500", k.Size)
		}
		if !proto.Equal(k.Encryption, e) {
			t.Errorf("encryption: got %v, want %v", k.Encryption, e)
		}
	}
	m.must(commitSealed("empty", e, 0))
}

// A copy keeps the encryption of the source, or has the same data key wrapped by another key.
func TestEncryptedCopy(t *testing.T) {
	m := testMachine(t)
	e := sealedBy("SSE-C", "salt")
	generation := m.must(commitSealed("k", e, 1000, block(1, 1016))).GetKey().GetKey().GetGeneration()
	m.must(commit("bkt", "plain", nil, block(2, 1016)))

	m.must(copyOf("bkt", "k", "bkt", "same"))
	if k := m.must(get("bkt", "same")).GetKey().GetKey(); k.Size != 1000 {
		t.Errorf("copied: size: got %v, want 1000", k.Size)
	} else if !proto.Equal(k.Encryption, e) {
		t.Errorf("copied: encryption: got %v, want %v", k.Encryption, e)
	}
	rewrap := func(from string, e *ompb.Encryption, generation uint64) *ompb.Request {
		req := copyOf("bkt", from, "bkt", "other")
		req.GetCopyKey().Encryption = e
		if generation != 0 {
			req.GetCopyKey().SourceCondition = &ompb.Condition{IfGeneration: generation}
		}
		return req
	}
	anew := sealedBy("SSE-S3", "salt")
	m.wants(rewrap("k", anew, 0), ozerr.InvalidRequest)
	m.wants(rewrap("k", anew, generation+1), ozerr.PreconditionFailed)
	m.wants(rewrap("k", sealedBy("SSE-S3", "other salt"), generation), ozerr.InvalidRequest)
	m.wants(rewrap("plain", anew, generation+1), ozerr.InvalidRequest)
	m.must(rewrap("k", anew, generation))
	if k := m.must(get("bkt", "other")).GetKey().GetKey(); k.Size != 1000 {
		t.Errorf("wrapped anew: size: got %v, want 1000", k.Size)
	} else if !proto.Equal(k.Encryption, anew) {
		t.Errorf("wrapped anew: encryption: got %v, want %v", k.Encryption, anew)
	}
}

// Each part is encrypted separately, with its own salt. Parts cannot share blocks.
func TestEncryptedUpload(t *testing.T) {
	m := testMachine(t)
	e := sealedBy("SSE-C", "")
	req := createUpload("bkt", "k")
	req.GetCreateUpload().Encryption = e
	up := m.must(req).GetUpload()
	if !proto.Equal(up.Encryption, e) {
		t.Errorf("the upload: %v", up)
	}
	sealed := func(id string, number uint32, size uint64, salt string, blocks ...*commonpb.Block) *ompb.Request {
		req := part("bkt", "k", id, number, md5Hex("part"), blocks...)
		req.GetCommitPart().Size, req.GetCommitPart().Salt = size, []byte(salt)
		return req
	}
	const big = MinPartSize
	stored := storedSize(e, big)
	m.wants(sealed(up.UploadId, 1, big, "s1", block(1, big)), ozerr.InvalidRequest)
	m.wants(sealed(up.UploadId, 1, big, "", block(1, stored)), ozerr.InvalidRequest)
	if p := m.must(sealed(up.UploadId, 1, big, "s1", block(1, stored))).GetPart(); string(p.Salt) != "s1" {
		t.Errorf("the part: %v", p)
	}
	m.must(sealed(up.UploadId, 2, 1001, "s2", block(2, 1033)))
	m.wants(sealed(up.UploadId, 3, big, "s3", block(1, stored)), ozerr.InvalidRequest) // another part's

	listed := m.must(&ompb.Request{Op: &ompb.Request_ListParts{ListParts: &ompb.ListParts{Ref: ref("bkt"), Key: "k", UploadId: up.UploadId}}}).GetParts()
	if !proto.Equal(listed.GetUpload().GetEncryption(), e) {
		t.Errorf("encryption of the listed upload: got %v, want %v", listed.GetUpload().GetEncryption(), e)
	}
	if len(listed.GetParts()) != 2 {
		t.Errorf("listed parts: got %v, want 2", len(listed.GetParts()))
	}
	m.must(complete("bkt", "k", up.UploadId, &ompb.Part{Number: 1, Etag: md5Hex("part")}, &ompb.Part{Number: 2, Etag: md5Hex("part")}))
	k := m.must(get("bkt", "k")).GetKey().GetKey()
	wantEqual(t, "size", k.Size, big+1001)
	if !proto.Equal(k.Encryption, e) {
		t.Errorf("encryption: got %v, want %v", k.Encryption, e)
	}
	mustHaveLen(t, "parts", k.Parts, 2)
	wantEqual(t, "salt of part 1", string(k.Parts[0].Salt), "s1")
	wantEqual(t, "salt of part 2", string(k.Parts[1].Salt), "s2")

	open := m.must(createUpload("bkt", "k")).GetUpload().GetUploadId()
	m.wants(sealed(open, 1, 1000, "s", block(9, 1000)), ozerr.InvalidRequest)
	m.must(sealed(open, 1, 1000, "", block(9, 1000)))
}

// Once a bucket has default encryption, it rejects plain data, also in uploads that have already begun. Existing
// objects are not affected.
func TestEncryptionRequired(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "before", nil, block(1, 10)))
	m.must(commitSealed("sealed", sealedBy("SSE-S3", "s"), 10, block(2, 26)))
	begun := m.must(createUpload("bkt", "begun")).GetUpload().GetUploadId()
	m.must(part("bkt", "begun", begun, 1, md5Hex("p"), block(5, 10)))
	m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_Encryption{Encryption: &ompb.DefaultEncryption{Algorithm: "AES256"}}}))

	m.wants(commit("bkt", "k", nil, block(3, 10)), ozerr.EncryptionRequired)
	m.wants(copyOf("bkt", "before", "bkt", "k"), ozerr.EncryptionRequired)
	m.wants(createUpload("bkt", "k"), ozerr.EncryptionRequired)
	m.must(commitSealed("k", sealedBy("SSE-C", "s"), 10, block(4, 26)))
	m.must(copyOf("bkt", "sealed", "bkt", "k"))
	m.wants(part("bkt", "begun", begun, 2, md5Hex("p"), block(7, 10)), ozerr.InvalidRequest)
	m.wants(complete("bkt", "begun", begun, &ompb.Part{Number: 1, Etag: md5Hex("p")}), ozerr.InvalidRequest)
	m.must(get("bkt", "before"))

	m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_Encryption{Encryption: &ompb.DefaultEncryption{}}}))
	m.must(commit("bkt", "k", nil, block(6, 10)))
}

// A replacement that arrives after its object was overwritten or deleted must not change the row.
func TestLateDataKeyIsIgnored(t *testing.T) {
	m := testMachine(t)
	m.must(ompb.New(&ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}))
	e := sealedBy("SSE-S3", "salt")
	m.must(commitSealed("k", e, 1500, block(1, 1532)))
	want := m.must(get("bkt", "k")).GetKey()
	replace := func(in uint32, old []byte) {
		t.Helper()
		m.must(ompb.New(&ompb.ReplaceDataKeys{Replacements: []*ompb.ReplaceDataKeys_Replacement{{
			Position:   &ompb.DataKeyPosition{Table: in, Row: table.ObjectKey(want.Bucket.Id, "k")},
			OldWrapped: old, Wrapped: []byte("new"),
		}}}))
		if got := m.must(get("bkt", "k")).GetKey(); !proto.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	replace(ompb.InKeys, []byte("of an earlier object"))
	replace(ompb.InUploads, e.WrappedKey)
	replace(ompb.InPast, e.WrappedKey)
	want.Key.Encryption.WrappedKey = []byte("new")
	replace(ompb.InKeys, e.WrappedKey)
}

// An upload that kept its old data key would become unreadable when the old encryption key is retired.
func TestDataKeyOfAnUploadIsReplaced(t *testing.T) {
	m := testMachine(t)
	m.must(ompb.New(&ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}))
	req := createUpload("bkt", "k")
	req.GetCreateUpload().Encryption = sealedBy("SSE-S3", "")
	upload := m.must(req).GetUpload()
	id, err := hex.DecodeString(upload.UploadId)
	if err != nil {
		t.Fatal(err)
	}

	m.must(ompb.New(&ompb.ReplaceDataKeys{Replacements: []*ompb.ReplaceDataKeys_Replacement{{
		Position:   &ompb.DataKeyPosition{Table: ompb.InUploads, Row: table.UploadKey(m.bucketInfo("bkt").Id, "k", id)},
		OldWrapped: upload.Encryption.WrappedKey, Wrapped: []byte("new"),
	}}}))
	upload = m.must(ompb.New(&ompb.GetUpload{Ref: ref("bkt"), Key: "k", UploadId: upload.UploadId})).GetUpload()
	wantEqual(t, "the wrapped key", string(upload.Encryption.WrappedKey), "new")
}
