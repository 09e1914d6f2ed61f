package state

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestNoAnswerIsTooLargeToKeep: answers are stored for retries, and errors quote the request. A row
// that is too large would stop every om, and again at each replay.
func TestNoAnswerIsTooLargeToKeep(t *testing.T) {
	testenv.Medium(t)
	m := testMachine(t)
	long := strings.Repeat("\u00e9\x01", 600<<10)
	for i, req := range []*ompb.Request{
		deleteBucket(ref(long)),
		deleteBucket(&ompb.BucketRef{Bucket: long}),
		deleteBucket(&ompb.BucketRef{Volume: long, Bucket: "bkt"}),
		createVolume(long),
		createBucket(long, "bkt", "", false),
		createBucket("vol", long, "", true),
		copyOf("bkt", long, "bkt", "k"),
		rename("bkt", long, "k"),
		rename("bkt", "k", long),
		commit("bkt", long, nil),
		commit("bkt", "k", &ompb.Condition{IfMatch: []string{long}}),
		abort("bkt", "k", long),
		complete("bkt", "k", long),
		{Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{Volume: "vol", Bucket: "new", Replication: long}}},
		{Op: &ompb.Request_CreateUpload{CreateUpload: &ompb.CreateUpload{Ref: ref("bkt"), Key: "k", ChecksumAlgorithm: long}}},
		{Op: &ompb.Request_SetKeyTags{SetKeyTags: &ompb.SetKeyTags{Ref: ref("bkt"), Key: long}}},
		{Op: &ompb.Request_DeleteBucket{DeleteBucket: &ompb.DeleteBucket{Ref: ref("bkt"), ExpectedOwner: long}}},
		{Op: &ompb.Request_DeleteVolume{DeleteVolume: &ompb.DeleteVolume{Volume: long}}},
		setVersions("bkt", long),
		putDocument("bkt", long, "x"),
		putDocument("bkt", "policy", long),
		setBucket("bkt", setACL(&ompb.Grant{Permission: long})),
		setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_Acl{Acl: &ompb.ACL{Owner: long}}}),
		setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_Owner{Owner: long}}),
		setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectOwnership{ObjectOwnership: long}}),
		setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_Encryption{Encryption: &ompb.DefaultEncryption{Algorithm: long}}}),
		{Op: &ompb.Request_SetKeyAcl{SetKeyAcl: &ompb.SetKeyACL{Ref: ref("bkt"), Key: long, VersionId: long}}},
		{Op: &ompb.Request_SetKeyLock{SetKeyLock: &ompb.SetKeyLock{Ref: ref("bkt"), Key: long, VersionId: long}}},
	} {
		req.ClientId, req.Sequence = "client", uint64(i+1)
		resp := m.do(req) // fails the test if it can't be committed
		if resp.Error == nil {
			t.Errorf("request %d, %T, was accepted", i, req.Op)
		}
		again := m.do(req)
		if again.GetError().GetCode() != resp.GetError().GetCode() {
			t.Errorf("request %v, %T, repeated: code: got %q, want %q",
				i, req.Op, again.GetError().GetCode(), resp.GetError().GetCode())
		}
		if again.GetError().GetMessage() != resp.GetError().GetMessage() {
			t.Errorf("request %v, %T, repeated: got the message %.100q, want %.100q",
				i, req.Op, again.GetError().GetMessage(), resp.GetError().GetMessage())
		}
	}
	classy := commit("bkt", "k", nil)
	classy.GetCommitKey().Meta = &ompb.KeyMeta{StorageClass: strings.Repeat("C", maxAlgorithm+1)}
	m.wants(classy, ozerr.InvalidArgument)
	versioned := removeVersion("bkt", "k", long)
	versioned.ClientId, versioned.Sequence = "client", 99
	m.must(versioned)
	keys := make([]string, 1000)
	for i := range keys {
		keys[i] = strings.Repeat("k", 2000)
	}
	req := remove("bkt", keys...)
	req.ClientId, req.Sequence = "client", 100
	if resp := m.do(req); len(resp.GetDeletes().GetResults()) != 1000 {
		t.Errorf("%.100v", resp)
	}
}

// TestLongTextsCanBeCommitted: the texts of a change may be longer than the key of a row.
func TestLongTextsCanBeCommitted(t *testing.T) {
	m := testMachine(t)
	long := protoreflect.ValueOfString(strings.Repeat("n", 100_000))
	ops := (&ompb.Request{}).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range ops.Len() {
		req := &ompb.Request{}
		op := req.ProtoReflect().Mutable(ops.Get(i)).Message()
		if req.Operation().GetKind() != ompb.Operation_CHANGE {
			continue
		}
		for j := range op.Descriptor().Fields().Len() {
			switch f := op.Descriptor().Fields().Get(j); {
			case f.Name() == "ref":
				op.Set(f, protoreflect.ValueOfMessage(ref("bkt").ProtoReflect()))
			case f.Kind() == protoreflect.StringKind && !f.IsList():
				op.Set(f, long)
			}
		}
		m.do(req) // fails the test if it can't be committed
	}
}

// TestBodyRowsStaySmall: 512 parts with the largest possible fields fit into a row.
func TestBodyRowsStaySmall(t *testing.T) {
	m := testMachine(t)
	sum := &ompb.Checksum{
		Algorithm: strings.Repeat("a", maxAlgorithm), Type: strings.Repeat("t", maxAlgorithm), Value: strings.Repeat("v", maxDigest),
	}
	var sums []*ompb.Checksum
	for range maxChecksums {
		sums = append(sums, sum)
	}
	etag := strings.Repeat("e", maxDigest)
	encrypted := createUpload("bkt", "k")
	encrypted.GetCreateUpload().Encryption = largestEncryption()
	up := m.must(encrypted).GetUpload()
	id, stored := up.UploadId, storedSize(up.Encryption, MinPartSize)
	var list []*ompb.Part
	for n := range uint32(table.BodyPieces + 1) {
		req := part("bkt", "k", id, n+1, etag, block(uint64(n+1), stored))
		req.GetCommitPart().Checksums, req.GetCommitPart().Size = sums, MinPartSize
		req.GetCommitPart().Salt = make([]byte, maxSalt)
		m.must(req)
		list = append(list, &ompb.Part{Number: n + 1, Etag: etag})
	}
	m.must(complete("bkt", "k", id, list...))
	if got := m.must(get("bkt", "k")).GetKey().GetKey(); len(got.Parts) != len(list) {
		t.Errorf("%d parts", len(got.Parts))
	}

	for _, change := range []func(*ompb.CommitPart){
		func(p *ompb.CommitPart) { p.Etag += "e" },
		func(p *ompb.CommitPart) { p.Checksums = append(p.Checksums, sum) },
		func(p *ompb.CommitPart) { p.Checksums = []*ompb.Checksum{{Value: sum.Value + "v"}} },
		func(p *ompb.CommitPart) { p.Checksums = []*ompb.Checksum{{Algorithm: sum.Algorithm + "a"}} },
		func(p *ompb.CommitPart) { p.Checksums = []*ompb.Checksum{{Type: sum.Type + "t"}} },
	} {
		id := m.must(createUpload("bkt", "k")).GetUpload().UploadId
		req := part("bkt", "k", id, 1, etag)
		req.GetCommitPart().Checksums = sums
		change(req.GetCommitPart())
		m.wants(req, ozerr.InvalidArgument)
	}
}

func largestEncryption() *ompb.Encryption {
	long := strings.Repeat("n", maxName)
	return &ompb.Encryption{
		Kind: long, Algorithm: long, KeyId: long, CustomerKeyMd5: long, Chunk: maxCipherChunk, Overhead: maxCipherOverhead,
		WrappedKey: make([]byte, maxWrappedKey), Salt: make([]byte, maxSalt), Context: strings.Repeat("c", maxCipherContext),
	}
}

// TestMovesInOneEntryAreBounded: a copy is a short request, but writes a row for each block of its
// source. An entry that needs more memory than om has would end it at each start.
func TestMovesInOneEntryAreBounded(t *testing.T) {
	testenv.Long(t)
	testenv.WithoutRace(t)
	m := testMachine(t)
	var blocks []*commonpb.Block
	for i := range uint64(1000) {
		blocks = append(blocks, block(i+1, 1))
	}
	m.must(commit("bkt", "src", nil, blocks...))
	apply := func(reqs []*ompb.Request) (done int) {
		tx := m.db.Update()
		m.index++
		for i, req := range reqs {
			m.stamp(req)
			switch resp := Apply(tx, m.index, req); ozerr.Code(resp.GetError().GetCode()) {
			case "":
				done++
			case ozerr.Unavailable:
			default:
				t.Fatalf("request %d: %v", i, resp.Error)
			}
		}
		if err := tx.Commit(m.index, 1); err != nil {
			t.Fatal(err)
		}
		return done
	}
	var copies, renames []*ompb.Request
	for i := range 250 {
		copies = append(copies, copyOf("bkt", "src", "bkt", fmt.Sprintf("copy%03d", i)))
	}
	if n := apply(copies); n != MaxBlockUpdates/1000 {
		t.Errorf("%d copies in one entry", n)
	}
	if n := apply(copies[200:]); n != 50 {
		t.Errorf("%d copies in the next", n)
	}
	for i := range 250 {
		renames = append(renames, rename("bkt", fmt.Sprintf("copy%03d", i), fmt.Sprintf("renamed%03d", i)))
	}
	const renamed = MaxBlockUpdates / 2 / 1000
	if n := apply(renames); n != renamed {
		t.Errorf("%d renames in one entry", n)
	}
	var keys []string
	for i := range 250 {
		keys = append(keys, fmt.Sprintf("%s%03d", map[bool]string{true: "renamed", false: "copy"}[i < renamed], i))
	}
	if n := refused(t, m.must(remove("bkt", keys...))); n != 50 {
		t.Errorf("%d deletions had to wait", n)
	}
	if n := refused(t, m.must(remove("bkt", keys[MaxBlockUpdates/1000:]...))); n != 0 {
		t.Errorf("%d deletions had to wait again", n)
	}
}
